// Lost guards are kept for the whole process, so the case that loses one comes last.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { describe, it } from "node:test";
import type { Sql } from "postgres3";
import { checkOutbox, createOutbox, type Storage } from "../../../mod.ts";
import { copyOf } from "../../suite/guards/driver_copies.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { postgresUrls } from "../../support/databases.ts";
import { drivers, GivenSchema } from "./given.ts";

const { url } = postgresUrls().at(-1)!;

async function lostGuardsOf(storage: Storage): Promise<string[]> {
  const findings = await checkOutbox(createOutbox({ storage, receivers: [] }));
  return findings.filter(({ id }) => id === "G001").map(({ what }) => what);
}

describe("lost guards", () => {
  for (const driver of drivers) {
    it(`are not reported for ${driver}`, async () => {
      await using given = await GivenSchema.migrated(url, driver);
      await given.storage.transaction(({ client }) => given.note(client, "work"));
      assert.deepEqual(await lostGuardsOf(given.storage), []);
    });
  }

  it("are logged once and reported when a changed driver's transaction is joined", async () => {
    await using given = await GivenSchema.migrated(url, "pg");
    await using copy = await copyOf(["postgres"], "handler");
    const logs = await recordLogs();
    const sql: Sql = createRequire(import.meta.url)(copy.path).default(url);
    const join = () => sql.begin((tx) => void given.storage.join(tx));
    await join().then(join).finally(() => sql.end());
    assert.deepEqual(await lostGuardsOf(given.storage), [
      "this version of postgres.js lacks Query.handler, so a COMMIT or ROLLBACK inside a joined transaction can go unnoticed",
    ]);
    assert.equal(logs.lines("warning", "drivers").length, 1);
  });
});
