import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import postgres, { type Sql } from "postgres3";
import { MAX_GROUPED_ROWS } from "../../../src/operations/summaries/errors.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type FreshSchema, postgresUrls } from "../../support/databases.ts";
import { dryRun, dryRunAll, type SentToPostgres } from "../../support/sent_statements.ts";
import { isolatedSchema } from "./given.ts";
import { deliveryQueries } from "../../../src/operations/inspect/delivery_queries.ts";
import { summaryQueries } from "../../../src/operations/summaries/queries.ts";
import { requeueQueries } from "../../../src/operations/requeue/queries.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { deliveryPageQueries } from "../../../src/storage/sql/queries/delivery_pages.ts";
import { cancellationQueries } from "../../../src/storage/sql/queries/cancellation.ts";
import { cancelQueries } from "../../../src/operations/cancel/queries.ts";

interface Node {
  readonly "Node Type": string;
  readonly "Index Name"?: string;
  readonly "Relation Name"?: string;
  readonly "Rows Removed by Filter"?: number;
  readonly "Actual Rows"?: number;
  readonly "Actual Loops"?: number;
  readonly Plans?: readonly Node[];
}

const RELAY = "set jit = off; set enable_seqscan = off; set enable_bitmapscan = off; set enable_sort = off";
const CLIENT = "set enable_seqscan = on; set enable_bitmapscan = on; set enable_sort = on";
const FAR_FUTURE = BigInt(Date.UTC(9000, 0)) * 1000n;

function nodesOf(node: Node): Node[] {
  return [node, ...(node.Plans ?? []).flatMap(nodesOf)];
}

for (const { version, url } of postgresUrls()) {
  describe(`query plans of operator commands, Postgres ${version}`, () => {
    let place: FreshSchema;
    let sql: Sql;
    let ids: string[];

    before(async () => {
      place = await isolatedSchema(url);
      await postgresStorage(place.sql, { schema: place.schema }).migrate();
      sql = postgres(place.url, { max: 1, onnotice: () => {} });
      const { schema } = place;
      // Autovacuum would add statistics in the middle of the tests that have none.
      for (const table of ["events", "deliveries"]) {
        await sql.unsafe(`alter table ${schema}.${table} set (autovacuum_enabled = off)`);
      }
      // Removes the migration's deleted padding rows.
      await sql.unsafe(`truncate ${schema}.deliveries`);
      // 30,000 dead rows of three receivers, as many of another end, and 20,000 that are owed.
      await sql.unsafe(`
        insert into ${schema}.events (id, name, version, payload, recorded_at, occurred_at)
          select gen_random_uuid(), 'a', 1, '{}', now(), now() from generate_series(1, 10000);
        insert into ${schema}.deliveries (event_id, receiver_key, max_attempts, available_at, owed_since, status,
            completed_at, last_error)
          select e.id, r || s, 1, now(), now(), s, now(), 'Error: no'
          from ${schema}.events e, unnest(array['a', 'b', 'c']) r, unnest(array['dead', 'orphaned']) s;
        insert into ${schema}.deliveries (event_id, receiver_key, max_attempts, available_at, owed_since)
          select e.id, r, 1, now(), now() from ${schema}.events e, unnest(array['x', 'y']) r`);
      const rows = await sql.unsafe(`select id::text from ${schema}.deliveries where status = 'dead' limit 500`);
      ids = rows.map(({ id }) => String(id));
    });
    after(async () => {
      await sql.end({ timeout: 1 });
      await place[Symbol.asyncDispose]();
    });

    const sent = (call: (storage: Backend) => Promise<unknown>): Promise<SentToPostgres> =>
      dryRun(place.url, place.schema, call);

    /** Returns the delivery rows a statement reads and the indexes it uses, without changing data. */
    async function read({ text, values }: SentToPostgres, settings: readonly string[] = []) {
      let rows: postgres.Row[] = [];
      await sql.begin(async (tx) => {
        for (const setting of settings) await tx.unsafe(setting);
        rows = await tx.unsafe(`explain (analyze, timing off, format json) ${text}`, values);
        await tx.unsafe("rollback and chain");
      });
      const [{ Plan }] = rows[0]!["QUERY PLAN"] as [{ Plan: Node }];
      const others = ["ModifyTable", "LockRows", "Bitmap Heap Scan"];
      const scans = nodesOf(Plan).filter((node) => node["Relation Name"] !== "cancellations").filter((node) =>
        node["Node Type"] === "Bitmap Index Scan" ||
        (node["Relation Name"] !== undefined && !others.includes(node["Node Type"]))
      );
      const count = scans.filter((scan) => !scan["Index Name"]?.startsWith("events")).reduce(
        (sum, scan) =>
          sum + ((scan["Actual Rows"] ?? 0) + (scan["Rows Removed by Filter"] ?? 0)) * (scan["Actual Loops"] ?? 1),
        0,
      );
      return { count, indexes: [...new Set(scans.map((scan) => scan["Index Name"] ?? scan["Node Type"]))].toSorted() };
    }

    // Without statistics, use the relay's and CLI's session settings; with statistics, the defaults.
    for (const statistics of [false, true]) {
      const when = statistics ? "with statistics" : "without statistics";
      it(`a page of settled rows reads one page at any position, ${when}`, async () => {
        await sql.unsafe(
          statistics ? `analyze ${place.schema}.deliveries; analyze ${place.schema}.events; ${CLIENT}` : RELAY,
        );
        const [{ id }] = await sql.unsafe(
          `select id::text from ${place.schema}.deliveries where receiver_key = 'bdead' order by id offset 9000 limit 1`,
        ) as unknown as [{ id: string }];
        for (const from of [{}, { after: { receiverKey: "bdead", id } }]) {
          for (const receiver of [{}, { receiverKey: "bdead" }]) {
            const page = await sent((on) =>
              on.queries(deliveryPageQueries).ended({ status: "dead", limit: 500, ...from, ...receiver })
            );
            const { count, indexes } = await read(page);
            assert.deepEqual(indexes, ["deliveries_ended", "events_pkey"]);
            assert.ok(count <= 1000, `it read ${count} rows for 500`);
          }
        }
        const named = await read(
          await sent((on) => on.queries(deliveryPageQueries).ended({ status: "dead", deliveryIds: ids, limit: 500 })),
        );
        assert.deepEqual([named.indexes, named.count], [["deliveries_pkey", "events_pkey"], 500]);
      });

      it(`a page of a common status does not read the other pages, ${when}`, async () => {
        await sql.unsafe(statistics ? CLIENT : RELAY);
        const [{ id }] = await sql.unsafe(
          `select id::text from ${place.schema}.deliveries delivery where status = 'dead' order by delivery.id offset 20000 limit 1`,
        ) as unknown as [{ id: string }];
        const statements = await dryRunAll(place.url, place.schema, async (storage) => {
          assert.equal((await storage.queries(deliveryQueries).list({ statuses: ["dead"], below: id }, 20)).length, 20);
        });
        let count = 0;
        for (const statement of statements) count += (await read(statement)).count;
        assert.ok(count <= 2000, `it read ${count} rows for 20`);
      });

      it(`the failures of a receiver without rows are grouped without reading any, ${when}`, async () => {
        await sql.unsafe(CLIENT);
        const statement = await dryRun(
          place.url,
          place.schema,
          (storage) => storage.queries(summaryQueries).deliveryErrors("healthy", MAX_GROUPED_ROWS),
        );
        assert.deepEqual(await read(statement, statement.settings), {
          count: 0,
          indexes: ["deliveries_ended", "deliveries_owed"],
        });
      });

      it(`an announcement reads one row for each receiver with orphans, ${when}`, async () => {
        await sql.unsafe(CLIENT);
        const announcement = { app: "shop", release: "", receivers: ["adead", "borphaned", "x"], findsOrphans: true };
        const statement = await dryRun(place.url, place.schema, (storage) => storage.announce(announcement));
        const { indexes, count } = await read(statement);
        assert.deepEqual(indexes.filter((index) => index.startsWith("deliveries")), ["deliveries_ended"]);
        assert.ok(count <= 20, `it read ${count} rows`);
      });

      // 20,000 rows are owed, and an earlier test briefly made 500 more owed.
      it(`a page of failed rows is read by the index of owed ones, ${when}`, async () => {
        // A bitmap scan also counts the index entries of rows that were rolled back.
        if (statistics) await sql.unsafe(`vacuum (index_cleanup on) ${place.schema}.deliveries`);
        await sql.unsafe(statistics ? CLIENT : RELAY);
        for (const [receiver, most] of [["", 21_000], ["x", 11_000], ["y", 1_000]] as const) {
          const after = { receiverKey: receiver, availableAt: FAR_FUTURE, id: "0" };
          const { indexes, count } = await read(
            await sent((on) => on.queries(deliveryPageQueries).failed({ after, limit: 500 })),
          );
          assert.deepEqual(indexes, ["deliveries_owed", "events_pkey"]);
          assert.ok(count <= most, `it read ${count} rows behind ${receiver}`);
        }
      });

      it(`requeue, retry and cancel read only the given rows, ${when}`, async () => {
        await sql.unsafe(CLIENT);
        const events = await sql.unsafe(`select id::text as id from ${place.schema}.events limit 50`);
        const eventIds = events.map((row) => row.id);
        // The dry runs must write nothing: a bitmap scan also counts the index entries of rows that were rolled back.
        await sql.unsafe(`
          create function ${place.schema}.skip() returns trigger language plpgsql as 'begin return null; end';
          create trigger skip before update on ${place.schema}.deliveries
            for each row execute function ${place.schema}.skip()`);
        const requeue = await dryRunAll(
          place.url,
          place.schema,
          (storage) => storage.queries(requeueQueries).requeue(ids),
        );
        assert.equal(requeue.length, 2);
        const retried = ids.map((id) => ({ id, availableAt: FAR_FUTURE }));
        const expected: [SentToPostgres, string[]][] = [
          // It locks the events before it updates their deliveries.
          [requeue[0]!, ["deliveries_pkey", "events_pkey"]],
          [requeue[1]!, ["deliveries_pkey"]],
          [await sent((on) => on.queries(requeueQueries).retry(retried)), ["deliveries_pkey"]],
          [await sent((on) => on.queries(cancellationQueries).cancel(ids, "why")), ["deliveries_pkey"]],
          [
            await sent((on) =>
              on.queries(deliveryPageQueries).retryable({ deliveryIds: ids, includeScheduled: true, limit: 500 })
            ),
            [
              "deliveries_pkey",
            ],
          ],
          [await sent((on) => on.queries(cancelQueries).cancellable({ deliveryIds: ids, limit: 1000 })), [
            "deliveries_pkey",
          ]],
          [await sent((on) => on.queries(cancelQueries).cancellable({ eventIds, limit: 1000 })), ["deliveries_event"]],
        ];
        await sql.unsafe(`drop function ${place.schema}.skip cascade`);
        for (const [statement, by] of expected) {
          const { indexes, count } = await read(statement);
          assert.deepEqual(indexes, by, statement.text);
          // A bitmap is read twice, and a cancel makes three passes: to lock, to find locked rows, and to write.
          assert.ok(count <= 3000, `read ${count} rows for 500: ${statement.text}`);
        }
      });
    }
  });
}
