import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { expectedSchemaObjects } from "../../../../src/storage/shared/migrations.ts";
import { namesOf } from "../../../../src/storage/sqlite/identifiers.ts";
import { statementsFor } from "../../../../src/storage/sqlite/statements/statements.ts";
import { GivenFile } from "./given.ts";

describe("libSQL: schema inspection", () => {
  it("the objects parsed from migrations match the migrated schema", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client();
    const { rows } = await client.execute(statementsFor(namesOf("owed_")).drawn);
    const drawn = rows.map(({ row }) => String(row)).filter((part) => !/owed_migrations| sqlite_/.test(part));
    assert.deepEqual(expectedSchemaObjects(given.storage(client).migrations).toSorted(), drawn.toSorted());
  });

  it("ignores the application's virtual table whose extension is not loaded", async () => {
    await using given = await GivenFile.migrated();
    await given.client().executeMultiple(`pragma writable_schema = on;
      insert into sqlite_master values ('table', 'vectors', 'vectors', 0, 'create virtual table vectors using vec0(v)')`);
    const client = given.client();
    await assert.rejects(client.execute("select * from vectors"), /no such module/);
    const storage = given.storage(client);
    assert.deepEqual(await storage.migrate(), []);
    assert.deepEqual((await storage.operations.inspect()).missing, []);
  });
});
