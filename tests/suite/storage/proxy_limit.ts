import assert from "node:assert/strict";
import { createOutbox, deliverPending, event, fire, receiver } from "@owed/outbox";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { range } from "./samples.ts";

const Placed = event<number>("order.placed");

/** Fires and delivers 40 events, with more transactions at once than a small proxy admits. */
export async function assertServesWithinLimit(storage: Backend): Promise<void> {
  let calls = 0;
  const bill = receiver(Placed, "bill", async (_, ctx) => {
    calls++;
    await ctx.transaction();
  });
  await storage.migrate();
  await using outbox = createOutbox({ storage, receivers: [bill] });
  await Promise.all(range(40).map((n) => outbox.transaction((tx) => fire(tx, Placed(n)))));
  assert.deepEqual(await deliverPending(outbox, { concurrency: 20 }), { succeeded: 40 });
  assert.equal(calls, 40);
}
