/**
 * Support for `@tursodatabase/serverless/compat`. It has the interface of `@libsql/client`, but:
 *
 * - It does not queue a transaction's requests. Of two that overlap, the server rejects one.
 * - It keeps one stream for all requests outside transactions, and the server closes a stream that is idle.
 * - It drops the server's error code from an HTTP failure, and keeps either the status or the message.
 * - It holds back every other call while a transaction is open, so a read by the outbox inside one times out.
 *
 * When a transaction fails on this client, Drizzle can report "Transaction is closed" in place of the real error.
 */
import { isError, isPlainObject } from "../../../util/realm.ts";
import type { LibsqlClient, LibsqlResult, LibsqlStatement } from "./libsql.ts";

/** The client has no public mark. A wrapper that spreads it has the same members, but not its constructor. */
export function isTursoClient(client: object): boolean {
  return "sessionConfig" in client && "execLock" in client && !isPlainObject(client);
}

/**
 * Sends an atomic batch through a temporary copy of the client. A batch that the server aborts, as for an oversized
 * reply, leaves its transaction open. On the shared stream, the application's later writes would then never commit.
 *
 * The only public way to a separate stream is `transaction()`, which holds the lock between requests and cannot release
 * it after an HTTP failure. So the copy is made from the private `sessionConfig`.
 */
export async function batchOnOwnStream(client: LibsqlClient, statements: LibsqlStatement[]): Promise<LibsqlResult[]> {
  // Let a closed client reject the batch. Its copy would be open.
  if (client.closed) return await client.batch(statements, "write");
  const TursoClient: new (config: unknown) => LibsqlClient = Object.getPrototypeOf(client).constructor;
  const copy = new TursoClient(Reflect.get(client, "sessionConfig"));
  try {
    return await copy.batch(statements, "write");
  } finally {
    copy.close();
  }
}

/** Whether the error is that client's report of a server's reply. */
export function isTursoError(error: unknown): error is Error {
  return isError(error) && error.name === "LibsqlError" && isError(error.cause) && error.cause.name === "DatabaseError";
}

/**
 * Whether the server refused a request because its stream is gone: `sqld` answers 400, and Turso 404 or 410. The
 * client's next request opens a new stream.
 */
export function isTursoStreamLost(error: unknown): boolean {
  return isTursoError(error) && /^(HTTP error! status: (400|404|410)|The stream has expired)/.test(error.message);
}
