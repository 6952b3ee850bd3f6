import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  backfill,
  createOutbox,
  deliverPending,
  event,
  fire,
  fireAll,
  pruneEvents,
  receiver,
  replayEvents,
} from "../../../mod.ts";
import { Preview } from "../../../src/operations/shared/preview.ts";
import { ManualClock } from "../../../src/testing/mod.ts";
import type { Backend } from "./backends.ts";
import { openShop, Placed } from "./fixture.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { lookupQueries } from "../../../src/operations/inspect/lookup_queries.ts";

const olderThan = { days: 1 };

export function previewTests(backend: Backend): void {
  describe(`a preview on ${backend}`, () => {
    it("keeps a prune from events that expire later", async () => {
      const clock = new ManualClock();
      const Pinged = event<{ id: string }>("host.pinged", { retention: "succeeded" });
      await using shop = await openShop(backend, [receiver(Pinged, "log", () => {})], clock);
      const { outbox } = shop;
      await fire(outbox, Pinged({ id: "expired by outcome and age" }));
      await deliverPending(outbox);
      await fireAll(outbox, Array.from({ length: 501 }, () => Placed({ id: "old" })));
      clock.advance({ days: 2 });
      const recent = await fire(outbox, Placed({ id: "recent" }));
      const { result, preview } = await Preview.take(outbox, (dryRun) => pruneEvents(outbox, { olderThan, ...dryRun }));
      assert.deepEqual(result, { events: 502, deliveries: 1 });
      clock.advance({ days: 2 });
      assert.deepEqual(await pruneEvents(outbox, { olderThan, ...preview.options }), result);
      assert.deepEqual((await backendOf(outbox.storage).queries(lookupQueries).latestEvents(9)).map(({ id }) => id), [
        recent,
      ]);
    });

    it("keeps a limited prune to the same large event", async () => {
      const clock = new ManualClock();
      const fanOut = receiver(Placed, "hook", () => {}, { targets: () => [..."abcde"] });
      await using shop = await openShop(backend, [fanOut], clock);
      const { outbox } = shop;
      const ids = await fireAll(outbox, [..."123"].map((id) => Placed({ id }))) as string[];
      await deliverPending(outbox);
      await replayEvents(outbox, [ids[0]!]);
      clock.advance({ days: 2 });
      const options = { olderThan, limit: 1, batchRows: 2 };
      const { result, preview } = await Preview.take(
        outbox,
        (dryRun) => pruneEvents(outbox, { ...options, ...dryRun }),
      );
      assert.deepEqual(result, { events: 1, deliveries: 5 });
      await deliverPending(outbox);
      assert.deepEqual(await pruneEvents(outbox, { ...options, ...preview.options }), result);
      assert.deepEqual(await backendOf(outbox.storage).queries(lookupQueries).unknownEvents(ids), [ids[1]]);
    });

    it("keeps a backfill from new targets, and from deliveries that were still owed", async () => {
      await using shop = await openShop(backend, []);
      const { storage } = shop.outbox;
      const targets = ["owed"];
      const receivers = [receiver(Placed, "hook", () => {}, { targets: () => targets })];
      await using outbox = createOutbox({ storage, receivers, settings: { keepSettled: false } });
      await fire(outbox, Placed({ id: "a" }));
      targets.push("missing");
      const { preview } = await Preview.take(outbox, (dryRun) => backfill(outbox, "hook", dryRun));
      targets.push("later");
      await deliverPending(outbox);
      await backfill(outbox, "hook", { allowRepeats: true, ...preview.options });
      assert.deepEqual((await backendOf(storage).findDeliveries({})).map(({ target }) => target), ["missing"]);
    });
  });
}
