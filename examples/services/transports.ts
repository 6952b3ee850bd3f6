/** The demo's brokers behind one interface. */
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import type { Broker, Subscription } from "@owed/outbox";

/** A broker connection for publishing and consuming. */
export interface Transport {
  readonly broker: Broker;
  readonly subscription: Subscription;
  /** Creates the run's topics, for a broker whose adapter does not. */
  create?(topics: readonly string[]): Promise<void>;
  /** Deletes the run's queues or groups, and its exchange, streams or topics. */
  remove(queues: readonly string[]): Promise<void>;
  close(): Promise<void>;
}

/** A kind of broker. */
export interface TransportKind {
  /** The display name. */
  readonly title: string;
  /** From the environment, or the default local address. */
  readonly url: string;
  /** Connects. `run` prefixes the names of this run's resources. */
  open(run: string): Promise<Transport>;
}

const urlOf = (variable: string, fallback: string): string => process.env[variable] || fallback;

/** Brokers by the name used on a worker's command line. */
export const transports: Readonly<Record<string, TransportKind>> = {
  rabbitmq: {
    title: "RabbitMQ",
    url: urlOf("AMQP_URL", "amqp://guest:guest@127.0.0.1:5672"),
    async open(run) {
      const { connect } = await import("amqplib");
      const { rabbitmqBroker, rabbitmqSubscription } = await import("@owed/outbox/rabbitmq");
      // A server error closes the connection and its channels. The next call reconnects.
      let connecting: ReturnType<typeof connect> | undefined;
      const connection = () =>
        connecting ??= connect(transports.rabbitmq!.url).then((connection) => {
          connection.on("error", () => {});
          connection.on("close", () => connecting = undefined);
          return connection;
        });
      await connection();
      const exchange = `${run}.events`;
      return {
        broker: rabbitmqBroker(async () => (await connection()).createConfirmChannel(), { exchange }),
        subscription: rabbitmqSubscription(async () => (await connection()).createChannel(), { exchange }),
        remove: async (queues) => {
          const channel = await (await connection()).createChannel();
          for (const queue of queues) await channel.deleteQueue(queue);
          await channel.deleteExchange(exchange);
        },
        close: async () => void await (await connecting)?.close(),
      };
    },
  },
  nats: {
    title: "NATS JetStream",
    url: urlOf("NATS_URL", "nats://127.0.0.1:4222"),
    async open(run) {
      const { jetstream, jetstreamManager } = await import("@nats-io/jetstream");
      const { connect, headers } = await import("@nats-io/transport-node");
      const { natsBroker, natsSubscription } = await import("@owed/outbox/nats");
      const connection = await connect({ servers: transports.nats!.url });
      return {
        broker: natsBroker(jetstream(connection), { headers, stream: run }),
        subscription: natsSubscription(jetstream(connection), { stream: run, ackWait: { seconds: 1 } }),
        remove: async () => void await (await jetstreamManager(connection)).streams.delete(run),
        close: () => connection.close(),
      };
    },
  },
  redis: {
    title: "Redis Streams",
    url: urlOf("REDIS_URL", "redis://127.0.0.1:6379"),
    async open(run) {
      const { Redis } = await import("ioredis");
      const { redisBroker, redisSubscription } = await import("@owed/outbox/redis");
      const open = () => new Redis(transports.redis!.url, { maxRetriesPerRequest: 1 });
      const client = open();
      const prefix = `${run}:`;
      const opened = [client];
      return {
        // A development server seldom has an append-only file. In production, leave acceptLoss out.
        broker: redisBroker(client, { prefix, acceptLoss: true }),
        subscription: redisSubscription(() => {
          const own = open();
          opened.push(own);
          return own;
        }, { prefix, minIdle: { seconds: 1 } }),
        remove: async () => void await client.del(await client.keys(`${prefix}*`)),
        close: () => {
          for (const each of opened) each.disconnect();
          return Promise.resolve();
        },
      };
    },
  },
  kafka: {
    title: "Kafka",
    url: urlOf("KAFKA_URL", "kafka://127.0.0.1:9092"),
    async open(run) {
      const { Admin, Consumer, Producer } = await import("@platformatic/kafka");
      const { kafkaBroker, kafkaSubscription } = await import("@owed/outbox/kafka");
      const kafka = { clientId: run, bootstrapBrokers: [new URL(transports.kafka!.url).host] };
      // A killed worker keeps its partitions until its session ends. By default, Kafka allows no shorter one.
      const timings = { sessionTimeout: 6000, heartbeatInterval: 500 };
      const prefix = `${run}.`;
      const admin = new Admin(kafka);
      const broker = kafkaBroker(() => new Producer(kafka), { prefix });
      let topics: string[] = [];
      return {
        broker,
        subscription: kafkaSubscription((groupId) => new Consumer({ ...kafka, ...timings, groupId }), { prefix }),
        create: async (names) => {
          topics = names.map((name) => prefix + name);
          // With Kafka's defaults, a topic loses messages with one node, and owed refuses it on a cluster.
          const replicas = Math.min((await admin.metadata({ topics: [] })).brokers.size, 3);
          const configs = [{ name: "min.insync.replicas", value: `${Math.min(replicas, 2)}` }];
          await admin.createTopics({ topics, partitions: 3, replicas, configs });
        },
        remove: async (queues) => {
          const listGroups = async () =>
            [...(await admin.listGroups()).values()].filter(({ id }) => queues.includes(id));
          // Kafka deletes only empty groups, and a worker that was killed remains a member until its session ends.
          const deadline = Date.now() + 60_000;
          while ((await listGroups()).some(({ state }) => state !== "Empty") && Date.now() < deadline) await sleep(250);
          await admin.deleteGroups({ groups: (await listGroups()).map(({ id }) => id) });
          await admin.deleteTopics({ topics });
        },
        close: async () => void await Promise.all([broker.close(), admin.close()]),
      };
    },
  },
};
