import { trackInBackground } from "../util/background.ts";
import type { Clock } from "../util/clock.ts";
import { errorType, logger } from "../util/log.ts";
import type { Announcement, Storage } from "../storage/storage.ts";

const log = logger(["firing"]);

/**
 * Regularly records in the database which receivers this process lists. Operators see these announcements, and relays
 * use them to tell a removed receiver from one that runs elsewhere: deliveries are marked as orphaned only if no
 * process has announced their receiver for `orphanAfter`.
 */
export class Announcer {
  readonly #storage: Storage;
  readonly #announcement: Announcement;
  readonly #orphanAfterMs: number;
  readonly #clock: Clock;
  #attemptedAt = -Infinity;
  /** When the current unbroken series of announcements began. All times are monotonic. */
  #since: number | undefined;
  #lastAt = -Infinity;

  constructor(storage: Storage, announcement: Announcement, orphanAfterMs: number, clock: Clock) {
    this.#storage = storage;
    this.#announcement = announcement;
    this.#orphanAfterMs = orphanAfterMs;
    this.#clock = clock;
  }

  async announce(): Promise<void> {
    this.#attemptedAt = this.#clock.monotonic();
    try {
      await this.#storage.announce({ ...this.#announcement, now: this.#clock.now() });
    } catch (error) {
      this.#since = undefined;
      throw error;
    }
    const now = this.#clock.monotonic();
    // A long gap may have been an outage that also kept other processes from announcing.
    if (now - this.#lastAt > this.#orphanAfterMs / 2) this.#since = undefined;
    this.#since ??= now;
    this.#lastAt = now;
  }

  /**
   * How long this process has been announcing without a break. The database was reachable for that long, so an outage
   * cannot be the reason why another process has not announced.
   */
  get announcingForMs(): number {
    return this.#since === undefined ? 0 : this.#lastAt - this.#since;
  }

  /** Announces in the background if due. Failures are only logged. */
  announceIfDue(background: Set<Promise<void>>): void {
    // An announcement protects rows only for `orphanAfter`, so it is repeated well before then.
    if (this.#clock.monotonic() - this.#attemptedAt < this.#orphanAfterMs / 3) return;
    const running = this.announce().catch((error) => {
      log.debug("could not announce the receivers ({error})", { error: errorType(error) });
    });
    trackInBackground(background, running);
  }
}
