/**
 * A shop publishes events to four services, each with its own database and workers. Runs over every reachable broker,
 * or in process if there is none. Kills a worker between commit and acknowledgement, and sends duplicate, out-of-order
 * and malformed messages. Then checks each service's data and exits with 1 if a check fails.
 *
 * ```sh
 * deno task demo:services
 * bun examples/services/demo.ts
 * AMQP_URL=amqp://... deno task demo:services
 * KAFKA_URL=kafka://host:port deno task demo:services
 * ```
 *
 * @module
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createClient } from "@libsql/client";
import { type Broker, deliverPending, outboxHealth, type OutgoingMessage, type Subscription } from "@owed/outbox";
import { libsqlStorage } from "@owed/outbox/libsql";
import { inProcessBroker } from "@owed/outbox/testing";
import { check, step, summarize, title } from "../checks.ts";
import { isReachable } from "./demo/reachable.ts";
import { type Cluster, CRASH_KEY, startInProcess, startProcesses } from "./demo/cluster.ts";
import { RETRIED_ORDER } from "./notification.ts";
import { services } from "./services.ts";
import { placeOrder, shipOrder, shopOutbox } from "./shop.ts";
import { transports } from "./transports.ts";

const TOPICS = ["order.placed", "order.shipped"];
const ORDERS = 12;
const SHIPPED = [1, 5, 7, 9, 11];
/** The order whose shipped event is published before its placed event. */
const REVERSED = 9;
const DUPLICATED_KEY = "order-5";
const eventCount = ORDERS + SHIPPED.length;

title(
  "owed: one event, four services",
  "a shop publishes to billing, notification, analytics and search over each reachable broker",
);

let foundBroker = false;
for (const [kind, { title, url, open }] of Object.entries(transports)) {
  if (!await isReachable(url)) continue;
  foundBroker = true;
  const run = `owed-demo-${crypto.randomUUID().slice(0, 8)}`;
  const transport = await open(run);
  await transport.create?.(TOPICS);
  await runScenario(title, transport.broker, (folder) => startProcesses(folder, run, kind));
  const queues = Object.keys(services).flatMap((service) => TOPICS.map((topic) => `${run}-${service}.${topic}`));
  await transport.remove(queues);
  await transport.close();
}
if (!foundBroker) {
  const broker = inProcessBroker();
  await runScenario(
    "the in-process broker",
    broker,
    (folder) => startInProcess(folder, "demo", broker as Subscription),
  );
}
summarize();

/** Runs the scenario over one broker. */
async function runScenario(where: string, broker: Broker, start: (folder: string) => Promise<Cluster>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "owed-services-"));
  const cluster = await start(folder);
  try {
    const sent: OutgoingMessage[] = [];
    await publishOrders(where, recordingBroker(broker, sent), folder);
    await injectFaults(broker, sent);
    await waitForServices(cluster);
    await checkServices(where, cluster, sent);
  } finally {
    await cluster.stop();
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Wraps a broker to record the messages sent. */
function recordingBroker(broker: Broker, sent: OutgoingMessage[]): Broker {
  return {
    name: broker.name,
    send: async (message, options) => {
      await broker.send(message, options);
      sent.push(message);
    },
  };
}

/** Places and ships orders, then publishes their events. */
async function publishOrders(where: string, broker: Broker, folder: string): Promise<void> {
  step(`Over ${where}: the shop publishes events`, "shop.ts");
  const client = createClient({ url: `file:${folder}/shop.db`, timeout: 5000 });
  await using outbox = shopOutbox(libsqlStorage(client), broker);
  await outbox.storage.migrate();
  for (let order = 1; order <= ORDERS; order++) {
    if (order === REVERSED) await shipOrder(outbox, order);
    await placeOrder(outbox, order, `${order * 10}.50`);
    if (order !== REVERSED && SHIPPED.includes(order)) await shipOrder(outbox, order);
  }
  await deliverPending(outbox);
  const { owed, dead } = await outboxHealth(outbox);
  check(`the broker confirmed all ${eventCount} events, and nothing is owed`, owed + dead === 0, {
    owed,
    dead,
  });
}

/** Sends duplicates and one malformed message. */
async function injectFaults(broker: Broker, sent: readonly OutgoingMessage[]): Promise<void> {
  const signal = AbortSignal.timeout(10_000);
  const again = sent.filter(({ key }) => key === DUPLICATED_KEY).toReversed();
  for (const message of [...again, ...again]) await broker.send(message, { signal });
  const body = new TextEncoder().encode('{"event_id": "half a mess');
  const poison = { id: crypto.randomUUID(), topic: "order.placed", key: "order-6", version: 1, headers: {} };
  await broker.send({ ...poison, contentType: "application/json", body }, { signal });
}

/** Waits up to a minute for every service to process its messages. */
async function waitForServices(cluster: Cluster): Promise<void> {
  const expected: Readonly<Record<string, readonly [table: string, count: number]>> = {
    billing: ["invoices", ORDERS],
    notification: ["mails", eventCount],
    analytics: ["events", eventCount],
    search: ["documents", ORDERS],
  };
  const ends = performance.now() + 60_000;
  for (const [service, [table, count]] of Object.entries(expected)) {
    const isDone = async () => {
      const [row] = await cluster.read(
        service,
        `select (select count(*) from ${table}) as held, (select count(*) from owed_dead_messages) as dead,
          (select count(*) from owed_inbox where completed_at is null) as open`,
      );
      return Number(row!.held) >= count && Number(row!.dead) >= 1 && Number(row!.open) === 0;
    };
    while (!await isDone() && performance.now() < ends) await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

async function checkServices(where: string, cluster: Cluster, sent: readonly OutgoingMessage[]): Promise<void> {
  step(`Over ${where}: each service's data`, "billing.ts, notification.ts, analytics.ts, search.ts");
  const orders = Array.from({ length: ORDERS }, (_, index) => index + 1);
  const numbers = (rows: readonly Readonly<Record<string, unknown>>[]) => rows.map(({ order_id }) => Number(order_id));

  const invoices = await cluster.read("billing", "select order_id, total from invoices order by order_id");
  check(`billing: one invoice for each of the ${ORDERS} orders`, same(numbers(invoices), orders), invoices);
  const totals = invoices.map(({ total }) => total);
  check(
    "billing: every total matches its event",
    same(totals, orders.map((order) => `${order * 10}.50`)),
    totals,
  );
  check(
    `billing: a worker crashed after committing ${CRASH_KEY}, before acknowledging it`,
    cluster.crashes > 0,
    cluster.crashes,
  );

  const mails = await cluster.read("notification", "select order_id, attempt from mails order by order_id");
  check(
    `notification: one email for each of the ${eventCount} events`,
    same(numbers(mails), [...orders, ...SHIPPED].toSorted((a, b) => a - b)),
    mails,
  );
  const attempts = mails.filter(({ order_id }) => Number(order_id) === RETRIED_ORDER).map(({ attempt }) =>
    Number(attempt)
  );
  check(
    `notification: the message for order-${RETRIED_ORDER} was parked, then succeeded on the second attempt`,
    same(attempts, [2]),
    attempts,
  );

  const counted = (await cluster.read("analytics", "select event_id from events order by event_id")).map((
    { event_id },
  ) => event_id);
  check(
    `analytics: each of the ${eventCount} events is recorded once, although ${DUPLICATED_KEY} was sent three times`,
    same(counted, sent.map(({ id }) => id).toSorted()),
    counted,
  );

  const documents = await cluster.read("search", "select order_id, status from documents order by order_id");
  const states = orders.map((order) => SHIPPED.includes(order) ? "shipped" : "placed");
  check(
    `search: every document has its latest status, although order-${REVERSED} was published out of order`,
    same(documents.map(({ status }) => status), states),
    documents,
  );

  for (const service of Object.keys(services)) {
    const dead = await cluster.read(service, "select reason from owed_dead_messages");
    check(`${service}: only the malformed message is dead`, same(dead, [{ reason: "unparseable" }]), dead);
  }
  await table(cluster);
}

/** Prints message outcomes by service. */
async function table(cluster: Cluster): Promise<void> {
  console.log(`\n    ${["service", "workers", "processed", "stale", "dead"].map((head) => head.padEnd(13)).join("")}`);
  for (const [service, { workers }] of Object.entries(services)) {
    const rows = await cluster.read(service, "select status, count(*) as count from owed_inbox group by status");
    const of = (status: string) => Number(rows.find((row) => row.status === status)?.count ?? 0);
    const cells = [service, workers, of("processed"), of("stale"), of("dead")];
    console.log(`    ${cells.map((cell) => String(cell).padEnd(13)).join("")}`);
  }
}

function same(found: unknown, expected: unknown): boolean {
  return JSON.stringify(found) === JSON.stringify(expected);
}
