// Adapts to the options of an ioredis client. Other clients pass through unchanged.
import { type EventEmitter, once } from "node:events";
import { withFailureCause } from "../../util/failure_policy.ts";
import { checkMembers } from "../../util/lost_guards.ts";
import { completesWithin, untilAborted } from "../../util/timeout.ts";
import { timeouts } from "../shared/timeouts.ts";

/** See `RedisClient`, whose module imports this one. */
interface Client {
  call(command: string, ...args: string[]): Promise<unknown>;
}

interface Command {
  readonly name: string;
  readonly args: readonly unknown[];
}

interface Ioredis extends Client, EventEmitter {
  readonly options?: {
    readonly enableAutoPipelining?: boolean;
    readonly enableOfflineQueue?: boolean;
    failoverDetector?: boolean;
    readonly host?: string;
    readonly keyPrefix?: string;
    readonly port?: number;
    readonly retryStrategy?: unknown;
    readonly sentinels?: readonly unknown[];
    readonly sentinelCommandTimeout?: number;
  };
  readonly status?: string;
  /** The latest socket. */
  readonly stream?: { readonly errored?: Error | null };
  callBuffer?: Client["call"];
  readonly isCluster?: boolean;
  /** The commands that have been sent and not answered. */
  readonly commandQueue?: { toArray(): { readonly command: Command }[] };
  connect(): Promise<void>;
  /** Only a cluster client has it. */
  refreshSlotsCache?(done: () => void): void;
  /** A cluster client's nodes for each slot, as `host:port`, with the primary first. */
  readonly slots: readonly (readonly string[] | undefined)[];
  /** A cluster client's connections. */
  nodes(): Ioredis[];
  disconnect(reconnect: boolean): void;
  duplicate(options: object): unknown;
  pipeline(): { callBuffer(...command: string[]): { exec(): Promise<[[error: Error | null, reply: unknown]]> } };
}

/** The first line of a publisher's Lua scripts, which tells them from the application's own. */
export const PUBLISHER_SCRIPT = "-- owed publisher";

/** Whether it is a cluster client. A wrapper around one is not recognised. */
export function isCluster(client: Client): boolean {
  return (client as Ioredis).isCluster === true;
}

/** Whether it is certain to send all commands to one server. A wrapper may hide a cluster client. */
export function isSingleConnection(client: Client): boolean {
  return (client as Ioredis).isCluster === false;
}

/** Whether it asks Sentinels for its primary. A wrapper around such a client is not recognised. */
export function usesSentinel(client: Client): boolean {
  return Array.isArray((client as Ioredis).options?.sentinels);
}

/** A cluster client's connection to the node that it takes for a slot's primary, if it has one. */
export function primaryOfSlot(cluster: Client, slot: number): Client | undefined {
  const ioredis = cluster as Ioredis;
  const address = ioredis.slots[slot]?.[0];
  return ioredis.nodes().find(({ options }) => `${options?.host}:${options?.port}` === address);
}

/** What the client puts before every key. */
export function keyPrefixOf(client: Client): string {
  return (client as Ioredis).options?.keyPrefix ?? "";
}

/**
 * A copy of a Sentinel client that skips some Sentinels, and asks those last. Returns undefined for another client, or
 * if the order would be the same.
 */
export function copySkippingSentinels<T extends Client>(client: T, count: number): T | undefined {
  const ioredis = client as Client as Ioredis;
  const sentinels = ioredis.options?.sentinels;
  const first = sentinels ? count % sentinels.length : 0;
  if (!sentinels || first === 0) return undefined;
  return ioredis.duplicate({ sentinels: [...sentinels.slice(first), ...sentinels.slice(0, first)] }) as T;
}

/** Prefers ioredis's `callBuffer`: its `call` replaces bytes that are not UTF-8, which would corrupt a message. */
export function withByteReplies(client: Client): Client {
  const ioredis = client as Ioredis;
  if (typeof ioredis.callBuffer !== "function") return client;
  if (!ioredis.options?.enableAutoPipelining) return { call: ioredis.callBuffer.bind(client) };
  return {
    // An automatic pipeline drops the command name of callBuffer. An explicit one keeps it.
    async call(...command: string[]): Promise<unknown> {
      const [[error, reply]] = await ioredis.pipeline().callBuffer(...command).exec();
      if (error) throw error;
      return reply;
    },
  };
}

/** Waits for a client without an offline queue to connect. Until then, it rejects every command. */
export async function untilWritable(client: Client): Promise<void> {
  const ioredis = client as Ioredis;
  const { options, status = "ready" } = ioredis;
  if (options?.enableOfflineQueue !== false || status === "ready") return;
  connectIfLazy(ioredis);
  const signal = AbortSignal.timeout(timeouts.redisReplyMs);
  try {
    await once(ioredis, "ready", { signal });
  } catch (error) {
    throw signal.aborted ? new Error(`no connection within ${timeouts.redisReplyMs / 1000} seconds`) : error;
  }
}

/**
 * Gives a Sentinel client time to find its primary. ioredis needs ten seconds to give up on a lost host, which is more
 * than a command may take, and a new client would start with the same host again.
 *
 * @throws {Error} if it is still searching when the time is up
 */
export async function untilPrimaryFound(client: Client, signal: AbortSignal): Promise<void> {
  const ioredis = client as Ioredis;
  if (!ioredis.options?.sentinels) return;
  connectIfLazy(ioredis);
  if (ioredis.status !== "connecting") return;
  // If the search ends in a failure, the first command reports it.
  const ended = new Promise((resolve) => ioredis.once("connect", resolve).once("close", resolve).once("end", resolve));
  if (await completesWithin(untilAborted(ended, signal), timeouts.silenceMs)) return;
  const reason = `no Sentinel led to the primary within ${timeouts.silenceMs / 1000} seconds${sentinelAdvice(client)}`;
  throw withFailureCause(new Error(reason), "noReply");
}

/** The end of an error's message, if the client may be waiting for a silent Sentinel without a time limit. */
export function sentinelAdvice(client: Client): string {
  const { options, status } = client as Ioredis;
  const mayWaitForever = options?.sentinels && !options.sentinelCommandTimeout && status === "connecting";
  return mayWaitForever ? "; if a Sentinel is silent, give ioredis sentinelCommandTimeout to skip it" : "";
}

/** With lazyConnect, nothing has started the connection. A failure is reported by the error event. */
function connectIfLazy(ioredis: Ioredis): void {
  if (ioredis.status === "wait") ioredis.connect().catch(() => {});
}

/**
 * Makes a cluster client look up which nodes are the primaries. By itself, it does so after an error, but never after
 * silence. It would keep writing to a replaced primary, which confirms and discards those messages if it wakes up.
 */
export async function refreshSlots(client: Client): Promise<void> {
  const ioredis = client as Ioredis;
  if (typeof ioredis.refreshSlotsCache !== "function") return;
  // If no node answers, the next command reports it.
  await completesWithin(new Promise<void>((done) => ioredis.refreshSlotsCache!(done)), timeouts.redisReplyMs);
}

/** Whether a cluster client has begun an attempt to connect that has not ended. Brokers may share a client. */
const hasOpenAttempt = new WeakMap<Client, boolean>();

/** Follows a cluster client's attempts to connect, for {@linkcode resumeConnecting}. */
export function watchAttempts(client: Client): void {
  const ioredis = client as Ioredis;
  // A pipeline copies isCluster from its client, and emits nothing.
  if (!ioredis.isCluster || typeof ioredis.on !== "function" || hasOpenAttempt.has(client)) return;
  hasOpenAttempt.set(client, ioredis.status === "connecting");
  for (const event of ["connecting", "connect", "reconnecting", "disconnecting", "end"]) {
    ioredis.on(event, () => hasOpenAttempt.set(client, event === "connecting"));
  }
}

/**
 * Restarts a cluster client that has abandoned an attempt to connect. While the cluster is down, it drops and reopens
 * its connections in a loop. If an old socket closes while an attempt looks up the hosts, ioredis before 6.1 never
 * makes another. The status alone does not show this, because a client that the application has closed can have the
 * same one.
 */
export function resumeConnecting(client: Client): void {
  const ioredis = client as Ioredis;
  // If this attempt fails, ioredis schedules the next one as usual.
  if (hasOpenAttempt.get(client) && ioredis.status === "close") ioredis.connect().catch(() => {});
}

/** Why the client's latest socket failed, if it did. Its commands only report a timeout or too many retries. */
export function socketErrorOf(client: Client): Error | undefined {
  return (client as Ioredis).stream?.errored ?? undefined;
}

/** Checks the member that {@linkcode reconnect} needs. Clusters, pipelines, wrappers and other clients are skipped. */
export function checkPrivateMembers(client: Client): void {
  const ioredis = client as Ioredis;
  // A pipeline has the first two members as well, but no connection of its own.
  if (ioredis.isCluster !== false || !("sendCommand" in client) || !("disconnect" in client)) return;
  checkMembers("ioredis", "a silent or read-only connection is not replaced", {
    "Redis.commandQueue": typeof ioredis.commandQueue?.toArray === "function",
  });
}

/**
 * Replaces the connection of a client that reconnects by itself, unless the application is waiting on it. Its command
 * may be what holds the connection up, and ioredis would drop it or run it twice.
 */
export function reconnect(client: Client): void {
  const ioredis = client as Ioredis;
  const { options, status, commandQueue } = ioredis;
  if (ioredis.isCluster || typeof options?.retryStrategy !== "function") return;
  const isUnshared = status === "ready" && commandQueue?.toArray().every(({ command }) => isPublishing(command));
  // During the handshake, the application's commands have not been sent.
  if (!isUnshared && status !== "connect") return;
  if (typeof options.retryStrategy(1) === "number") ioredis.disconnect(true);
}

/**
 * Reconnects through the next Sentinel. ioredis goes round them by itself, except with `failoverDetector`, which puts
 * the current one first again. A connection without that option is then needed to get past it.
 */
export function askNextSentinel(client: Client): void {
  const ioredis = client as Ioredis;
  const { options } = ioredis;
  if (options?.failoverDetector) {
    options.failoverDetector = false;
    ioredis.once("ready", () => {
      options.failoverDetector = true;
      reconnect(client);
    });
  }
  reconnect(client);
}

function isPublishing({ name, args }: Command): boolean {
  if (/^xadd$/i.test(name)) return args.includes("content-type");
  if (/^eval$/i.test(name)) return String(args[0]).startsWith(PUBLISHER_SCRIPT);
  return /^(ping|info|client|cluster|pubsub|wait|waitaof)$/i.test(name);
}
