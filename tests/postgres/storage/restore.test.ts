import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { describe, it } from "node:test";
import {
  checkOutbox,
  deliverPending,
  DuplicateEvent,
  fire,
  fireAll,
  pause,
  replayEvents,
  resume,
} from "../../../mod.ts";
import { freshDatabase, postgresUrls } from "../../support/databases.ts";
import { postgresBinaries } from "../../support/postgres_binaries.ts";
import { change, Changed, consume, Shop, startAndStopRelay } from "./restored_shop.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const binaries = postgresBinaries(postgresUrls().at(-1)!.version);

function psql(url: string, input: string): void {
  execFileSync(join(binaries, "psql"), ["-X", "-v", "ON_ERROR_STOP=1", url], { input, stdio: "pipe" });
}

/** Replaces the schema with its own dump. */
function restore(url: string, { schema }: Shop, ...flags: string[]): void {
  const dump = execFileSync(join(binaries, "pg_dump"), ["--schema", schema, ...flags, url], { encoding: "utf8" });
  psql(url, `drop schema ${schema} cascade;\n${dump}`);
}

describe("after pg_dump and a restore", () => {
  for (const [release, lastMigration] of [["0.1.0", 2], ["0.2.0", 7]] as const) {
    it(`of only the schema of ${release}, migrate recovers`, async () => {
      await using database = await freshDatabase();
      await using shop = await Shop.migrated(database.url);
      const outbox = shop.open("owner");
      const [script] = backendOf(outbox.storage).migrationScript().split(`-- Migration ${lastMigration + 1} `);
      psql(database.url, `drop schema ${shop.schema} cascade;\n${script}\ncommit;`);
      if (release === "0.1.0") await shop.run("drop table {}.migrations_additive");
      restore(database.url, shop, "--schema-only");
      await outbox.storage.migrate();
      assert.deepEqual(await checkOutbox(outbox), []);
      await change(outbox, "created", "paid");
      await deliverPending(outbox);
      await consume(shop.consumerOn(outbox), "billed");
      assert.deepEqual(shop.seen, ["created", "paid", "billed"]);
    });
  }

  it("without privileges, the printed roles are sufficient", async () => {
    await using database = await freshDatabase();
    await using shop = await Shop.migrated(database.url);
    const [created] = await change(shop.open("owner"), "created");
    restore(database.url, shop, "--no-acl", "--no-owner");
    const [producer, relay] = [shop.open("producer"), shop.open("relay")];
    const script = backendOf(relay.storage).rolesScript()!;
    psql(database.url, script);

    assert.deepEqual(await backendOf(producer.storage).pendingMigrations(), []);
    await producer.transaction((tx) => fire(tx, Changed({ state: "paid" }), { dedupeKey: "paid" }));
    assert.deepEqual(await checkOutbox(relay), []);
    await startAndStopRelay(relay);
    await pause(relay, { receiver: "sync" });
    assert.deepEqual(await deliverPending(relay), {});
    await resume(relay, { receiver: "sync" });
    await deliverPending(relay);
    await replayEvents(relay, [created!]);
    await deliverPending(relay);
    await consume(shop.consumerOn(relay), "billed");
    assert.deepEqual(shop.seen, ["created", "paid", "created", "billed"]);

    // The optional grants in the script's comments.
    psql(database.url, script.replaceAll(/^-- (?=grant .* on )/gm, ""));
    const events = [Changed({ state: "new" }), Changed({ state: "paid" })];
    await assert.rejects(
      producer.transaction((tx) => fireAll(tx, events, { dedupeKey: (_, index) => ["new", "paid"][index] })),
      DuplicateEvent,
    );
  });
});
