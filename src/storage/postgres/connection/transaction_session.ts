import { type SessionGone, watchSession } from "../../connection/session_watch.ts";
import { flag, text } from "../../sql/columns.ts";
import { optional } from "../../sql/statement.ts";
import type { Parameter, Row, Run, Statement } from "../drivers/client.ts";
import * as parameter from "../statements/parameter.ts";
import { query, statement } from "../statements/statement.ts";

/**
 * Looks for sessions that could be running the watched transaction, which is gone if there are none. Takes no locks.
 *
 * The process id alone does not settle this: it may not be known yet, and a new server can reuse it. So the first check
 * also returns the server's time, by which the transaction had begun, and later checks rule out newer transactions.
 */
const CHECK_SESSION = statement({
  name: "check_session",
  parameters: { pid: optional(parameter.text), begunBy: optional(parameter.text) },
  sql: ({ pid, begunBy }, columns) => `
    with watched as (
      select ${pid}::int as pid, coalesce(${begunBy}::numeric, extract(epoch from now())::numeric) as begun_by
    ),
    candidates as (
      select
      from watched, pg_stat_activity own, pg_stat_activity other
      where own.pid = pg_backend_pid()
        and other.pid <> own.pid
        and other.datid = own.datid
        -- Without a process id, any session of the same role may be the one.
        and coalesce(other.pid = watched.pid, other.usesysid = own.usesysid)
        -- xact_start is also null in an aborted transaction, with track_activities off, and for a session that this
        -- role may not inspect. Only a session that is known to be idle is then ruled out.
        and coalesce(extract(epoch from other.xact_start) <= watched.begun_by, other.state is distinct from 'idle')
    )
    select ${columns}
    from watched`,
  columns: {
    // A proxy may send this query to a replica, which cannot see the primary's sessions.
    isGone: flag("not pg_is_in_recovery() and not exists (select from candidates)"),
    begunBy: text("watched.begun_by"),
  },
});

/** The part of `Connections` that {@linkcode TransactionSession} uses. */
interface Pools {
  /** The storage's response timeout, from which `watchSession` derives how often to check. */
  readonly deadlineMs: number;
  /** True for PGlite, which has no second connection to check from. */
  readonly isSingle: boolean;
  onRelayPool(what: string, statement: Statement, parameters: readonly Parameter[]): Promise<readonly Row[]>;
}

/**
 * Checks, from another connection, that the server still has the session of a transaction that this library began.
 * After a silent failover the transaction's own connection never replies, and its handler would wait until its timeout.
 */
export class TransactionSession {
  /** The backend's process id, once a statement has returned it. */
  pid: string | undefined;
  /** Set once the session is known to be gone. */
  goneWith: SessionGone | undefined;
  readonly #connections: Pools;
  readonly #disconnect: (error: SessionGone) => void;
  /** The server's time at the first check, in seconds since the epoch. */
  #begunBy: string | null = null;
  #stop: (() => void) | undefined;

  /** @param disconnect closes the connection, and fails everything that waits for it */
  constructor(connections: Pools, disconnect: (error: SessionGone) => void) {
    this.#connections = connections;
    this.#disconnect = disconnect;
  }

  /** Watches for a silent failover until `unwatch` is called. Only the first call has an effect. */
  watch(): void {
    if (this.#stop !== undefined || this.#connections.isSingle) return;
    this.#stop = watchSession({
      deadlineMs: this.#connections.deadlineMs,
      isGone: () => this.#isGone(),
      onGone: (error) => {
        this.goneWith = error;
        this.#disconnect(error);
      },
    });
  }

  /** Stops watching, and makes later calls to `watch` do nothing. */
  unwatch(): void {
    this.#stop?.();
    this.#stop = doNothing;
  }

  async #isGone(): Promise<boolean> {
    const run: Run = (check, values) => this.#connections.onRelayPool("check a transaction's session", check, values);
    const [row] = await query(run, CHECK_SESSION, { pid: this.pid, begunBy: this.#begunBy });
    this.#begunBy = row!.begunBy;
    return row!.isGone;
  }
}

function doNothing(): void {}
