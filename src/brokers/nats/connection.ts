import { failureCauseOf } from "../../util/failure_policy.ts";
import type { Logger } from "../../util/log.ts";
import { describeClientError } from "../shared/errors.ts";
import { StallWatch } from "../shared/stall_watch.ts";
import { replyWithin, timeouts } from "../shared/timeouts.ts";
import { causeOf } from "./causes.ts";
import { isClosed } from "./stream.ts";

/** The connection of a JetStream client. It is private there, and a wrapper may lack it. */
interface Connection {
  rtt?(): Promise<number>;
  reconnect?(): Promise<void>;
  readonly info?: { readonly version?: string; readonly cluster?: string; readonly server_id?: string };
  /** The server's last error, which is all that the client keeps of its failed reconnects. It is never cleared. */
  readonly protocol?: { readonly lastError?: unknown };
}

/** The `lastError` that each connection had at its last successful ping. That error cannot explain a later failure. */
const staleErrors = new WeakMap<Connection, unknown>();

/**
 * Tests the client's connection, and makes it reconnect if it is silent. By itself, the client takes up to six minutes
 * to notice.
 *
 * @throws {Error} if the client is disconnected or gets no reply
 */
export async function ping(client: object): Promise<void> {
  const connection = connectionOf(client);
  if (typeof connection?.rtt !== "function") return;
  try {
    await replyWithin(timeouts.silenceMs, "a ping", connection.rtt());
    staleErrors.set(connection, connection.protocol?.lastError);
  } catch (error) {
    if (failureCauseOf(error) === "noReply") await connection.reconnect?.();
    throw isClosed(error) ? error : recentServerError(client) ?? error;
  }
}

/** Moves a client to another server of its cluster while JetStream does none of its work. */
export class Failover {
  readonly #work: string;
  readonly #stalls: StallWatch;
  /** The server that the client was last told to leave, and when. */
  #left: { readonly server: string | undefined; readonly at: number } | undefined;

  constructor(work: string, broker: string, log: Logger) {
    this.#work = work;
    this.#stalls = new StallWatch(broker, log);
  }

  onProgress(): void {
    this.#stalls.onProgress(this.#work);
    this.#left = undefined;
  }

  /** @param since when the failed request began, by `performance.now()` */
  onFailure(client: object, error: unknown, since: number): void {
    if (!mayLackMajority(client, error)) return;
    const connection = connectionOf(client)!;
    const server = connection.info!.server_id;
    // The client's first reconnect often returns to the same server.
    const isBack = this.#left !== undefined && this.#left.server === server && this.#left.at < since;
    if (!isBack && !this.#stalls.onSetback(this.#work, { reason: describeClientError(error), since })) return;
    this.#left = isBack ? undefined : { server, at: performance.now() };
    // It fails only on a closed connection, which the next request reports.
    connection.reconnect?.().catch(() => {});
  }
}

/** Whether the client is on a cluster, and the error is what a server without a majority causes. */
export function mayLackMajority(client: object, error: unknown): boolean {
  return Boolean(connectionOf(client)?.info?.cluster) && ["noReply", "readOnly"].includes(causeOf(error));
}

/** The server's last error since the last successful ping, if any. It explains why the client could not reconnect. */
export function recentServerError(client: object): unknown {
  const connection = connectionOf(client);
  const lastError = connection?.protocol?.lastError;
  return connection && lastError !== staleErrors.get(connection) ? lastError : undefined;
}

/** The version of the server that the client is connected to, such as "2.11.0". Undefined behind a wrapper. */
export function serverVersion(client: object): string | undefined {
  return connectionOf(client)?.info?.version;
}

function connectionOf(client: object): Connection | undefined {
  return (client as { readonly nc?: Connection }).nc;
}
