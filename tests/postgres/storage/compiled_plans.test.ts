import assert from "node:assert/strict";
import { it } from "node:test";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { statementsOf } from "../../../src/storage/postgres/statements/statements.ts";
import { succeeded } from "../../suite/storage/samples.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { dryRun, type StorageCall } from "../../support/sent_statements.ts";
import { allTextsOf } from "../../support/statement_texts.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

/** The default `jit_above_cost`. A costlier plan is compiled on every execution, taking 50 ms or more. */
const COMPILED_ABOVE = 100_000;

for (const { version, url } of postgresUrls()) {
  it(`polling queries stay below the JIT threshold on a caller's client, Postgres ${version}`, async () => {
    await using place = await freshSchema(url);
    const { schema, sql } = place;
    await postgresStorage(sql, { schema }).migrate();
    await sql.unsafe(`insert into ${schema}.ordered_turns select 'r' || n, 0 from generate_series(0, 9) n`);
    const keys = Array.from({ length: 10 }, (_, n) => `r${n}`);
    const receivers = keys.map((key) => ({ key, leaseMs: 60_000, blocksOnDead: true, keys: ["k5"] }));
    const successes = keys.map((_, n) => ({
      fence: { id: `${n + 1}`, claimedBy: "w", claimedAt: 1n },
      settlement: succeeded,
    }));
    const claim = { worker: "w", receivers, maxBytes: 8_000_000, now: undefined };
    const polls: Record<string, StorageCall> = {
      claimOrdered: (storage) => storage.claimOrdered({ ...claim, limit: 100, window: 128 }),
      handOver: (storage) => storage.handOver({ ...claim, successes }),
      nextDueInOrder: (storage) => storage.nextDueInOrder(receivers),
      endStalled: (storage) => storage.endStalled(Object.fromEntries(keys.map((key) => [key, 60_000]))),
      nextDue: (storage) => storage.nextDue(keys),
      unlistedReceivers: (storage) => storage.unlistedReceivers([], 1000),
      health: (storage) => storage.queries(monitorQueries).health(),
    };
    const costs = async () => {
      const compiled: string[] = [];
      for (const [name, poll] of Object.entries(polls)) {
        const { text, values } = await dryRun(url, schema, poll);
        const [row] = await sql.unsafe(`explain (format json) ${text}`, values);
        const cost = row!["QUERY PLAN"][0].Plan["Total Cost"];
        if (cost >= COMPILED_ABOVE) compiled.push(`${name}: ${cost}`);
      }
      return compiled;
    };
    assert.deepEqual(await costs(), [], "on a new schema");
    await sql.unsafe(`
      insert into ${schema}.deliveries (event_id, receiver_key, order_key, max_attempts, available_at, owed_since)
        select gen_random_uuid(), 'r' || n % 10, 'k' || n, 1, now(), now() from generate_series(1, 100000) n;
      analyze ${schema}.deliveries`);
    assert.deepEqual(await costs(), [], "with 100,000 rows owed");
  });

  it(`no statement reaches the JIT threshold while little is owed, Postgres ${version}`, async () => {
    await using place = await freshSchema(url);
    const { schema, sql } = place;
    await postgresStorage(sql, { schema }).migrate();
    const texts = allTextsOf(statementsOf(schema)).filter(([, text]) => !/^\s*create /.test(text));
    // A generic plan needs no sample values.
    const compiled = () =>
      sql.begin(async (tx) => {
        await tx.unsafe("set local plan_cache_mode = force_generic_plan; set local jit = off");
        const found: string[] = [];
        for (const [name, text] of texts) {
          await tx.unsafe(`prepare checked as ${text}`);
          const [prepared] = await tx`
            select cardinality(parameter_types) as count from pg_prepared_statements where name = 'checked'`;
          const nulls = prepared!.count === 0 ? "" : `(${Array(prepared!.count).fill("null")})`;
          const [row] = await tx.unsafe(`explain (format json) execute checked${nulls}`);
          await tx.unsafe("deallocate checked");
          const cost = row!["QUERY PLAN"][0].Plan["Total Cost"];
          if (cost >= COMPILED_ABOVE) found.push(`${name}: ${cost}`);
        }
        return found;
      });
    assert.deepEqual(await compiled(), [], "on a new schema");
    // The planner then scans the table's empty pages for each row that it expects.
    await sql.unsafe(`
      insert into ${schema}.deliveries (event_id, receiver_key, max_attempts, available_at, owed_since)
        select gen_random_uuid(), 'r', 1, now(), now() from generate_series(1, 1000);
      delete from ${schema}.deliveries where id > 3;
      analyze ${schema}.deliveries`);
    assert.deepEqual(await compiled(), [], "after a backlog has drained");
  });
}
