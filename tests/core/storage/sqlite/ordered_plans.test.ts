import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { libsqlPlansOf, type StorageCall } from "../../../support/sent_statements.ts";
import { GivenFile } from "./given.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";
import { blockedKeyQueries } from "../../../../src/operations/requeue/blocked_key_queries.ts";

const receivers = [{ key: "r", leaseMs: 60_000, blocksOnDead: true, keys: ["k5"] }];

const SHAPES: Readonly<Record<string, { keyOf: string; at: string; heads: number }>> = {
  "100,000 rows of one key": { keyOf: "'hot'", at: "1", heads: 1 },
  "100,000 rows of one key whose head waits": { keyOf: "'hot'", at: "iif(n = 1, 9e18, 1)", heads: 0 },
  "100,000 keys": { keyOf: "'k' || n", at: "1", heads: 100 },
  "100,000 keys that all wait": { keyOf: "'k' || n", at: "9e18", heads: 0 },
};

describe("libSQL: plans of ordered claims", () => {
  for (const [shape, { keyOf, at, heads }] of Object.entries(SHAPES)) {
    it(`a claim uses only indexes and stays fast with ${shape}`, async () => {
      await using given = await GivenFile.migrated();
      const client = given.client({ concurrency: 1 });
      await client.execute(`
        with recursive n (n) as (select 1 union all select n + 1 from n where n < 100000)
        insert into owed_deliveries (event_id, receiver_key, order_key, max_attempts, available_at, owed_since)
        select 'e' || n, 'r', ${keyOf}, 1, cast(${at} as integer), 1 from n`);
      const calls: StorageCall[] = [
        async (storage) => {
          const { rows } = await storage.claimOrdered({ worker: "w", receivers, limit: 100, window: 128 });
          assert.equal(rows.length, heads);
        },
        (storage) => storage.claimOnly({ worker: "w", receivers, ordered: receivers, only: { deliveryIds: ["1"] } }),
        (storage) => storage.nextDueInOrder(receivers),
        (storage) => storage.queries(monitorQueries).blocked(["r"], 10),
        (storage) => storage.queries(blockedKeyQueries).unblock("r", "k"),
      ];
      for (const call of calls) {
        const steps = (await libsqlPlansOf(client, call)).flat();
        assert.deepEqual(
          steps.filter((step) => step.startsWith("SCAN owed_") && !step.includes("USING")),
          [],
          `${call}`,
        );
      }
    });
  }
});
