import assert from "node:assert/strict";
import { fire } from "../../../../mod.ts";
import type { Instant } from "../../../../src/util/instant.ts";
import type { ClaimRequest } from "../../../../src/storage/contract/backend.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import type { Cases, Given } from "../given.ts";
import { onOrder, order } from "../samples.ts";

/** An outbox whose first full-scan claim is slow, and whose missed-row scans wait for `gate`. */
function slowAtTheBeginning(given: Given) {
  const ran: number[] = [];
  const gate = Promise.withResolvers<void>();
  const asked = Promise.withResolvers<void>();
  let wasSlow = false;
  const storage = given.changed({
    async claim(request: ClaimRequest) {
      if (!wasSlow) await takeTime(150);
      wasSlow = true;
      return await given.storage.claim(request);
    },
    async firstDue(receivers: readonly string[], now?: Instant) {
      asked.resolve();
      await gate.promise;
      return await given.storage.firstDue(receivers, now);
    },
  });
  const receivers = [onOrder("stock", ({ orderId }) => void ran.push(orderId))];
  const outbox = given.outbox(receivers, { storage, settings: { poll: { milliseconds: 100 } } });
  return { outbox, ran, gate, asked: asked.promise };
}

export const stragglerCases: Cases = {
  "a slow full scan does not delay deliveries": async (given) => {
    const { outbox, ran, gate, asked } = slowAtTheBeginning(given);
    await given.fire(outbox, order(1));
    const relay = await given.relay(outbox);
    await asked;
    await given.fire(outbox, order(2));
    await waitFor(() => ran.length === 2, { what: "the delivery beside it" });
    const stopped = await relay.stop();
    gate.resolve();
    assert.deepEqual(stopped, { succeeded: 2 });
  },

  "a full scan finds late rows behind the cursor": async (given) => {
    const { outbox, ran, gate, asked } = slowAtTheBeginning(given);
    await given.fire(outbox, order(1));
    const relay = await given.relay(outbox);
    await asked;
    const anHourAgo = given.hasIntegerTimes ? "available_at - 3600000000" : "available_at - interval '1 hour'";
    const deliveries = given.database.table("deliveries");
    await outbox.transaction(async (tx) => {
      await fire(tx, order(2));
      const late = `update ${deliveries} set available_at = ${anHourAgo} where completed_at is null`;
      await given.database.execute(tx.client, late);
    });
    await given.fire(outbox, order(3));
    await waitFor(() => ran.length === 2, { what: "what is in its place" });
    assert.deepEqual(ran, [1, 3]);
    gate.resolve();
    await waitFor(() => ran.length === 3, { what: "what came late" });
    assert.deepEqual(await relay.stop(), { succeeded: 3 });
  },
};
