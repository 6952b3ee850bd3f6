import { Buffer } from "node:buffer";
import { logger } from "../../util/log.ts";
import { rejectUnknownOptions, requireInteger, requireName } from "../../util/validation.ts";
import { BrokerUnavailable, TopicUnavailable } from "../../errors.ts";
import { beforeSending, withFailureCause } from "../../util/failure_policy.ts";
import type { Broker, OutgoingMessage, SendOptions } from "../../messaging/broker.ts";
import { needsRepair, tooLarge } from "../shared/errors.ts";
import { LossGuard, type LossOptions } from "../shared/loss_guard.ts";
import { unlessAborted } from "../shared/unless_aborted.ts";
import { causeOf, isFromReplica, isOutOfMemory } from "./causes.ts";
import { callWithTimeout, describeRedisError, type RedisClient, underlyingError } from "./client.ts";
import { locateStream, type StreamLocation } from "./cluster.ts";
import { DurabilityCheck } from "./durability.ts";
import { DurableWriter, NotDurable, resolveWait } from "./durable_writer.ts";
import {
  askNextSentinel,
  checkPrivateMembers,
  isCluster,
  reconnect,
  refreshSlots,
  resumeConnecting,
  sentinelAdvice,
  usesSentinel,
  watchAttempts,
} from "./ioredis.ts";
import { SentinelWatch } from "./sentinel_watch.ts";
import { StreamWriter, type WriterContext } from "./stream_writer.ts";

const log = logger(["publishing"]);

/** Options of {@linkcode redisBroker}. */
export interface RedisBrokerOptions extends LossOptions {
  /** The prefix of stream names. Default `"facts:"`. */
  readonly prefix?: string;
  /** The name used in errors, logs and the publisher's default key. Default `"redis"`. */
  readonly name?: string;
  /**
   * The approximate maximum stream length, at least 1,000. Only messages that every consumer group has acknowledged are
   * trimmed. If a group falls further behind, or the stream has none, the topic waits. Default 1,000,000, which takes
   * about 450 MB per topic with 40-byte payloads, and 1.5 GB with 1 KB ones.
   */
  readonly maxLength?: number;
  /**
   * The server's maximum body size in bytes. A larger message is dead immediately, because sending it would close the
   * shared connection. Default 512 MiB, the default of `proto-max-bulk-len`.
   */
  readonly maxMessageBytes?: number;
  /**
   * Confirms a message only once `replicas` replicas have it (`WAIT`), even while none is connected. With `fsync`, the
   * primary and those replicas must have it on disk (`WAITAOF`; Redis 7.2 with `appendonly yes`). Taking over 5 seconds
   * is an outage. Default: one replica while any is connected. With Sentinel, always one; on Redis Cluster, all
   * that the cluster has not declared failed.
   */
  readonly wait?: { readonly replicas?: number; readonly fsync?: boolean };
}

const OPTIONS = ["prefix", "name", "maxLength", "maxMessageBytes", "wait", "acceptLoss"];

/** The default prefix of stream names. */
export const DEFAULT_PREFIX = "facts:";

/** The field that replaces `body` for bytes that are not valid UTF-8. */
export const BASE64_BODY = "body-base64";

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * Publishes to Redis Streams, one stream per topic, with the fields `id`, `key`, `content-type`, `headers` (JSON) and
 * `body`. The first message or consumer creates the stream.
 *
 * A message is confirmed once the server has it, and one of its replicas if it has any. Publishing waits, without using
 * attempts, while the server has neither an append-only file nor a replica, or may evict streams.
 *
 * @param client a client with a single connection that reconnects automatically, or an ioredis `Cluster`. Do not
 * share it: waiting for a replica blocks it, and the broker forces it to reconnect when the server is silent, has
 * become a replica, or may have been replaced by Sentinel
 * @throws {TypeError | RangeError} for an unknown option, or one of the wrong type or out of range
 *
 * @example
 * ```ts no-run
 * import { Redis } from "ioredis";
 * import { event, publish } from "@owed/outbox";
 * import { redisBroker } from "@owed/outbox/redis";
 *
 * const OrderPlaced = event<{ orderId: number }>("order.placed", { key: ({ orderId }) => `order-${orderId}` });
 * const broker = redisBroker(new Redis("redis://localhost"), { maxLength: 5_000_000 });
 * const publisher = publish(broker, OrderPlaced);
 * console.log(publisher.key); // publish.redis
 * ```
 */
export function redisBroker(client: RedisClient, options: RedisBrokerOptions = {}): Broker {
  // Every function inherits call(), which would succeed without sending anything.
  if (typeof client?.call !== "function" || client.call === Function.prototype.call) {
    throw new TypeError(
      "Cannot publish to Redis: the first argument must be a client with a function call(), such as " +
        "new Redis(url), not a URL or a function that opens one",
    );
  }
  rejectUnknownOptions(options, OPTIONS, "publish to Redis");
  const { prefix = DEFAULT_PREFIX, name = "redis", maxLength = 1_000_000, maxMessageBytes = 512 * 1024 * 1024 } =
    options;
  requirePrefix(prefix, "publish to Redis");
  requireName(name, "publish to Redis", "the broker's name");
  requireInteger(maxLength, 1000, Number.MAX_SAFE_INTEGER, "maxLength of a Redis broker");
  requireInteger(maxMessageBytes, 1, Number.MAX_SAFE_INTEGER, "maxMessageBytes of a Redis broker");
  checkPrivateMembers(client);
  const guard = new LossGuard(name, options, "publish to Redis");
  const wait = options.wait === undefined ? undefined : resolveWait(options.wait);
  const writers = new WeakMap<RedisClient, DurableWriter>();
  const context: WriterContext = {
    client,
    durability: new DurabilityCheck(guard),
    locate: isCluster(client) && (wait || !guard.acceptsLoss) ? locateStream : undefined,
    writerOf(server) {
      if (!writers.has(server)) writers.set(server, new DurableWriter(server, wait, guard));
      return writers.get(server)!;
    },
    maxLength,
  };
  const sentinelWatch = usesSentinel(client)
    ? new SentinelWatch({ broker: name, log, work: "publishing", replicas: wait?.replicas || 1 })
    : undefined;
  const streams = new Map<string, StreamWriter>();
  watchAttempts(client);
  /**
   * Every send awaits the same promise, which keeps their order. After a failure, the next one tests the connection.
   */
  let connected: Promise<void> | undefined = Promise.resolve();
  return {
    name,
    async send(message: OutgoingMessage, { signal }: SendOptions) {
      signal.throwIfAborted();
      const { id, topic, body } = message;
      if (body.length > maxMessageBytes) {
        throw tooLarge(message, name, maxMessageBytes);
      }
      const stream = prefix + topic;
      if (!streams.has(stream)) streams.set(stream, new StreamWriter(stream, context));
      const add = ({ server, key }: StreamLocation) =>
        signal.aborted
          ? Promise.reject(signal.reason)
          : callWithTimeout(server, "XADD", key, "*", ...fieldsOf(message));
      const connecting = connected ??= ping(client);
      const writing = connecting.then(() => streams.get(stream)!.write(add));
      // Make the next send test the connection, even if this caller has stopped waiting for the result.
      writing.catch(() => {
        if (connected === connecting) connected = undefined;
      });
      try {
        const whyFull = await unlessAborted(writing, signal);
        if (whyFull !== null) throw new TopicUnavailable(name, topic, whyFull);
        sentinelWatch?.onProgress();
      } catch (error) {
        // A primary that is cut off fails in many ways: a wait, a refusal, or a stream that its consumers have left.
        void sentinelWatch?.probe([client]).then((mustLeave) => mustLeave && askNextSentinel(client));
        if (signal.aborted) throw signal.reason;
        if (error instanceof BrokerUnavailable) throw error;
        if (error instanceof NotDurable) throw needsRepair(name, "readOnly", error.message);
        const reason = describeRedisError(error);
        if (/\bWRONGTYPE\b/.test(reason)) {
          throw new Error(
            `Cannot publish event ${id} to topic "${topic}": "${stream}" in ${name} is no stream; remove it, or ` +
              `choose another prefix`,
          );
        }
        // A denied key affects one stream. A denied command affects all of them, so it counts as an outage.
        if (/\bNOPERM\b.*\baccess (?:a|one of the|the '.*') keys?\b/.test(reason)) {
          throw new Error(
            `Cannot publish event ${id} to topic "${topic}": ${name} refuses the stream "${stream}" to this user`,
          );
        }
        // A cluster slot that is down or moving, or a stream that has run out of ids.
        const isMoving = context.locate !== undefined && /\b(MOVED|ASK) \d+ /.test(reason);
        if (isMoving || /\bTRYAGAIN\b|Hash slot not served|exhausted the last possible ID/.test(reason)) {
          throw new TopicUnavailable(name, topic, `the stream "${stream}" rejects writes (${reason})`);
        }
        if (isFromReplica(error)) reconnect(client);
        // Omit the client's error, which contains the command and thus the payload.
        const found = `the message was not confirmed (${reason})`;
        if (isOutOfMemory(error)) {
          const remedy = "raise maxmemory, or lower maxLength on the publishers of the largest streams";
          throw needsRepair(name, "full", `${found}; ${remedy}`);
        }
        throw withFailureCause(new BrokerUnavailable(name, found, underlyingError(client, error)), causeOf(error));
      }
    },
  };
}

/**
 * Tests the connection without a message, so that a failure is certainly an outage. Replaces a silent connection, and
 * lets a cluster client reconnect and find a new primary.
 */
async function ping(client: RedisClient): Promise<void> {
  resumeConnecting(client);
  await refreshSlots(client);
  try {
    await callWithTimeout(client, "PING");
  } catch (error) {
    const cause = causeOf(error);
    // These causes prove no outage: the Redis user, a proxy or a client wrapper may just not allow PING.
    if (cause === "misconfigured" || cause === "unknown") return;
    if (cause === "noReply") reconnect(client);
    const failure = new Error(describeRedisError(error) + sentinelAdvice(client), {
      cause: underlyingError(client, error),
    });
    throw withFailureCause(failure, beforeSending(cause));
  }
}

/** Validates a stream prefix, which may be empty. */
export function requirePrefix(prefix: unknown, action: string): asserts prefix is string {
  if (prefix !== "") requireName(prefix, action, "the prefix");
}

function fieldsOf({ id, key, contentType, headers, body }: OutgoingMessage): string[] {
  const fields = ["id", id, "content-type", contentType, "headers", JSON.stringify(headers)];
  if (key !== null) fields.push("key", key);
  try {
    return [...fields, "body", utf8.decode(body)];
  } catch {
    return [...fields, BASE64_BODY, Buffer.from(body).toString("base64")];
  }
}
