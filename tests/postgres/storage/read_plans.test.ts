import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { Row } from "postgres3";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { ALL_EVENTS } from "../../../src/storage/sql/fragments.ts";
import { type FreshSchema, postgresUrls } from "../../support/databases.ts";
import {
  allSentToPostgres,
  type SentToPostgres,
  sentToPostgres,
  type StorageCall,
} from "../../support/sent_statements.ts";
import { isolatedSchema } from "./given.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";
import { breakerQueries } from "../../../src/delivery/breaker/queries.ts";
import { checkQueries } from "../../../src/operations/checks/queries.ts";
import { eventLogQueries } from "../../../src/storage/sql/queries/event_log.ts";
import { sharedQueries } from "../../../src/operations/shared/queries.ts";
import { lookupQueries } from "../../../src/operations/inspect/lookup_queries.ts";

interface Node {
  readonly "Node Type": string;
  readonly "Index Name"?: string;
  readonly "Relation Name"?: string;
  readonly "Actual Rows": number;
  readonly "Actual Loops": number;
  readonly Plans?: readonly Node[];
}

function* nodesOf(node: Node): Generator<Node> {
  yield node;
  for (const child of node.Plans ?? []) yield* nodesOf(child);
}

/** Rows read per index. A sequential scan is listed under its table's name. */
function readsOf(rows: readonly Row[]): Map<string, number> {
  const [plan] = rows[0]?.["QUERY PLAN"] as [{ Plan: Node }];
  const reads = new Map<string, number>();
  for (const node of nodesOf(plan.Plan)) {
    const name = node["Index Name"] ?? (node["Node Type"] === "Bitmap Heap Scan" ? undefined : node["Relation Name"]);
    if (name === undefined) continue;
    reads.set(name, (reads.get(name) ?? 0) + Math.round(node["Actual Rows"] * node["Actual Loops"]));
  }
  return reads;
}

const OWED = 2_000;
const DEAD = 300;
const KEYS = 10;

for (const { version, url } of postgresUrls()) {
  describe(`read-only queries with 1,000,000 settled rows, Postgres ${version}`, () => {
    let place: FreshSchema;

    before(async () => {
      place = await isolatedSchema(url);
      await postgresStorage(place.sql, { schema: place.schema }).migrate();
      const { schema, sql } = place;
      // Analyze while every row is owed, then settle most of them. Successes move to the history table.
      const ended = (status: string, count: number) => `
        insert into ${schema}.deliveries (event_id, receiver_key, max_attempts, available_at, owed_since, status,
            completed_at)
          select gen_random_uuid(), 'r' || n % ${KEYS}, 1, now(), now(), '${status}', now()
          from generate_series(1, ${count}) n`;
      await sql.unsafe(`
        insert into ${schema}.events (id, name, version, payload, recorded_at, occurred_at)
          select gen_random_uuid(), 'a', 1, '{}', now(), now() from generate_series(1, ${OWED});
        insert into ${schema}.deliveries (event_id, receiver_key, max_attempts, available_at, owed_since)
          select id, 'r' || (row_number() over ()) % ${KEYS}, 1, now(), now() from ${schema}.events;
        analyze ${schema}.deliveries`);
      await sql.unsafe(`
        insert into ${schema}.history (id, event_id, receiver_key, attempts, max_attempts, lapses, available_at,
            owed_since, succeeded_at)
          select n, ('00000000-0000-7000-8000-' || lpad(to_hex(n), 12, '0'))::uuid, 'r' || n % ${KEYS}, 1, 1, 0, now(), now(), now()
          from generate_series(1, 900000) n;
        ${ended("cancelled", 100_000)};
        ${ended("dead", DEAD)};
        ${ended("orphaned", DEAD)};
        insert into ${schema}.events (id, name, version, payload, recorded_at, occurred_at)
          select gen_random_uuid(), 'past', 1, '{}', now(), now() from generate_series(1, 20000)`);
    });
    after(() => place[Symbol.asyncDispose]());

    async function explained(call: StorageCall): Promise<Map<string, number>> {
      return await readsBy(await sentToPostgres(place.url, place.schema, call));
    }

    async function readsBy({ text, values }: SentToPostgres): Promise<Map<string, number>> {
      const settings = "explain (analyze, timing off, costs off, format json)";
      return readsOf(await place.sql.unsafe(`${settings} ${text}`, values));
    }

    for (const statistics of ["of another hour", "of this moment"]) {
      it(`health reads only owed and dead rows through partial indexes; statistics ${statistics}`, async () => {
        if (statistics === "of this moment") await place.sql.unsafe(`analyze ${place.schema}.deliveries`);
        const reads = await explained((storage) => storage.queries(monitorQueries).health());
        assert.deepEqual([...reads.keys()].sort(), ["deliveries_ended", "deliveries_owed"], [...reads].join(" "));
        assert.ok(reads.get("deliveries_owed")! <= OWED + 2 * KEYS + 1, `${reads.get("deliveries_owed")} owed`);
        assert.ok(reads.get("deliveries_ended")! <= 2 * (DEAD + KEYS) + 1, `${reads.get("deliveries_ended")} ended`);
      });

      it(`health counts one receiver at a time, without joining its rows; statistics ${statistics}`, async () => {
        const { text, values } = await sentToPostgres(
          place.url,
          place.schema,
          (storage) => storage.queries(monitorQueries).health(),
        );
        const [row] = await place.sql.unsafe(`explain (analyze, timing off, format json) ${text}`, values);
        const joins = [...nodesOf(row!["QUERY PLAN"][0].Plan)].filter((node) => node["Node Type"] === "Nested Loop");
        const joined = Math.max(...joins.map((node) => node["Actual Rows"]));
        assert.ok(joined >= KEYS && joined <= 2 * KEYS, `${joined} rows joined`);
      });

      it(`a circuit breaker reads only the newest deliveries; statistics ${statistics}`, async () => {
        const destination = { receiverKey: "r1", target: "" };
        const reads = await explained((storage) => storage.queries(breakerQueries).newestOutcomes(destination, 100));
        const total = [...reads.values()].reduce((sum, rows) => sum + rows);
        assert.ok(total <= 25_000, [...reads].join(" "));
      });

      it(`check reads only owed rows and their events; statistics ${statistics}`, async () => {
        const sent = await allSentToPostgres(
          place.url,
          place.schema,
          (storage) => storage.queries(checkQueries).inspect(),
        );
        const [counting, ...others] = sent.filter(({ text }) => text.includes(".deliveries"));
        assert.deepEqual(others, []);
        const reads = await readsBy(counting!);
        assert.deepEqual([...reads.keys()].sort(), ["deliveries_owed", "events_pkey"], [...reads].join(" "));
        assert.ok(reads.get("deliveries_owed")! <= OWED + 2 * KEYS + 1, `${reads.get("deliveries_owed")} owed`);
        assert.equal(reads.get("events_pkey"), OWED);
      });
    }

    it("a search reads only its window of events, even without statistics", async () => {
      const range = { ...ALL_EVENTS, order: "desc" } as const;
      const reads = await explained((storage) => storage.queries(eventLogQueries).windowEnd(range, 9_999));
      assert.deepEqual([...reads], [["events_pkey", 10_000]]);
    });

    it("counting a receiver's running deliveries reads no successes", async () => {
      const reads = await explained((storage) =>
        storage.queries(sharedQueries).countByStatus({ receiverKeys: ["r1"] })
      );
      assert.deepEqual([...reads.keys()], ["deliveries_owed"]);
    });

    it("lookups by id use indexes under the relay's generic plans", async () => {
      const id = "01890a5d-ac96-774b-bcce-b302099a8057";
      const lookups: [StorageCall, string][] = [
        [(storage) => storage.findEvents({ ids: [id] }), "events_pkey"],
        [(storage) => storage.findDeliveries({ eventId: id }), "deliveries_event,deliveries_pkey,history_event"],
        [(storage) => storage.findDeliveries({ deliveryId: "7" }), "deliveries_pkey,history_id"],
      ];
      await place.sql.begin(async (tx) => {
        for (const [n, [call, indexes]] of lookups.entries()) {
          const { text, values } = await sentToPostgres(place.url, place.schema, call);
          const literals = values.map((value) => value === null ? "null" : `'${value}'`);
          await tx.unsafe(`set local plan_cache_mode = force_generic_plan; prepare lookup_${n} as ${text}`);
          const reads = readsOf(await tx.unsafe(`explain (analyze, format json) execute lookup_${n}(${literals})`));
          assert.equal([...reads.keys()].sort().join(), indexes);
        }
      });
    });

    it("child events are found through the causation index", async () => {
      const reads = await explained((storage) => storage.queries(lookupQueries).causedBy("an id", 10));
      assert.deepEqual([...reads.keys()], ["events_causation"]);
    });

    it("latest events and unknown ids are found through id indexes", async () => {
      const latest = await explained((storage) => storage.queries(lookupQueries).latestEvents(10));
      assert.deepEqual([...latest], [["events_pkey", 10]]);
      const id = "01890a5d-ac96-774b-bcce-b302099a8057";
      const events = await explained((storage) => storage.queries(lookupQueries).unknownEvents([id]));
      assert.deepEqual([...events.keys()].sort(), ["events_pkey"]);
      const deliveries = await explained((storage) => storage.queries(lookupQueries).unknownDeliveries(["0"]));
      assert.deepEqual([...deliveries.keys()].sort(), ["deliveries_pkey", "history_id"]);
    });
  });
}
