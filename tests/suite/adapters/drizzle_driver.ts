import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { it } from "node:test";
import { createOutbox, joinTransaction } from "../../../mod.ts";
import { drizzleAdapter } from "../../../src/adapters/mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshDatabase } from "../../support/databases.ts";
import { ormsFolder } from "./fixture.ts";

/** Drizzle has its own Postgres driver from version 1.0, which `deno task test:newest` installs. */
export function drizzleOwnDriver(): void {
  const driver = `${ormsFolder}node_modules/drizzle-orm/postgres/index.js`;
  it("drizzle-orm/postgres is refused with the name of a supported driver", { skip: !existsSync(driver) }, async () => {
    await using database = await freshDatabase();
    const db = (await import(driver)).drizzle(database.url);
    await using _ = { [Symbol.asyncDispose]: () => db.$client.end() };
    await using outbox = createOutbox({ storage: postgresStorage(database.url), receivers: [] });
    const advice = /Cannot use drizzle-orm\/postgres: .* use drizzle-orm\/node-postgres/;
    assert.throws(() => drizzleAdapter(db), advice);
    await assert.rejects(db.transaction((trx: unknown) => joinTransaction(outbox, trx)), advice);
  });
}
