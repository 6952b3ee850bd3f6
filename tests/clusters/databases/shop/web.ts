/** Places orders and consumes payments. The lines "pause" and "resume" on its input control new orders and payments. */
import process from "node:process";
import { createInterface } from "node:readline";
import { consumer, event, fire, handle, runConsumer } from "../../../../mod.ts";
import { inProcessBroker } from "../../../../src/testing/mod.ts";
import { completesWithin } from "../../../../src/util/timeout.ts";
import { takeTime } from "../../../support/wait_for.ts";
import { insert, note, OrderPlaced, outbox } from "./outbox.ts";

const PAUSE_MS = 400;
/** New requests keep arriving while earlier ones hang. */
const PATIENCE_MS = 5_000;

const PaymentMade = event<{ id: number }>("payment.made");
const billing = consumer("billing", {
  outbox,
  handlers: { "payment.made": handle(PaymentMade, ({ id }, ctx) => insert(ctx.client, "payments", id)) },
});
const broker = inProcessBroker();

let isPaused = false;
const running = new Set<Promise<void>>();

async function placeOrders(): Promise<never> {
  let customer = 1;
  for (let id = 1;; id++) {
    while (isPaused) await takeTime(PAUSE_MS);
    const order = { id, customer: `customer-${customer}` };
    let isConfirmed = false;
    note({ kind: "begun", id });
    const placing: Promise<void> = outbox.transaction(async (tx) => {
      await insert(tx.client, "orders", order.id);
      await fire(tx, OrderPlaced(order));
    }).then(() => {
      isConfirmed = true;
      note({ kind: "confirmed", id: order.id });
    }, (error) => console.error(`order ${order.id} failed: ${error}`)).finally(() => running.delete(placing));
    running.add(placing);
    await completesWithin(placing, PATIENCE_MS);
    // An order that is not confirmed may commit later, so no order of its key may follow it.
    if (!isConfirmed) customer++;
    await takeTime(PAUSE_MS);
  }
}

async function sendPayments(): Promise<never> {
  for (let id = 1;; id++) {
    while (isPaused) await takeTime(PAUSE_MS);
    const envelope = { event_id: `payment-${id}`, topic: "payment.made", version: 1, payload: { id } };
    const body = new TextEncoder().encode(JSON.stringify(envelope));
    const message = { id: envelope.event_id, topic: envelope.topic, key: null, version: 1, headers: {}, body };
    // Each message arrives twice, so only the inbox keeps its write single.
    for (const _copy of [1, 2]) {
      await broker.send({ ...message, contentType: "application/json" }, { signal: new AbortController().signal });
    }
    note({ kind: "sent", id });
    await takeTime(2 * PAUSE_MS);
  }
}

createInterface({ input: process.stdin }).on("line", async (line) => {
  isPaused = line.startsWith("pause");
  if (isPaused) await Promise.all(running);
  console.log(`done: ${line}`);
}).on("close", () => process.exit());

await Promise.all([
  runConsumer(billing, broker, { onReady: () => console.log("ready") }),
  placeOrders(),
  sendPayments(),
]);
