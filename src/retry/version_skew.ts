import type { Fence } from "../storage/settlement.ts";
import type { Clock } from "../util/clock.ts";

/** The longest delay before a row that needs another release is claimed again. */
export const VERSION_SKEW_RETRY_MS = 30_000;

interface Sighting {
  readonly firstAt: number;
  readonly attempts: number;
  lastAt: number;
}

/**
 * During a rolling deploy, an old relay may claim a row whose event or version only the new release knows. It postpones
 * the row, and marks it dead if no other release has handled it for `orphanAfter`. This class measures that time.
 *
 * The row's age would be the wrong measure: a newer relay may have been retrying it since yesterday.
 */
export class VersionSkew {
  readonly #clock: Clock;
  readonly #maxGapMs: number;
  /** By row id, least recently seen first. */
  readonly #sightings = new Map<string, Sighting>();

  constructor(clock: Clock, orphanAfterMs: number) {
    this.#clock = clock;
    // Spans several retries, because other processes of this release claim the row too. A much longer gap would
    // dead-letter rows that a newer release keeps deferring.
    this.#maxGapMs = Math.max(2 * VERSION_SKEW_RETRY_MS, orphanAfterMs / 5);
  }

  /**
   * Records a sighting and returns the milliseconds since the first one. The count restarts if the row was attempted or
   * not seen for a while, which shows that the other release is running.
   */
  observe({ fence, attempts }: { readonly fence: Fence; readonly attempts: number }): number {
    const now = this.#clock.monotonic();
    for (const [id, { lastAt }] of this.#sightings) {
      if (now - lastAt <= this.#maxGapMs) break;
      this.#sightings.delete(id);
    }
    const previous = this.#sightings.get(fence.id);
    const sighting = previous?.attempts === attempts ? previous : { firstAt: now, attempts, lastAt: now };
    sighting.lastAt = now;
    this.#sightings.delete(fence.id);
    this.#sightings.set(fence.id, sighting);
    return now - sighting.firstAt;
  }
}
