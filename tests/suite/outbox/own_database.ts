import assert from "node:assert/strict";
import { createOutbox, event, fire, joinTransaction, outboxHealth, receiver, type Storage } from "../../../mod.ts";
import { WAIT_MS } from "../../../src/firing/own_database.ts";
import { realTimers } from "../../../src/util/clock.ts";
import { waitFor } from "../../support/wait_for.ts";

const Placed = event<{ id: number }>("order.placed");

/** A storage, and the way that the application opens its own transactions on that database. */
export interface Shard {
  readonly storage: Storage;
  begin(work: (trx: unknown) => Promise<unknown>): Promise<unknown>;
}

/** Checks that an outbox joins only its own database's transactions. */
export async function assertJoinsOwnDatabase(own: Shard, other: Shard): Promise<void> {
  const ran: number[] = [];
  const receivers = [
    receiver(Placed, "notify", ({ id }) => void ran.push(id), { mode: "on-commit" }),
    receiver(Placed, "mail", () => {}),
  ];
  await using eu = createOutbox({ storage: own.storage, receivers });
  await using us = createOutbox({ storage: other.storage, receivers });
  for (const { storage } of [eu, us]) await storage.migrate();
  const joining = ({ begin }: Shard, id: number) =>
    eu.joining((join) => begin((trx) => fire(join(trx), Placed({ id }))));
  const watched = ({ begin }: Shard, id: number) => begin((trx) => fire(joinTransaction(eu, trx), Placed({ id })));

  const refusal = /Cannot use the joined transaction: it is not on the outbox's database/;
  using _ = withoutTimeLimit();
  await assert.rejects(watched(other, 0), refusal);
  await joining(own, 1);
  await assert.rejects(joining(other, 2), refusal);
  // A caller that catches the refusal must not commit the event.
  await other.begin((trx) => assert.rejects(fire(joinTransaction(eu, trx), Placed({ id: 3 })), refusal)).catch(
    () => {},
  );
  await watched(own, 4);
  await waitFor(() => ran.includes(4), { what: "the on-commit receiver" });
  assert.deepEqual([ran, (await outboxHealth(eu)).owed, (await outboxHealth(us)).owed], [[1, 4], 2, 0]);
}

/**
 * A check that is not answered in time lets the fire go ahead, which a busy machine must not cause. Without the limit,
 * a check that waited for its caller's connection would hang.
 */
export function withoutTimeLimit(): Disposable {
  const { setTimeout } = realTimers;
  Object.assign(realTimers, {
    setTimeout: (run: () => void, ms: number) => ms === WAIT_MS ? undefined : setTimeout(run, ms),
  });
  return { [Symbol.dispose]: () => void (realTimers.setTimeout = setTimeout) };
}
