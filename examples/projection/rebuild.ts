/**
 * Rebuilds a projection while its relays run. Read docs/guides/projections.md#rebuild before you call it.
 * @module
 */
import { setTimeout as sleep } from "node:timers/promises";
import { backfill, type Outbox, outboxHealth, pause, replayDeliveries, resume } from "@owed/outbox";

/** @param expected how many events of a name have been fired, according to your own tables */
export async function rebuild(
  outbox: Outbox,
  receiver: string,
  emptyTable: () => Promise<unknown>,
  expected: Readonly<Record<string, number>>,
): Promise<void> {
  await requireHistory(outbox, receiver, expected);
  while (true) {
    await pause(outbox, { receiver }, { reason: "rebuild" });
    await sleep(1_500); // relays notice a pause within a second
    const held = (await outboxHealth(outbox)).receivers.find(({ receiverKey }) => receiverKey === receiver);
    if (!held?.claimed && !held?.lapsed) break;
    if (held.lapsed > 0) {
      // A crashed relay's deliveries would run before the replayed ones, so let another relay finish them.
      await resume(outbox, { receiver });
      await sleep(5_000);
    }
  }
  await replayDeliveries(outbox, { receivers: [receiver], status: "succeeded" });
  await emptyTable();
  await resume(outbox, { receiver });
}

/** A pruned event leaves no trace, so only the caller's counts can show that one is missing. */
async function requireHistory(
  outbox: Outbox,
  receiver: string,
  expected: Readonly<Record<string, number>>,
): Promise<void> {
  const refuse = (reason: string): never => {
    throw new Error(`Cannot rebuild ${receiver}: ${reason}. Nothing was changed`);
  };
  const counts = Object.entries(expected ?? {});
  if (counts.length === 0) refuse('pass the number of events that were fired, as in { "account.opened": 120 }');
  for (const [name, fired] of counts) {
    const { events } = await backfill(outbox, receiver, { events: [name], dryRun: true });
    if (events >= fired) continue;
    refuse(`only ${events} of ${fired} ${name} events are stored; rebuild from your own tables instead`);
  }
  const { added } = await backfill(outbox, receiver, { dryRun: true });
  if (added === 0) return;
  refuse(
    `${added} of its events have no delivery to repeat, as with keepSettled: false or without a backfill; ` +
      "rebuild from your own tables instead",
  );
}
