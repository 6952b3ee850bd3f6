import type { Core } from "../core.ts";
import { rejectionScope } from "../storage/connection/errors.ts";
import { deliveryPageQueries, type EndedRecord } from "../storage/sql/queries/delivery_pages.ts";
import { errorType, logger } from "../util/log.ts";
import { stateOf } from "../util/resettable_state.ts";
import { announcerOf } from "../announcing/announcer.ts";
import { trackWrite } from "../util/background.ts";
import { orphanQueries } from "./orphan_queries.ts";

const log = logger(["relay"]);

const BATCH_ROWS = 500;

const createReopener = (core: Core): OrphanReopener => new OrphanReopener(core);

/** The reopener of an outbox. */
export function orphanReopenerOf(core: Core): OrphanReopener {
  return stateOf(core, createReopener);
}

/**
 * Makes orphaned deliveries owed again once their receiver has returned.
 *
 * A process that delivers learns of them from its announcement, so looking costs no statement. That order also keeps
 * other processes from orphaning them again.
 */
export class OrphanReopener {
  readonly #core: Core;
  #running: Promise<void> | undefined;
  /** When the last look for orphans that ran to its end began, in monotonic time. */
  #checkedAt = -Infinity;
  #count = 0;

  constructor(core: Core) {
    this.#core = core;
  }

  /** How many deliveries this process has reopened. */
  get count(): number {
    return this.#count;
  }

  /** The work of `reopenAfter` that has not ended, if any. Never rejects. */
  get running(): Promise<void> | undefined {
    return this.#running?.catch(() => {});
  }

  /**
   * What a claim must wait for, so that no delivery starts before an earlier orphan of its ordering key. Undefined if
   * this process has looked for orphans so recently that its announcement still prevents new ones.
   *
   * @returns a promise that rejects if the database is unavailable
   */
  beforeClaim(): Promise<void> | undefined {
    const { registry, clock, settings } = this.#core;
    if (registry.orderedKeys.length === 0) return undefined;
    if (clock.monotonic() - this.#checkedAt < settings.orphanAfterMs * 2 / 3) return undefined;
    const reopening = this.#running ?? this.#start(announcerOf(this.#core).announce("delivers"));
    // The caller handles a failure, but may stop waiting.
    trackWrite(this.#core, reopening);
    return reopening;
  }

  /**
   * Reopens the orphans of the receivers that an announcement returns. Never rejects: the announcer reports its own
   * failure, and the next announcement finds what is left.
   */
  reopenAfter(announcement: Promise<readonly string[]>): Promise<void> {
    return this.#start(announcement).catch(() => {});
  }

  #start(announcement: Promise<readonly string[]>): Promise<void> {
    const startedAt = this.#core.clock.monotonic();
    const running = Promise.all([announcement, this.running])
      .then(([receiverKeys]) =>
        this.reopen(receiverKeys).catch((error) => {
          log.warn("could not reopen orphaned deliveries ({error}); trying again later", { error: errorType(error) });
          throw error;
        })
      )
      .catch((error) => {
        // A rejection lasts, as for a missing privilege, and must not stop all deliveries.
        if (rejectionScope(error) === undefined) throw error;
      })
      .then(() => void (this.#checkedAt = startedAt))
      .finally(() => {
        if (this.#running === running) this.#running = undefined;
      });
    return this.#running = running;
  }

  /** Reopens each receiver's orphans in id order, which is the order of their keys. Stops when the outbox closes. */
  async reopen(receiverKeys: readonly string[]): Promise<void> {
    const { storage, clock, closing } = this.#core;
    for (const receiverKey of receiverKeys) {
      const countBefore = this.#count;
      let last: EndedRecord | undefined;
      do {
        const page = await storage.queries(deliveryPageQueries).ended({
          status: "orphaned",
          receiverKey,
          after: last,
          limit: BATCH_ROWS,
        });
        // Without its event there is nothing to deliver.
        const ids = page.filter(({ eventName }) => eventName !== null).map(({ id }) => id);
        const reopened = ids.length === 0 ? 0 : await storage.queries(orphanQueries).reopen(ids, clock.now());
        this.#count += reopened;
        if (reopened > 0) this.#core.wake();
        last = page[BATCH_ROWS - 1];
      } while (last !== undefined && !closing.aborted);
      if (this.#count === countBefore) continue;
      log.info("receiver {receiver} is listed again, so its {count} orphaned deliveries are owed again", {
        receiver: receiverKey,
        count: this.#count - countBefore,
      });
    }
  }
}
