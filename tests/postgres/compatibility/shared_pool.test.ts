import assert from "node:assert/strict";
import { it } from "node:test";
import { Pool } from "pg";
import { createOutbox, event, fireAll, receiver } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";

const Imported = event<number>("row.imported");
const { url } = postgresUrls()[0]!;

for (const eager of [false, true]) {
  it(`${eager ? "eager delivery" : "a relay"} leaves a connection of a default pool free`, async () => {
    await using resources = new AsyncDisposableStack();
    const { schema } = resources.use(await freshSchema(url));
    const pool = new Pool({ connectionString: url, connectionTimeoutMillis: 15_000 });
    resources.defer(() => pool.end());
    let [running, most, done] = [0, 0, 0];
    const needsTwoConnections = receiver(Imported, "import", async () => {
      most = Math.max(most, ++running);
      const client = await pool.connect();
      await pool.query("select 1").finally(() => client.release());
      running--;
      done++;
    }, { eager });
    const outbox = resources.use(
      createOutbox({ storage: postgresStorage(pool, { schema }), receivers: [needsTwoConnections] }),
    );
    await outbox.storage.migrate();
    await outbox.transaction((tx) => fireAll(tx, Array.from({ length: 20 }, (_, id) => Imported(id))));
    const relay = eager ? undefined : await startRelay(outbox);
    await waitFor(() => done === 20, { what: "every delivery" });
    await outbox.close();
    await relay?.stop();
    assert.ok(most < 10, `${most} handlers ran at once`);
  });
}
