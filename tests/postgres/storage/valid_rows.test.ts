import assert from "node:assert/strict";
import { it } from "node:test";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { assertValidRows } from "../../support/valid_rows.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";

it("a test fails if it leaves a row that violates a table invariant", async () => {
  await using fresh = await freshSchema(postgresUrls().at(-1)!.url);
  const { schema, sql } = fresh;
  await postgresStorage(sql, { schema }).migrate();
  await sql`insert into ${sql(schema)}.deliveries
    (event_id, receiver_key, max_attempts, available_at, owed_since, completed_at)
    values (gen_random_uuid(), 'shop.book', 20, now(), now(), now())`;
  await assert.rejects(sql.begin((tx) => assertValidRows(tx, schema)), /A row of deliveries breaks a rule/);
  await sql`update ${sql(schema)}.deliveries set status = 'dead'`;
  await sql.begin((tx) => assertValidRows(tx, schema));
});
