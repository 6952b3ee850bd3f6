import { checkMembers } from "../../util/lost_guards.ts";
import { cancelTimer, type SharedTimer, startTimer } from "../../util/shared_timer.ts";

/** How often a pool is trimmed. The connections that a burst of work opened close within two intervals of its end. */
export const TRIM_INTERVAL_MS = 10_000;

/** Whether a driver has all the private members needed to close its idle connections. Reports any that it lacks. */
export function canTrim(driver: string, members: Readonly<Record<string, boolean>>): boolean {
  checkMembers(driver, "idle connections are not closed", members, "info");
  return Object.values(members).every(Boolean);
}

/** The pool that a {@linkcode PoolTrimmer} shrinks. */
export interface TrimmablePool {
  /** How many connections are open. */
  size(): number;
  /** How many connections are busy. */
  inUse(): number;
  /** Closes one connection, and interrupts no statement or transaction. */
  closeOne(): Promise<unknown> | void;
}

/**
 * Shrinks a pool to the most connections that were in use at once during the last interval, and keeps at least one.
 * A timeout for each connection would not do: where a pool uses them in turn, a trickle of work keeps all of them open.
 */
export class PoolTrimmer {
  readonly #pool: TrimmablePool;
  readonly #intervalMs: number;
  #peak = 0;
  #timer: SharedTimer | undefined;
  #isStopped = false;

  constructor(pool: TrimmablePool, intervalMs: number = TRIM_INTERVAL_MS) {
    this.#pool = pool;
    this.#intervalMs = intervalMs;
  }

  /** Call whenever a connection is taken. */
  recordUse(): void {
    this.#peak = Math.max(this.#peak, this.#pool.inUse());
    const mayHaveSpares = this.#peak > 1 || this.#pool.size() > 1;
    if (mayHaveSpares && !this.#isStopped) this.#timer ??= startTimer(this.#intervalMs, () => void this.#trim());
  }

  stop(): void {
    this.#isStopped = true;
    if (this.#timer !== undefined) cancelTimer(this.#timer);
  }

  async #trim(): Promise<void> {
    const needed = Math.max(1, this.#peak);
    this.#peak = this.#pool.inUse();
    try {
      // A new burst raises the peak meanwhile, and ends the loop.
      for (let left = this.#pool.size(); left > Math.max(needed, this.#peak) && !this.#isStopped; left--) {
        await this.#pool.closeOne();
      }
    } catch {
      // That connection is gone already. If the server is too, the next statement reports it.
    }
    this.#timer = undefined;
    this.recordUse();
  }
}
