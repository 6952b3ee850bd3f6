/**
 * Closes connections of a postgres.js 3 pool. The driver exposes a single connection only to a query's private
 * `onexecute` callback. When that callback returns nothing, the driver also pipelines no other work behind the query.
 */
import { realSleep } from "../../../../../util/clock.ts";
import type { DriverPool, Statement } from "../../client.ts";
import { run } from "../run.ts";
import type { AnyClient, ParsedOptions } from "../types.ts";

interface Connection {
  /** Closes the connection once its work is done, as `max_lifetime` does. */
  end(): unknown;
}

/**
 * Closes the connections on which `test` returns a row, and returns whether there were any. The client's own `close()`
 * is no alternative, because it loses the pool's unopened slots.
 */
export async function evict(sql: AnyClient, test: Statement): Promise<boolean> {
  let hasEvicted = false;
  // The pool rotates through its open connections, so tests in sequence reach each one. Concurrent tests would open
  // more.
  for (let left = Number((sql.options as ParsedOptions).max); left > 0; left--) {
    let connection: Connection | undefined;
    const options = { prepare: false, onexecute: (used: Connection): void => void (connection = used) };
    if ((await run(sql, test, [], options)).length === 0) continue;
    connection?.end();
    hasEvicted = true;
  }
  // The listener subscribes again when its connection closes.
  const listener = listenerOf(sql);
  return listener !== undefined && await evict(listener, test) || hasEvicted;
}

/** Estimates how many connections are open, and closes idle ones on request. */
export function postgresJs3Pool(sql: Pick<AnyClient, "unsafe">): DriverPool {
  let size = 0;
  return {
    size: () => size,
    start(request, inUse) {
      // The driver opens a connection whenever none is idle.
      size = Math.max(size, inUse);
      return request();
    },
    async closeOne() {
      size--;
      // A connection that is told to end while its statement runs closes without returning to the pool.
      const options = { prepare: false, onexecute: (connection: Connection): void => void connection.end() };
      await sql.unsafe("select 1", [], options);
    },
  };
}

/**
 * Call before the client's `end()`, which tells each connection to close only once. A connection that opens afterwards,
 * for a queued statement or because its reconnect timer was running, would stay open forever. The driver reads
 * `options.parameters` whenever a session starts, so a getter there repeats the request.
 */
export function endLateConnections(sql: AnyClient): void {
  const { parameters } = sql.options as ParsedOptions;
  let scheduled: Promise<void> | undefined;
  const endAll = () => {
    scheduled = undefined;
    void (sql as { close?(): Promise<void> }).close?.();
  };
  const get = () => {
    scheduled ??= realSleep(0).then(endAll);
    return parameters;
  };
  Object.defineProperty(sql.options, "parameters", { get });
  const listener = listenerOf(sql);
  if (listener !== undefined) endLateConnections(listener);
}

/** The separate client that the driver creates for LISTEN. */
function listenerOf(sql: AnyClient): AnyClient | undefined {
  return (sql.listen as { sql?: AnyClient }).sql;
}
