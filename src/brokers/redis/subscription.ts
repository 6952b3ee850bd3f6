import { systemClock } from "../../util/clock.ts";
import { rejectUnknownOptions } from "../../util/validation.ts";
import { workerName } from "../../util/worker_name.ts";
import { type Duration, positive } from "../../util/duration.ts";
import { DEFAULT_PREFIX, requirePrefix } from "./broker.ts";
import { describeRedisError, type RedisClient } from "./client.ts";
import { keepSubscribed, receiveWithRetry, type SubscriptionStatus } from "../shared/retry.ts";
import { causeOf } from "./causes.ts";
import { ConsumerGroup, type Entry } from "./consumer_group.ts";
import { untilPrimaryFound, untilWritable, usesSentinel } from "./ioredis.ts";
import { SentinelRotation } from "./sentinel_rotation.ts";
import type { IncomingMessage, Queue, Subscription, SubscriptionRunOptions } from "../../messaging/subscription.ts";

/**
 * A dedicated connection for a subscription. An `ioredis` client fits as is. For other clients, see `RedisClient` and
 * add `disconnect`: `() => client.destroy()` for `redis`, `() => client.close()` for `Bun.RedisClient`.
 */
export interface RedisConnection extends RedisClient {
  /** Closes the connection. */
  disconnect(): void;
  /** Listens for errors, if the client emits them. */
  // deno-lint-ignore no-explicit-any -- depends on the event
  on?(event: "error", listener: (value: any) => void): unknown;
}

/** Options of {@linkcode redisSubscription}. */
export interface RedisSubscriptionOptions {
  /** The prefix of stream names. Must match the publisher's. Default `"facts:"`. */
  readonly prefix?: string;
  /**
   * How long a message may go without renewal before another worker claims it, and thus the delay after a crash.
   * Workers renew every third of this time. At least 1 second; default 1 minute.
   */
  readonly minIdle?: Duration;
}

/**
 * Subscribes to Redis Streams, with one consumer group per topic, named after the consumer's queue and shared by its
 * workers. A new group starts at the beginning of the stream. A message is acknowledged after its outcome commits.
 * Other workers claim a crashed worker's messages with `XAUTOCLAIM`. Requires Redis 6.2 or newer.
 *
 * It logs an error if another program trims messages that it has not handled. Redis 6.2 does not count unread messages,
 * so there they cause only a warning, and none before the group's first message.
 *
 * @param connect opens a connection. Called once per topic for blocking reads, once for other commands, and again after
 * a failure
 * @throws {TypeError | RangeError} for an unknown option, or one of the wrong type or out of range
 *
 * @example
 * ```ts no-run
 * import { Redis } from "ioredis";
 * import { type Consumer, runConsumer } from "@owed/outbox";
 * import { redisSubscription } from "@owed/outbox/redis";
 *
 * declare const billing: Consumer;
 * const subscription = redisSubscription(() => new Redis("redis://localhost"));
 * await runConsumer(billing, subscription);
 * ```
 */
export function redisSubscription(
  connect: () => RedisConnection | Promise<RedisConnection>,
  options: RedisSubscriptionOptions = {},
): Subscription {
  if (typeof connect !== "function") {
    throw new TypeError(
      "Cannot subscribe to Redis: the first argument must be a function that opens a connection, because blocking reads " +
        "need a dedicated connection",
    );
  }
  rejectUnknownOptions(options, ["prefix", "minIdle"], "subscribe to Redis");
  const { prefix = DEFAULT_PREFIX, minIdle = { minutes: 1 } } = options;
  requirePrefix(prefix, "subscribe to Redis");
  const minIdleMs = Math.ceil(positive(minIdle, "minIdle of a Redis subscription"));
  if (minIdleMs < 1000) {
    throw new RangeError("Cannot use minIdle of a Redis subscription: it must be at least 1 second");
  }
  return {
    name: "redis",
    async run(queues, receive, { concurrency, signal, onReady, onOutage }) {
      const sentinels = new SentinelRotation();
      const work = { receive, concurrency, signal, sentinels };
      const consume = (status: SubscriptionStatus) =>
        consumeUntilClosed(connect, queues, prefix, minIdleMs, work, status);
      await keepSubscribed(consume, {
        broker: "Redis",
        signal,
        onReady,
        onOutage,
        causeOf,
        describeError: describeRedisError,
      });
    },
  };
}

interface ConsumeOptions extends Omit<SubscriptionRunOptions, "onReady"> {
  readonly receive: (message: IncomingMessage) => Promise<void>;
  readonly sentinels: SentinelRotation;
}

/** Consumes on dedicated connections until the signal aborts, a connection fails, or the primary must be left. */
async function consumeUntilClosed(
  connect: () => RedisConnection | Promise<RedisConnection>,
  queues: readonly Queue[],
  prefix: string,
  minIdleMs: number,
  work: ConsumeOptions,
  status: SubscriptionStatus,
): Promise<void> {
  const connections: RedisConnection[] = [];
  let connectionError: unknown;
  const open = async () => {
    const connection = work.sentinels.redirect(await connect());
    // An unhandled error event could crash the process. The next command fails too, but may only time out.
    connection.on?.("error", (error) => connectionError = error);
    connections.push(connection);
    return connection;
  };
  const closed = new AbortController();
  const signal = AbortSignal.any([work.signal, closed.signal]);
  const worker = workerName(undefined, "consumer ");
  try {
    const commands = await open();
    const groups = [];
    for (const queue of queues) {
      const stream = prefix + queue.topic;
      groups.push(new ConsumerGroup({ commands, reading: await open(), queue, stream, worker, minIdleMs }));
    }
    // Together, because each connection may have to get past the same silent Sentinel.
    await Promise.all(connections.map(async (connection) => {
      await untilPrimaryFound(connection, signal);
      if (!signal.aborted) await untilWritable(connection);
    }));
    if (signal.aborted) return;
    for (const group of groups) await group.create();
    status.up();
    const readers = groups.map((group) => new GroupReader(group, minIdleMs / 3, { ...work, signal }));
    const running = readers.map((reader) => reader.run(status.down));
    if (usesSentinel(commands)) {
      const takeActivity = () => readers.filter((reader) => reader.takeActivity()).length > 0;
      void work.sentinels.untilCutOff(connections, takeActivity, signal).then(() => closed.abort());
    }
    const results = await Promise.allSettled(running.map((reading) => reading.finally(() => closed.abort())));
    const failure = results.find((result) => result.status === "rejected");
    if (failure) throw failure.reason;
  } catch (error) {
    const failure = causeOf(error) === "noReply" && connectionError || error;
    if (connections.some(usesSentinel) && !work.signal.aborted) work.sentinels.onFailure(failure);
    throw failure;
  } finally {
    for (const connection of connections) connection.disconnect();
  }
}

/** Reads, renews and acknowledges the messages of one consumer group. */
class GroupReader {
  readonly #group: ConsumerGroup;
  readonly #renewEveryMs: number;
  readonly #options: ConsumeOptions;
  readonly #inFlight = new Map<string, Promise<void>>();
  /** Ids to renew: in flight and not yet being acknowledged or released. */
  readonly #held = new Set<string>();
  /** Aborts when reading stops for any reason, which ends the retries of in-flight messages. */
  readonly #ended = new AbortController();
  readonly #signal: AbortSignal;
  #wasActive = false;

  constructor(group: ConsumerGroup, renewEveryMs: number, work: ConsumeOptions) {
    this.#group = group;
    this.#renewEveryMs = renewEveryMs;
    this.#options = work;
    this.#signal = AbortSignal.any([work.signal, this.#ended.signal]);
  }

  /** Whether a message has been in flight since the last call. */
  takeActivity(): boolean {
    const wasActive = this.#wasActive;
    this.#wasActive = this.#inFlight.size > 0;
    return wasActive;
  }

  /** Calls `onFailure` as soon as a read fails. Running handlers may delay the rejection for minutes. */
  async run(onFailure: (error: unknown) => void): Promise<void> {
    const done = new AbortController();
    const renewing = this.#renew(done.signal);
    const { signal, concurrency } = this.#options;
    try {
      while (!signal.aborted) {
        const free = concurrency - this.#inFlight.size;
        if (free > 0) { for (const entry of await this.#group.consume(free)) this.#start(entry); }
        else await Promise.race(this.#inFlight.values());
      }
    } catch (error) {
      onFailure(error);
      throw error;
    } finally {
      this.#ended.abort();
      await Promise.all(this.#inFlight.values());
      done.abort();
      await renewing;
      await this.#group.leave().catch(() => {});
    }
  }

  #start(entry: Entry): void {
    // After a late renewal, XAUTOCLAIM can return a message that this worker is still processing.
    if (this.#inFlight.has(entry.id)) return;
    this.#wasActive = true;
    this.#held.add(entry.id);
    this.#inFlight.set(entry.id, this.#process(entry).finally(() => this.#inFlight.delete(entry.id)));
  }

  async #process({ id, message }: Entry): Promise<void> {
    const signal = this.#signal;
    const isReceived = !signal.aborted && await receiveWithRetry(() => this.#options.receive(message), signal);
    this.#held.delete(id);
    try {
      await (isReceived ? this.#group.acknowledge(id) : this.#group.release(id));
    } catch {
      // The connection failed. The message is redelivered after minIdle, and the inbox deduplicates it.
    }
  }

  async #renew(done: AbortSignal): Promise<void> {
    for (;;) {
      await systemClock.sleep(this.#renewEveryMs, done);
      if (done.aborted) return;
      if (this.#held.size === 0) continue;
      try {
        await this.#group.renew([...this.#held]);
      } catch {
        // The read loop reports connection failures.
      }
    }
  }
}
