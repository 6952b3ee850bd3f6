import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { deliverPending, fire } from "@owed/outbox";
import { libsqlStorage, queuedClient } from "@owed/outbox/libsql";
import { InvoicePaid, register, SCHEMA, webhooks } from "../../../examples/webhooks/webhooks.ts";
import { buildOutbox } from "../../../src/outbox.ts";
import { ManualClock } from "../../../src/testing/manual_clock.ts";
import { hookServer } from "../../support/hook_server.ts";
import { startProcess } from "../../support/processes.ts";

it("the webhook demo delivers, defers and disables", async () => {
  await using demo = startProcess(new URL("../../../examples/webhooks/demo.ts", import.meta.url));
  assert.equal((await demo.exited).code, 0, demo.stderr.join("\n"));
  assert.deepEqual(demo.stdout.slice(-2), ["1 delivered, 1 to retry, 1 dead", "Disabled: closed"]);
});

it("the webhook example ends the backlog of an endpoint that is down for three days", async () => {
  await using server = await hookServer(() => ({ status: 502 }));
  const db = queuedClient(createClient({ url: ":memory:" }));
  await db.execute(SCHEMA);
  await register(db, "down", server.url);
  const clock = new ManualClock();
  const receivers = [webhooks(db, { allowAddress: () => true })];
  await using outbox = buildOutbox({ storage: libsqlStorage(db), receivers }, clock);
  const pay = () => outbox.transaction((tx) => fire(tx, InvoicePaid({ customer: "down", total: "1.00" })));
  await pay();
  assert.deepEqual(await deliverPending(outbox), { failed: 1 });
  clock.advance({ days: 3 });
  for (let i = 0; i < 4; i++) await pay();
  assert.deepEqual(await deliverPending(outbox, { limit: 1 }), { dead: 1 });
  await pay();
  clock.advance({ minutes: 1 });
  assert.deepEqual(await deliverPending(outbox), { dead: 4 });
  assert.equal(server.hooked.length, 2);
});
