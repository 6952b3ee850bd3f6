import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Sql, TransactionSql } from "postgres3";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const { url } = postgresUrls().at(-1)!;

/** Statements that store `{ "a": 1 }` with one helper of `sql`. */
const writes: Record<string, (client: TransactionSql, sql: Sql) => PromiseLike<unknown>> = {
  "a JSON parameter": (client, sql) => client`insert into notes values (${sql.json({ a: 1 })})`,
  "a typed parameter": (client, sql) => client`insert into notes values (${sql.typed({ a: 1 }, 114)})`,
  "a fragment": (client, sql) => client`insert into notes values (${sql`'{"a": 1}'`})`,
  "a list of fragments": (client, sql) => client`insert into notes values (${[sql`'{"a": 1}'`, sql`::jsonb`]})`,
  "an identifier": (client, sql) => client`insert into ${sql("notes")} values ('{"a": 1}')`,
  "a row": (client, sql) => client`insert into notes ${sql({ data: sql.json({ a: 1 }) })}`,
  "a parameter in a row": (client, sql) => client`insert into notes ${client({ data: sql.json({ a: 1 }) })}`,
  "a parameter in several rows": (client, sql) => client`insert into notes ${client([{ data: sql.json({ a: 1 }) }])}`,
  "a parameter of unsafe()": (client, sql) => client.unsafe("insert into notes values ($1)", [sql.json({ a: 1 })]),
  "a parameter in a savepoint": (client, sql) =>
    client.savepoint((inner) => inner`insert into notes values (${sql.json({ a: 1 })})`),
};

/** Runs a write on a storage with the given driver, and returns what it stored. */
async function stored(driver: typeof postgresJsVersions["postgres.js 3"], write: (client: TransactionSql) => unknown) {
  await using place = await freshSchema(url);
  const { schema, sql } = place;
  await sql`create table ${sql(schema)}.notes (data jsonb)`;
  const storage = backendOf(postgresStorage(url, { schema, driver }));
  await using _ = { [Symbol.asyncDispose]: () => storage.close() };
  await storage.transaction(async ({ client }) => {
    await client.unsafe(`set local search_path = ${schema}`);
    await write(client);
  });
  return (await sql`select data from ${sql(schema)}.notes`).map(({ data }) => data);
}

it("refuses another copy's fragment among those that postgres.js 4 joins", async () => {
  const { "postgres.js 3": version3, "postgres.js 4": version4 } = postgresJsVersions;
  const join = (sql: Sql) => (client: TransactionSql) => {
    const comma = client`, ` as unknown as { join(items: unknown[]): never };
    return client`insert into notes values (${comma.join([sql`'{"a": 1}'`])})`;
  };
  assert.deepEqual(await stored(version4, join(version4(url))), [{ a: 1 }]);
  await assert.rejects(stored(version4, join(version3(url))), /another copy of postgres\.js/);
});

for (const [name, driver] of Object.entries(postgresJsVersions)) {
  const otherDriver = Object.values(postgresJsVersions).find((other) => other !== driver)!;

  describe(`a transaction of ${name}`, () => {
    for (const [helper, write] of Object.entries(writes)) {
      it(`accepts ${helper} from its own driver, and refuses one from another copy`, async () => {
        // Clients connect on their first query, and these only make helpers.
        assert.deepEqual(await stored(driver, (client) => write(client, driver(url))), [{ a: 1 }]);
        await assert.rejects(stored(driver, (client) => write(client, otherDriver(url))), {
          name: "TypeError",
          message: /another copy of postgres\.js.*\{ driver: postgres \}/,
        });
      });
    }

    it("accepts application data that resembles a helper", async () => {
      class Price {
        value = 5;
        type = 1;
      }
      for (const data of [{ value: 5, type: 3802 }, { first: 1, rest: [] }, new Price()]) {
        const write = (client: TransactionSql) => client`insert into notes values (${data as never})`;
        assert.deepEqual(await stored(driver, write), [{ ...data }]);
      }
    });
  });
}
