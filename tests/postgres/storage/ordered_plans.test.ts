import assert from "node:assert/strict";
import { describe, it } from "node:test";
import postgres from "postgres3";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { succeeded } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { dryRun, type StorageCall } from "../../support/sent_statements.ts";
import { isolatedSchema } from "./given.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

interface Node {
  readonly "Node Type": string;
  readonly "Index Name"?: string;
  readonly "Relation Name"?: string;
  readonly "Rows Removed by Filter"?: number;
  readonly "Actual Rows"?: number;
  readonly "Actual Loops"?: number;
  readonly Plans?: readonly Node[];
}

function* nodesOf(node: Node): Generator<Node> {
  yield node;
  for (const child of node.Plans ?? []) yield* nodesOf(child);
}

/** Backlog shapes, with their claimable rows and the most rows that a claim of 100 may read. */
const SHAPES: Readonly<Record<string, { keyOf: string; wait: string; heads: number; age?: string; reads?: number }>> = {
  "100,000 rows of one key": { keyOf: "'hot'", wait: "false", heads: 1 },
  "100,000 newly due rows of one key": { keyOf: "'hot'", wait: "false", heads: 1, age: "0 seconds", reads: 30 },
  "100,000 rows of one key whose head waits": { keyOf: "'hot'", wait: "n = 1", heads: 0 },
  "100,000 keys": { keyOf: "'k' || n", wait: "false", heads: 100 },
  "100,000 keys that all wait": { keyOf: "'k' || n", wait: "true", heads: 0 },
};

for (const { version, url } of postgresUrls()) {
  describe(`the plans of ordered claims, Postgres ${version}`, () => {
    for (const [shape, { keyOf, wait, heads, age = "1 hour", reads = 8_000 }] of Object.entries(SHAPES)) {
      it(`a claim reads few rows, only through indexes, with ${shape}`, async () => {
        await using place = await isolatedSchema(url);
        const { schema, sql } = place;
        const storage = backendOf(postgresStorage(sql, { schema }));
        await storage.migrate();
        await sql.unsafe(`analyze ${schema}.deliveries`);
        await sql.unsafe(`
          insert into ${schema}.events (id, name, version, payload, recorded_at, occurred_at)
            select gen_random_uuid(), 'a', 1, '{}', now(), now() from generate_series(1, 1000);
          insert into ${schema}.deliveries (event_id, receiver_key, target, target_digest, order_key, max_attempts,
              available_at, owed_since)
            select (select id from ${schema}.events limit 1), 'r', 't' || n, sha256(convert_to('t' || n, 'UTF8')),
              ${keyOf}, 1, case when ${wait} then now() + interval '1 hour' else now() - interval '${age}' end, now()
            from generate_series(1, 100000) n;
          insert into ${schema}.ordered_turns values ('r', 0)`);
        const receiver = { key: "r", leaseMs: 60_000, blocksOnDead: true };
        const claim = {
          worker: "w",
          receivers: [{ ...receiver, keys: ["k5"] }],
          limit: 100,
          window: 128,
          maxBytes: 8_000_000,
        };
        const options = "-c jit=off -c enable_seqscan=off -c enable_bitmapscan=off -c enable_sort=off";
        const relay = postgres(place.url, { max: 1, onnotice: () => {}, connection: { options } as never });
        try {
          const checkPlan = async (name: string, call: StorageCall): Promise<void> => {
            const { text, values } = await dryRun(place.url, schema, call);
            let rows: postgres.Row[] = [];
            await relay.begin(async (tx) => {
              rows = await tx.unsafe(`explain (analyze, timing off, format json) ${text}`, values);
              await tx.unsafe("rollback and chain");
            });
            const [plan] = rows[0]!["QUERY PLAN"] as [{ Plan: Node; "Execution Time": number }];
            const scans = [...nodesOf(plan.Plan)].filter((node) =>
              node["Relation Name"] !== undefined && !["ModifyTable", "LockRows"].includes(node["Node Type"])
            );
            let read = 0;
            for (const scan of scans) {
              assert.match(scan["Node Type"], /^(Index (Only )?|Tid )Scan$/, JSON.stringify(scan));
              read += ((scan["Actual Rows"] ?? 0) + (scan["Rows Removed by Filter"] ?? 0)) *
                (scan["Actual Loops"] ?? 1);
            }
            assert.ok(read < reads, `${name} read ${read} rows of 100,000`);
          };
          await checkPlan("claimOrdered", (storage) => storage.claimOrdered(claim));
          await checkPlan("nextDueInOrder", (storage) => storage.nextDueInOrder([receiver]));
          const { rows } = await storage.claimOrdered({ ...claim, receivers: [receiver] });
          assert.equal(rows.length, heads);
          const successes = rows.map(({ fence }) => ({ fence, settlement: succeeded }));
          const held = await sql.unsafe(`select order_key from ${schema}.deliveries where claimed_by = 'w'`);
          const receivers = [{ ...receiver, keys: held.map((row) => String(row.order_key)) }];
          await checkPlan(
            "handOver",
            (storage) => storage.handOver({ ...claim, receivers, successes, now: undefined }),
          );
        } finally {
          await relay.end({ timeout: 1 });
        }
      });
    }
  });
}
