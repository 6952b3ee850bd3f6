import type { Clock } from "./clock.ts";

/** How long to wait after a query before it may run again. */
export interface CooldownRule {
  /** The cooldown lasts this many times as long as the query took, within `minMs` and `maxMs`. */
  readonly ratio: number;
  readonly minMs?: number;
  readonly maxMs?: number;
  /** A query that takes less is followed by no cooldown at all. */
  readonly slowMs?: number;
}

/**
 * Spaces out a repeated query, so that it takes a bounded share of the database's time however slow it is.
 *
 * For example, with a `ratio` of 20, a query that took 50 ms may run again a second later. `run` does not enforce this:
 * callers check `isOver` first.
 */
export class Cooldown {
  readonly #clock: Pick<Clock, "monotonic">;
  readonly #rule: CooldownRule;
  #endsAt = -Infinity;

  constructor(clock: Pick<Clock, "monotonic">, rule: CooldownRule) {
    this.#clock = clock;
    this.#rule = rule;
  }

  /** Whether the query may run. */
  get isOver(): boolean {
    return this.leftMs === 0;
  }

  /** Milliseconds until the query may run; infinite while it runs. */
  get leftMs(): number {
    return Math.max(0, this.#endsAt - this.#clock.monotonic());
  }

  /** Runs the query, and then starts the cooldown, even if the query failed. */
  async run<T>(query: () => Promise<T>): Promise<T> {
    const { ratio, minMs = 0, maxMs = Infinity, slowMs = 0 } = this.#rule;
    const began = this.#clock.monotonic();
    this.#endsAt = Infinity;
    try {
      return await query();
    } finally {
      const now = this.#clock.monotonic();
      this.#endsAt = now - began < slowMs ? now : now + Math.max(minMs, Math.min((now - began) * ratio, maxMs));
    }
  }

  /** Ends the cooldown early. */
  end(): void {
    this.#endsAt = -Infinity;
  }
}
