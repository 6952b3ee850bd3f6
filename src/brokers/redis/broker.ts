import { Buffer } from "node:buffer";
import { rejectUnknownOptions, requireInteger, requireName } from "../../util/validation.ts";
import { BrokerUnavailable, TopicUnavailable } from "../../errors.ts";
import { beforeSending, withFailureCause } from "../../util/failure_policy.ts";
import type { Broker, OutgoingMessage, SendOptions } from "../../messaging/broker.ts";
import { describeClientError, redactedCause, tooLarge } from "../shared/errors.ts";
import { replyWithin, timeouts } from "../shared/timeouts.ts";
import { unlessAborted } from "../shared/unless_aborted.ts";
import { causeOf, isOutOfMemory } from "./causes.ts";
import { DurableWriter } from "./durable_writer.ts";
import {
  checkPrivateMembers,
  reconnect,
  refreshSlots,
  resumeConnecting,
  sentinelAdvice,
  socketErrorOf,
  watchAttempts,
} from "./ioredis.ts";

/**
 * The required part of a Redis client. An `ioredis` client fits as is. Wrap other clients:
 * `{ call: (command, ...args) => client.sendCommand([command, ...args]) }` with `redis`,
 * `{ call: (command, ...args) => client.send(command, args) }` with `Bun.RedisClient`.
 */
export interface RedisClient {
  /** Sends a command and resolves with its reply, which may contain strings or bytes. */
  call(command: string, ...args: string[]): Promise<unknown>;
}

/** Options of {@linkcode redisBroker}. */
export interface RedisBrokerOptions {
  /** The prefix of stream names. Default `"facts:"`. */
  readonly prefix?: string;
  /** The name used in errors, logs and the publisher's default key. Default `"redis"`. */
  readonly name?: string;
  /**
   * The approximate maximum stream length (`MAXLEN ~`), at least 1,000. The oldest messages are trimmed even if unread,
   * so a consumer that falls further behind loses events. Default 1,000,000, which takes about 450 MB per topic with
   * 40-byte payloads, and 1.5 GB with 1 KB ones.
   */
  readonly maxLength?: number;
  /**
   * The server's maximum body size in bytes. A larger message is dead immediately, because sending it would close the
   * shared connection. Default 512 MiB, the default of `proto-max-bulk-len`.
   */
  readonly maxMessageBytes?: number;
  /**
   * Confirms a message only once `replicas` replicas have it (`WAIT`). With `fsync`, the primary and those replicas
   * must have it on disk (`WAITAOF`; Redis 7.2 with `appendonly yes`). Taking over 5 seconds is an outage. Waiting
   * blocks the connection, so use a dedicated client, not a pool or cluster client. Default: no waiting.
   */
  readonly wait?: { readonly replicas?: number; readonly fsync?: boolean };
}

const OPTIONS = ["prefix", "name", "maxLength", "maxMessageBytes", "wait"];

/** The default prefix of stream names. */
export const DEFAULT_PREFIX = "facts:";

/** The field that replaces `body` for bytes that are not valid UTF-8. */
export const BASE64_BODY = "body-base64";

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * Publishes to Redis Streams, one stream per topic, with the fields `id`, `key`, `content-type`, `headers` (JSON) and
 * `body`. The reply to `XADD` confirms a message. The first message or consumer creates the stream.
 *
 * Redis can lose messages in two ways. Streams are trimmed regardless of consumers, so size `maxLength` for the longest
 * consumer outage. And a reply only means that the message is in memory: a crash loses unsynced writes, and a failover
 * loses unreplicated ones. Set `wait` to confirm only after replication or fsync.
 *
 * @param client a client that reconnects automatically; it may be shared with other code unless `wait` is set, but
 * the broker forces it to reconnect when the server is silent or has become a replica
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
  const writer = options.wait === undefined ? undefined : durableWriter(client, options.wait);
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
      const add = () =>
        signal.aborted
          ? Promise.reject(signal.reason)
          : callWithTimeout(client, "XADD", stream, "MAXLEN", "~", `${maxLength}`, "*", ...fieldsOf(message)).then(
            rejectQueued,
          );
      const connecting = connected ??= ping(client);
      const writing = connecting.then(() => writer ? writer.write(add) : add());
      // Make the next send test the connection, even if this caller has stopped waiting for the result.
      writing.catch(() => {
        if (connected === connecting) connected = undefined;
      });
      try {
        await unlessAborted(writing, signal);
      } catch (error) {
        if (signal.aborted) throw signal.reason;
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
        if (/\bTRYAGAIN\b|Hash slot not served|exhausted the last possible ID/.test(reason)) {
          throw new TopicUnavailable(name, topic, `the stream "${stream}" rejects writes (${reason})`);
        }
        // After a failover, the connection stays on the former primary.
        if (/\bREADONLY\b/.test(reason)) reconnect(client);
        const advice = isOutOfMemory(error) ? await unlessAborted(makeRoom(client, stream, maxLength), signal) : "";
        // Omit the client's error, which contains the command and thus the payload.
        const found = `the message was not confirmed (${reason})${advice}`;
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

/**
 * Trims a stream to the length that its refused `XADD` asked for. A full Redis still accepts `XTRIM`, and without it a
 * lowered `maxLength` would never take effect. Other streams are left alone, because their publishers may keep more.
 *
 * @returns the end of the error's message
 */
async function makeRoom(client: RedisClient, stream: string, maxLength: number): Promise<string> {
  try {
    // Each call removes at most 10,000 entries by default, so that it does not block the server.
    while (Number(await callWithTimeout(client, "XTRIM", stream, "MAXLEN", "~", `${maxLength}`)) > 0);
    return "; if it stays full, raise maxmemory, lower maxLength, or shorten other streams with XTRIM";
  } catch (error) {
    return `, and "${stream}" could not be trimmed to maxLength (${describeRedisError(error)})`;
  }
}

// An ioredis pipeline returns itself, and a connection inside MULTI replies QUEUED. Neither has stored the message.
function rejectQueued(reply: unknown): void {
  if (reply !== "QUEUED" && typeof (reply as Partial<RedisClient> | undefined)?.call !== "function") return;
  throw new Error("XADD was only queued; pass the client itself, not a pipeline or transaction");
}

function durableWriter(client: RedisClient, wait: NonNullable<RedisBrokerOptions["wait"]>): DurableWriter {
  const action = "use wait of a Redis broker";
  rejectUnknownOptions(wait, ["replicas", "fsync"], action);
  const { replicas = 0, fsync = false } = wait;
  requireInteger(replicas, 0, 1000, "wait.replicas of a Redis broker");
  if (typeof fsync !== "boolean") throw new TypeError(`Cannot ${action}: fsync must be true or false`);
  if (replicas === 0 && !fsync) throw new RangeError(`Cannot ${action}: set replicas to at least 1, or fsync to true`);
  if ("isCluster" in client && client.isCluster) {
    throw new TypeError(`Cannot ${action}: a cluster client sends WAIT to an arbitrary node; connect to one primary`);
  }
  return new DurableWriter((...command) => callWithTimeout(client, ...command), replicas, fsync);
}

/** Validates a stream prefix, which may be empty. */
export function requirePrefix(prefix: unknown, action: string): asserts prefix is string {
  if (prefix !== "") requireName(prefix, action, "the prefix");
}

/** Formats an error without the command arguments that some Redis replies echo. */
export function describeRedisError(error: unknown): string {
  return describeClientError(error).replace(/,? with args beginning with:.*/, "");
}

/** What lies behind a command's error, without the command: its own causes, or else the socket's error. */
export function underlyingError(client: RedisClient, error: unknown): Error | undefined {
  return redactedCause(error, describeRedisError) ?? socketErrorOf(client);
}

/** Sends a command, and rejects if the reply times out. */
export async function callWithTimeout(client: RedisClient, command: string, ...args: string[]): Promise<unknown> {
  return await replyWithin(timeouts.redisReplyMs, command, client.call(command, ...args));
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
