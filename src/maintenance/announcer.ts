import { trackInBackground } from "../util/background.ts";
import type { Clock } from "../util/clock.ts";
import { errorType, logger } from "../util/log.ts";
import type { Announcement, Storage } from "../storage/storage.ts";

const log = logger(["firing"]);

/** Records which receivers this process lists, for operators and so that other relays do not orphan their rows. */
export class Announcer {
  readonly #storage: Storage;
  readonly #announcement: Announcement;
  readonly #orphanAfterMs: number;
  readonly #clock: Clock;
  #attemptedAt = -Infinity;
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

  /** How long this process has announced continuously. An outage cannot explain another's silence in that period. */
  get announcingForMs(): number {
    return this.#since === undefined ? 0 : this.#lastAt - this.#since;
  }

  /** Announces in the background if due. Failures are only logged. */
  announceIfDue(background: Set<Promise<void>>): void {
    // An announcement protects rows only for the grace period.
    if (this.#clock.monotonic() - this.#attemptedAt < this.#orphanAfterMs / 3) return;
    const running = this.announce().catch((error) => {
      log.debug("could not announce the receivers ({error})", { error: errorType(error) });
    });
    trackInBackground(background, running);
  }
}
