import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { temporaryFile } from "../../support/databases.ts";
import { assertColumnsDocumented, removalScripts } from "../../support/documented_schema.ts";

async function migrate(url: string): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const client = cleanup.adopt(createClient({ url, timeout: 5000 }), (client) => client.close());
  await cleanup.adopt(libsqlStorage(client), (storage) => storage.close()).migrate();
}

describe("the manual, on SQLite", () => {
  it("lists every table and column with its type", async () => {
    await using file = temporaryFile();
    await migrate(file.url);
    using cleanup = new DisposableStack();
    const client = cleanup.adopt(createClient({ url: file.url }), (client) => client.close());
    const { rows } = await client.execute(`
      select replace(tables.name, 'owed_', '') as table_name, columns.name as column_name,
        lower(columns.type) as type, not (columns."notnull" or columns.pk) as is_nullable
      from sqlite_schema tables, pragma_table_xinfo(tables.name) columns
      where tables.type in ('table', 'view') and tables.name not like 'sqlite%'`);
    assertColumnsDocumented("SQLite", rows);
  });

  it("removes all of owed, and keeps the application's table", async () => {
    await using file = temporaryFile();
    await migrate(file.url);
    using cleanup = new DisposableStack();
    const client = cleanup.adopt(createClient({ url: file.url }), (client) => client.close());
    await client.execute("create table orders (id integer)");
    for (const script of removalScripts("SQLite")) await client.executeMultiple(script);
    const { rows } = await client.execute("select name from sqlite_schema where name not like 'sqlite%'");
    assert.deepEqual(rows.map(({ name }) => name), ["orders"]);
  });
});
