import type { Core } from "../core.ts";
import type { EndedRecord } from "../storage/contract/operations.ts";
import { errorType, logger } from "../util/log.ts";
import { stateOf } from "../util/resettable_state.ts";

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
    return this.#running;
  }

  /** What a first claim must wait for, so that no delivery starts before an earlier orphan of its ordering key. */
  get beforeClaim(): Promise<void> | undefined {
    return this.#core.registry.orderedKeys.length > 0 ? this.#running : undefined;
  }

  /**
   * Reopens the orphans of the receivers that an announcement returns. Never rejects: the announcer reports its own
   * failure, and the next announcement finds what is left.
   */
  reopenAfter(announcement: Promise<readonly string[]>): Promise<void> {
    const running = Promise.all([announcement.catch(() => []), this.#running])
      .then(([receiverKeys]) => this.reopen(receiverKeys))
      .catch((error) => {
        log.warn("could not reopen orphaned deliveries ({error}); trying again later", { error: errorType(error) });
      })
      .finally(() => {
        if (this.#running === running) this.#running = undefined;
      });
    return this.#running = running;
  }

  /** Reopens each receiver's orphans in id order, which is the order of their keys. Stops when the outbox closes. */
  async reopen(receiverKeys: readonly string[]): Promise<void> {
    const { storage: { operations }, clock, closing } = this.#core;
    for (const receiverKey of receiverKeys) {
      const countBefore = this.#count;
      let last: EndedRecord | undefined;
      do {
        const page = await operations.ended({ status: "orphaned", receiverKey, after: last, limit: BATCH_ROWS });
        // Without its event there is nothing to deliver.
        const ids = page.filter(({ eventName }) => eventName !== null).map(({ id }) => id);
        const reopened = ids.length === 0 ? 0 : await operations.reopenOrphans(ids, clock.now());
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
