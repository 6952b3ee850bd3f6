import assert from "node:assert/strict";
import { it } from "node:test";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { statementsOf } from "../../../src/storage/postgres/statements/statements.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { sentToPostgres } from "../../support/sent_statements.ts";
import { textsOf } from "../../support/statement_texts.ts";

/** The default `jit_above_cost`. A costlier plan is compiled on every execution, taking 50 ms or more. */
const COMPILED_ABOVE = 100_000;

for (const { version, url } of postgresUrls()) {
  it(`polling queries stay below the JIT threshold on a caller's client, Postgres ${version}`, async () => {
    await using place = await freshSchema(url);
    const { schema, sql } = place;
    await postgresStorage(sql, { schema }).migrate();
    const { claimOrdered, handOver, nextDueInOrder, endStalled } = statementsOf(schema);
    const keys = Array.from({ length: 10 }, (_, n) => `r${n}`);
    const receivers = JSON.stringify(keys.map((k) => ({ k, b: true, h: ["k5"] })));
    const leases = JSON.stringify(Object.fromEntries(keys.map((key) => [key, 60_000])));
    const looks = {
      claimOrdered: { ...claimOrdered, values: [receivers, "w", 100, null, leases, 128, "false", "8000000"] },
      handOver: { ...handOver, values: ["[]", "w", JSON.stringify(keys), null, leases, "8000000"] },
      nextDueInOrder: { ...nextDueInOrder, values: [receivers, 1024, 64, null] },
      endStalled: { ...endStalled, values: [leases] },
      nextDue: await sentToPostgres(url, schema, (storage) => storage.nextDue(keys)),
      strangers: await sentToPostgres(url, schema, (storage) => storage.strangers([], 1000)),
      health: await sentToPostgres(url, schema, (storage) => storage.health()),
    };
    const costs = async () => {
      const dear: string[] = [];
      for (const [name, { text, values }] of Object.entries(looks)) {
        const [row] = await sql.unsafe(`explain (format json) ${text}`, [...values]);
        const cost = row!["QUERY PLAN"][0].Plan["Total Cost"];
        if (cost >= COMPILED_ABOVE) dear.push(`${name}: ${cost}`);
      }
      return dear;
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
    const { createMigrations: _, ...statements } = statementsOf(schema);
    const texts = Object.entries(statements).flatMap(([name, made]) => textsOf(name, made));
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
