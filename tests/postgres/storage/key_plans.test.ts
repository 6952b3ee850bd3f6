import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type FreshSchema, postgresUrls } from "../../support/databases.ts";
import { insertReminders, type Reminders } from "../../support/reminder_rows.ts";
import { allSentToPostgres } from "../../support/sent_statements.ts";
import { isolatedSchema } from "./given.ts";
import { cancelQueries } from "../../../src/operations/cancel/queries.ts";

interface PlanNode {
  readonly "Relation Name"?: string;
  readonly "Rows Removed by Filter"?: number;
  readonly "Actual Rows": number;
  readonly "Actual Loops": number;
  readonly Plans?: readonly PlanNode[];
}

function rowsReadBy(node: PlanNode): number {
  const isOurs = ["events", "deliveries", "history"].includes(node["Relation Name"] ?? "");
  const own = isOurs ? (node["Actual Rows"] + (node["Rows Removed by Filter"] ?? 0)) * node["Actual Loops"] : 0;
  return (node.Plans ?? []).reduce((sum, child) => sum + rowsReadBy(child), own);
}

async function assertReadsAtMost(maxRows: number, key: string, { url, schema, sql }: FreshSchema): Promise<void> {
  for (const limit of [1, 100_000]) {
    const sent = await allSentToPostgres(url, schema, async (storage) => {
      assert.equal(
        (await storage.queries(cancelQueries).cancellable({ eventKey: key, receiverKeys: ["remind"], limit })).length,
        1,
      );
    });
    for (const { text, values } of sent) {
      const [explained] = await sql.unsafe(`explain (analyze, timing off, format json) ${text}`, values);
      const rows = rowsReadBy(explained!["QUERY PLAN"][0].Plan);
      assert.ok(rows <= maxRows, `read ${rows} rows for ${key}: ${text}`);
    }
  }
}

const OWED = 2_000;
const ROWS: readonly Reminders[] = [
  { first: 0, count: 30_000, status: "cancelled" },
  { first: 100_000, count: 30_000, status: "cancelled", key: "busy" },
  { first: 200_000, count: OWED - 2, status: "pending" },
  { first: 300_000, count: 1, status: "pending", key: "busy" },
  { first: 400_000, count: 5_000, status: "cancelled", key: "regular" },
  { first: 500_000, count: 1, status: "pending", key: "regular" },
];

for (const { version, url } of postgresUrls()) {
  describe(`query plans of cancelling by key, Postgres ${version}`, () => {
    for (const hasStatistics of [false, true]) {
      it(`do not read the settled history, ${hasStatistics ? "with" : "without"} statistics`, async () => {
        await using place = await isolatedSchema(url);
        const { sql, schema } = place;
        await postgresStorage(sql, { schema }).migrate();
        for (const table of ["events", "deliveries"]) {
          await sql.unsafe(`alter table ${schema}.${table} set (autovacuum_enabled = off)`);
        }
        for (const insert of ROWS.flatMap((rows) => insertReminders("postgres", `${schema}.`, rows))) {
          await sql.unsafe(insert);
        }
        if (hasStatistics) await sql.unsafe(`analyze ${schema}.events, ${schema}.deliveries`);
        // Each owed delivery, and its event.
        await assertReadsAtMost(2 * OWED + 10, "user-200007", place);

        await sql.unsafe(`create index events_key on ${schema}.events (key) where key is not null`);
        await assertReadsAtMost(10, "user-200007", place);
        // These only count their events, up to 10,000.
        await assertReadsAtMost(5_000 + OWED + 110, "regular", place);
        await assertReadsAtMost(10_000 + OWED + 110, "busy", place);
      });
    }
  });
}
