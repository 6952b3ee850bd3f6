import { createHash } from "node:crypto";
import { systemClock } from "../../util/clock.ts";
import { rejectUnknownOptions } from "../../util/validation.ts";
import { type Duration, millisecondsOf } from "../../util/duration.ts";
import { logger } from "../../util/log.ts";
import { THIS_PROCESS, warnOnce } from "../../util/once.ts";
import { decodeHeader } from "../../messaging/cloud_event.ts";
import {
  declareStream,
  findOrCreate,
  isClosed,
  type NatsStreams,
  requireClient,
  requireOpenedClient,
  resolveStreamSettings,
  type StreamSettings,
  subjectOf,
} from "./stream.ts";
import { describeClientError } from "../shared/errors.ts";
import { keepSubscribed, receiveWithRetry, type SubscriptionStatus } from "../shared/retry.ts";
import { keepPinging, replyWithin, timeouts } from "../shared/timeouts.ts";
import { unlessAborted } from "../shared/unless_aborted.ts";
import { withFailureCause } from "../../util/failure_policy.ts";
import { causeOf } from "./causes.ts";
import { Failover, mayLackMajority, ping, recentServerError, serverVersion } from "./connection.ts";
import type { IncomingMessage, Queue, Subscription, SubscriptionRunOptions } from "../../messaging/subscription.ts";

const log = logger(["consuming"]);
const MAX_NAME_LENGTH = 128;
/** Enough for a worker that starts on a cut-off server to get to another. They take about a minute. */
const MAX_TRIES_AT_STARTUP = 8;

/** The required part of the client returned by `jetstream(connection)` in `@nats-io/jetstream`. */
export interface NatsSubscriptionClient {
  /** Returns the manager used to declare the stream and its consumers. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  jetstreamManager(checkAPI?: boolean): Promise<{ readonly streams: NatsStreams; readonly consumers: any }>;
  /** Consumers, by stream and name. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  readonly consumers: { get(stream: string, name: string): Promise<any> };
}

/** Options of {@linkcode natsSubscription}. */
export interface NatsSubscriptionOptions {
  /** The stream, created if missing. Default `"facts"`. */
  readonly stream?: string;
  /** The prefix of subjects. Default: the stream's name. */
  readonly subjectPrefix?: string;
  /**
   * The replicas of a stream that this adapter creates, 1 to 5. Set it on publishers and subscriptions. Default: 3 on a
   * cluster, and otherwise 1.
   */
  readonly replicas?: number;
  /**
   * How long the server waits for an acknowledgement or heartbeat before redelivering. Workers send a heartbeat every
   * third of this time. At least 100 ms. Default 30 seconds.
   */
  readonly ackWait?: Duration;
}

const OPTIONS = ["stream", "subjectPrefix", "replicas", "ackWait"];

/**
 * Subscribes to NATS JetStream, with one durable pull consumer per topic, shared by the queue's workers and starting at
 * the beginning of the stream. A worker pulls a message when it has a free slot and holds it until the outcome commits,
 * even through a database outage. The durable name is the queue's name, with dots as `_` and characters other than
 * letters, digits and `-` as `=` plus their hex code.
 *
 * @param client a JetStream client, or a function that creates one. The client handles reconnects; the function is
 * called again once the connection is closed
 * @throws {TypeError | RangeError} for an option that is unknown, of the wrong type or out of range
 *
 * @example
 * ```ts no-run
 * import { jetstream } from "@nats-io/jetstream";
 * import { connect } from "@nats-io/transport-node";
 * import { type Consumer, runConsumer } from "@owed/outbox";
 * import { natsSubscription } from "@owed/outbox/nats";
 *
 * declare const billing: Consumer;
 * const servers = "nats://localhost:4222";
 * const subscription = natsSubscription(async () => jetstream(await connect({ servers, maxReconnectAttempts: -1 })));
 * await runConsumer(billing, subscription);
 * ```
 */
export function natsSubscription(
  client: NatsSubscriptionClient | (() => Promise<NatsSubscriptionClient>),
  options: NatsSubscriptionOptions = {},
): Subscription {
  requireClient(client, "subscribe to NATS");
  rejectUnknownOptions(options, OPTIONS, "subscribe to NATS");
  const ackWaitMs = millisecondsOf(options.ackWait ?? { seconds: 30 }, "ackWait of a NATS subscription");
  if (ackWaitMs < 100) {
    throw new RangeError(`Cannot use ackWait of a NATS subscription: it must be at least 100 ms, got ${ackWaitMs} ms`);
  }
  const settings = resolveStreamSettings("subscribe to NATS", options);
  const canReopen = typeof client === "function";
  const open = canReopen ? client : () => Promise.resolve(client);
  return {
    name: "nats",
    async run(queues, receive, { concurrency, signal, onReady, onOutage }) {
      let hasStarted = false;
      let current: NatsSubscriptionClient | undefined;
      const failover = new Failover("consuming", "NATS", log);
      const consumeUntilClosed = async (status: SubscriptionStatus) => {
        const ended = new AbortController();
        try {
          current ??= await open();
          requireOpenedClient(current);
          // Skip the ping at startup, where a failure is fatal. It would fail at once for a client that is
          // reconnecting, whereas the requests below wait for the client's own timeout.
          if (hasStarted) await ping(current);
          const declared = await declare(current, settings, queues, ackWaitMs);
          hasStarted = true;
          failover.onProgress();
          status.up();
          void watch(current, status, ended.signal);
          await consume(declared, { receive, concurrency, signal, ackWaitMs });
        } catch (error) {
          if (current) failover.onFailure(current, error, performance.now());
          if (!isClosed(error)) throw error;
          // The client closes for good once its credentials are rejected twice, and then says only that it is closed.
          const reason = current && recentServerError(current);
          current = undefined;
          throw reason ? withFailureCause(error as Error, causeOf(reason)) : error;
        } finally {
          ended.abort();
        }
      };
      const wasClosed = "the connection was closed; pass a function that connects to allow reconnecting";
      await keepSubscribed(consumeUntilClosed, {
        broker: "NATS",
        signal,
        onReady,
        onOutage,
        causeOf,
        isTransient: (error, failures) =>
          failures < MAX_TRIES_AT_STARTUP && current !== undefined && mayLackMajority(current, error),
        fatalReason: (error) => isClosed(error) && !canReopen ? wasClosed : undefined,
      });
    },
  };
}

interface Message {
  readonly subject: string;
  readonly data: Uint8Array;
  readonly headers?: { keys(): string[]; get(name: string): string };
  readonly redelivered: boolean;
  ack(): void;
  nak(): void;
  working(): void;
}

interface PullConsumer {
  info(): Promise<{ readonly num_pending: number }>;
  fetch(options: { max_messages: number; expires: number }): Promise<Pull>;
}

/** A pull request. `sub` is private in the client, but is the only way to end a pull without dropping messages. */
interface Pull extends AsyncIterable<Message> {
  readonly sub?: { drain(): Promise<unknown> };
  close(): unknown;
}

/** What the server reports of a durable consumer. */
interface ConsumerInfo<Config> {
  readonly config: Partial<Config> & { readonly deliver_subject?: string };
  /** `replicas` lists the servers other than the leader. */
  readonly cluster?: { readonly replicas?: readonly unknown[] };
}

/** A queue whose durable consumer exists. */
interface DeclaredQueue {
  readonly topic: string;
  readonly consumer: PullConsumer;
}

interface ConsumeOptions extends Omit<SubscriptionRunOptions, "onReady"> {
  readonly receive: (message: IncomingMessage) => Promise<void>;
  readonly ackWaitMs: number;
}

async function declare(
  client: NatsSubscriptionClient,
  settings: StreamSettings,
  queues: readonly Queue[],
  ackWaitMs: number,
): Promise<DeclaredQueue[]> {
  const { streams, consumers } = await client.jetstreamManager(false);
  const { stream } = settings;
  await declareStream(streams, settings);
  const declared: DeclaredQueue[] = [];
  for (const { name, topic } of queues) {
    const durable = durableOf(name);
    const wanted = {
      durable_name: durable,
      filter_subject: subjectOf(settings, topic),
      ack_policy: "explicit",
      ack_wait: ackWaitMs * 1e6,
      deliver_policy: "all",
      max_deliver: -1,
    };
    const { config, cluster } = await findOrCreate<ConsumerInfo<typeof wanted>>(
      () => consumers.info(stream, durable),
      () => consumers.add(stream, wanted),
    );
    for (const setting of ["filter_subject", "ack_policy", "max_deliver"] as const) {
      if (config[setting] === wanted[setting]) continue;
      throw new Error(
        `the consumer "${durable}" of the stream "${stream}" already exists with ${setting} "${
          config[setting]
        }", and must ` +
          `have "${wanted[setting]}"`,
      );
    }
    if (config.deliver_subject) {
      throw new Error(`the consumer "${durable}" of the stream "${stream}" is not a pull consumer`);
    }
    if (cluster?.replicas?.length) warnIfServerSkips(serverVersion(client));
    if (config.ack_wait !== wanted.ack_wait) await consumers.update(stream, durable, { ack_wait: wanted.ack_wait });
    declared.push({ topic, consumer: await client.consumers.get(stream, durable) });
  }
  return declared;
}

/**
 * After a lost majority, one replica of a 2.9 stream can lack a confirmed message, and a consumer reads whichever replica
 * is on its leader. Until 2.11, a consumer's newly elected leader can also start too far ahead. A client cannot tell.
 */
function warnIfServerSkips(version: string | undefined): void {
  if (!/^2\.(\d|10)\./.test(version ?? "")) return;
  warnOnce(THIS_PROCESS, "NATS skips messages", null, () => {
    log.warn(
      "a consumer on a cluster of NATS {version} can skip messages after an election or an outage; upgrade " +
        "the servers to 2.11 or later",
      { version },
    );
  });
}

/** Reports the connection's state until the signal aborts. While the client reconnects, pulls just go unanswered. */
function watch(client: NatsSubscriptionClient, status: SubscriptionStatus, signal: AbortSignal): Promise<void> {
  return keepPinging(
    () => unlessAborted(ping(client), signal).then(status.up, (error) => signal.aborted || status.down(error)),
    signal,
  );
}

/** Encodes a queue name as a valid durable name, without collisions. */
export function durableOf(queue: string): string {
  const name = queue.toWellFormed().replace(
    /[^A-Za-z0-9-]/gu,
    (char) =>
      char === "."
        ? "_"
        : [...new TextEncoder().encode(char)].map((byte) => `=${byte.toString(16).padStart(2, "0")}`).join(""),
  );
  if (name.length <= MAX_NAME_LENGTH) return name;
  // One character longer than any unhashed name, so the two kinds cannot collide.
  const hash = createHash("sha256").update(queue).digest("hex");
  return `${name.slice(0, MAX_NAME_LENGTH - hash.length)}_${hash}`;
}

/** Consumes all queues until the signal aborts or one fails, then waits for in-flight messages. */
async function consume(declared: readonly DeclaredQueue[], work: ConsumeOptions): Promise<void> {
  const failed = new AbortController();
  const signal = AbortSignal.any([work.signal, failed.signal]);
  const openPulls = new Set<Promise<unknown>>();
  const pullLoop = async (queue: DeclaredQueue) => {
    try {
      while (!signal.aborted) await consumeOne(queue, { ...work, signal }, openPulls);
    } catch (error) {
      failed.abort(error);
    }
  };
  // Each loop holds one message at a time. Without prefetching, no message waits here while another worker is free, and
  // a concurrency of 1 preserves stream order.
  await Promise.all(declared.flatMap((queue) => Array.from({ length: work.concurrency }, () => pullLoop(queue))));
  if (failed.signal.aborted) throw failed.signal.reason;
}

async function consumeOne(
  { consumer, topic }: DeclaredQueue,
  { receive, signal, ackWaitMs }: ConsumeOptions,
  openPulls: Set<Promise<unknown>>,
): Promise<void> {
  const pull = next(consumer, signal);
  openPulls.add(pull);
  const message = await pull.finally(() => openPulls.delete(pull));
  if (message === undefined) {
    // An empty pull can also mean a closed connection or deleted consumer, in which case info() throws.
    if (!signal.aborted) await consumer.info();
    return;
  }
  const finished = new AbortController();
  const heartbeat = sendHeartbeats(message, ackWaitMs, finished.signal);
  const isReceived = !signal.aborted &&
    await receiveWithRetry(() => receive(toIncomingMessage(message, topic)), signal);
  finished.abort();
  await heartbeat;
  if (!isReceived) {
    // The server could offer the released message to an abandoned pull, where it would be stuck until ackWait. So wait
    // for this worker's pulls to end, then call info(), which makes the server discard them.
    await Promise.allSettled(openPulls);
    await waitBriefly(consumer.info());
  }
  try {
    if (isReceived) message.ack();
    else message.nak();
  } catch {
    // The connection closed. The message is redelivered, and the inbox deduplicates it.
    return;
  }
  // The caller may close the connection after stopping, so flush the acknowledgement with a round trip.
  if (signal.aborted) await waitBriefly(consumer.info());
}

async function next(consumer: PullConsumer, signal: AbortSignal): Promise<Message | undefined> {
  const messages = await consumer.fetch({ max_messages: 1, expires: timeouts.natsPullMs });
  const ended = Promise.withResolvers<void>();
  const stop = () => void endPull(consumer, messages, ended.promise);
  signal.addEventListener("abort", stop);
  // After a reconnect, the client waits silently for as long as JetStream is offline.
  const overdue = setTimeout(stop, timeouts.natsPullMs + timeouts.pingMs);
  try {
    if (signal.aborted) stop();
    for await (const message of messages) return message;
  } catch (error) {
    if (isClosed(error)) throw error;
    log.debug("NATS ended a pull ({error})", { error: describeClientError(error) });
    await systemClock.sleep(1000, signal);
  } finally {
    ended.resolve();
    clearTimeout(overdue);
    signal.removeEventListener("abort", stop);
  }
  return undefined;
}

/** A pull cannot be cancelled, only abandoned. A message that the server is sending to it may then wait for ackWait. */
async function endPull(consumer: PullConsumer, pull: Pull, ended: Promise<void>): Promise<void> {
  // If the consumer has a backlog, the server is about to answer this pull, so wait for that message.
  await waitBriefly(consumer.info().then(({ num_pending }) => num_pending > 0 ? ended : undefined));
  // Closing alone would drop a message in transit.
  if (pull.sub) await waitBriefly(pull.sub.drain());
  pull.close();
}

/** Waits up to a second for a request to settle, ignoring its result. */
function waitBriefly(request: Promise<unknown>): Promise<unknown> {
  return replyWithin(1000, "a request", request).catch(() => {});
}

/** Sends in-progress acknowledgements until the signal aborts. */
async function sendHeartbeats(message: Message, ackWaitMs: number, signal: AbortSignal): Promise<void> {
  for (;;) {
    await systemClock.sleep(ackWaitMs / 3, signal);
    if (signal.aborted) return;
    try {
      message.working();
    } catch {
      // The connection closed, so the server will redeliver the message.
      return;
    }
  }
}

function toIncomingMessage({ subject, data, headers: given, redelivered }: Message, topic: string): IncomingMessage {
  const headers: Record<string, string> = {};
  for (const name of given?.keys() ?? []) headers[name.toLowerCase()] = given!.get(name);
  const { "nats-msg-id": messageId = "", key } = headers;
  const isOurs = messageId.endsWith(`/${subject}`);
  const id = isOurs ? messageId.slice(0, -subject.length - 1) : messageId;
  return {
    topic,
    id: id === "" ? null : id,
    key: key === undefined ? null : decodeHeader(key),
    headers,
    body: data,
    redelivered,
  };
}
