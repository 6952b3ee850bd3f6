import type { Role } from "../core.ts";
import { DatabaseUnreachable } from "../errors.ts";
import { trackInBackground } from "../util/background.ts";
import type { Clock } from "../util/clock.ts";
import { errorType, logger } from "../util/log.ts";
import type { Announcement, Storage } from "../storage/contract/storage.ts";
import type { Declarer } from "./declarer.ts";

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
  readonly #declarer: Declarer;
  #attemptedAt = -Infinity;
  /** When the current unbroken series of announcements began. All times are monotonic. */
  #since: number | undefined;
  #lastAt = -Infinity;

  constructor(storage: Storage, announcement: Announcement, orphanAfterMs: number, clock: Clock, declarer: Declarer) {
    this.#storage = storage;
    this.#announcement = announcement;
    this.#orphanAfterMs = orphanAfterMs;
    this.#clock = clock;
    this.#declarer = declarer;
  }

  /** Announces for a relay, and then declares in the background if that is due. */
  announce(background: Set<Promise<void>>): Promise<void> {
    const announcement = this.#announce();
    const declaration = this.#declareIfDue(announcement, "delivers");
    if (declaration !== undefined) trackInBackground(background, declaration);
    return announcement;
  }

  async #announce(): Promise<void> {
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

  /** Announces and declares, each if due. Returns undefined if neither is. Failures are only logged. */
  announceIfDue(role: Role): Promise<"done" | "unreachable"> | undefined {
    // An announcement protects rows only for `orphanAfter`, so it is repeated well before then.
    const isDue = this.#clock.monotonic() - this.#attemptedAt >= this.#orphanAfterMs / 3;
    const announcement = isDue ? this.#announce() : undefined;
    const declaration = this.#declareIfDue(announcement, role);
    if (announcement === undefined && declaration === undefined) return undefined;
    return Promise.all([announcement, declaration]).then(() => "done", (error) => {
      log.debug("could not announce the receivers ({error})", { error: errorType(error) });
      return error instanceof DatabaseUnreachable ? "unreachable" : "done";
    });
  }

  #declareIfDue(announcement: Promise<void> | undefined, role: Role): Promise<void> | undefined {
    return this.#declarer.isDue(role) ? this.#declarer.declareAfter(announcement, role) : undefined;
  }
}
