/** Runs the guide's Stripe example, with the SDK's test signatures. Nothing calls Stripe. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import postgres from "postgres3";
import Stripe from "stripe";
import { fire, type Outbox } from "../../../mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { freshDatabase } from "../../support/databases.ts";
import { examples } from "../../support/doc_examples.ts";
import { writeModule } from "../../support/doc_module.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const SECRET = "whsec_test";

/** The example's application, with one customer whose reminder is scheduled. */
async function start(cleanup: AsyncDisposableStack) {
  await recordLogs();
  const { url } = cleanup.use(await freshDatabase());
  const code = examples().find(({ title }) => title.startsWith("docs/messaging/incoming-webhooks.md:"))!.code
    .replace("process.env.DATABASE_URL", JSON.stringify(url))
    .replace("process.env.STRIPE_WEBHOOK_SECRET!", JSON.stringify(SECRET));
  const app = await import(cleanup.use(writeModule(code)).path);
  const outbox: Outbox = cleanup.use(app.outbox);
  const sql = cleanup.adopt(postgres(url, { onnotice() {} }), (sql) => sql.end());
  await outbox.storage.migrate();
  await sql`create table customers (stripe_id text, is_paying boolean default false)`;
  await sql`create table updates (stripe_id text)`;
  await sql`create rule counted as on update to customers do also insert into updates values (new.stripe_id)`;
  await sql`insert into customers values ('cus_1')`;
  await outbox.transaction((tx) => fire(tx, app.TrialStarted({ customer: "cus_1" })));
  return {
    outbox,
    sql,
    async post({ type = "invoice.paid", secret = SECRET } = {}): Promise<number> {
      const invoice = { id: "in_1", object: "invoice", customer: "cus_1", customer_name: "Zoë", amount_paid: 4900 };
      const payload = JSON.stringify({ id: "evt_1", object: "event", type, data: { object: invoice } }, null, 2);
      const headers = { "stripe-signature": await Stripe.webhooks.generateTestHeaderStringAsync({ payload, secret }) };
      return (await app.receiveStripe(new Request("http://127.0.0.1/", { method: "POST", headers, body: payload })))
        .status;
    },
    async state() {
      const [reminder] = await backendOf(outbox.storage).findDeliveries({});
      return [(await sql`select * from updates`).length, reminder!.status];
    },
  };
}

describe("the guide's Stripe webhook", () => {
  it("is handled once, and cancels the reminder", async () => {
    await using cleanup = new AsyncDisposableStack();
    const app = await start(cleanup);
    assert.deepEqual(await Promise.all([app.post(), app.post()]), [204, 204]);
    assert.deepEqual(await app.state(), [1, "cancelled"]);
  });

  it("changes nothing with a wrong signature, or another type", async () => {
    await using cleanup = new AsyncDisposableStack();
    const app = await start(cleanup);
    assert.deepEqual([await app.post({ secret: "whsec_other" }), await app.post({ type: "invoice.created" })], [
      400,
      204,
    ]);
    assert.deepEqual(await app.state(), [0, "pending"]);
  });

  for (const by of ["a relay", "a resend"]) {
    it(`keeps the reminder while its transaction fails, and is retried by ${by}`, async () => {
      await using cleanup = new AsyncDisposableStack();
      const app = await start(cleanup);
      // Fails at the commit, after the cancellation.
      await app.sql`alter table updates add constraint once unique (stripe_id) deferrable initially deferred`;
      await app.sql`insert into updates values ('cus_1')`;
      assert.deepEqual([await app.post(), await app.state()], [204, [1, "pending"]]);
      await app.sql`delete from updates`;
      if (by === "a resend") await app.post();
      else cleanup.use(await startRelay(app.outbox));
      await waitFor(async () => (await app.state())[1] === "cancelled", { what: "the retry" });
      assert.deepEqual(await app.state(), [1, "cancelled"]);
    });
  }
});
