/** Runs the recipes of docs/messaging/consuming.md on real brokers. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { connect } from "amqplib";
import { Redis } from "ioredis";
import {
  type Broker,
  type Consumer,
  consumer,
  createOutbox,
  deliverPending,
  event,
  type EventInstance,
  fireAll,
  handle,
  publish,
  replayDeliveries,
  runConsumer,
  type Subscription,
} from "../../mod.ts";
import { rabbitmqBroker, rabbitmqSubscription } from "../../src/brokers/rabbitmq/mod.ts";
import { redisBroker, redisSubscription } from "../../src/brokers/redis/mod.ts";
import { libsqlStorage } from "../../src/storage/sqlite/mod.ts";
import { upTo } from "../suite/outbox/given.ts";
import { recordLogs } from "../suite/outbox/logs.ts";
import { brokerUrl } from "../support/brokers.ts";
import { temporaryFile } from "../support/databases.ts";
import { writeExample } from "../support/doc_module.ts";
import { waitFor } from "../support/wait_for.ts";
import { backendOf } from "../../src/storage/contract/backend.ts";

const GUIDE = "docs/messaging/consuming.md";
const ORDERS = upTo(30);
const ofOrder = { key: ({ id }: { id: number }) => `order-${id}` };
const Placed = event<{ id: number }>("order.placed", ofOrder);
const Cancelled = event<{ id: number }>("order.cancelled", ofOrder);
const Changed = event<{ id: number; status: string }>("order.changed", ofOrder);

type Connect = (name: string, cleanup: AsyncDisposableStack) => { broker: Broker; subscription: Subscription };

const redis: Connect = (prefix, cleanup) => {
  const open = () => new Redis(brokerUrl("REDIS_URL"));
  const broker = redisBroker(cleanup.adopt(open(), (client) => client.disconnect()), { prefix });
  return { broker, subscription: redisSubscription(open, { prefix }) };
};

const rabbitmq: Connect = (exchange, cleanup) => {
  const connecting = cleanup.adopt(connect(brokerUrl("AMQP_URL")), async (opened) => await (await opened).close());
  const inner = rabbitmqSubscription(async () => (await connect(brokerUrl("AMQP_URL"))).createChannel(), { exchange });
  return {
    broker: rabbitmqBroker(async () => (await connecting).createConfirmChannel(), { exchange }),
    // Queue names are not scoped by exchange.
    subscription: {
      name: inner.name,
      run: (queues, ...rest) => inner.run(queues.map((one) => ({ ...one, name: `${exchange}.${one.name}` })), ...rest),
    },
  };
};

/** A publishing service, and the database of a consuming one. */
async function openServices(connectTo: Connect) {
  await recordLogs();
  const cleanup = new AsyncDisposableStack();
  const { broker, subscription } = connectTo(`guide-${crypto.randomUUID()}`, cleanup);
  const openClient = () => cleanup.adopt(createClient({ url: cleanup.use(temporaryFile()).url }), (one) => one.close());
  const receivers = [publish(broker, [Placed, Cancelled, Changed])];
  const outbox = cleanup.use(createOutbox({ storage: libsqlStorage(openClient()), receivers }));
  const client = openClient();
  const storage = backendOf(libsqlStorage(client));
  await Promise.all([outbox.storage.migrate(), storage.migrate()]);
  await client.execute("create table orders (id integer primary key, status text)");
  const count = async (rows: string) => Number((await client.execute(`select count(*) from ${rows}`)).rows[0]![0]);
  return {
    storage,
    subscription,
    count,
    until: (rows: string, total: number) => waitFor(async () => await count(rows) === total, { what: rows }),
    async publish(events: EventInstance[]) {
      await outbox.transaction((tx) => fireAll(tx, events));
      assert.deepEqual(await deliverPending(outbox), { succeeded: events.length });
    },
    async replay() {
      await replayDeliveries(outbox, { receivers: [receivers[0]!.key], status: "succeeded" });
      await deliverPending(outbox);
    },
    comeDue: () =>
      storage.transaction((tx) => tx.client.execute("update owed_inbox set available_at = 0 where status = 'parked'")),
    /** Runs a consumer until the services are disposed, and resolves once it has subscribed. */
    async start(one: Consumer, source: Subscription = subscription) {
      const stop = new AbortController();
      const ready = Promise.withResolvers<void>();
      const running = runConsumer(one, source, { concurrency: 1, signal: stop.signal, onReady: ready.resolve });
      await Promise.race([ready.promise, running]);
      cleanup.defer(async () => (stop.abort(), void await running));
    },
    [Symbol.asyncDispose]: () => cleanup.disposeAsync(),
  };
}

for (const [name, connectTo, keepsPast] of [["Redis", redis, true], ["RabbitMQ", rabbitmq, false]] as const) {
  describe(`the guide to consuming, on ${name}`, () => {
    it("applies cancellations that overtake a backlog after their orders, with NotYet", async () => {
      using example = writeExample(GUIDE, "Order across topics");
      const { shipping } = await import(example.path);
      await using services = await openServices(connectTo);
      const backlog = Promise.withResolvers<void>();
      await services.start(shipping(services.storage), {
        name,
        run: (queues, receive, options) =>
          services.subscription.run(queues, async (message) => {
            if (message.topic === "order.placed") await backlog.promise;
            await receive(message);
          }, options),
      });
      try {
        await services.publish(ORDERS.flatMap((id) => [Placed({ id }), Cancelled({ id })]));
        await services.until("owed_inbox where status = 'parked'", ORDERS.length);
      } finally {
        backlog.resolve();
      }
      await services.until("orders", ORDERS.length);
      await services.comeDue();
      await services.until("orders where status = 'cancelled'", ORDERS.length);
    });

    it("skips no order if its changes share a topic", async () => {
      using example = writeExample(GUIDE, "Out-of-order messages");
      const { indexer } = await import(example.path);
      await using services = await openServices(connectTo);
      const seen = ORDERS.map((): string[] => []);
      await services.start(
        indexer(services.storage, handle(Changed, ({ id, status }) => void seen[id - 1]!.push(status))),
      );
      await services.publish(["placed", "cancelled"].flatMap((status) => ORDERS.map((id) => Changed({ id, status }))));
      await services.until("owed_inbox where completed_at is not null", 2 * ORDERS.length);
      assert.deepEqual(seen, ORDERS.map(() => ["placed", "cancelled"]));
    });

    it("rebuilds a read model under a new name, while the old consumer skips the replay", async () => {
      await using services = await openServices(connectTo);
      async function startModel(name: string): Promise<number[]> {
        const model: number[] = [];
        const handlers = { "order.placed": handle(Placed, ({ id }) => void model.push(id)) };
        await services.start(consumer(name, { storage: services.storage, handlers }));
        return model;
      }
      const old = await startModel("shipping");
      await services.publish([Placed({ id: 1 }), Placed({ id: 2 })]);
      const rebuilt = await startModel("shipping-2");
      // Each new order shows that both consumers have read whatever was published before it.
      async function placeAndWait(id: number): Promise<void> {
        await services.publish([Placed({ id })]);
        await waitFor(() => old.includes(id) && rebuilt.includes(id), { what: `order ${id}` });
      }

      await placeAndWait(3);
      assert.deepEqual(rebuilt.toSorted(), keepsPast ? [1, 2, 3] : [3]);
      await services.replay();
      await placeAndWait(4);
      assert.deepEqual([old.toSorted(), rebuilt.toSorted()], [[1, 2, 3, 4], [1, 2, 3, 4]]);
    });
  });
}
