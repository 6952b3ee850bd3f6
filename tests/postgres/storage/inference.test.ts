import assert from "node:assert/strict";
import { it } from "node:test";
import { Pool, type PoolClient } from "pg";
import postgres, { type Sql, type TransactionSql } from "postgres3";
import postgres4, { type TransactionSql as TransactionSql4 } from "postgres";
import { createOutbox } from "../../../mod.ts";
import { postgresStorage, type PostgresStorageOptions } from "../../../src/storage/postgres/mod.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import type { Storage } from "../../../src/storage/contract/storage.ts";

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
type ClientOf<S> = S extends Storage<infer Client> ? Client : never;

/** Compiles only where the types are the same. */
function same<_Proof extends true>(): void {}

const url = "postgres://nobody:secret@127.0.0.1:1/none";

it("infers postgres.js's transaction from its client and from a factory", async () => {
  const sql: Sql = postgres(url, { max: 3 });
  const given = postgresStorage(sql);
  const made = postgresStorage((options) => postgres(url, options));
  same<Same<ClientOf<typeof given>, TransactionSql>>();
  same<Same<ClientOf<typeof made>, TransactionSql>>();
  assert.equal(backendOf(given).capabilities.maxTransactions, 2);
  await made.close();
});

it("infers the transaction of version 4 of postgres.js in the same way", async () => {
  const given = postgresStorage(postgres4(url, { max: 3 }));
  const made = postgresStorage((options) => postgres4(url, options));
  same<Same<ClientOf<typeof given>, TransactionSql4>>();
  same<Same<ClientOf<typeof made>, TransactionSql4>>();
  assert.equal(backendOf(given).capabilities.maxTransactions, 2);
  await made.close();
});

it("infers a URL's transaction from its driver, and assumes version 3 without one", () => {
  const options: PostgresStorageOptions = { schema: "outbox" };
  const bare = postgresStorage(url);
  const withOptions = postgresStorage(url, options);
  const onVersion3 = postgresStorage(url, { driver: postgres });
  const onVersion4 = postgresStorage(url as string | undefined, { driver: postgres4, schema: "outbox" });
  const outbox = createOutbox({ storage: postgresStorage(url, { driver: postgres4 }), receivers: [] });
  same<Same<ClientOf<typeof bare | typeof withOptions>, TransactionSql4>>();
  same<Same<ClientOf<typeof onVersion3>, TransactionSql>>();
  same<Same<ClientOf<typeof onVersion4 | typeof outbox.storage>, TransactionSql4>>();
  // @ts-expect-error: a bare URL uses the installed version, which is 4
  const _wrong: Storage<TransactionSql> = postgresStorage(url);
  assert.equal(backendOf(onVersion4).address, backendOf(bare).address);
});

it("infers pg's connection from its pool and from a factory", async () => {
  const pool = new Pool({ connectionString: url, max: 5 });
  const given = postgresStorage(pool);
  const made = postgresStorage((options) => new Pool({ connectionString: url, ...options }));
  same<Same<ClientOf<typeof given>, PoolClient>>();
  same<Same<ClientOf<typeof made>, PoolClient>>();
  assert.equal(backendOf(given).capabilities.maxTransactions, 4);
  await made.close();
  await pool.end();
});

it("infers the transaction of a client with types of the user's", () => {
  const sql = postgres(url, { types: { bigint: postgres.BigInt } });
  const storage = postgresStorage(sql);
  same<Same<ClientOf<typeof storage>, TransactionSql<{ bigint: bigint }>>>();
  assert.ok(backendOf(storage).capabilities.maxConcurrency >= 1);
});

it("infers when it is passed as a value, and assumes no driver for an untyped client", async () => {
  const pool = new Pool({ connectionString: url });
  const chained = await Promise.resolve(pool).then(postgresStorage);
  const wrapper: typeof postgresStorage = (source, options) => postgresStorage(source, options);
  const wrapped = wrapper(pool);
  const untyped = postgresStorage(pool as ReturnType<typeof JSON.parse>);
  const cast = postgresStorage(pool as never);
  same<Same<ClientOf<typeof chained | typeof wrapped>, PoolClient>>();
  same<Same<ClientOf<typeof untyped>, unknown>>();
  same<Same<ClientOf<typeof cast>, unknown>>();
  assert.equal(backendOf(wrapped).address, backendOf(chained).address);
  await pool.end();
});

it("refuses what is neither a client nor a function", () => {
  assert.throws(() => postgresStorage({} as never), {
    name: "TypeError",
    message:
      "Cannot make a Postgres storage: expected a URL string, a postgres.js Sql, a pg Pool, a Bun SQL, or a function that makes one",
  });
});

it("rejects a factory that returns no client", () => {
  assert.throws(() => postgresStorage((() => ({})) as never), {
    name: "TypeError",
    message: "Cannot use the client that the factory made: expected a postgres.js Sql, a pg Pool or a Bun SQL",
  });
});

it("rejects a schema name that Postgres cannot store", () => {
  const sql = postgres(url);
  for (const schema of ["", "a\0b", "é".repeat(32), "pg_catalog", "\ud800", 7]) {
    assert.throws(() => postgresStorage(sql, { schema: schema as string }), TypeError, JSON.stringify(schema));
  }
  postgresStorage(sql, { schema: 'é"; drop schema public' });
});
