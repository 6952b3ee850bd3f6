import { logger } from "../../../util/log.ts";
import { cancelTimer, type SharedTimer, startTimer } from "../../../util/shared_timer.ts";
import { withDeadline } from "../../connection/deadline.ts";
import type { StorageFailover } from "../../contract/backend.ts";
import type { Client, Row, Statement } from "../drivers/client.ts";
import { mentionsReadOnly } from "../drivers/errors.ts";
import { statement } from "../statements/statement.ts";

/**
 * Returns a row if the server makes the session read-only: it is a standby, or is configured to refuse writes. A
 * setting that the client chose does not count, because reconnecting would not change it. Takes no locks.
 */
const READ_ONLY_SESSION: Statement = statement({
  name: "read_only_session",
  sql: () => `
    select 1
    where pg_is_in_recovery()
      or (
        current_setting('default_transaction_read_only')::bool
        and exists (
          select
          from pg_settings
          where name = 'default_transaction_read_only' and source not in ('client', 'session')
        )
      )`,
});

const SWEEP_INTERVAL_MS = 2_000;

/** A busy or unresponsive pool must not delay the next sweep of the others. */
const SWEEP_TIMEOUT_MS = 5_000;

/** Sweeps end this long after the last rejected write, so that a reader on a replica keeps its connections. */
const SWEEP_PERIOD_MS = 60_000;

const log = logger(["storage", "postgres"]);

/** The part of `Connections` that {@linkcode Failover} uses. */
interface Pools {
  readonly address: string;
  readonly pools: readonly Pick<Client<unknown>, "evict">[];
  onWorkPool(what: string, statement: Statement, parameters: readonly []): Promise<readonly Row[]>;
}

/**
 * Moves connections off a read-only server. In a switchover, pools can reconnect to the demoted server before the
 * address moves, and drivers keep such connections. After a rejected write, this class sweeps every pool for read-only
 * sessions until it finds none.
 */
export class Failover implements StorageFailover {
  readonly #connections: Pools;
  readonly #recoveryListeners = new Set<() => void>();
  #timer: SharedTimer | undefined;
  #requestedAt = -Infinity;
  #isSweeping = false;
  #foundReadOnly = false;
  #isClosed = false;

  constructor(connections: Pools) {
    this.#connections = connections;
  }

  /** Whether the server is read-only. If so, also starts to move the connections off it. */
  async isReadOnly(): Promise<boolean> {
    const isReadOnly = this.#foundReadOnly && this.#isSweeping ||
      (await this.#connections.onWorkPool("check for a read-only server", READ_ONLY_SESSION, [])).length > 0;
    if (isReadOnly) this.#requestSweep();
    return isReadOnly;
  }

  /** Starts a sweep if the error says that the server is read-only. */
  onError(error: unknown): void {
    if (mentionsReadOnly(error)) this.#requestSweep();
  }

  /** Calls the listener whenever the pools become writable again. Returns a function that removes it. */
  onRecovery(listener: () => void): () => void {
    this.#recoveryListeners.add(listener);
    return () => this.#recoveryListeners.delete(listener);
  }

  close(): void {
    this.#isClosed = true;
    if (this.#timer !== undefined) cancelTimer(this.#timer);
  }

  #requestSweep(): void {
    this.#requestedAt = performance.now();
    if (!this.#isSweeping && !this.#isClosed) void this.#sweep();
  }

  /** Closes each pool's idle read-only connections, so that the driver connects to the address afresh. */
  async #sweep(): Promise<void> {
    this.#isSweeping = true;
    const startedAt = performance.now();
    // A pool that does not respond has a different problem, which its next statement reports.
    const evicted = await Promise.all(
      this.#connections.pools.map((pool) =>
        withDeadline(pool.evict(READ_ONLY_SESSION), SWEEP_TIMEOUT_MS).catch(() => undefined)
      ),
    );
    if (this.#isClosed) return;
    if (evicted.some((result) => result !== undefined)) this.#record(evicted.includes(true));
    this.#timer = startTimer(SWEEP_INTERVAL_MS, () => {
      this.#isSweeping = false;
      // While the server is read-only, any recent request keeps the sweeps going. Otherwise it takes a new request.
      const since = this.#foundReadOnly ? startedAt - SWEEP_PERIOD_MS : startedAt;
      if (this.#requestedAt > since) void this.#sweep();
    });
  }

  /** Logs a change between read-only and writable, and tells the listeners of a recovery. */
  #record(foundReadOnly: boolean): void {
    if (foundReadOnly === this.#foundReadOnly) return;
    this.#foundReadOnly = foundReadOnly;
    const { address } = this.#connections;
    if (foundReadOnly) return log.warn("{address} is read-only; reconnecting until it accepts writes", { address });
    log.info("{address} accepts writes again", { address });
    for (const listener of this.#recoveryListeners) listener();
  }
}
