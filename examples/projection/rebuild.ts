/**
 * Rebuilds a projection while its relays run. Read docs/guides/projections.md#rebuild before you call it.
 * @module
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Outbox, outboxHealth, pause, replayDeliveries, resume } from "@owed/outbox";

export async function rebuild(outbox: Outbox, receiver: string, emptyTable: () => Promise<unknown>): Promise<void> {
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
