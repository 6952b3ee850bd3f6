import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { namesOf } from "../../../../src/storage/sqlite/identifiers.ts";
import { statementsFor } from "../../../../src/storage/sqlite/statements/statements.ts";
import { GivenFile } from "./given.ts";

const sql = statementsFor(namesOf("owed_"));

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
      const storage = given.storage(client);
      await client.execute(`
        with recursive n (n) as (select 1 union all select n + 1 from n where n < 100000)
        insert into owed_deliveries (event_id, receiver_key, order_key, max_attempts, available_at, owed_since)
        select 'e' || n, 'r', ${keyOf}, 1, cast(${at} as integer), 1 from n`);
      const statements: [string, (string | bigint | null)[]][] = [
        [sql.claimOrdered, ["r", null, "", '["k5"]', 128n, 100n, 1n, 0n]],
        [sql.leaseOrdered, ["[1]", null, "w", 1n, '["r"]', 0n]],
        [sql.claimDeliveriesInOrder, ['["r"]', null, "[1]", '["r"]']],
        [sql.nextDueInOrder, ["r", null, 1n, 1024n, 64n]],
        [sql.blocked, ['["r"]']],
        [sql.unblock, ["r", "k", null, null]],
      ];
      for (const [text, args] of statements) {
        const { rows } = await client.execute({ sql: `explain query plan ${text}`, args });
        const scanned = rows.map((row) => String(row.detail)).filter((detail) =>
          /SCAN (d|z|owed_\w+)\b/.test(detail) && !/USING/.test(detail)
        );
        assert.deepEqual(scanned, [], text);
      }
      const { rows } = await storage.claimOrdered({
        worker: "w",
        receivers: [{ key: "r", leaseMs: 60_000, blocksOnDead: true }],
        limit: 100,
        window: 128,
      });
      assert.equal(rows.length, heads);
    });
  }
});
