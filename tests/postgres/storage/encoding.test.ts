import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { retryIn, succeeded } from "../../suite/storage/samples.ts";
import { freshDatabase } from "../../support/databases.ts";
import { drivers, GivenSchema } from "./given.ts";
import { attemptHistoryQueries } from "../../../src/storage/sql/queries/attempt_history.ts";

const limits = { timeoutMs: 30_000 };
const failure = {
  attempt: 1,
  outcome: "failed",
  durationMs: 1,
  worker: "w",
  error: { name: "Error", message: "雪" },
} as const;
const failed = { ...retryIn(0, "Error: 雪"), failure };

describe("an error text that the database encoding cannot represent", () => {
  for (const driver of drivers) {
    it(`does not prevent recording an outcome on any settlement path, ${driver}`, async () => {
      await using database = await freshDatabase("encoding 'LATIN1' locale 'C' template template0");
      await using given = await GivenSchema.migrated(database.url, driver);
      const { storage } = given;
      await given.fire(5);
      const [one, two, three, four, five] = (await given.claim()).map(({ fence }) => fence);

      assert.deepEqual(await storage.settle([{ fence: one!, settlement: failed }]), ["applied"]);
      assert.equal(await (await storage.acknowledge(two!, limits))!.finish(failed), "applied");
      const batch = await storage.acknowledgeAll([three!, four!], limits);
      assert.deepEqual(await batch!.finishAll([succeeded, failed]), ["applied", "applied"]);
      await given.begin(async (client) => {
        const tx = storage.join(client);
        assert.deepEqual(await storage.settle([{ fence: five!, settlement: failed }], undefined, tx), ["applied"]);
      });

      const body = new TextEncoder().encode("雪");
      const message = { consumer: "c", messageId: "1", topic: "t", version: 1, key: null, body, headers: {} };
      const parking = { attempts: 1, maxAttempts: 5, wait: { ms: 0 }, error: "Error: 雪", failure };
      assert.equal(await storage.inbox.park(message, parking), true);
      const [parked] = await storage.inbox.claim({
        consumer: "c",
        worker: "w",
        leaseMs: 60_000,
        limit: 1,
        outside: false,
      });
      const dead = { kind: "dead", counted: true, reason: "unparseable", error: "Error: 雪", failure } as const;
      assert.equal(await storage.inbox.settle(parked!.fence, dead), true);
      const history = await storage.queries(attemptHistoryQueries).ofInboxRow(parked!.fence.id);
      assert.deepEqual(history.map(({ error }) => error.message), ["?", "?"]);

      const rows = await storage.findDeliveries({});
      const ends = rows.map(({ status, lastError }) => `${status} ${lastError}`);
      assert.deepEqual(ends, ends.map((_, index) => index === 2 ? "succeeded null" : "failed Error: ?"));
    });
  }
});
