import { failureCauseOf } from "../../util/failure_policy.ts";
import { replyWithin, timeouts } from "../shared/timeouts.ts";
import { isClosed } from "./stream.ts";

/** The connection of a JetStream client. It is private there, and a wrapper may lack it. */
interface Connection {
  rtt?(): Promise<number>;
  reconnect?(): Promise<void>;
  readonly info?: { readonly version?: string };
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
