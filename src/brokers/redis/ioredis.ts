// Adapts to the options of an ioredis client. Other clients pass through unchanged.
import { type EventEmitter, once } from "node:events";
import { type RedisClient, REPLY_TIMEOUT_MS } from "./broker.ts";

interface Ioredis extends RedisClient, EventEmitter {
  readonly options?: { readonly enableAutoPipelining?: boolean; readonly enableOfflineQueue?: boolean };
  readonly status?: string;
  callBuffer?: RedisClient["call"];
  connect(): Promise<void>;
  pipeline(): { callBuffer(...command: string[]): { exec(): Promise<[[error: Error | null, reply: unknown]]> } };
}

/** Prefers ioredis's `callBuffer`: its `call` replaces bytes that are not UTF-8, which would corrupt a message. */
export function withByteReplies(client: RedisClient): RedisClient {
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
export async function untilWritable(client: RedisClient): Promise<void> {
  const ioredis = client as Ioredis;
  const { options, status = "ready" } = ioredis;
  if (options?.enableOfflineQueue !== false || status === "ready") return;
  // With lazyConnect, nothing has started the connection. A failure is reported by the error event.
  if (status === "wait") ioredis.connect().catch(() => {});
  const signal = AbortSignal.timeout(REPLY_TIMEOUT_MS);
  try {
    await once(ioredis, "ready", { signal });
  } catch (error) {
    throw signal.aborted ? new Error(`no connection within ${REPLY_TIMEOUT_MS / 1000} seconds`) : error;
  }
}
