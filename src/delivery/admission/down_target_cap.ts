/** The part of a receiver's slots that each kind of down target may hold while working targets need slots. */
const DOWN_SHARE = 0.3;
/** How long the cap stays on after a working target last needed a slot. */
const CAP_MS = 5_000;

/** How a down target fails. Each kind has its own cap, so that quick probes do not wait behind hung targets. */
export type DownKind = "failsFast" | "failsSlowly";

/**
 * Caps the slots that a receiver's down targets hold together. Targets take turns, so without the cap, a working target
 * beside 200 hung ones would get one call for each round of their timeouts.
 *
 * The cap applies only while working targets need the slots, because it also delays the call that finds a recovery.
 */
export class DownTargetCap {
  readonly #now: () => number;
  readonly #held: Record<DownKind, number> = { failsFast: 0, failsSlowly: 0 };
  #neededAt = -Infinity;

  /** @param now monotonic milliseconds */
  constructor(now: () => number) {
    this.#now = now;
  }

  /** Called when a working target competes for slots that down ones could take. */
  onNeeded(now: number): void {
    this.#neededAt = now;
  }

  /** How many more of the receiver's `capacity` slots this kind may take. The cap always allows one in all. */
  availableTo(kind: DownKind, capacity: number): number {
    if (this.#now() - this.#neededAt >= CAP_MS) return Infinity;
    return Math.max(1, Math.floor(capacity * DOWN_SHARE)) - this.#held[kind];
  }

  acquire(kind: DownKind): void {
    this.#held[kind]++;
  }

  release(kind: DownKind): void {
    this.#held[kind]--;
  }
}
