import { Buffer } from "node:buffer";
import {
  checkPrivateMembers,
  closeChannel,
  handleConnectionErrors,
  isBlocked,
  openInTime,
  withConnectionCleanup,
} from "./amqplib.ts";
import { causeOf } from "./causes.ts";
import { beforeSending, type FailureCause } from "../../util/failure_policy.ts";
import { logger } from "../../util/log.ts";
import { rejectUnknownOptions, requireInteger, requireName } from "../../util/validation.ts";
import { PermanentFailure } from "../../retry/control_errors.ts";
import { TopicUnavailable } from "../../errors.ts";
import type { Broker, OutgoingMessage, SendOptions } from "../../messaging/broker.ts";
import { describeClientError, tooLarge, unavailable } from "../shared/errors.ts";
import { type LossOptions, resolveAcceptLoss } from "../shared/loss_guard.ts";
import { StallWatch } from "../shared/stall_watch.ts";
import { keepPinging, replyWithin, timeouts } from "../shared/timeouts.ts";

const log = logger(["publishing"]);

/** The required part of an `amqplib` confirm channel. */
export interface RabbitmqPublishChannel {
  /** Declares an exchange. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  assertExchange(exchange: string, type: string, options?: any): Promise<any>;
  /** Publishes a message and calls back when the broker confirms it. */
  publish(
    exchange: string,
    routingKey: string,
    // deno-lint-ignore no-explicit-any -- a Buffer of node:buffer
    content: any,
    // deno-lint-ignore no-explicit-any -- typed by the client library
    options: any,
    // deno-lint-ignore no-explicit-any -- an Error, or null
    confirmed: (error: any) => void,
  ): boolean;
  /** Distinguishes a confirm channel from a plain one. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  waitForConfirms(): Promise<any>;
  /** Listens for `return`, `error` and `close` events. */
  // deno-lint-ignore no-explicit-any -- depends on the event
  on(event: string, listener: (value: any) => void): unknown;
}

/** Options of {@linkcode rabbitmqBroker}. */
export interface RabbitmqBrokerOptions extends LossOptions {
  /** The topic exchange to publish to, declared as durable on each channel's first send. Default `"facts"`. */
  readonly exchange?: string;
  /** The name used in errors, logs and the publisher's default key. Default `"rabbitmq"`. */
  readonly name?: string;
  /**
   * The server's maximum body size in bytes. A larger message is dead immediately, because sending it would close the
   * shared channel. Default 16 MiB, RabbitMQ's default since 4.0.
   */
  readonly maxMessageBytes?: number;
}

const OPTIONS = ["exchange", "name", "maxMessageBytes", "acceptLoss"];

/** The default exchange of publishers and subscriptions. */
export const DEFAULT_EXCHANGE = "facts";

/**
 * Publishes persistent messages to a durable RabbitMQ topic exchange and waits for each confirmation. The topic is the
 * routing key and the event id is the message id. An unroutable message is a failed attempt: if no queue is bound to
 * its topic, the delivery eventually becomes dead and can be requeued. A full queue that rejects a message suspends
 * only that topic, and uses no attempts.
 *
 * @param channel a confirm channel, or a function that opens one. The function is called on first send and after the
 * channel closes or stops confirming, and should then try another node of a cluster first
 * @throws {TypeError | RangeError} for an unknown option, or one of the wrong type or out of range
 *
 * @example
 * ```ts no-run
 * import { connect } from "amqplib";
 * import { event, publish } from "@owed/outbox";
 * import { rabbitmqBroker } from "@owed/outbox/rabbitmq";
 *
 * const OrderPlaced = event<{ orderId: number }>("order.placed", { key: ({ orderId }) => `order-${orderId}` });
 * const broker = rabbitmqBroker(async () => (await connect("amqp://localhost")).createConfirmChannel());
 * const publisher = publish(broker, OrderPlaced);
 * console.log(publisher.key); // publish.rabbitmq
 * ```
 */
export function rabbitmqBroker(
  channel: RabbitmqPublishChannel | (() => Promise<RabbitmqPublishChannel>),
  options: RabbitmqBrokerOptions = {},
): Broker {
  if (typeof channel !== "function" && typeof channel?.publish !== "function") {
    throw new TypeError(
      "Cannot publish to RabbitMQ: the first argument must be a confirm channel, or a function that opens one",
    );
  }
  rejectUnknownOptions(options, OPTIONS, "publish to RabbitMQ");
  resolveAcceptLoss(options, "publish to RabbitMQ");
  const { exchange = DEFAULT_EXCHANGE, name = "rabbitmq", maxMessageBytes = 16 * 1024 * 1024 } = options;
  requireName(exchange, "publish to RabbitMQ", "the exchange");
  requireName(name, "publish to RabbitMQ", "the broker's name");
  requireInteger(maxMessageBytes, 1, 2 ** 31 - 1, "maxMessageBytes of a RabbitMQ broker");
  if (typeof channel !== "function") checkPrivateMembers(channel);
  const open = typeof channel === "function" ? withConnectionCleanup(channel) : () => Promise.resolve(channel);
  const stalls = new TopicStalls(name, { canMove: typeof channel === "function" });
  let sender: Promise<Sender> | undefined;
  return {
    name,
    async send(message, { signal }: SendOptions) {
      if (message.body.length > maxMessageBytes) {
        throw tooLarge(message, name, maxMessageBytes);
      }
      if (Buffer.byteLength(message.topic) > MAX_TOPIC_BYTES) {
        throw new PermanentFailure(
          `Cannot publish event ${message.id}: its topic has ${Buffer.byteLength(message.topic)} bytes, and RabbitMQ ` +
            `takes ${MAX_TOPIC_BYTES}; publish it under a shorter one`,
        );
      }
      for (;;) {
        const current = sender ??= Sender.open(open, exchange, name, stalls);
        try {
          return await (await current).send(message, signal);
        } catch (error) {
          const hasEnded = await current.then(({ ended }) => ended !== undefined, () => true);
          // The next send opens a new channel. Resend this message now if another message closed the channel.
          if (hasEnded && sender === current) sender = undefined;
          if (!(error instanceof ClosedByOtherMessage)) throw error;
        }
      }
    },
  };
}

/** An unroutable message. A separate class, because logs show only an error's class. */
class NoQueueBound extends Error {
  override readonly name = "NoQueueBound";
}

/** The user lacks permission for this topic. Other topics are unaffected. */
class TopicRefused extends Error {
  override readonly name = "TopicRefused";
}

/** The channel closed because the server rejected another message, or did not confirm it. */
class ClosedByOtherMessage extends Error {}

/** Whether a channel error denies this topic. RabbitMQ truncates errors to 255 bytes, possibly inside the topic. */
function deniesTopic(serverText: string, topic: string): boolean {
  const [, text = "", ellipsis] =
    /ACCESS_REFUSED - (?:write )?access to topic '(.+?)(\uFFFD*\.{3})?"?$/.exec(serverText) ?? [];
  const expected = `${topic}' in exchange `;
  return text.startsWith(expected) || (ellipsis !== undefined && expected.startsWith(text));
}

/** Matches the channel error for a body over the server's `max_message_size`. */
const OVERSIZED = /message size \d+ is larger than (?:configured )?max size (\d+)/;

/** The longest routing key of AMQP 0-9-1. */
const MAX_TOPIC_BYTES = 255;

/** amqplib marks a nack only by this text. */
const NACKED = "message nacked";

const BLOCKED = "it blocks publishers because of a disk or memory alarm";
const UNCONFIRMED = "it answers, but confirms no message";
const STALLED = `${UNCONFIRMED} of this topic; its node or a queue may have lost the majority`;

type Confirmed = (error?: unknown, returned?: string) => void;

/**
 * Judges each topic's progress across channels. A quorum queue without a majority neither confirms nor rejects. A
 * message's age proves nothing, because it may have waited for a slow link or the end of an alarm.
 */
class TopicStalls {
  /** Whether the channel can be replaced. */
  readonly canMove: boolean;
  readonly #watch: StallWatch;
  /** The monotonic time of the first check that found each topic waiting, unless it has had a confirm since. */
  readonly #since = new Map<string, number>();

  constructor(broker: string, { canMove }: { readonly canMove: boolean }) {
    this.canMove = canMove;
    this.#watch = new StallWatch(broker, log);
  }

  onConfirmed(topic: string): void {
    if (this.#since.delete(topic)) this.#watch.onProgress(workOf(topic));
  }

  /**
   * Call after an answered ping, with the topics that wait for a confirm. Returns those whose messages must fail. If
   * there are any, a publisher that can move must leave its node.
   */
  check(topics: readonly string[]): string[] {
    const now = performance.now();
    const known = topics.filter((topic) => this.#since.has(topic));
    for (const topic of topics) this.#since.set(topic, this.#since.get(topic) ?? now);
    if (!this.canMove) return known.filter((topic) => now - this.#since.get(topic)! >= timeouts.stallMs);
    return topics.some((topic) => this.#watch.onSetback(workOf(topic), { reason: UNCONFIRMED })) ? known : [];
  }
}

function workOf(topic: string): string {
  return `publishing to topic "${topic}"`;
}

/** One channel on which the exchange was declared. */
class Sender {
  /** The reason the channel closed, if it has. */
  ended: Error | undefined;
  readonly #channel: RabbitmqPublishChannel;
  readonly #exchange: string;
  readonly #name: string;
  /** The callbacks of unconfirmed messages, mapped to those messages. */
  readonly #waiting = new Map<Confirmed, OutgoingMessage>();
  readonly #returned = new Map<string, string>();
  readonly #stalls: TopicStalls;
  /** Aborts once every message is confirmed, including those whose callers have stopped waiting. */
  #watching: AbortController | undefined;
  #published = 0;
  #confirms = 0;

  private constructor(channel: RabbitmqPublishChannel, exchange: string, name: string, stalls: TopicStalls) {
    this.#channel = channel;
    this.#exchange = exchange;
    this.#name = name;
    this.#stalls = stalls;
    channel.on("return", ({ fields, properties }) => {
      this.#returned.set(returnKeyOf(properties?.messageId, fields?.routingKey), String(fields?.replyText));
    });
    handleConnectionErrors(channel);
    // An unhandled error event would crash the process.
    channel.on("error", (error) => this.#end(describeClientError(error), causeOf(error), String(error?.message)));
    channel.on("close", () => this.#end("it was closed", "connectionLost"));
  }

  static async open(
    open: () => Promise<RabbitmqPublishChannel>,
    exchange: string,
    name: string,
    stalls: TopicStalls,
  ): Promise<Sender> {
    let channel: RabbitmqPublishChannel | undefined;
    try {
      channel = await openInTime(open);
      if (typeof channel?.waitForConfirms !== "function") {
        // A plain channel would deliver every message but never confirm one.
        throw new Error("what was opened confirms nothing; open it with createConfirmChannel()");
      }
      const sender = new Sender(channel, exchange, name, stalls);
      await sender.#declareExchange();
      return sender;
    } catch (error) {
      if (channel && isBlocked(channel)) throw unavailable(name, "full", BLOCKED);
      if (channel && stalls.canMove && causeOf(error) === "noReply") closeChannel(channel);
      const what = `its channel cannot be opened, or its exchange "${exchange}" not be declared`;
      throw unavailable(name, beforeSending(causeOf(error)), what, error);
    }
  }

  #declareExchange(): Promise<unknown> {
    const declaring = this.#channel.assertExchange(this.#exchange, "topic", { durable: true });
    return replyWithin(timeouts.silenceMs, "a declaration", declaring);
  }

  /**
   * Fails the waiting messages if the connection goes silent, which the default heartbeat takes up to three minutes to
   * notice, or if the server answers and does not confirm them.
   */
  #watch(): AbortController {
    const watching = new AbortController();
    const ping = async (): Promise<void> => {
      const confirms = this.#confirms;
      await this.#declareExchange().then(() => this.#checkProgress(), (error) => {
        // The reply may be queued behind many messages, so a failed ping is ignored if confirms arrived meanwhile.
        if (this.#confirms === confirms) throw error;
      });
    };
    keepPinging(ping, watching.signal).catch((error) => {
      this.#stopWatching();
      if (isBlocked(this.#channel)) {
        for (const confirmed of this.#waiting.keys()) confirmed(unavailable(this.#name, "full", BLOCKED));
      } else {
        this.#end(describeClientError(error), causeOf(error));
        if (this.#stalls.canMove) closeChannel(this.#channel);
      }
    });
    return watching;
  }

  #checkProgress(): void {
    const stalled = this.#stalls.check([...new Set(this.#waiting.values().map(({ topic }) => topic))]);
    for (const [confirmed, { topic }] of this.#waiting) {
      if (stalled.includes(topic)) confirmed(unavailable(this.#name, "noReply", STALLED));
    }
    if (stalled.length === 0 || !this.#stalls.canMove) return;
    // The messages of other topics are resent on the next channel.
    this.ended ??= new ClosedByOtherMessage(STALLED);
    this.#end(STALLED, "noReply");
    closeChannel(this.#channel);
  }

  #stopWatching(): void {
    this.#watching?.abort();
    this.#watching = undefined;
  }

  /** Preserves call order: nothing is awaited before the message is in the channel's buffer. */
  async send(message: OutgoingMessage, signal: AbortSignal): Promise<void> {
    const { id, topic, contentType, headers, version } = message;
    signal.throwIfAborted();
    if (this.ended !== undefined) throw this.ended;
    if (isBlocked(this.#channel)) throw unavailable(this.#name, "full", BLOCKED);
    const { promise, resolve, reject } = Promise.withResolvers<string | undefined>();
    const confirmed: Confirmed = (error, returned) => error ? reject(error) : resolve(returned);
    const aborted = () => reject(signal.reason);
    signal.addEventListener("abort", aborted);
    this.#waiting.set(confirmed, message);
    let returned: string | undefined;
    try {
      const properties = {
        persistent: true,
        mandatory: true,
        contentType,
        messageId: id,
        type: topic,
        headers: { ...headers, "event-version": version, ...(message.key === null ? {} : { key: message.key }) },
      };
      const body = Buffer.from(message.body.buffer, message.body.byteOffset, message.body.byteLength);
      this.#channel.publish(this.#exchange, topic, body, properties, (error) => {
        // RabbitMQ returns an unroutable message just before confirming it, so the entry belongs to this publish.
        // Remove it even if the caller has stopped waiting.
        const reason = this.#takeReturned(id, topic);
        if (this.ended === undefined && (!error || error.message === NACKED)) this.#stalls.onConfirmed(topic);
        if (++this.#confirms === this.#published) this.#stopWatching();
        confirmed(error && this.#confirmError(topic, error), reason);
      });
      if (++this.#published > this.#confirms) this.#watching ??= this.#watch();
      returned = await promise;
    } catch (error) {
      // publish() throws synchronously if the channel closed before its close event arrived.
      const isClassified = [TopicRefused, TopicUnavailable, PermanentFailure, ClosedByOtherMessage].some((type) =>
        error instanceof type
      );
      if (signal.aborted || isClassified) throw error;
      throw unavailable(this.#name, causeOf(error), "the message was not confirmed", error);
    } finally {
      signal.removeEventListener("abort", aborted);
      this.#waiting.delete(confirmed);
    }
    if (returned === undefined) return;
    throw new NoQueueBound(
      `Cannot publish event ${id} to topic "${topic}": no queue is bound to it on the exchange "${this.#exchange}" ` +
        `(${returned}); start a consumer of it, which declares its queue`,
    );
  }

  // A nack comes from one of the topic's queues, and leaves the channel open.
  #confirmError(topic: string, error: Error): Error {
    if (error.message !== NACKED) {
      return unavailable(this.#name, causeOf(error), "it did not take the message", error);
    }
    const reason = "a queue bound to it is full or down; check its consumers and its length limit";
    return new TopicUnavailable(this.#name, topic, reason, error);
  }

  #takeReturned(id: string, topic: string): string | undefined {
    const key = returnKeyOf(id, topic);
    const reason = this.#returned.get(key);
    this.#returned.delete(key);
    return reason;
  }

  #end(reason: string, cause: FailureCause, serverText = ""): void {
    this.#stopWatching();
    const maxBytes = Number(OVERSIZED.exec(serverText)?.[1] ?? Infinity);
    const rejectionOf = (message: OutgoingMessage): Error | undefined => {
      if (message.body.length > maxBytes) return tooLarge(message, this.#name, maxBytes);
      if (!deniesTopic(serverText, message.topic)) return undefined;
      return new TopicRefused(`Cannot publish to topic "${message.topic}": ${this.#name} refuses it (${reason})`);
    };
    const text = `its channel has ended (${reason})`;
    // Resend other messages only if the rejected one is identified. Otherwise it could close each new channel in a
    // loop.
    const isKnown = this.#waiting.values().some(rejectionOf);
    this.ended ??= isKnown ? new ClosedByOtherMessage(text) : unavailable(this.#name, cause, text);
    for (const [confirmed, message] of this.#waiting) confirmed(rejectionOf(message) ?? this.ended);
  }
}

function returnKeyOf(messageId: unknown, topic: unknown): string {
  return `${messageId} ${topic}`;
}
