import assert from "node:assert/strict";
import { it } from "node:test";
import { Pool } from "pg";
import { createOutbox, event, fire, joinTransaction } from "../../../mod.ts";
import { Connections } from "../../../src/storage/postgres/connection/connections.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { PostgresStorage } from "../../../src/storage/postgres/storage.ts";
import { freshDatabase } from "../../support/databases.ts";
import { timingOut } from "../../support/manual_time.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

const Placed = event<{ id: number }>("orders.placed");

for (const timeout of ["the storage's", "the pool's"]) {
  it(`fire(outbox) names joinTransaction when it waits for its caller's connection until ${timeout} timeout`, async () => {
    await using stack = new AsyncDisposableStack();
    const { url } = stack.use(await freshDatabase());
    const pool = stack.adopt(new Pool({ connectionString: url, max: 1 }), (pool) => pool.end());
    const patient = stack.use(createOutbox({ storage: postgresStorage(pool), receivers: [], events: [Placed] }));
    await patient.storage.migrate();
    const client = stack.adopt(await pool.connect(), (client) => client.release());
    await client.query("begin");
    await fire(joinTransaction(patient, client), Placed({ id: 1 }));

    if (timeout === "the pool's") pool.options.connectionTimeoutMillis = 20;
    const storage = new PostgresStorage(
      new Connections(pool, null, null, timeout === "the pool's" ? 40_000 : 20),
      "owed",
    );
    const outbox = stack.use(createOutbox({ storage, receivers: [], events: [Placed] }));
    await assert.rejects(fire(outbox, Placed({ id: 2 })), {
      name: "DatabaseUnreachable",
      message: /use fire\(joinTransaction\(outbox, trx\), event\): .* needs a second connection/,
    });
    pool.options.connectionTimeoutMillis = 0;
    await client.query("rollback");
  });
}

it("a request names the shared pool when the application holds all of it", async () => {
  await using stack = new AsyncDisposableStack();
  const { url } = stack.use(await freshDatabase());
  const pool = stack.adopt(new Pool({ connectionString: url, max: 1 }), (pool) => pool.end());
  stack.adopt(await pool.connect(), (client) => client.release());
  const storage = backendOf(stack.adopt(postgresStorage(pool), (storage) => storage.close()));
  await assert.rejects(
    timingOut(storage.queries(monitorQueries).health()),
    /every connection of the shared pool is in use.*lower concurrency/,
  );
});

it("fire(tx, Event, payload) says to call the event", async () => {
  await using outbox = createOutbox({ storage: postgresStorage("postgres://127.0.0.1:1/none"), receivers: [] });
  await assert.rejects(
    fire(outbox, Placed as never, { id: 1 } as never),
    /call the event, as in fire\(tx, OrderPlaced\(/,
  );
});
