/**
 * The workarounds for postgres.js 3. Most rely on its private members, and version 4 needs none of them.
 *
 * - `query_patches.ts`: a rollback can pass for a commit, and a statement can be resent outside its transaction.
 * - `closed_sockets.ts`: COMMIT or ROLLBACK on a closed socket crashes the process.
 * - `unsent_queries.ts`: statements hang after the application has ended its transaction with plain SQL.
 * - `silent_hosts.ts`: of several hosts, one that does not answer, or is starting or shutting down, is not skipped.
 * - `pool.ts`: there is no public way to close one connection, and `end()` misses connections that open later.
 *
 * These faults have no workaround:
 *
 * - In 3.4.12, a connection that closes during a SCRAM login causes a `TypeError` that owed cannot catch.
 * - While none of several hosts is a primary, the driver reconnects without a pause, so owed sees only that no reply
 *   came.
 * - The driver can report a proxy's refusal of a statement as a lost connection.
 */
import { type QueryOptions, run } from "../run.ts";
import type { DriverVersion } from "../types.ts";
import { settleAfterCloses, watchCloses } from "./closed_sockets.ts";
import { endLateConnections, evict } from "./pool.ts";
import { patchQueries, preventResend, protectTransaction } from "./query_patches.ts";
import { recordingSilentHosts } from "./silent_hosts.ts";
import { UnsentQueries } from "./unsent_queries.ts";

/**
 * The driver pipelines behind a statement without parameters, even an unprepared one, unless the private `onexecute`
 * callback returns a falsy value.
 */
const UNPIPELINED: QueryOptions & { onexecute(): boolean } = { prepare: false, onexecute: () => false };

/** The operations of postgres.js 3. */
export const VERSION_3: DriverVersion = {
  patchClient(sql) {
    patchQueries(sql);
    watchCloses(sql.options);
  },
  wrapClient: recordingSilentHosts,
  configure(options, { runsUserStatements }) {
    // The driver fetches the array types on each new connection. This library's statements do not need them.
    if (!runsUserStatements) options.fetch_types = false;
  },
  runUnpipelined: (sql, statement, parameters) => run(sql, statement, parameters, UNPIPELINED),
  runCallback: settleAfterCloses,
  protectTransaction,
  beforeSend: preventResend,
  beforeSendInJoined(handle) {
    const unsent = new UnsentQueries(() => handle.unsafe(""));
    return (query) => {
      preventResend(query);
      unsent.watch(query);
    };
  },
  subscribe: (_options, listen) => listen(),
  evict,
  beforeEnd: endLateConnections,
};
