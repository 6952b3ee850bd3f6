import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Sql } from "postgres3";
import { literal } from "../../../src/storage/postgres/identifiers.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshDatabase, type FreshSchema, freshSchema, postgresUrls } from "../../support/databases.ts";
import { dryRun, type SentToPostgres, type StorageCall } from "../../support/sent_statements.ts";
import { waitFor } from "../../support/wait_for.ts";
import { isolatedSchema } from "./given.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/** Reading the backlog would take over 2,000 buffers. */
const BACKLOG = 50_000;
const JIT_ABOVE_COST = 100_000;
const SESSIONS = {
  client: "set local jit = off",
  relay: `set local jit = off; set local enable_seqscan = off; set local enable_bitmapscan = off;
    set local enable_sort = off; set local plan_cache_mode = force_generic_plan`,
};

function insert(
  sql: Pick<Sql, "unsafe">,
  schema: string,
  count: number,
  target: string,
  dueIn: string,
): Promise<unknown> {
  return sql.unsafe(`
    insert into ${schema}.deliveries
      (event_id, receiver_key, target, target_digest, order_key, max_attempts, available_at, owed_since)
    select gen_random_uuid(), 'r', ${target}, sha256(convert_to(${target}, 'UTF8')), n || '#' || ${target}, 1,
      now() + interval '${dueIn}', now()
    from generate_series(1, ${count}) n`);
}

for (const { version, url } of postgresUrls()) {
  describe(`the target indexes, Postgres ${version}`, () => {
    it("keep claims and searches from reading a backlog or waiting targets, whatever the statistics", async () => {
      await using place = await isolatedSchema(url);
      const { schema, sql } = place;
      await postgresStorage(sql, { schema }).migrate();
      await sql.unsafe(`alter table ${schema}.deliveries set (autovacuum_enabled = false);
        analyze ${schema}.deliveries; insert into ${schema}.ordered_turns values ('r', 0)`);
      await insert(sql, schema, BACKLOG, "'blocked'", "-1 hour");
      await insert(sql, schema, 50, "'healthy' || n % 5", "-1 minute");
      await insert(sql, schema, 10_000, "'waiting' || n", "1 hour");
      const receiver = { key: "r", isOrdered: true, blocksOnDead: true };
      const quotas = ["healthy0", "healthy1", "healthy2", "healthy3", "blocked"].map((target) => ({
        target,
        limit: 2,
      }));
      const request = { worker: "w", receiver, leaseMs: 1_000, quotas, window: 64, maxBytes: 4_000_000 };
      const unordered = { ...receiver, isOrdered: false };
      const cases: [name: string, call: StorageCall, rows: number, maxBuffers: number][] = [
        ["claim", ({ targets }) => targets.claim({ ...request, receiver: unordered }), 10, 250],
        ["ordered claim", ({ targets }) => targets.claim(request), 11, 800],
        ["recent", ({ targets }) => targets.recent([unordered], 100), 116, 80],
        ["ordered recent", ({ targets }) => targets.recent([receiver], 100), 116, 1_800],
        ["sweep", ({ targets }) => targets.sweep(receiver, "", 100), 1, 700],
      ];
      const sent = new Map<string, SentToPostgres>();
      for (const [name, call] of cases) sent.set(name, await dryRun(place.url, schema, call));
      const faults: string[] = [];
      for (const statistics of ["stale", "fresh"]) {
        if (statistics === "fresh") await sql.unsafe(`analyze ${schema}.deliveries`);
        for (const [session, settings] of Object.entries(SESSIONS)) {
          for (const [name, , rows, maxBuffers] of cases) {
            const { text, values } = sent.get(name)!;
            await sql.begin(async (tx) => {
              await tx.unsafe(`${settings}; prepare measured as ${text}`);
              const list = values.map((value) => value === null ? "null" : literal(String(value)));
              const [row] = await tx.unsafe(
                `explain (analyze, buffers, timing off, format json) execute measured(${list})`,
              );
              await tx.unsafe("deallocate measured; rollback and chain");
              const { Plan: plan } = row!["QUERY PLAN"][0];
              const buffers = plan["Shared Hit Blocks"] + plan["Shared Read Blocks"];
              const what = `${name}, ${session}, ${statistics} statistics`;
              assert.equal(plan["Actual Rows"], rows, what);
              if (buffers > maxBuffers) faults.push(`${what}: ${buffers} buffers`);
              if (session === "client" && plan["Total Cost"] >= JIT_ABOVE_COST) {
                faults.push(`${what}: costs ${plan["Total Cost"]}`);
              }
            });
          }
        }
      }
      assert.deepEqual(faults, []);
    });

    it("can be built before the printed script, which keeps an invalid one", async () => {
      await using database = await freshDatabase();
      await using place = await freshSchema(database.url);
      const { schema, sql } = place;
      const storage = backendOf(postgresStorage(sql, { schema }));
      using session = await sql.reserve().then((one) => Object.assign(one, { [Symbol.dispose]: one.release }));
      await session.unsafe(`${storage.migrationScript().split("-- Migration 8 ")[0]}commit;`);
      await insert(sql, schema, 2, "'a'", "0");
      await assert.rejects(
        sql.unsafe(`create unique index concurrently deliveries_target on ${schema}.deliveries (target)`),
        { code: "23505" },
      );
      const script = storage.migrationScript(7);
      const [first, second] = script.match(/create index concurrently.*/g)!;
      await sql.unsafe(second!);
      await session.unsafe(`set client_min_messages = warning; ${script}`);
      assert.deepEqual([await storage.pendingMigrations(), await hasTargetIndexes(place)], [[], false]);
      await sql.unsafe(`drop index ${schema}.deliveries_target`);
      await sql.unsafe(first!);
      assert.equal(await hasTargetIndexes(place), true);
    });

    it("are built on a large table without blocking writes, also after an interrupted build", async () => {
      // A concurrent build waits for every snapshot in its database, including other tests'.
      await using database = await freshDatabase();
      await using place = await freshSchema(database.url);
      const { schema, sql } = place;
      const storage = backendOf(postgresStorage(sql, { schema }));
      await storage.migrate();
      await sql.unsafe(`drop index ${schema}.deliveries_target, ${schema}.deliveries_target_ordered;
        delete from ${schema}.migrations_additive where name = 'target_indexes';
        alter table ${schema}.deliveries set (fillfactor = 10, autovacuum_enabled = false)`);
      await insert(sql, schema, 12_000, "'a'", "0");
      await assert.rejects(
        sql.unsafe(`create unique index concurrently deliveries_target_ordered on ${schema}.deliveries (target)`),
        { code: "23505" },
      );
      assert.equal(await hasTargetIndexes(place), false);
      const runs: ReturnType<typeof storage.migrate>[] = [];
      await sql.begin(async (tx) => {
        await insert(tx, schema, 1, "'b'", "0");
        runs.push(storage.migrate());
        runs[0]!.catch(() => {});
        const building = `select pid from pg_stat_progress_create_index
          where relid = '${schema}.deliveries'::regclass and command = 'CREATE INDEX CONCURRENTLY'`;
        await waitFor(async () => (await sql.unsafe(building)).length > 0, { what: "the build to start" });
        await insert(sql, schema, 1, "'c'", "0");
        await sql.unsafe(`select pg_cancel_backend(pid) from (${building}) build`);
        await assert.rejects(runs.pop()!, /an index build was cancelled; run "owed migrate \S+" again/);
        runs.push(storage.migrate(), storage.migrate());
      });
      assert.deepEqual((await Promise.all(runs)).flat().map(({ name }) => name), ["target_indexes"]);
      assert.equal(await hasTargetIndexes(place), true);
    });
  });
}

async function hasTargetIndexes({ schema, sql }: FreshSchema): Promise<boolean> {
  const valid = await sql`
    select 1 from pg_index
    where indisvalid
      and indexrelid in (to_regclass(${`${schema}.deliveries_target`}), to_regclass(${`${schema}.deliveries_target_ordered`}))`;
  return valid.length === 2;
}
