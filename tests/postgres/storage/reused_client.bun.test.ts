import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { newBunSql } from "../../support/bun_sql.ts";
import { postgresUrls } from "../../support/databases.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const { url } = postgresUrls().at(-1)!;

describe("a factory that returns an existing Bun.sql client", () => {
  it("runs transactions on it", async () => {
    const sql = newBunSql(url);
    const storage = backendOf(postgresStorage(() => sql));
    await using _ = { [Symbol.asyncDispose]: () => storage.close() };
    const [row] = await storage.transaction(async ({ client }) => await client`select 1 as one`);
    assert.equal(row?.["one"], 1);
  });

  it("closes it with a storage that was never used", async () => {
    const sql = newBunSql(url);
    await sql`select 1`;
    await postgresStorage(() => sql).close();
    await assert.rejects(async () => await sql`select 1`, /closed/i);
  });
});
