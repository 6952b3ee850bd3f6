import assert from "node:assert/strict";
import { it } from "node:test";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { aMessage } from "../../suite/storage/samples.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

for (const { version, url } of postgresUrls()) {
  it(`a message's timeout of 0 sets no limit, Postgres ${version}`, async () => {
    await using place = await freshSchema(url);
    const storage = backendOf(postgresStorage(place.sql, { schema: place.schema }));
    await storage.migrate();
    await storage.transaction(async (tx) => {
      await storage.inbox.begin(tx, aMessage("1"), 0);
      const [setting] = await tx.client`show statement_timeout`;
      assert.equal(setting!.statement_timeout, "0");
    });
  });
}
