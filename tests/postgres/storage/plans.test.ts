import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import postgres, { type Sql } from "postgres3";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import type { ClaimRequest } from "../../../src/storage/contract/backend.ts";
import { aDelivery, range } from "../../suite/storage/samples.ts";
import { type FreshSchema, postgresUrls } from "../../support/databases.ts";
import { dryRun, dryRunAll, type SentToPostgres } from "../../support/sent_statements.ts";
import { isolatedSchema } from "./given.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";

const RELAY = "-c jit=off -c enable_seqscan=off -c enable_bitmapscan=off -c enable_sort=off";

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

/** The scan nodes. A bitmap scan's index is in its child node. */
/** Leaves out `cancellations`, which is empty here. */
function scansOf(nodes: readonly Node[]): Node[] {
  const others = ["ModifyTable", "LockRows", "Bitmap Heap Scan"];
  return nodes.filter((node) => node["Relation Name"] !== "cancellations").filter((node) =>
    node["Node Type"] === "Bitmap Index Scan" ||
    node["Relation Name"] !== undefined && !others.includes(node["Node Type"])
  );
}

function rowsRead(nodes: readonly Node[]): number {
  return scansOf(nodes).reduce(
    (sum, scan) =>
      sum + ((scan["Actual Rows"] ?? 0) + (scan["Rows Removed by Filter"] ?? 0)) * (scan["Actual Loops"] ?? 1),
    0,
  );
}

/** The statement of a claim for the receivers `r0`, `r1` and so on. */
function claimIn(
  { url, schema }: FreshSchema,
  count: number,
  fields: Partial<ClaimRequest> = {},
): Promise<SentToPostgres> {
  const receivers = range(count).map((n) => ({ key: `r${n}`, leaseMs: 60_000 }));
  return dryRun(
    url,
    schema,
    (storage) => storage.claim({ worker: "w", receivers, limit: 100, maxBytes: 8_000_000, ...fields }),
  );
}

for (const { version, url } of postgresUrls()) {
  describe(`the plans on large tables, Postgres ${version}`, () => {
    let place: FreshSchema;
    const receivers = Array.from({ length: 10 }, (_, index) => `r${index}`);

    before(async () => {
      place = await isolatedSchema(url);
      const storage = postgresStorage(place.sql, { schema: place.schema });
      await storage.migrate();
      // Analyze with nothing owed, then add 100,000 rows of another lane ahead of 1,000 of this one.
      const { schema, sql } = place;
      await sql.unsafe(`analyze ${schema}.deliveries`);
      await sql.unsafe(`
        insert into ${schema}.events (id, name, version, payload, recorded_at, occurred_at)
          select gen_random_uuid(), 'a', 1, '{}', now(), now() from generate_series(1, 20000);
        insert into ${schema}.deliveries (event_id, receiver_key, max_attempts, available_at, owed_since)
          select e.id, 'other' || n, 1, now() - interval '1 hour', now() from ${schema}.events e, generate_series(1, 5) n;
        insert into ${schema}.deliveries (event_id, receiver_key, max_attempts, available_at, owed_since)
          select e.id, r, 1, now(), now() from (select id from ${schema}.events limit 100) e,
            unnest(array['${receivers.join("','")}']) r;
        insert into ${schema}.history (id, event_id, receiver_key, target, target_digest, attempts, max_attempts, lapses,
            available_at, owed_since, succeeded_at)
          select 1000000 + row_number() over (), e.id, r, t, sha256(convert_to(t, 'UTF8')), 1, 1, 0, now(), now(), now()
          from ${schema}.events e, unnest(array['past', 'gone']) r, unnest(array['a', 'b']) t`);
    });
    after(() => place[Symbol.asyncDispose]());

    async function explained(sql: Sql, { text, values }: SentToPostgres): Promise<Node[]> {
      let rows: postgres.Row[] = [];
      await sql.begin(async (tx) => {
        rows = await tx.unsafe(`explain (analyze, timing off, format json) ${text}`, values);
        await tx.unsafe("rollback and chain");
      });
      const [plan] = rows[0]?.["QUERY PLAN"] as [{ Plan: Node }];
      return [...nodesOf(plan.Plan)];
    }

    it("looks for requests to cancel once per claim, while there are none", async () => {
      const nodes = await explained(place.sql, await claimIn(place, 1));
      const loops = nodes.filter((node) => node["Relation Name"] === "cancellations").map((node) =>
        node["Actual Loops"]
      );
      assert.deepEqual(loops.toSorted(), [0, 1]);
    });

    it("stops measuring payloads at the byte limit", async () => {
      const nodes = await explained(place.sql, await claimIn(place, 1, { maxBytes: 10 }));
      assert.equal(nodes[0]?.["Actual Rows"], 5);
      for (const scan of scansOf(nodes)) assert.ok(scan["Actual Loops"]! < 10, JSON.stringify(scan));
    });

    it("reads each claimed row about once when many receivers alternate", async () => {
      await using given = await isolatedSchema(url);
      const { schema, sql } = given;
      await postgresStorage(sql, { schema }).migrate();
      await sql.unsafe(`
        insert into ${schema}.deliveries (event_id, receiver_key, max_attempts, available_at, owed_since)
          select gen_random_uuid(), 'r' || n % 300, 1, now(), now() from generate_series(1, 15000) n`);
      const nodes = await explained(sql, await claimIn(given, 300, { limit: 1000 }));
      assert.equal(nodes[0]?.["Actual Rows"], 1000);
      const scans = nodes.filter((node) => node["Index Name"] === "deliveries_owed");
      const read = rowsRead(scans);
      assert.ok(read >= 1_000 && read < 2_000, `it read ${read} rows for 1,000`);
      const searches = scans.reduce((sum, scan) => sum + scan["Actual Loops"]!, 0);
      assert.ok(searches < 2 * 300, `it searched the index ${searches} times for 300 receivers`);
    });

    const settings = { "as a relay has it": RELAY, "as a client has it": "-c jit=on" };
    for (const [name, options] of Object.entries(settings)) {
      for (const count of [1, 10, 100]) {
        it(`reads few rows, only through partial indexes: ${count} receivers, ${name}`, async () => {
          const sql = postgres(place.url, { max: 1, onnotice: () => {}, connection: { options } as never });
          try {
            const nodes = await explained(sql, await claimIn(place, count));
            for (const scan of scansOf(nodes)) {
              // Locked rows are updated by tuple id.
              if (scan["Node Type"] === "Tid Scan") continue;
              assert.match(scan["Node Type"], /^Index (Only )?Scan$/, JSON.stringify(scan));
              assert.match(scan["Index Name"] ?? "", /^(deliveries_owed|deliveries_pkey|events_pkey)$/);
            }
            const read = rowsRead(nodes);
            assert.ok(read < 3_000, `it read ${read} rows for 100`);
            assert.equal(nodes[0]?.["Actual Rows"], 100);
          } finally {
            await sql.end({ timeout: 1 });
          }
        });
      }
    }

    for (const [name, options] of Object.entries(settings)) {
      it(`a take-over reads one row, ${name}`, async () => {
        const sql = postgres(place.url, { max: 1, onnotice: () => {}, connection: { options } as never });
        try {
          const { schema } = place;
          const [row] = await sql.unsafe(`
            update ${schema}.deliveries set claimed_by = 'w', claimed_at = '2030-01-01Z', leased_until = '2030-01-01Z'
            where id = (select max(id) from ${schema}.deliveries) returning id::text as id`);
          const fence = { id: row!.id, claimedBy: "w", claimedAt: BigInt(Date.UTC(2030, 0)) * 1000n };
          const take = await dryRun(
            place.url,
            schema,
            (storage) => storage.take({ fence, worker: "task", leaseMs: 1 }),
          );
          const nodes = await explained(sql, take);
          const used = scansOf(nodes).map((scan) => `${scan["Node Type"]} ${scan["Index Name"]}`);
          assert.deepEqual(used.toSorted(), ["Index Scan deliveries_pkey", "Index Scan events_pkey"]);
          assert.equal(rowsRead(nodes), 2);
          assert.equal(nodes[0]?.["Actual Rows"], 1);
        } finally {
          await sql.end({ timeout: 1 });
        }
      });
    }

    it("a replay reads the deliveries of its events, and by indexes alone", async () => {
      const sql = postgres(place.url, { max: 1, onnotice: () => {} });
      try {
        const { schema } = place;
        const rows = await sql.unsafe(`select id::text from ${schema}.events order by id limit 50`);
        const ids = rows.map(({ id }) => String(id));
        await sql.unsafe(`
          update ${schema}.deliveries set status = 'dead', completed_at = now()
          where receiver_key = 'other1' and event_id in ('${ids.join("','")}')`);
        const wanted = [["other1", ""], ["other2", ""], ["past", "a"], ["past", "c"]] as const;
        const replayed = ids.map((id) => ({
          eventId: id,
          deliveries: wanted.map(([receiverKey, target]) => aDelivery({ id }, { receiverKey, target })),
        }));
        const sent = await dryRunAll(place.url, schema, (storage) => storage.queries(replayQueries).reopen(replayed));
        // It locks the events before it reopens their deliveries.
        assert.equal(sent.length, 2);
        for (const statistics of [false, true]) {
          if (statistics) await sql.unsafe(`analyze ${schema}.deliveries; analyze ${schema}.history`);
          const locks = await explained(sql, sent[0]!);
          const nodes = await explained(sql, sent[1]!);
          for (const scan of scansOf([...locks, ...nodes])) assert.ok(scan["Index Name"], JSON.stringify(scan));
          const indexes = new Set(scansOf(nodes).map((scan) => scan["Index Name"]));
          assert.deepEqual([...indexes].toSorted(), [
            "deliveries_event",
            "deliveries_pkey",
            "history_event",
            "history_id",
          ]);
          const read = rowsRead(nodes);
          assert.ok(read < 1_500, `it read ${read} rows for 200`);
        }
      } finally {
        await sql.end({ timeout: 1 });
      }
    });

    it("reads few rows when it was prepared while the table was empty", async () => {
      const empty = await isolatedSchema(url);
      const sql = postgres(empty.url, { max: 1, onnotice: () => {}, connection: { options: RELAY } as never });
      try {
        const storage = postgresStorage(empty.sql, { schema: empty.schema });
        await storage.migrate();
        const { text, values } = await claimIn(empty, receivers.length);
        const run = () => sql.unsafe(text, [...values], { prepare: true });
        for (let times = 0; times < 8; times++) assert.equal((await run()).length, 0);
        await empty.sql.unsafe(`
          insert into ${empty.schema}.events (id, name, version, payload, recorded_at, occurred_at)
            select gen_random_uuid(), 'a', 1, '{}', now(), now() from generate_series(1, 50000);
          insert into ${empty.schema}.deliveries (event_id, receiver_key, max_attempts, available_at, owed_since)
            select id, 'r' || (random() * 9)::int, 1, now(), now() from ${empty.schema}.events`);
        await run();
        const rowsReadSoFar = async () => {
          const [row] = await sql`
            select sum(pg_stat_get_xact_tuples_returned(oid))::int as count from pg_class
            where relnamespace = ${empty.schema}::text::regnamespace`;
          return Number(row!.count);
        };
        // The counters are not flushed during a transaction.
        await sql`begin`;
        const before = await rowsReadSoFar();
        assert.equal((await run()).length, 100);
        const read = await rowsReadSoFar() - before;
        await sql`commit`;
        assert.ok(read >= 100 && read < 5_000, `it read ${read} rows for 100`);
      } finally {
        await sql.end({ timeout: 1 });
        await empty[Symbol.asyncDispose]();
      }
    });
  });
}
