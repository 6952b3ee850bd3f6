import assert from "node:assert/strict";
import { it } from "node:test";
import { consumer, event, handle, receiveMessage, RetryAfter } from "../../../mod.ts";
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
    const before = await nextMultiXact(given);
    for (const settlement of [succeeded, retryIn(0)]) {
      await given.fire();
      const [held] = await given.claim();
      const opened = await given.storage.acknowledge(held!.fence, { timeoutMs: 30_000 });
      await given.note(opened!.tx.client, settlement.kind);
      assert.equal(await opened!.finish(settlement), "applied");
    }
    assert.deepEqual(await given.notes(), ["succeeded"]);
    assert.equal(await nextMultiXact(given), before, driver);
  }
});

it("an ordered message costs no MultiXact, whatever its outcome", async () => {
  await using server = await startPostgres(postgresUrls().at(-1)!.version);
  const handler = handle(event<{ fails: boolean }>("order.placed"), ({ fails }) => {
    if (fails) throw new RetryAfter({ hours: 1 });
  });
  for (const driver of drivers) {
    await using given = await GivenSchema.migrated(server.url, driver);
    const billing = consumer("billing", {
      storage: given.storage,
      ordered: true,
      handlers: { "order.placed": handler },
    });
    const before = await nextMultiXact(given);
    for (const [fails, outcome] of [[false, "processed"], [true, "parked"]] as const) {
      const body = new TextEncoder().encode(JSON.stringify({ payload: { fails } }));
      const message = { topic: "order.placed", id: outcome, key: "order-1", headers: {}, body };
      assert.equal(await receiveMessage(billing, message), outcome);
    }
    assert.equal(await nextMultiXact(given), before, driver);
  }
});

async function nextMultiXact(given: GivenSchema): Promise<unknown> {
  await given.query("checkpoint");
  const [row] = await given.query("select next_multixact_id::text as id from pg_control_checkpoint()");
  return row!.id;
}
