import { fromAmqpHeaders } from "../../messaging/amqp_headers.ts";
import { handleConnectionErrors } from "./amqplib.ts";
import { causeOf } from "./causes.ts";
import type { Delivered } from "./channel_consumer.ts";
import { consumerChannels } from "./consumer_channels.ts";
import { keepConsuming, RefusedMessage } from "./keep_consuming.ts";
import { withFailureCause } from "../../util/failure_policy.ts";
import { logger } from "../../util/log.ts";
import { rejectUnknownOptions, requireName } from "../../util/validation.ts";
import { DEFAULT_EXCHANGE } from "./broker.ts";
import { declareQueue } from "./queues.ts";
import { claimQueue, releaseQueues } from "./queue_claim.ts";
import { receiveWithRetry } from "../shared/retry.ts";
import type { IncomingMessage, Queue, Subscription } from "../../messaging/subscription.ts";

const log = logger(["consuming"]);

/** The required part of an `amqplib` channel. */
export interface RabbitmqSubscriptionChannel {
  /** Declares an exchange. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  assertExchange(exchange: string, type: string, options?: any): Promise<any>;
  /** Declares a queue. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  assertQueue(queue: string, options?: any): Promise<any>;
  /** Binds a queue. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  bindQueue(queue: string, exchange: string, pattern: string): Promise<any>;
  /** Limits the number of unacknowledged messages. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  prefetch(count: number): Promise<any>;
  /** Starts consuming a queue. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  consume(queue: string, onMessage: (message: any) => void): Promise<{ consumerTag: string }>;
  /** Acknowledges a message. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  ack(message: any): void;
  /** Requeues a message. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  nack(message: any, allUpTo?: boolean, requeue?: boolean): void;
  /** Stops consuming. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  cancel(consumerTag: string): Promise<any>;
  /** Closes the channel. Called only when the subscription replaces a channel that it opened. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  close?(): Promise<any>;
  /** Listens for `error` and `close` events. */
  // deno-lint-ignore no-explicit-any -- depends on the event
  on(event: string, listener: (value: any) => void): unknown;
}

/** Options of {@linkcode rabbitmqSubscription}. */
export interface RabbitmqSubscriptionOptions {
  /** The topic exchange that events are published to. Default `"facts"`. */
  readonly exchange?: string;
  /**
   * Other exchanges whose messages the consumer may handle, if you route them to its queues yourself. A message from
   * any other named exchange stays in its queue, and ends the subscription with an error. Default: none.
   */
  readonly alsoFrom?: readonly string[];
}

/**
 * Subscribes to topics of RabbitMQ: a durable quorum queue for each, named after the consumer, bound to the exchange by
 * the topic, and shared by the consumer's workers. A message is acknowledged once its outcome is committed. While the
 * database is unavailable, the worker holds the message and retries. New queues keep a message however often it is
 * redelivered; for an existing queue without `x-delivery-limit`, a warning names the policy to set. A queue serves one
 * exchange, so a consumer of the same name with another `exchange` in that virtual host is refused, and so is a
 * message of another exchange.
 *
 * Pass amqplib's own channels, without a wrapper. With its `recovery` option, listen for the connection's `error`
 * events, or a lost connection ends the process.
 *
 * @param channel a function that connects and opens a channel. It is called again after a failure, and should then
 * try another node of a cluster first. A channel also works, but the subscription ends with its connection
 * @throws {TypeError} for an invalid channel or exchange name, or an unknown option
 *
 * @example
 * ```ts no-run
 * import { connect } from "amqplib";
 * import { type Consumer, runConsumer } from "@owed/outbox";
 * import { rabbitmqSubscription } from "@owed/outbox/rabbitmq";
 *
 * declare const billing: Consumer;
 * const subscription = rabbitmqSubscription(async () => (await connect("amqp://localhost")).createChannel());
 * await runConsumer(billing, subscription);
 * ```
 */
export function rabbitmqSubscription(
  channel: RabbitmqSubscriptionChannel | (() => Promise<RabbitmqSubscriptionChannel>),
  options: RabbitmqSubscriptionOptions = {},
): Subscription {
  if (typeof channel !== "function" && typeof channel?.consume !== "function") {
    throw new TypeError(
      "Cannot subscribe to RabbitMQ: the first argument must be a channel, or a function that opens one",
    );
  }
  rejectUnknownOptions(options, ["exchange", "alsoFrom"], "subscribe to RabbitMQ");
  const { exchange = DEFAULT_EXCHANGE, alsoFrom = [] } = options;
  requireName(exchange, "subscribe to RabbitMQ", "the exchange");
  if (!Array.isArray(alsoFrom)) throw new TypeError("Cannot subscribe to RabbitMQ: alsoFrom must be an array");
  for (const other of alsoFrom) requireName(other, "subscribe to RabbitMQ", "each exchange in alsoFrom");
  // The nameless exchange carries what was sent to the queue itself, as by a shovel.
  const sources = new Set<string>([exchange, ...alsoFrom, ""]);
  const channels = consumerChannels(channel);
  return {
    name: "rabbitmq",
    async run(queues, receive, { concurrency, ...run }) {
      const topics = new Map(queues.map(({ name, topic }) => [name, topic]));
      const claimed = new Set<string>();
      await keepConsuming(channels, {
        ...run,
        log,
        queues: [...topics.keys()],
        prefetch: concurrency,
        mayOverlap: false,
        declare: (channel) => declare(channel, exchange, queues, claimed),
        refuse: ({ fields: { exchange: source = "" } }, queue) =>
          sources.has(source) ? undefined : new ForeignMessage(queue, source),
        // The queues were shared before they were claimed, so the first claim says nothing about whose they are.
        onRefusal: (channel) => releaseQueues(channel, claimed, { ifUnused: false }),
        async handle(message, queue, stopping) {
          const attempt = () => receive(toIncomingMessage(message, topics.get(queue)!));
          return await receiveWithRetry(attempt, stopping) ? "ack" : "requeue";
        },
      });
    },
  };
}

/** @param claimed is set to the queues whose markers name this consumer's exchange */
async function declare(
  channel: RabbitmqSubscriptionChannel,
  exchange: string,
  queues: readonly Queue[],
  claimed: Set<string>,
): Promise<void> {
  handleConnectionErrors(channel);
  await channel.assertExchange(exchange, "topic", { durable: true });
  claimed.clear();
  try {
    // Every claim comes first, so that a refused consumer binds nothing.
    for (const { name } of queues) if (await claimQueue(channel, name, exchange)) claimed.add(name);
    for (const { name, topic } of queues) {
      await declareQueue(channel, name, log);
      if (claimed.has(name)) await channel.bindQueue(name, name, "");
      await channel.bindQueue(name, exchange, topic);
    }
  } catch (error) {
    // After any other failure, another worker of this consumer may be about to bind the same markers.
    if (causeOf(error) === "misconfigured") await releaseQueues(channel, claimed, { ifUnused: true });
    throw error;
  }
}

/** The queue is also bound to another exchange, whose message may belong to another environment's consumer. */
class ForeignMessage extends RefusedMessage {
  constructor(queue: string, exchange: string) {
    super(
      `the queue "${queue}" has a message of another exchange, "${exchange}", which was left there. If two ` +
        `environments share the queue, give one its own virtual host or consumer name, unbind its exchange, and ` +
        `move its messages out. To handle them here instead, add "${exchange}" to alsoFrom`,
    );
    withFailureCause(this, "misconfigured");
  }
}

/**
 * Uses the queue's topic rather than the routing key. A message that was shovelled or delayed has the queue's name as
 * its routing key, and would be ignored as an unhandled topic.
 */
function toIncomingMessage({ content, fields, properties }: Delivered, topic: string): IncomingMessage {
  const headers = fromAmqpHeaders(properties.headers);
  if (typeof properties.contentType === "string") headers["content-type"] = properties.contentType;
  return {
    topic,
    id: typeof properties.messageId === "string" ? properties.messageId : null,
    key: headers.key ?? null,
    redelivered: fields.redelivered === true,
    headers,
    body: content,
  };
}
