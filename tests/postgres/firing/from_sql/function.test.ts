import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { PGlite } from "@electric-sql/pglite";
import postgres from "postgres3";
import { createOutbox, deliverPending, DuplicateEvent, event, fire, receiver } from "../../../../mod.ts";
import { sqlIntake } from "../../../../src/delivery/sql_intake.ts";
import { quoted } from "../../../../src/storage/postgres/identifiers.ts";
import { postgresStorage } from "../../../../src/storage/postgres/mod.ts";
import { timeOfId } from "../../../../src/util/uuid.ts";
import { freshDatabase } from "../../../support/databases.ts";
import { openShop, psql } from "./shop.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";

const Placed = event("orders.placed");

function recorder(seen: unknown[]) {
  return receiver(Placed, "see", (payload) => void seen.push(payload));
}

describe("the SQL function fire", () => {
  it("commits and rolls back with a psql session, and takes a literal, json and jsonb", async () => {
    const seen: unknown[] = [];
    await using shop = await openShop([recorder(seen)]);
    const { stdout, stderr } = await psql(
      shop.url,
      `set search_path = ${shop.schema};
      listen "owed:${shop.schema}";
      begin; select fire('orders.placed', '"rolled back"', 'k') is null; rollback;
      begin;
      select fire('orders.placed', '{"n": 1}', 'k');
      savepoint a; select fire('orders.placed', '"rolled back"', 'k') is null; rollback to a;
      select fire('orders.placed', json_build_object('n', 2), 'k');
      select fire(key => 'k', payload => jsonb_build_object('n', 3), name => 'orders.placed');
      commit;`,
    );
    const ids = stdout.trim().split("\n").filter((line) => line !== "f");
    assert.deepEqual(
      (await backendOf(shop.outbox.storage).findEvents({})).map(({ id }) => id),
      ids,
      "and no notification",
    );
    assert.equal(stderr.match(/WARNING: .* no relay with sqlIntake\(\)/g)?.length, 2, "once per transaction");
    assert.deepEqual(await deliverPending(shop.outbox), { succeeded: 6 });
    assert.deepEqual(seen, [{ n: 1 }, { n: 2 }, { n: 3 }]);

    await backendOf(shop.outbox.storage).announce({
      app: "app",
      release: "",
      receivers: ["owed.fire"],
      now: undefined,
    });
    assert.equal((await psql(shop.url, `select ${shop.schema}.fire('orders.placed', '{}')`)).stderr, "");
  });

  it("returns version 7 ids in firing order", async () => {
    await using shop = await openShop([]);
    await shop.sql.unsafe(`select ${shop.schema}.fire('orders.placed', n::text) from generate_series(1, 200) n`);
    const rows = await shop.sql.unsafe(`select id, payload, recorded_at from ${shop.schema}.events order by id`);
    for (const [index, { id, payload, recorded_at }] of rows.entries()) {
      assert.match(id, /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/);
      assert.deepEqual([payload, timeOfId(id)], [index + 1, recorded_at]);
    }
  });

  it("rejects bad arguments with advice, and without quoting the payload", async () => {
    await using shop = await openShop([]);
    const cases: [string, RegExp][] = [
      [`null, '{}'`, /name must have 1 to 255/],
      [`' ', '{}'`, /name must have/],
      [`repeat('n', 256), '{}'`, /name must have/],
      [`'a', null`, /payload is null; pass '\{\}'/],
      [`'a', '{"card": secret}'`, /payload is not valid JSON; build it/],
      [`'a', row('secret')`, /got record; wrap it in to_jsonb/],
      [`'a', '{}', ''`, /key must have .* pass null/],
      [`'a', '{}', E'two\\nlines'`, /key must have/],
      [`'a', '{}', version => 0`, /version must be from 1/],
      [`'a', '{}', version => null`, /version must be from 1/],
      [`'a', '{}', dedupe_key => repeat('d', 256)`, /dedupe_key must have/],
      [`'a', '{}', on_duplicate => 'skip'`, /must be 'throw' or 'ignore'/],
    ];
    for (const [args, message] of cases) {
      const error = await shop.fireSql(args).catch((error) => error);
      assert.match(error.message, message);
      assert.equal(error.code, "22023");
      assert.doesNotMatch(`${error.message} ${error.detail} ${error.where}`, /secret/);
    }
    assert.deepEqual(await backendOf(shop.outbox.storage).findEvents({}), []);
  });

  it("shares dedupe keys with TypeScript", async () => {
    await using shop = await openShop([receiver(Placed, "see", () => {})]);
    const fireTs = (dedupeKey: string) => shop.outbox.transaction((tx) => fire(tx, Placed(1), { dedupeKey }));
    const ids = { ts: await fireTs("ts"), sql: await shop.fireSql(`'orders.placed', '1', dedupe_key => 'sql'`) };
    await assert.rejects(fireTs("sql"), DuplicateEvent);
    for (const [key, id] of Object.entries(ids)) {
      const args = `'orders.placed', '2', dedupe_key => '${key}' collate "C"`;
      await assert.rejects(shop.fireSql(args), { code: "23505", message: new RegExp(id!) });
      assert.equal(await shop.fireSql(`${args}, on_duplicate => 'ignore'`), id);
    }
    assert.deepEqual(await deliverPending(shop.outbox), { succeeded: 3 });
  });

  it("runs only for roles that were granted it, whatever the default privileges and the schema's name", async () => {
    const name = `it's "$$" \\ $body$; --`;
    const [schema, suffix] = [quoted(name), crypto.randomUUID().slice(0, 8)];
    const [allowed, other] = [`allowed_${suffix}`, `"Other ${suffix}"`];
    await using database = await freshDatabase();
    const sql = postgres(database.url, { max: 1, onnotice: () => {} });
    await sql.unsafe(`create role ${allowed}; create role ${other}`);
    await using _ = {
      [Symbol.asyncDispose]: async () => {
        await sql.unsafe(`drop owned by ${allowed}, ${other}; drop role ${allowed}, ${other}`);
        await sql.end();
      },
    };
    const seen: unknown[] = [];
    const storage = backendOf(postgresStorage(sql, { schema: name }));
    await using outbox = createOutbox({ storage, receivers: [sqlIntake(), recorder(seen)] });
    await psql(
      database.url,
      `alter default privileges grant execute on functions to ${other};
      ${storage.migrationScript()}
      grant usage on schema ${schema} to ${allowed}, ${other};
      grant execute on function ${schema}.fire to ${allowed};
      delete from ${schema}.migrations_additive where name = 'fire_function';`,
    );
    assert.deepEqual((await storage.migrate()).map(({ name }) => name), ["fire_function"]);

    const as = (role: string, script: string) => psql(database.url, `set role ${role}; ${script}`);
    const call = `select ${schema}.fire('orders.placed', '1');`;
    await assert.rejects(as(other, call), /permission denied for function fire/);
    await assert.rejects(as(allowed, `table ${schema}.events`), /permission denied for table events/);
    // The caller's temporary types must not replace the function's.
    await as(allowed, `create domain pg_temp.uuid as int; ${call}`);
    await deliverPending(outbox);
    assert.deepEqual(seen, [1]);
  });

  it("does not make a first caller wait for another, or depend on one that rolls back", async () => {
    await using shop = await openShop([]);
    const { schema, sql } = shop;
    const failing = sql.begin("isolation level serializable", async (tx) => {
      await tx.unsafe(`select ${schema}.fire('orders.placed', '1')`);
      await shop.fireSql(`'orders.placed', '2'`);
      throw new Error("rolled back");
    });
    await assert.rejects(failing, /rolled back/);
    await shop.fireSql(`'orders.placed', '3'`);
    assert.deepEqual([...await sql.unsafe(`select app from ${schema}.receivers`)], [{ app: "owed.fire" }]);
  });

  for (const encoding of ["SQL_ASCII", "WIN1252"]) {
    it(`rejects text that a relay could not read from a ${encoding} database`, async () => {
      await using database = await freshDatabase(`encoding '${encoding}' locale 'C' template template0`);
      const seen: unknown[] = [];
      const storage = postgresStorage(database.url);
      await using outbox = createOutbox({ storage, receivers: [sqlIntake(), recorder(seen)] });
      await storage.migrate();
      const call = (args: string) =>
        psql(database.url, `set client_encoding = 'UTF8'; select owed.fire('orders.placed', ${args})`);
      for (const args of [`E'"\\x81"'`, `'1', key => E'\\x81'`, `'1', actor => E'\\x81'`]) {
        await assert.rejects(call(args), /Cannot fire: an argument cannot be converted to UTF-8/);
      }
      await call(`'"é"'`);
      await deliverPending(outbox);
      assert.deepEqual(seen, ["é"]);
    });
  }

  it("reports a duplicate that row-level security hides from the function's owner", async () => {
    await using shop = await openShop([]);
    const { schema, url } = shop;
    const call = `select fire('orders.placed', '1', dedupe_key => 'once', on_duplicate => 'ignore');`;
    const script = `set search_path = ${schema}; set statement_timeout = '20s'; ${call}
      begin;
      create role ${schema};
      grant usage on schema ${schema} to ${schema};
      grant all on all tables in schema ${schema} to ${schema};
      alter function fire owner to ${schema};
      alter table events enable row level security;
      create policy tenant on events using (actor = 'other');
      ${call.replace("'ignore'", "'ignore', actor => 'other'")}`;
    await assert.rejects(psql(url, script), /a hidden event has the same dedupe_key/);
  });

  it("works on PGlite", async () => {
    const seen: unknown[] = [];
    const database = new PGlite();
    await using _ = { [Symbol.asyncDispose]: () => database.close() };
    await using outbox = createOutbox({ storage: postgresStorage(database), receivers: [sqlIntake(), recorder(seen)] });
    await outbox.storage.migrate();
    await database.query("select owed.fire($1, $2)", ["orders.placed", '{"n":1}']);
    await deliverPending(outbox);
    assert.deepEqual(seen, [{ n: 1 }]);
  });
});
