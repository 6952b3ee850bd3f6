import { DuplicateEvent, fire, outboxHealth, showEvent } from "@owed/outbox";
import { PaymentReceived } from "../../events.ts";
import { placeOrder } from "../../orders.ts";
import { checkout, orderPage } from "../../pages.ts";
import { subscribe, unsubscribe } from "../../partners.ts";
import { receivePayment } from "../../payments.ts";
import { receiveGoods } from "../../stock.ts";
import { check, highlight, step } from "../../../checks.ts";
import { HANG_MARKER } from "../hang.ts";
import { startRelay } from "../relay_process.ts";
import { DOWN } from "../shop.ts";
import {
  count,
  deliveries,
  type DemoContext,
  equal,
  events,
  lampsLeft,
  order,
  partnerDeliveries,
  until,
} from "../context.ts";

/** Delivers through relay processes and kills one of them. `placed` is the event ID of order 3. */
export async function relays(demo: DemoContext, placed: string): Promise<void> {
  const { outbox, database: { sql, env } } = demo;

  step("A relay crashes in the middle of that delivery", "stock.ts");
  await using hanging = startRelay("./relay_app_that_hangs.ts", env);
  {
    const isHanging = await until(() => hanging.output.includes(HANG_MARKER));
    check("the relay has reserved the stock and fired a child event, but not committed", isHanging);
    const isUnseen = await count(demo, "reservations") === 0 && await lampsLeft(demo) === 10;
    check("other connections cannot see the reservation", isUnseen);
    highlight(
      "the relay reserves the stock and is killed (SIGKILL) before it commits",
      await hanging.end("SIGKILL") === null && isHanging,
    );
    const { stock } = await deliveries(demo, placed);
    const isOwed = stock?.completedAt === null && stock.attempts === 0;
    check("the delivery is still owed, and the interrupted attempt is not counted", isOwed, stock);
  }

  await using relay = startRelay("./relay_app.ts", env);
  {
    const isDelivered = await until(async () => (await deliveries(demo, placed)).stock?.status === "succeeded");
    const { stock } = await deliveries(demo, placed);
    highlight("a second relay takes over when the lease expires", isDelivered, stock?.status);
    const isOnce = await count(demo, "reservations") === 1 && await lampsLeft(demo) === 8;
    highlight("the stock is reserved exactly once", isOnce);
    check("the delivery records one attempt and one lapsed lease", stock?.attempts === 1 && stock.lapses === 1, stock);
    const { state } = await orderPage(outbox, "order-3", placed);
    check("the order page now shows order 3 as confirmed", state === "confirmed", state);
  }

  step("A child event refers to its parent", "stock.ts");
  {
    const [listed, ...more] = await events(demo, "stock.reserved");
    const child = listed && await showEvent(outbox, listed.id);
    check(
      "there is one stock.reserved event; the killed attempt's event was rolled back",
      child !== undefined && !more.length,
    );
    check("its causation ID is the event of order 3", child?.causationId === placed, child?.causationId);
    check("so is its correlation ID", child?.correlationId === placed, child?.correlationId);
  }

  step("A partner's server is down during another order", "partners.ts");
  {
    await outbox.transaction((tx) => subscribe(tx, DOWN));
    const id = await outbox.transaction((tx) => placeOrder(tx, order("order-4")));
    await outbox.transaction((tx) => unsubscribe(tx, DOWN));
    await until(async () => (await partnerDeliveries(demo, id)).get(DOWN)?.status === "dead");
    const delivery = (await partnerDeliveries(demo, id)).get(DOWN);
    const isDead = delivery?.status === "dead" && delivery.attempts === 3;
    highlight("its webhook is tried 3 times, then kept as a dead delivery", isDead, delivery);
    check(
      "the delivery records the error",
      delivery?.lastError === "Error: The partner responded with 503",
      delivery?.lastError,
    );
    const isDelivered = await until(async () => {
      const { stock, receipt, audit } = await deliveries(demo, id);
      return [stock, receipt, audit].every((delivery) => delivery?.status === "succeeded" && delivery.attempts === 1);
    });
    highlight("stock, receipt and audit are unaffected and succeed on the first attempt", isDelivered);
    const { receivers } = await outboxHealth(outbox);
    check(
      "the health report lists the dead delivery",
      receivers.some(({ receiverKey, dead }) => receiverKey === "partners.notify" && dead === 1),
      receivers,
    );
  }

  step("An event carries its actor to the receivers", "pages.ts");
  {
    const page = await checkout(outbox, { id: "7", name: "Grace" }, order("order-5"));
    const isConfirmed = await until(async () =>
      (await orderPage(outbox, "order-5", page.eventId)).state === "confirmed"
    );
    check("after checkout, the order page shows order 5 as confirmed", isConfirmed);
    const row = await showEvent(outbox, page.eventId);
    const isNamed = row?.actor === "user:7" && row.actorLabel === "Grace";
    check("its event records user 7 and the label Grace", isNamed, [row?.actor, row?.actorLabel]);
    const { scope } = (await demo.database.storedEvents()).find(({ id }) => id === page.eventId)!;
    check("it also records the request's context", equal(JSON.parse(String(scope)), { channel: "web" }), scope);
    await until(async () => (await deliveries(demo, page.eventId)).audit?.status === "succeeded");
    const [audited] = await sql`select actor from audit_trail where event_id = ${page.eventId}`;
    check("the audit trail, written in the relay process, records user 7 too", audited?.actor === "user:7", audited);
  }

  step("The payment provider sends the same notice twice", "payments.ts");
  {
    const notice = { noticeId: "notice-77", orderId: "order-3", cents: 4900 };
    const first = await receivePayment(outbox, notice);
    const second = await receivePayment(outbox, notice);
    check("the first notice fires an event", first !== null, first);
    highlight("the second notice matches the dedupe key and returns the first event", second === first, [
      first,
      second,
    ]);
    const repeated = PaymentReceived({ orderId: "order-3", cents: 4900 });
    const error = await outbox.transaction((tx) => fire(tx, repeated, { dedupeKey: "notice-77" }))
      .catch((error) => error);
    const named = error instanceof DuplicateEvent ? error.existingId : error;
    check("without onDuplicate, a duplicate throws an error with that event's ID", named === first, named);
    await until(async () => (await deliveries(demo, first)).credit?.status === "succeeded");
    const [row] = await sql`select paid_cents from orders where order_id = 'order-3'`;
    highlight("the payment is credited once", row?.paid_cents === 4900, row);
  }

  step("A shipment of 200 products arrives", "stock.ts");
  {
    const goods = Array.from({ length: 200 }, (_, index) => ({ sku: `sku-${index}`, quantity: 1 + index }));
    const ids = await outbox.transaction((tx) => receiveGoods(tx, goods));
    const stored = (await demo.database.storedEvents()).filter(({ id }) => ids.includes(String(id)));
    const skus = stored.map(({ payload }) => JSON.parse(String(payload)).sku);
    const inOrder = equal(skus, goods.map(({ sku }) => sku));
    check("one call fires 200 events, stored in order", inOrder);
    check("the relay delivers all of them", await until(async () => (await outboxHealth(outbox)).owed === 0));
    check("the relay shuts down cleanly on SIGTERM", await relay.end("SIGTERM") === 0);
  }
}
