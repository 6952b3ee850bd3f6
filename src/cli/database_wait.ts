/** Implements `--wait-for-database` for the steps that `runRelay` does not cover. */
import process from "node:process";
import { isWorthWaitingFor, Startup } from "../storage/connection/startup.ts";
import { systemClock } from "../util/clock.ts";
import { untilAborted } from "../util/timeout.ts";
import { openStorage } from "./open_storage.ts";
import { backendOf } from "../storage/contract/backend.ts";

const FIRST_DELAY_MS = 250;

/** A command's wait for its database. */
export class DatabaseWait {
  readonly #what: string;
  readonly #signal: AbortSignal;
  #latest: Startup | undefined;

  /** @param what completes "could not ..." in the log */
  constructor(what: string, signal: AbortSignal) {
    this.#what = what;
    this.#signal = signal;
  }

  /** Why it is waiting. */
  get error(): unknown {
    return this.#latest?.error;
  }

  /**
   * Repeats `attempt`, by default while the database is down or not migrated.
   *
   * @throws the signal's reason, as soon as it aborts
   */
  async retry<R>(attempt: () => Promise<R>, shouldRetry: (error: unknown) => boolean = isWorthWaitingFor): Promise<R> {
    const signal = this.#signal;
    signal.throwIfAborted();
    this.#latest = new Startup({
      what: this.#what,
      clock: systemClock,
      pollMs: FIRST_DELAY_MS,
      signal,
      shouldRetry,
    });
    const result = await this.#latest.run(() => untilAborted(attempt(), signal));
    signal.throwIfAborted();
    return result as R;
  }

  /**
   * Waits until the server in `DATABASE_URL` answers, even with a refusal. This precedes opening the storage, which
   * asks the server once whether it has TLS, and calling the application's function, which may query it.
   */
  async untilServerAnswers(): Promise<void> {
    const url = process.env.DATABASE_URL;
    if (!url) return;
    const { storage, address } = await openStorage(url);
    try {
      if (!/^(file:|:memory:)/i.test(address)) await this.retry(() => backendOf(storage).pendingMigrations());
    } catch {
      // The command's own connection reports a refusal.
      this.#signal.throwIfAborted();
    } finally {
      await storage.close();
    }
  }
}
