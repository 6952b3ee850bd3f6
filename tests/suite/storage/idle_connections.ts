import assert from "node:assert/strict";
import { TRIM_INTERVAL_MS } from "../../../src/storage/connection/pool_trimmer.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { passDeadlines } from "../../support/manual_time.ts";
import { waitFor } from "../../support/wait_for.ts";
import { range } from "./samples.ts";

/** Opens `count` transactions at once. Returns a function that commits them. */
export async function holdTransactions(storage: Backend, count: number): Promise<() => Promise<unknown>> {
  const gate = Promise.withResolvers<void>();
  let open = 0;
  const committed = Promise.all(range(count).map(() => storage.transaction(() => (open++, gate.promise))));
  await Promise.race([committed, waitFor(() => open === count, { what: `${count} open transactions` })]);
  return () => (gate.resolve(), committed);
}

/** Opens eight connections, and leaves them idle. */
export async function burst(storage: Backend): Promise<void> {
  const commit = await holdTransactions(storage, 8);
  await commit();
}

/** Runs enough transactions, one at a time, to reach every connection of a pool that uses them in turn. */
export async function trickle(storage: Backend): Promise<void> {
  for (const _ of range(16)) await storage.transaction(() => Promise.resolve());
}

/** Checks that the pool shrinks under light use, spares open transactions, and grows again only as needed. */
export async function assertShrinks(storage: Backend, sessions: () => Promise<number>): Promise<void> {
  const shrinksTo = (count: number): Promise<unknown> =>
    waitFor(async () => {
      await passDeadlines(TRIM_INTERVAL_MS);
      await trickle(storage);
      return await sessions() === count;
    }, { what: `${count} connections` });
  for (const _ of range(2)) {
    await burst(storage);
    const commit = await holdTransactions(storage, 2);
    await shrinksTo(3);
    await commit();
    await shrinksTo(1);
  }
  const commit = await holdTransactions(storage, 2);
  await trickle(storage);
  const count = await sessions();
  await commit();
  assert.ok(count <= 4, `${count} connections for three transactions`);
}

/** Checks that a burst's connections outlast the time in which the storage would close them. */
export async function assertKeeps(storage: Backend, sessions: () => Promise<number>): Promise<void> {
  await burst(storage);
  for (const _ of range(3)) {
    await passDeadlines(TRIM_INTERVAL_MS);
    await trickle(storage);
  }
  const count = await sessions();
  assert.ok(count >= 8, `${count} connections`);
}
