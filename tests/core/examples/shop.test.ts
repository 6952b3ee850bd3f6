import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { createOutbox, deliverPending, fire, type Outbox, PermanentFailure, receiver } from "@owed/outbox";
import { libsqlStorage } from "@owed/outbox/libsql";
import { replaceReceiver } from "@owed/outbox/testing";
import { OrderPlaced } from "../../../examples/shop/events.ts";
import { importOrders, placeOrder } from "../../../examples/shop/orders.ts";
import { outbox as shop, type ShopOptions } from "../../../examples/shop/outbox.ts";
import { orderPage } from "../../../examples/shop/pages.ts";
import { type Http, subscribe, unsubscribe } from "../../../examples/shop/partners.ts";
import { createTables } from "../../../examples/shop/schema.ts";
import { sqlIn } from "../../../examples/shop/sql.ts";
import { drawn } from "../../suite/outbox/clocked.ts";

const order = { orderId: "1", customer: "ada@example.com", sku: "lamp", quantity: 1, cents: 4900 };
const partner = { id: "acme", url: "https://partner.example/orders?token=s3cret" };

async function open(options: ShopOptions = {}): Promise<Outbox> {
  const outbox = shop(libsqlStorage(createClient({ url: ":memory:" })), {
    mailer: { send: () => Promise.resolve() },
    ...options,
  });
  await outbox.storage.migrate();
  await createTables(outbox);
  return outbox;
}

async function place(outbox: Outbox): Promise<string> {
  return String(await outbox.transaction((tx) => placeOrder(tx, order)));
}

it("the order page reflects the delivery status: processing, confirmed, or held up", async () => {
  await using outbox = await open();
  const first = await place(outbox);
  assert.equal((await orderPage(outbox, "1", first)).state, "processing");
  await deliverPending(outbox);
  assert.equal((await orderPage(outbox, "1", first)).state, "confirmed");

  using _ = replaceReceiver(outbox, "stock.reserve", () => {
    throw new PermanentFailure("there is no such lamp");
  });
  const second = String(await outbox.transaction((tx) => placeOrder(tx, { ...order, orderId: "2" })));
  await deliverPending(outbox);
  assert.equal((await orderPage(outbox, "2", second)).state, "held up");
});

it("the order page does not mistake a database error for a slow relay", async () => {
  await using outbox = await open();
  const eventId = await place(outbox);
  outbox.storage.findDeliveries = () => Promise.reject(new Error("the database is gone"));
  await assert.rejects(orderPage(outbox, "1", eventId), /the database is gone/);
});

it("the page of an imported order does not wait", async () => {
  await using outbox = await open();
  await importOrders(outbox, [order], "import");
  const [{ id } = assert.fail()] = await outbox.storage.findEvents({});
  assert.equal((await orderPage(outbox, "1", id)).state, "confirmed");
});

for (
  const { answer, headers, error } of [
    { answer: "no time", headers: {}, error: /^Error: The partner responded with 429$/ },
    { answer: "an invalid time", headers: { "retry-after": "soon" }, error: /^Error: The partner responded with 429$/ },
    {
      answer: "a date",
      headers: { date: "Wed, 21 Oct 2026 07:26:00 GMT", "retry-after": "Wed Oct 21 07:28:00 2026" },
      error: /^RetryAfter: .* after 120 seconds$/,
    },
  ]
) {
  it(`a 429 response that gives ${answer} is retried`, async () => {
    await using outbox = await open({ http: () => Promise.resolve(new Response(null, { status: 429, headers })) });
    await outbox.transaction((tx) => subscribe(tx, partner));
    const eventId = await place(outbox);
    // Jitter could otherwise make the retry due at once.
    await drawn(0.999, () => deliverPending(outbox, { limit: 10 }));
    const rows = await outbox.storage.findDeliveries({ eventId });
    const row = rows.find(({ target }) => target === partner.id);
    assert.deepEqual([row?.status, row?.attempts], ["failed", 1]);
    assert.match(String(row?.lastError), error);
  });
}

/** Answers every request with 200, and records its URL and idempotency key. */
function recordRequests() {
  const requests: [url: string, key: string | null][] = [];
  const http: Http = (url, { headers }) => {
    requests.push([url, new Headers(headers).get("idempotency-key")]);
    return Promise.resolve(new Response());
  };
  return { http, requests };
}

async function partnerOutcomes(outbox: Outbox, eventId: string): Promise<string[]> {
  const rows = await outbox.storage.findDeliveries({ eventId });
  return rows.filter(({ receiverKey }) => receiverKey === "partners.notify")
    .map(({ target, status }) => `${target} ${status}`).sort();
}

it("a partner's delivery stores its id, and goes to the URL that it has at the attempt", async () => {
  const { http, requests } = recordRequests();
  await using outbox = await open({ http });
  await outbox.transaction((tx) => subscribe(tx, partner));
  const eventId = await place(outbox);
  await outbox.transaction(async (tx) => await sqlIn(tx)`update partners set url = 'https://moved.example/orders'`);
  await deliverPending(outbox);
  assert.deepEqual(await partnerOutcomes(outbox, eventId), ["acme succeeded"]);
  assert.deepEqual(requests, [["https://moved.example/orders", `${eventId}/partners.notify/acme`]]);
});

it("the delivery of a partner that has unsubscribed is dead without a request", async () => {
  const { http, requests } = recordRequests();
  await using outbox = await open({ http });
  await outbox.transaction((tx) => subscribe(tx, partner));
  const eventId = await place(outbox);
  await outbox.transaction((tx) => unsubscribe(tx, partner.id));
  await deliverPending(outbox);
  assert.deepEqual([await partnerOutcomes(outbox, eventId), requests], [["acme dead"], []]);
});

it("the shop continues on a database of 0.8.0, whose partners and targets are URLs", async () => {
  const url = "https://old.example/orders";
  const { http, requests } = recordRequests();
  await using outbox = await open({ http });
  const released = createOutbox({
    app: "shop",
    storage: outbox.storage,
    receivers: [receiver(OrderPlaced, "partners.notify", () => {}, { targets: () => [url] })],
  });
  const stored = String(
    await released.transaction(async (tx) => {
      await sqlIn(tx)`drop table partners`;
      await sqlIn(tx)`create table partners (url text primary key)`;
      await sqlIn(tx)`insert into partners (url) values (${url})`;
      return await fire(tx, OrderPlaced(order));
    }),
  );

  // A relay does not call createTables, so it must deliver from the old table.
  await deliverPending(outbox);
  assert.deepEqual(requests, [[url, `${stored}/partners.notify/${url}`]]);

  await createTables(outbox);
  await outbox.transaction((tx) => subscribe(tx, partner));
  const both = await place(outbox);
  await deliverPending(outbox);
  assert.deepEqual(await partnerOutcomes(outbox, both), ["acme succeeded", `${url} succeeded`]);

  await outbox.transaction((tx) => unsubscribe(tx, url));
  const one = String(await outbox.transaction((tx) => placeOrder(tx, { ...order, orderId: "2" })));
  assert.deepEqual(await partnerOutcomes(outbox, one), ["acme pending"]);
});
