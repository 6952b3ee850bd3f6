// Adapts to the options of an ioredis client. Other clients pass through unchanged.
import { type EventEmitter, once } from "node:events";
import { checkMembers } from "../../util/lost_guards.ts";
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
    readonly retryStrategy?: unknown;
  };
  readonly status?: string;
  /** The latest socket. */
  readonly stream?: { readonly errored?: Error | null };
  callBuffer?: Client["call"];
  readonly isCluster?: boolean;
  /** The commands that have been sent and not answered. */
  readonly commandQueue?: { toArray(): { readonly command: Command }[] };
  connect(): Promise<void>;
  disconnect(reconnect: boolean): void;
  pipeline(): { callBuffer(...command: string[]): { exec(): Promise<[[error: Error | null, reply: unknown]]> } };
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
  // With lazyConnect, nothing has started the connection. A failure is reported by the error event.
  if (status === "wait") ioredis.connect().catch(() => {});
  const signal = AbortSignal.timeout(timeouts.redisReplyMs);
  try {
    await once(ioredis, "ready", { signal });
  } catch (error) {
    throw signal.aborted ? new Error(`no connection within ${timeouts.redisReplyMs / 1000} seconds`) : error;
  }
}

/** Why the client's latest socket failed, if it did. Its commands only report a timeout or too many retries. */
export function socketErrorOf(client: Client): Error | undefined {
  return (client as Ioredis).stream?.errored ?? undefined;
}

/** Checks the member that {@linkcode reconnect} needs. Clusters, pipelines, wrappers and other clients are skipped. */
export function checkPrivateMembers(client: Client): void {
  const { isCluster, commandQueue } = client as Ioredis;
  // A pipeline has the first two members as well, but no connection of its own.
  if (isCluster !== false || !("sendCommand" in client) || !("disconnect" in client)) return;
  checkMembers("ioredis", "a silent or read-only connection is not replaced", {
    "Redis.commandQueue": typeof commandQueue?.toArray === "function",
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

function isPublishing({ name, args }: Command): boolean {
  return /^xadd$/i.test(name) ? args.includes("content-type") : /^(ping|info|client|wait|waitaof)$/i.test(name);
}
