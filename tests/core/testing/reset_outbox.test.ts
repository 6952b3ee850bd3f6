// The cases for every database are in tests/suite/outbox/reset.ts.
import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { createOutbox, fire, MigrationsMissing } from "../../../mod.ts";
import { libsqlStorage, queuedClient } from "../../../src/storage/sqlite/mod.ts";
import { assertFired, resetOutbox } from "../../../src/testing/mod.ts";
import { onOrder, order, OrderPlaced } from "../../suite/outbox/samples.ts";
import { temporaryFile } from "../../support/databases.ts";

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
