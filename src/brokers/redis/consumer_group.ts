import { Buffer } from "node:buffer";
import { logger } from "../../util/log.ts";
import { BASE64_BODY } from "./broker.ts";
import { callWithTimeout, describeRedisError, type RedisClient, textOf, underlyingError } from "./client.ts";
import { quoteInexactNumbers } from "../../util/exact_json.ts";
import type { IncomingMessage, Queue } from "../../messaging/subscription.ts";
import { isInstance } from "../../util/realm.ts";
import { withFailureCause } from "../../util/failure_policy.ts";
import { causeOf, isOutOfMemory } from "./causes.ts";
import { withByteReplies } from "./ioredis.ts";
import { TrimMonitor } from "./trim_monitor.ts";

const log = logger(["consuming"]);
/** How long a read blocks, and thus how long it can delay shutdown. */
const BLOCK_MS = 500;
/** The maximum interval between scans for abandoned messages. */
const SCAN_EVERY_MS = 5000;
/** The placeholder consumer that owns released messages. No worker uses this name. */
const RELEASED_OWNER = "given back";
// Deleting a consumer discards its pending messages, so check and delete atomically.
const LEAVE = `if #redis.call("XPENDING", KEYS[1], ARGV[1], "-", "+", 1, ARGV[2]) == 0 then
  return redis.call("XGROUP", "DELCONSUMER", KEYS[1], ARGV[1], ARGV[2])
end`;

/** A stream entry. */
export interface Entry {
  /** The entry id assigned by Redis. */
  readonly id: string;
  readonly message: IncomingMessage;
}

/** An entry in a reply. It has no fields if it was trimmed while it was pending. */
type RawEntry = readonly [id: unknown, fields: readonly unknown[] | null];

/** A worker's connections and identity in a consumer group. */
export interface GroupMember {
  /** The connection for non-blocking commands. */
  readonly commands: RedisClient;
  /** The connection for blocking reads. */
  readonly reading: RedisClient;
  readonly queue: Queue;
  readonly stream: string;
  /** The worker's own name in the group. */
  readonly worker: string;
  readonly minIdleMs: number;
}

/** One worker in the consumer group of one queue. */
export class ConsumerGroup {
  readonly #member: GroupMember;
  readonly #trims: TrimMonitor;
  #nextScanAt = -Infinity;
  #cursor = "0-0";

  constructor(member: GroupMember) {
    // The trim check shares the wrapper, or a read could overtake an automatically pipelined check.
    const reading = withByteReplies(member.reading);
    this.#member = { ...member, reading };
    this.#trims = new TrimMonitor(reading, member.stream, member.queue.name);
  }

  /** Creates the stream and group if missing. A new group starts at the beginning of the stream. */
  async create(): Promise<void> {
    const { commands, stream, queue } = this.#member;
    try {
      await callWithTimeout(commands, "XGROUP", "CREATE", stream, queue.name, "0", "MKSTREAM");
      await this.#trims.reset();
    } catch (error) {
      const reason = describeRedisError(error);
      if (/\bBUSYGROUP\b/.test(reason)) return;
      // A full Redis refuses the command before it looks for the group, but still serves an existing one.
      if (isOutOfMemory(error) && await this.#exists()) return;
      const advice = isOutOfMemory(error) ? "; raise maxmemory" : "";
      const failure = new Error(
        /\bWRONGTYPE\b/.test(reason)
          ? `topic "${queue.topic}": "${stream}" in Redis is not a stream; remove it, or choose another prefix`
          : `topic "${queue.topic}": group "${queue.name}" of the stream "${stream}" cannot be ` +
            `created in Redis (${reason})${advice}`,
        { cause: underlyingError(commands, error) },
      );
      throw withFailureCause(failure, causeOf(error));
    }
  }

  /** False also if Redis does not say, as for a user who may not run `XPENDING`. */
  async #exists(): Promise<boolean> {
    const { commands, stream, queue } = this.#member;
    return await callWithTimeout(commands, "XPENDING", stream, queue.name).then(() => true, () => false);
  }

  /** Reads up to `count` messages in stream order: abandoned ones first, then new ones. */
  async consume(count: number): Promise<Entry[]> {
    const now = performance.now();
    if (now >= this.#nextScanAt) {
      const abandoned = await this.#claimIdle(count);
      if (this.#cursor === "0-0") this.#nextScanAt = now + Math.min(SCAN_EVERY_MS, this.#member.minIdleMs / 3);
      if (abandoned.length > 0) return abandoned;
    }
    const { reading, queue, stream, worker } = this.#member;
    const group = ["GROUP", queue.name, worker];
    const wait = ["COUNT", `${count}`, "BLOCK", `${BLOCK_MS}`];
    const checked = this.#trims.check();
    const reply = await callWithTimeout(reading, "XREADGROUP", ...group, ...wait, "STREAMS", stream, ">");
    await checked;
    return this.#entriesOf(onlyStreamOf(reply), false);
  }

  /** Claims idle messages, whose worker crashed or released them. */
  async #claimIdle(count: number): Promise<Entry[]> {
    const { commands, queue, stream, worker, minIdleMs } = this.#member;
    const from = [`${minIdleMs}`, this.#cursor, "COUNT", `${count}`];
    const reply = await callWithTimeout(withByteReplies(commands), "XAUTOCLAIM", stream, queue.name, worker, ...from);
    const [cursor, entries, dropped] = reply as [unknown, (RawEntry | null)[], unknown[]?];
    this.#cursor = textOf(cursor);
    if (dropped?.length) this.#logTrimmed(dropped.length);
    if (entries.some((entry) => !entry?.[1])) await this.#acknowledgeTrimmed();
    return this.#entriesOf(entries, true);
  }

  /**
   * Redis 6 keeps a trimmed entry pending, and `XAUTOCLAIM` hands it to this worker as a nil, without its id. Reading
   * the worker's own pending entries gives the ids.
   */
  async #acknowledgeTrimmed(): Promise<void> {
    const { commands, queue, stream, worker } = this.#member;
    const reply = await callWithTimeout(commands, "XREADGROUP", "GROUP", queue.name, worker, "STREAMS", stream, "0");
    const ids = onlyStreamOf(reply).filter(([, fields]) => !fields).map(([id]) => textOf(id));
    if (ids.length === 0) return;
    this.#logTrimmed(ids.length);
    await callWithTimeout(commands, "XACK", stream, queue.name, ...ids);
  }

  /** Resets the idle time of these messages, so that other workers do not claim them. */
  async renew(ids: readonly string[]): Promise<void> {
    const { commands, queue, stream, worker } = this.#member;
    await callWithTimeout(commands, "XCLAIM", stream, queue.name, worker, "0", ...ids, "JUSTID");
  }

  async acknowledge(id: string): Promise<void> {
    const { commands, queue, stream } = this.#member;
    await callWithTimeout(commands, "XACK", stream, queue.name, id);
  }

  /** Backdates a message's delivery time to the epoch, so that the next scan by any worker claims it. */
  async release(id: string): Promise<void> {
    const { commands, queue, stream } = this.#member;
    await callWithTimeout(commands, "XCLAIM", stream, queue.name, RELEASED_OWNER, "0", id, "TIME", "1", "JUSTID");
  }

  /** Removes this worker from the group, unless it has pending messages. */
  async leave(): Promise<void> {
    this.#trims.report();
    const { commands, queue, stream, worker } = this.#member;
    await callWithTimeout(commands, "EVAL", LEAVE, "1", stream, queue.name, worker);
  }

  #entriesOf(entries: readonly (RawEntry | null)[], redelivered: boolean): Entry[] {
    return entries.flatMap((entry) => {
      if (!entry?.[1]) return [];
      const [id, fields] = entry;
      return { id: textOf(id), message: { ...toIncomingMessage(fields, this.#member.queue.topic), redelivered } };
    });
  }

  #logTrimmed(count: number): void {
    log.error(
      "trimming {stream} dropped {count} messages that {group} had read but not acknowledged; replay them",
      {
        stream: this.#member.stream,
        count,
        group: this.#member.queue.name,
      },
    );
  }
}

// Extracts the entries of a single-stream reply. RESP2 returns an array of pairs; clients represent RESP3's map as a
// flat array, a Map or an object.
function onlyStreamOf(reply: unknown): readonly RawEntry[] {
  if (reply === null || reply === undefined) return [];
  if (isInstance(reply, Map)) return [...reply.values()][0] as RawEntry[] | undefined ?? [];
  if (!Array.isArray(reply)) return Object.values(reply)[0] ?? [];
  return (Array.isArray(reply[0]) ? reply[0] : reply)[1] ?? [];
}

const encoder = new TextEncoder();

function toIncomingMessage(flat: readonly unknown[], topic: string): IncomingMessage {
  const fields = new Map<string, unknown>();
  for (let i = 0; i + 1 < flat.length; i += 2) fields.set(textOf(flat[i]), flat[i + 1]);
  const text = (name: string) => fields.has(name) ? textOf(fields.get(name)) : null;
  const headers = headersOf(text("headers"));
  const contentType = text("content-type");
  if (contentType !== null) headers["content-type"] = contentType;
  return { topic, id: text("id"), key: text("key"), headers, body: bodyOf(fields) };
}

function bodyOf(fields: ReadonlyMap<string, unknown>): Uint8Array {
  const body = fields.get("body");
  if (isInstance(body, Uint8Array)) return body;
  if (body !== undefined) return encoder.encode(String(body));
  const encoded = fields.get(BASE64_BODY);
  if (encoded !== undefined) return Buffer.from(textOf(encoded), "base64");
  // Headers without a body, such as a binary-mode CloudEvent without data.
  const hasOnlyMetadata = fields.keys().every((name) => ["id", "key", "headers", "content-type"].includes(name));
  if (fields.has("headers") && hasOnlyMetadata) return new Uint8Array();
  // An entry in another format. Keep all fields, so that it gets a distinct digest and can be inspected when dead.
  return encoder.encode(JSON.stringify(Object.fromEntries([...fields].map(([name, value]) => [name, textOf(value)]))));
}

function headersOf(json: string | null): Record<string, string> {
  const headers: Record<string, string> = {};
  let parsed: unknown;
  try {
    parsed = JSON.parse(quoteInexactNumbers(json ?? "{}"));
  } catch {
    return headers;
  }
  for (const [name, value] of Object.entries(parsed ?? {})) {
    if (typeof value === "string" || typeof value === "number") headers[name.toLowerCase()] = String(value);
  }
  return headers;
}
