// The routes and this receiver use postgres.js, so they get PGlite: Postgres in this process, behind a local socket.
import assert from "node:assert/strict";
import { test } from "node:test";
import { PGlite } from "@electric-sql/pglite";
import { PGLiteSocketServer } from "@electric-sql/pglite-socket";
import { postgresStorage } from "@owed/outbox/postgres";
import { drainOutbox, testOutbox } from "@owed/outbox/testing";
import postgres from "postgres";
import { createApp } from "./app.ts";
import { awardPoints } from "./points.ts";

// PGlite takes seconds to start, and Bun would end the test after five.
test("valid orders earn points", { timeout: 600_000 }, async () => {
  await using cleanup = new AsyncDisposableStack();
  const server = new PGLiteSocketServer({ db: cleanup.use(await PGlite.create()), host: "127.0.0.1", port: 0 });
  await server.start();
  cleanup.defer(() => server.stop());
  // PGlite has one connection.
  const sql = postgres(`postgres://postgres@${server.getServerConn()}/postgres`, { max: 1, onnotice() {} });
  cleanup.defer(() => sql.end());
  await using outbox = testOutbox({ storage: postgresStorage(sql), receivers: [awardPoints] });
  await outbox.storage.migrate();
  await sql.file(`${import.meta.dirname}/schema.sql`);
  const app = createApp(outbox, sql);

  for (const [cents, status] of [[4200, 201], [-1, 400], [800, 201]]) {
    const body = JSON.stringify({ email: "ada@example.com", cents });
    const headers = { "content-type": "application/json" };
    assert.equal((await app.request("/orders", { method: "POST", headers, body })).status, status);
  }

  assert.deepEqual(await drainOutbox(outbox), { succeeded: 2 });
  assert.deepEqual(await (await app.request("/points/ada@example.com")).json(), { points: 50 });
});
