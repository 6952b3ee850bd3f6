import type { Core } from "../core.ts";
import { describeLocks, LOCK_HINT } from "../operations/inspect/table_locks.ts";
import { CONSUMER_TABLES } from "../storage/contract/inbox.ts";
import { errorType, logger } from "../util/log.ts";
import { checkQueries } from "../operations/checks/queries.ts";

const log = logger(["relay"]);

/** Covers the pause between two samples of `StallMonitor`: its cooldown, and a heartbeat that waits for the lock. */
const RECENT_MS = 150_000;

/** Looks for a lock on a relay's tables when asked, and logs its start and end. */
export class LockMonitor {
  readonly #core: Pick<Core, "storage" | "clock">;
  #isLocked = false;
  #lookedAt = -Infinity;
  #looking: Promise<void> | undefined;

  constructor(core: Pick<Core, "storage" | "clock">) {
    this.#core = core;
  }

  /** The result of the latest `refresh` that succeeded. */
  get isLocked(): boolean {
    return this.#isLocked;
  }

  /** Like `isLocked`, but false once that result is too old to explain anything. */
  get wasRecentlyLocked(): boolean {
    return this.#isLocked && this.#core.clock.monotonic() - this.#lookedAt < RECENT_MS;
  }

  /** Never rejects. Concurrent calls share one query. */
  refresh(): Promise<void> {
    return this.#looking ??= this.#look()
      .catch((error) => log.debug("could not check for locks ({error})", { error: errorType(error) }))
      .finally(() => this.#looking = undefined);
  }

  async #look(): Promise<void> {
    const locks = (await this.#core.storage.queries(checkQueries).tableLocks())
      .filter(({ table }) => !CONSUMER_TABLES.includes(table));
    const isLocked = locks.length > 0;
    this.#lookedAt = this.#core.clock.monotonic();
    if (isLocked === this.#isLocked) return;
    this.#isLocked = isLocked;
    if (!isLocked) return log.info("the outbox's tables are no longer locked");
    // The holder may be a commit that waits for a standby, and its session must then not be ended.
    const hint = await this.#core.storage.standby.isWaiting() ? "Bring the synchronous standby back first" : LOCK_HINT;
    log.warn(`deliveries wait because {what}. ${hint}`, { what: describeLocks(locks) });
  }
}
