import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { Sql } from "postgres3";
import { consumer, event, handle, receiveMessage } from "../../../mod.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshDatabase, type FreshSchema, freshSchema, postgresUrls } from "../../support/databases.ts";
import { dryRun, type StorageCall } from "../../support/sent_statements.ts";
import { HANG_LIMIT_MS, waitFor } from "../../support/wait_for.ts";
import { GivenSchema, isolatedSchema } from "../storage/given.ts";
import { messageOrderQueries } from "../../../src/storage/sql/queries/message_order.ts";

const CLAIM = { worker: "w", limit: 10, leaseMs: 60_000, outside: false };

for (const { version, url } of postgresUrls()) {
  describe(`an inbox of 100,000 processed messages, Postgres ${version}`, () => {
    let place: FreshSchema;

    before(async () => {
      place = await isolatedSchema(url);
      await postgresStorage(place.sql, { schema: place.schema }).migrate();
      const { schema, sql } = place;
      const rows = (count: number, status: string, completed: string, from: number) => `
        insert into ${schema}.inbox (consumer, message_id, received_at, available_at, completed_at, max_attempts, status)
        select 'billing', (n + ${from})::text, now(), now(), ${completed}, 5, '${status}' from generate_series(1, ${count}) n`;
      await sql.unsafe(`${rows(100_000, "processed", "now()", 0)}; ${rows(500, "parked", "null", 1_000_000)};
        analyze ${schema}.inbox`);
    });
    after(() => place[Symbol.asyncDispose]());

    /** The indexes that are read, and the tables that are read without one. */
    async function readsOf(call: StorageCall): Promise<string[]> {
      const { text, values } = await dryRun(place.url, place.schema, call);
      const rows = await place.sql.unsafe(`explain ${text}`, values);
      const lines = rows.map((row) => String(row["QUERY PLAN"]));
      return [
        ...new Set(lines.flatMap((line) => {
          const [, index] = /using (\w+) on|Index Scan on (\w+)/.exec(line) ?? [];
          const [, table] = /Seq Scan on (\w+)/.exec(line) ?? [];
          return index ? [index] : table ? [`all of ${table}`] : [];
        })),
      ].sort();
    }

    it("claim and next-due queries read only owed rows", async () => {
      const claim = await readsOf(({ inbox }) => inbox.claim({ ...CLAIM, consumer: "billing" }));
      assert.ok(claim.includes("inbox_owed") && !claim.some((read) => read.startsWith("all of")), claim.join(" "));
      assert.deepEqual(await readsOf(({ inbox }) => inbox.nextDue("billing")), ["inbox_owed"]);
    });

    it("settling looks up by id and pruning by settlement time", async () => {
      const fence = { id: "1", claimedBy: "w", claimedAt: 1n };
      assert.deepEqual(await readsOf(({ inbox }) => inbox.settle(fence, { kind: "processed" })), ["inbox_pkey"]);
      const open = await readsOf((storage) =>
        storage.transaction((tx) => storage.inbox.open(tx, fence, HANG_LIMIT_MS))
      );
      assert.deepEqual(open, ["inbox_pkey"]);
      const sweep = await readsOf(({ inbox }) => inbox.prune("billing", 3_600_000, 100));
      assert.ok(sweep.includes("inbox_completed"), sweep.join(" "));
    });

    it("a key's queue and a copy's row are found by index", async () => {
      const key = { consumer: "billing", key: "order-88" };
      assert.deepEqual(await readsOf((storage) => backendOf(storage).queries(messageOrderQueries).first(key)), [
        "inbox_keys",
      ]);
      const find = await readsOf((storage) => backendOf(storage).inbox.find("billing", ["1", "2"]));
      const stalled = await readsOf((storage) =>
        backendOf(storage).queries(messageOrderQueries).stalledKeys("billing")
      );
      for (const reads of [find, stalled]) assert.match(reads.join(), /^inbox_\w+(,inbox_\w+)*$/);
    });

    it("an idle consumer reads neither its parked and dead rows nor other consumers' rows", async () => {
      await place.sql.unsafe(`
        insert into ${place.schema}.inbox (consumer, message_id, received_at, available_at, completed_at, max_attempts, status)
        select 'idle', status || n, now(), now() + interval '1 day', completed_at, 5, status
        from generate_series(1, 10000) n, (values ('parked', null), ('dead', now())) kinds(status, completed_at);
        analyze ${place.schema}.inbox`);
      const polls: StorageCall[] = [
        ({ inbox }) => inbox.nextDue("idle"),
        ({ inbox }) => inbox.claim({ ...CLAIM, consumer: "idle" }),
        ({ inbox }) => inbox.prune("idle", 0, 5_000),
      ];
      for (const poll of polls) {
        const { text, values } = await dryRun(place.url, place.schema, poll);
        const [row] = await place.sql.unsafe(`explain (analyze, buffers, format json) ${text}`, values);
        const [{ Plan: plan }] = row!["QUERY PLAN"];
        assert.ok(plan["Shared Hit Blocks"] + plan["Shared Read Blocks"] < 30, JSON.stringify(plan));
      }
    });
  });

  it(`one key's backlog is not read for another key, Postgres ${version}`, async () => {
    await using place = await isolatedSchema(url);
    const { schema, sql } = place;
    await postgresStorage(sql, { schema }).migrate();
    await sql.unsafe(`
      alter table ${schema}.inbox set (autovacuum_enabled = false);
      insert into ${schema}.inbox (consumer, message_id, key, blocks_key, received_at, available_at, max_attempts, status)
      select 'billing', n::text, repeat('blocked', 30), true, now(), now(), 5, 'parked' from generate_series(1, 10000) n`);
    const message = { consumer: "billing", messageId: "new", topic: "order.placed", version: 1, key: "free" };
    const calls: StorageCall[] = [
      (storage) => storage.transaction((tx) => storage.inbox.begin(tx, message, HANG_LIMIT_MS)),
      (storage) => backendOf(storage).queries(messageOrderQueries).first(message),
    ];
    // The long key makes `inbox_keys` deeper than `inbox_owed`, and so costlier where both are thought to be empty.
    const drained = `update ${schema}.inbox set completed_at = now(); analyze ${schema}.inbox`;
    const rewritten = `truncate ${schema}.inbox; analyze ${schema}.inbox`;
    for (const statistics of ["select 'none'", `analyze ${schema}.inbox`, drained, rewritten]) {
      await sql.unsafe(statistics);
      for (const call of calls) {
        const { text, values } = await dryRun(place.url, schema, call);
        for (const mode of ["force_generic_plan", "force_custom_plan"]) {
          // Only a prepared statement has a generic plan.
          const plan = await sql.begin(async (tx) => {
            const name = `plan_${crypto.randomUUID().slice(0, 8)}`;
            const literals = values.map((value) => value === null ? "null" : `'${value}'`);
            await tx.unsafe(`set local plan_cache_mode = ${mode}; prepare ${name} as ${text}`);
            return (await tx.unsafe(`explain execute ${name}(${literals})`)).map((row) => row["QUERY PLAN"]).join("\n");
          });
          assert.match(plan, /Scan using inbox_keys/, `${statistics}, ${mode}: ${plan}`);
          assert.doesNotMatch(plan, /Sort/, `${statistics}, ${mode}: ${plan}`);
        }
      }
    }
  });

  it(`an ordered message's plans are cached only while the inbox is large, Postgres ${version}`, async () => {
    await using given = await GivenSchema.isolated(url, "postgres.js 3", 1);
    const inbox = given.table("inbox");
    const session = given.client as Sql;
    const handlers = { "order.placed": handle(event<object>("order.placed"), () => {}) };
    const billing = consumer("billing", { storage: given.storage, ordered: true, handlers });
    const body = new TextEncoder().encode(JSON.stringify({ payload: {} }));

    /** Receives ten messages, and counts the work that the server does for them. */
    async function receiveTen(): Promise<{ plans: number; scannedRows: number }> {
      const count = async () => {
        await session.unsafe("select pg_stat_force_next_flush()");
        const [row] = await session.unsafe(`
          select pg_stat_get_tuples_returned('${inbox}'::regclass)::int as scanned_rows, sum(custom_plans)::int as plans
          from pg_prepared_statements
          where statement like '%.inbox %'`);
        return row!;
      };
      const before = await count();
      for (let n = 0; n < 10; n++) {
        const message = { topic: "order.placed", id: crypto.randomUUID(), key: "order-1", headers: {}, body };
        assert.equal(await receiveMessage(billing, message), "processed");
      }
      const after = await count();
      return { plans: after.plans - before.plans, scannedRows: after.scanned_rows - before.scanned_rows };
    }

    await given.query(`alter table ${inbox} set (autovacuum_enabled = false)`);
    await receiveTen();
    assert.deepEqual(await receiveTen(), { plans: 0, scannedRows: 0 }, "a new inbox");

    await given.query(`vacuum full analyze ${inbox}`);
    await receiveTen();
    assert.ok((await receiveTen()).plans >= 20, "a small inbox");

    await given.query(`
      insert into ${inbox} (consumer, message_id, received_at, available_at, completed_at, max_attempts, status)
      select 'billing', n::text, now(), now(), now(), 5, 'processed' from generate_series(1, 10000) n`);
    assert.equal((await receiveTen()).scannedRows, 0, "an inbox that has just grown");
    assert.deepEqual(await receiveTen(), { plans: 0, scannedRows: 0 }, "a large inbox");
  });

  it(`the index of keys is built on a large inbox without blocking its writes, Postgres ${version}`, async () => {
    // A concurrent build waits for every snapshot in its database, including other tests'.
    await using database = await freshDatabase();
    await using place = await freshSchema(database.url);
    const { schema, sql } = place;
    const storage = backendOf(postgresStorage(sql, { schema }));
    using session = await sql.reserve().then((one) => Object.assign(one, { [Symbol.dispose]: one.release }));
    await session.unsafe(`${storage.migrationScript().split("-- Migration 14 ")[0]}commit;`);
    const insert = (consumer: string, count: number) => `
      insert into ${schema}.inbox (consumer, message_id, received_at, available_at, max_attempts, status)
      select '${consumer}', n::text, now(), now(), 5, 'parked' from generate_series(1, ${count}) n`;
    await sql.unsafe(`alter table ${schema}.inbox set (fillfactor = 10); ${insert("billing", 25_000)}`);

    await session.unsafe("begin isolation level repeatable read; select 1");
    const migrating = storage.migrate();
    const building = `select 1 from pg_stat_progress_create_index
      where relid = '${schema}.inbox'::regclass and command = 'CREATE INDEX CONCURRENTLY'`;
    await waitFor(async () => (await sql.unsafe(building)).length > 0, { what: "the build to start" });
    await sql.unsafe(insert("search", 1));
    await session.unsafe("commit");
    assert.deepEqual((await migrating).map(({ name }) => name).slice(0, 1), ["message_order"]);
    const [index] = await sql.unsafe(
      `select indisvalid from pg_index where indexrelid = '${schema}.inbox_keys'::regclass`,
    );
    assert.equal(index!.indisvalid, true);
  });
}
