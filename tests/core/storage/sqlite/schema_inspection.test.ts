import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { expectedSchemaObjects } from "../../../../src/storage/sql/migrations.ts";
import { libsqlTraffic } from "../../../support/sent_statements.ts";
import { GivenFile } from "./given.ts";
import { checkQueries } from "../../../../src/operations/checks/queries.ts";

describe("libSQL: schema inspection", () => {
  it("the objects parsed from migrations match the migrated schema", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client();
    // An inspection reports only what is missing, so repeat its query of the catalog to see all that exists.
    const sent = await libsqlTraffic(client, (storage) => storage.queries(checkQueries).inspect());
    const { text, values } = sent.find(({ text }) => text.includes("pragma_table_xinfo"))!;
    const { rows } = await client.execute({ sql: text, args: values });
    const labels = rows.flatMap(({ row }): string[] => JSON.parse(String(row)));
    const existing = labels.filter((part) => !/owed_migrations| sqlite_/.test(part));
    assert.deepEqual(expectedSchemaObjects(given.storage(client).migrations).toSorted(), existing.toSorted());
  });

  it("ignores the application's virtual table whose extension is not loaded", async () => {
    await using given = await GivenFile.migrated();
    await given.client().executeMultiple(`pragma writable_schema = on;
      insert into sqlite_master values ('table', 'vectors', 'vectors', 0, 'create virtual table vectors using vec0(v)')`);
    const client = given.client();
    await assert.rejects(client.execute("select * from vectors"), /no such module/);
    const storage = given.storage(client);
    assert.deepEqual(await storage.migrate(), []);
    assert.deepEqual((await storage.queries(checkQueries).inspect()).missing, []);
  });
});
