import { Buffer } from "node:buffer";
import { jetstream } from "@nats-io/jetstream";
import { connect as connectNats, headers } from "@nats-io/transport-node";
import { connect as connectRabbitmq } from "amqplib";
import { natsBroker } from "../../src/brokers/nats/mod.ts";
import { declareQueue } from "../../src/brokers/rabbitmq/queues.ts";
import { rabbitmqBroker } from "../../src/brokers/rabbitmq/mod.ts";
import type { Broker, OutgoingMessage } from "../../src/messaging/broker.ts";
import { logger } from "../../src/util/log.ts";

/** A broker connection with a private exchange or stream that retains every message and has no consumers. */
export interface Transport extends AsyncDisposable {
  /** Sends through owed's adapter. */
  readonly broker: Broker;
  /** Sends the same message with the client alone and waits for its confirmation. */
  send(message: OutgoingMessage): Promise<unknown>;
  /** Counts the messages stored by the broker. */
  stored(): Promise<number>;
}

export interface RabbitmqTransport extends Transport {
  readonly exchange: string;
  /** A consumer that is named after the exchange reads this queue. */
  readonly queue: string;
}

/** A durable topic exchange, with a quorum queue bound to it. */
export async function openRabbitmq(url: string): Promise<RabbitmqTransport> {
  const connection = await connectRabbitmq(url);
  const channel = await connection.createConfirmChannel();
  const exchange = `bench-${crypto.randomUUID()}`;
  const queue = `${exchange}.bench.fired`;
  await channel.assertExchange(exchange, "topic", { durable: true });
  await declareQueue(channel, queue, logger(["bench"]));
  await channel.bindQueue(queue, exchange, "#");
  return {
    exchange,
    queue,
    broker: rabbitmqBroker(channel, { exchange }),
    send: ({ id, topic, contentType, version, body }) =>
      new Promise<void>((resolve, reject) => {
        const properties = {
          persistent: true,
          mandatory: true,
          contentType,
          messageId: id,
          type: topic,
          headers: { "event-version": version },
        };
        const content = Buffer.from(body.buffer, body.byteOffset, body.byteLength);
        channel.publish(exchange, topic, content, properties, (error) => error ? reject(error) : resolve());
      }),
    stored: async () => (await channel.checkQueue(queue)).messageCount,
    async [Symbol.asyncDispose]() {
      await channel.deleteQueue(queue);
      await channel.deleteExchange(exchange);
      await connection.close();
    },
  };
}

/** A file-backed stream. */
export async function openNats(url: string): Promise<Transport> {
  const connection = await connectNats({ servers: url });
  const client = jetstream(connection);
  const { streams } = await client.jetstreamManager();
  const stream = `bench-${crypto.randomUUID()}`;
  await streams.add({ name: stream, subjects: [`${stream}.>`], storage: "file" });
  return {
    broker: natsBroker(client, { headers, stream }),
    send: ({ id, topic, contentType, version, body }) => {
      const secondFigure = headers();
      secondFigure.set("content-type", contentType);
      secondFigure.set("event-version", String(version));
      return client.publish(`${stream}.${topic}`, body, {
        msgID: id,
        headers: secondFigure,
        expect: { streamName: stream },
      });
    },
    stored: async () => (await streams.info(stream)).state.messages,
    async [Symbol.asyncDispose]() {
      await streams.delete(stream);
      await connection.close();
    },
  };
}
