import { type SessionGone, watchSession } from "../../shared/session_watch.ts";
import type { Parameter, Row, Statement } from "../drivers/client.ts";

/**
 * Returns whether no session can be that of the transaction, and a time by which it had begun. Takes no locks.
 *
 * Until the process id is known, any session of our role may be the one, and a new server can reuse an id. The time
 * lets later checks rule out newer transactions. `xact_start` is null for an aborted transaction, with
 * `track_activities` off, and for a session that the current role may not inspect. A replica, to which a proxy may send
 * this query, cannot tell.
 */
const CHECK_SESSION: Statement = {
  name: "owed_check_session",
  text: `
with watched as (
  select $1::text::int as pid, coalesce($2::text::numeric, extract(epoch from now())::numeric) as begun_by),
candidates as (
  select from watched, pg_stat_activity own, pg_stat_activity other
  where own.pid = pg_backend_pid() and other.pid <> own.pid and other.datid = own.datid
    and coalesce(other.pid = watched.pid, other.usesysid = own.usesysid)
    and coalesce(extract(epoch from other.xact_start) <= watched.begun_by, other.state is distinct from 'idle'))
select (not pg_is_in_recovery() and not exists (select from candidates))::text as is_gone, begun_by::text
from watched`,
};

/** The part of `Connections` that {@linkcode TransactionSession} uses. */
interface Pools {
  readonly deadlineMs: number;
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
    const parameters = [this.pid ?? null, this.#begunBy];
    const [row] = await this.#connections.onRelayPool("check a transaction's session", CHECK_SESSION, parameters);
    const [isGone, begunBy] = row!;
    this.#begunBy = String(begunBy);
    return isGone === "true";
  }
}

function doNothing(): void {}
