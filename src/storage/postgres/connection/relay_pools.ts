/**
 * The pools that run a relay's claims, lease renewals and settlements, apart from the pool that receivers can fill.
 *
 * Their sessions start with planner settings that "pin" the statements to index scans. A pooler such as PgBouncer
 * rejects or drops such start-up options. The pools are then reopened "unpinned": without the options, and without
 * prepared statements, whose cached plans would not be pinned.
 */
import { realSleep } from "../../../util/clock.ts";
import { NoAnswer, withDeadline } from "../../connection/deadline.ts";
import { serverTimeoutOf } from "../../connection/driver_errors.ts";
import { TRIM_INTERVAL_MS } from "../../connection/pool_trimmer.ts";
import { SlotList } from "../../../util/slot_list.ts";
import { text } from "../../sql/columns.ts";
import type { Client, Parameter, Row, Statement } from "../drivers/client.ts";
import {
  causeOf,
  isConnectionBroken,
  isPreparedElsewhere,
  isStalePlan,
  isStartupOptionError,
} from "../drivers/errors.ts";
import { PIN_SESSION } from "../drivers/pinned_plans.ts";
import { MAY_SKIP_FLUSH } from "../statements/fragments/session.ts";
import { query, runOn, statement } from "../statements/statement.ts";
import type { PoolSizes } from "./pool_sizes.ts";
import { retrySerializationFailure } from "./retry.ts";
import { POOL_CLOSE_TIMEOUT_MS, settlesWithin } from "../drivers/timers.ts";
import { RELAY_LOCK_TIMEOUT } from "../drivers/startup_options.ts";

/** The start-up options of the pools' sessions. */
const PINNED = `${PIN_SESSION} -c default_transaction_isolation=read\\ committed -c statement_timeout=30000`;

/** Shows whether the start-up options reached the server. Some poolers drop them without an error. */
const CHECK_PINNED = statement({
  name: "pinned",
  sql: (_, columns) => `select ${columns}`,
  columns: {
    enableSort: text("current_setting('enable_sort')"),
    lockTimeout: text("current_setting('lock_timeout')"),
  },
});

/** How long a pool is bypassed after the server refused its only connection. */
const REFUSED_MS = 1_000;

/**
 * The asynchronous pool saves one WAL flush per statement, but costs a login. So a process uses it only after this many
 * statements in a row, which a serverless request or a scheduled pass with little to do never reaches.
 */
export const STATEMENTS_WORTH_A_LOGIN = 16;

/** After a break of this length the count starts again, because idle connections may have been closed. */
const BREAK_MS = 2 * TRIM_INTERVAL_MS;

/** Whether COMMIT waits for the WAL flush. An asynchronous statement must contain `SKIP_FLUSH`, which decides that. */
export type CommitMode = "synchronous" | "asynchronous";

/** Options of {@linkcode RelayPools}. */
export interface RelayPoolsOptions<Tx> {
  /** Creates a client. `options` is omitted once the server has rejected start-up options. */
  readonly make: (options: { readonly max: number; readonly options?: string }) => Client<Tx>;
  readonly sizes: PoolSizes;
  readonly mayPrepare: boolean;
  /** The response timeout. */
  readonly deadlineMs: number;
  /** Called once, when the server turns out to be a pooler, with the error that revealed it if there was one. */
  readonly onUnpinned: (rejection: unknown) => void;
  /** Awaited after that, before further statements. If it rejects, the next statement calls it again. */
  readonly afterUnpinned: () => Promise<void>;
}

interface RelayPool<Tx> {
  readonly client: Client<Tx>;
  /** The reject functions of in-flight statements. */
  readonly waiting: SlotList<(error: unknown) => void>;
}

/** Small pools with pinned query plans for single statements, one per commit mode. */
export class RelayPools<Tx> {
  readonly #options: RelayPoolsOptions<Tx>;
  readonly #pools = new Map<CommitMode, RelayPool<Tx>>();
  /** For each pool that met the server's connection limit: the error to repeat, and until when. */
  readonly #refusals = new Map<CommitMode, { readonly error: unknown; readonly until: number }>();
  #checking: Promise<void> | undefined;
  /** Whether a session has shown if the start-up options took effect. No statement is prepared before that. */
  #isChecked = false;
  #isPinned = true;
  /** False if the application has set `lock_timeout`, and so wants a statement to fail after it. */
  #hasOwnLockTimeout = false;
  #isClosed = false;
  /** The suffix of prepared statement names. Raising it makes the statements be prepared again. */
  #generation = 0;
  /** How many statements have asked for an asynchronous commit since the last break, and when the latest did. */
  readonly #streak = { length: 0, lastAt: -Infinity };

  constructor(options: RelayPoolsOptions<Tx>) {
    this.#options = options;
  }

  /** The pools that have been opened. */
  get clients(): readonly Client<Tx>[] {
    return [...this.#pools.values()].map(({ client }) => client);
  }

  /** Prevents new pools and returns the clients for the caller to close. */
  close(): readonly Client<Tx>[] {
    this.#isClosed = true;
    return this.clients;
  }

  /**
   * Runs a statement on the pool of its commit mode. An asynchronous one falls back to the synchronous pool.
   *
   * A statement that waits for a lock gives up its connection every second, and queues again. Otherwise two writes to a
   * locked table would fill the pool, and hold up the renewals that keep their leases.
   *
   * @throws the refusal of the server or its proxy if no suitable pool can get a connection
   */
  async run(statement: Statement, parameters: readonly Parameter[], commit: CommitMode): Promise<readonly Row[]> {
    const giveUpAt = performance.now() + this.#options.deadlineMs * 3 / 4;
    while (true) {
      try {
        return await this.#runOnAnyPool(statement, parameters, commit);
      } catch (error) {
        if (!this.isOwnLockTimeout(error) || performance.now() >= giveUpAt) throw error;
      }
    }
  }

  /** Whether a statement was ended by the pools' own `lock_timeout`, and not by one that the application set. */
  isOwnLockTimeout(error: unknown): boolean {
    return this.#hasOwnLockTimeout && serverTimeoutOf(error) === "locked";
  }

  async #runOnAnyPool(
    statement: Statement,
    parameters: readonly Parameter[],
    commit: CommitMode,
  ): Promise<readonly Row[]> {
    if (!this.#isChecked) await (this.#checking ??= this.#checkPinned().finally(() => this.#checking = undefined));
    const mayBeAsynchronous = commit === "asynchronous" && this.#options.sizes.asynchronous > 0;
    if (mayBeAsynchronous && this.#extendStreak() > STATEMENTS_WORTH_A_LOGIN) {
      try {
        return await this.#run(statement, parameters, commit);
      } catch (error) {
        if (causeOf(error) !== "connectionLimit") throw error;
      }
    }
    return await this.#run(statement, parameters, "synchronous");
  }

  /** Counts a statement, and returns the length of the streak. */
  #extendStreak(): number {
    const now = performance.now();
    if (now - this.#streak.lastAt >= BREAK_MS) this.#streak.length = 0;
    this.#streak.lastAt = now;
    return ++this.#streak.length;
  }

  /** Calls `onUnpinned` and awaits `afterUnpinned` if the server is a pooler. */
  async detectPooler(): Promise<void> {
    if (!this.#isChecked && this.#isPinned) await this.#checkOnTemporaryConnection();
    if (!this.#isPinned) await this.#options.afterUnpinned();
  }

  /** Opens no pool, since the caller may never claim. */
  async #checkOnTemporaryConnection(): Promise<void> {
    const client = this.#options.make({ max: 1, options: PINNED });
    try {
      const [row] = await withDeadline(query(runOn(client, false), CHECK_PINNED, {}), this.#options.deadlineMs);
      if (row?.enableSort !== "off") this.#unpin(undefined);
    } catch (error) {
      if (!isStartupOptionError(error) && !isPreparedElsewhere(error)) throw error;
      this.#unpin(error);
    } finally {
      await settlesWithin(client.end(2), POOL_CLOSE_TIMEOUT_MS);
    }
  }

  /**
   * Checks that the start-up options took effect. This also opens a connection for renewals and settlements, before
   * receivers can take the last one that the server allows.
   */
  async #checkPinned(): Promise<void> {
    const [row] = await query((check, values) => this.#run(check, values, "synchronous"), CHECK_PINNED, {});
    if (row?.enableSort !== "off") this.#unpin(undefined);
    if (!this.#isPinned) await this.#options.afterUnpinned();
    this.#hasOwnLockTimeout = row?.lockTimeout === RELAY_LOCK_TIMEOUT;
    this.#isChecked = true;
  }

  async #run(
    statement: Statement,
    parameters: readonly Parameter[],
    commit: CommitMode,
    isRetry = false,
  ): Promise<readonly Row[]> {
    const refusal = this.#refusals.get(commit);
    if (refusal !== undefined && performance.now() < refusal.until) throw refusal.error;
    const { mayPrepare, deadlineMs } = this.#options;
    const isPinned = this.#isPinned;
    const generation = this.#generation;
    const pool = this.#pools.get(commit) ?? this.#connect(commit);
    const gone = Promise.withResolvers<never>();
    const index = pool.waiting.add(gone.reject);
    try {
      const named = generation === 0 ? statement : { ...statement, name: `${statement.name}_${generation}` };
      const send = () => pool.client.run(named, parameters, this.#isChecked && isPinned && mayPrepare);
      // Without the options, sessions have the database's default isolation level.
      const result = isPinned ? send() : retrySerializationFailure(send);
      return await withDeadline(Promise.race([result, gone.promise]), deadlineMs);
    } catch (error) {
      if (isPinned && (isStartupOptionError(error) || isPreparedElsewhere(error))) {
        this.#unpin(error);
        return await this.#run(statement, parameters, commit);
      }
      // A table was altered since the statement was prepared. A new name prepares it again.
      if (isStalePlan(error) && !isRetry) {
        if (this.#generation === generation) this.#generation++;
        return await this.#run(statement, parameters, commit, true);
      }
      if (causeOf(error) === "connectionLimit") {
        this.#refusals.set(commit, { error, until: performance.now() + REFUSED_MS });
      }
      // If one connection went silent, the other pool's probably did too. Dropping both saves a second timeout.
      const isSilent = causeOf(error) === "noReply" && this.#pools.get(commit) === pool;
      if (isSilent) { for (const one of this.#pools.values()) this.#drop(one); }
      else if (isConnectionBroken(error)) this.#drop(pool);
      throw error;
    } finally {
      pool.waiting.delete(index, gone.reject);
    }
  }

  #connect(commit: CommitMode): RelayPool<Tx> {
    if (this.#isClosed) throw new TypeError("Cannot use this storage: it was closed");
    const options = commit === "synchronous" ? PINNED : `${PINNED} ${MAY_SKIP_FLUSH}`;
    const client = this.#options.make({ max: this.#options.sizes[commit], ...this.#isPinned && { options } });
    const pool = { client, waiting: new SlotList<(error: unknown) => void>() };
    this.#pools.set(commit, pool);
    return pool;
  }

  /** Stops using start-up options. `rejection` is the error that revealed the pooler, if there was one. */
  #unpin(rejection: unknown): void {
    // Several statements fail together; the later ones must not drop the new pools.
    if (!this.#isPinned) return;
    this.#isPinned = false;
    // A pooler can also appear later, as when a host's name moves to one.
    this.#isChecked = false;
    this.#options.onUnpinned(rejection);
    for (const pool of this.#pools.values()) {
      // Queued statements never reached the server. Rejecting them retries them on the new pool.
      if (isStartupOptionError(rejection)) { for (const reject of pool.waiting) reject(rejection); }
      this.#drop(pool);
    }
  }

  /** Closes a pool. The next statement opens a new one. */
  #drop(pool: RelayPool<Tx>): void {
    const commit = [...this.#pools].find(([, one]) => one === pool)?.[0];
    if (commit === undefined) return;
    this.#pools.delete(commit);
    // In-flight statements may still complete, and postgres.js 4 delivers results just after closing. Reject the rest:
    // `pg` never settles requests that are queued on a closed pool.
    void settlesWithin(pool.client.end(2), POOL_CLOSE_TIMEOUT_MS).then(() => realSleep(0)).then(() => {
      for (const reject of pool.waiting) reject(new NoAnswer());
    });
  }
}
