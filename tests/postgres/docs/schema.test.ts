import assert from "node:assert/strict";
import { describe, it } from "node:test";
import postgres from "postgres3";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshDatabase } from "../../support/databases.ts";
import { assertColumnsDocumented, removalScripts, sqlBlocks } from "../../support/documented_schema.ts";
import { readText } from "../../support/source_files.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

describe("the manual, on Postgres", () => {
  it("lists every table and column with its type, and has a valid example query", async () => {
    await using database = await freshDatabase();
    await using cleanup = new AsyncDisposableStack();
    const sql = cleanup.adopt(postgres(database.url), (sql) => sql.end());
    await cleanup.adopt(postgresStorage(database.url), (storage) => storage.close()).migrate();
    const columns = await sql`
      select table_name, column_name, is_nullable = 'YES' as is_nullable,
        case udt_name when 'int4' then 'int' when 'int8' then 'bigint' else udt_name end as type
      from information_schema.columns
      where table_schema = 'owed'`;
    assertColumnsDocumented("Postgres", [...columns]);
    const [example] = sqlBlocks(readText("docs/reference/tables.md"));
    await sql.unsafe(example!);
  });

  it("removes all of owed, its roles and the guide's trigger, and keeps the application's table", async () => {
    await using database = await freshDatabase();
    await using cleanup = new AsyncDisposableStack();
    const sql = cleanup.adopt(postgres(database.url, { onnotice() {} }), (sql) => sql.end());
    // Roles are named after the schema, and other tests share the server.
    const schema = `removed_${crypto.randomUUID().slice(0, 8)}`;
    const run = (script: string) => sql.unsafe(script.replaceAll(/\bowed/g, schema));
    const objects = async () => [
      ...await sql`
        select relname as name from pg_class
        union all select proname from pg_proc
        union all select nspname from pg_namespace
        union all select tgname from pg_trigger
        union all select rolname from pg_roles where starts_with(rolname, ${schema})
        order by name`,
    ];
    await sql`create table orders (id bigint, status text, updated_at timestamptz)`;
    const before = await objects();

    const storage = backendOf(cleanup.adopt(postgresStorage(database.url, { schema }), (storage) => storage.close()));
    await storage.migrate();
    await sql.unsafe(storage.rolesScript()!);
    const [createTrigger] = sqlBlocks(readText("docs/guides/fire-from-sql.md"));
    await run(createTrigger!);
    await sql`insert into orders values (1, 'paid', now())`;

    const [findCallers, ...drops] = removalScripts("Postgres");
    assert.deepEqual([...await run(findCallers!)], [{ caller: "announce()" }]);
    for (const script of drops) await run(script);
    assert.deepEqual(await objects(), before);
    assert.equal((await sql`update orders set status = 'sent'`).count, 1);
  });
});
