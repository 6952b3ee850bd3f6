// The cases for every database are in tests/suite/outbox/reset.ts.
import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { createOutbox, fire, MigrationsMissing } from "../../../mod.ts";
import { libsqlStorage, queuedClient } from "../../../src/storage/sqlite/mod.ts";
import { assertFired, resetOutbox } from "../../../src/testing/mod.ts";
import { onOrder, order, OrderPlaced } from "../../suite/outbox/samples.ts";
import { temporaryFile } from "../../support/databases.ts";
import { startProcess } from "../../support/processes.ts";

it("resetOutbox asks for migrations, and then empties only the tables of its prefix", async () => {
  await using stack = new AsyncDisposableStack();
  const { url } = stack.use(temporaryFile());
  const client = stack.adopt(createClient({ url, timeout: 5000 }), (client) => client.close());
  const open = (prefix: string) =>
    stack.use(
      createOutbox({ storage: libsqlStorage(queuedClient(client), { prefix }), receivers: [onOrder("stock")] }),
    );
  const [shop, neighbour] = [open("Shop_"), open("Shop_eu_")];
  await assert.rejects(resetOutbox(shop), MigrationsMissing);
  for (const outbox of [shop, neighbour]) {
    await outbox.storage.migrate();
    await outbox.transaction((tx) => fire(tx, order()));
  }
  await resetOutbox(shop);
  await assertFired(shop, OrderPlaced, { times: 0 });
  await assertFired(neighbour, OrderPlaced, { times: 1 });
});

for (const how of ["receiveMessage", "runConsumer"]) {
  it(`resetOutbox refuses the tables of an application that has only called ${how}, whatever their name`, async () => {
    await using file = temporaryFile();
    const storage = libsqlStorage(() => createClient({ url: file.url, timeout: 5000 }), { address: "shop_test" });
    await using outbox = createOutbox({ storage, receivers: [onOrder("stock")] });
    await storage.migrate();
    await resetOutbox(outbox);
    await using live = startProcess(new URL("./live_consumer.ts", import.meta.url), {
      args: [file.url, how],
      env: { NODE_ENV: "production" },
    });
    assert.equal((await live.exited).code, 0, live.stderr.join("\n"));
    await assert.rejects(resetOutbox(outbox), /may be live, because a consumer has run there outside a test/);
  });
}
