import assert from "node:assert/strict";
import { it } from "node:test";
import { retryIn, succeeded } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { startPostgres } from "../../support/postgres_server.ts";
import { drivers, GivenSchema } from "./given.ts";

// A row that is locked outside of a savepoint and changed within it has two writers as far as the server can tell, and
// needs a MultiXact: one for each delivery would have it freeze whole tables every few days.
it("a delivery in its receiver's transaction costs no MultiXact, whatever its outcome", async () => {
  // The counter is server-wide, so this needs a private server.
  await using server = await startPostgres(postgresUrls().at(-1)!.version);
  for (const driver of drivers) {
    await using given = await GivenSchema.migrated(server.url, driver);
    const next = async () => {
      await given.query("checkpoint");
      const [row] = await given.query("select next_multixact_id::text as id from pg_control_checkpoint()");
      return row!.id;
    };
    const before = await next();
    for (const settlement of [succeeded, retryIn(0)]) {
      await given.fire();
      const [held] = await given.claim();
      const opened = await given.storage.acknowledge(held!.fence, { timeoutMs: 30_000 });
      await given.note(opened!.tx.client, settlement.kind);
      assert.equal(await opened!.finish(settlement), "applied");
    }
    assert.deepEqual(await given.notes(), ["succeeded"]);
    assert.equal(await next(), before, driver);
  }
});
