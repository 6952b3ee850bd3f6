import type { Core } from "../../core.ts";
import { trackInBackground } from "../../util/background.ts";
import { setBounded } from "../../util/bounded_map.ts";
import { errorType, logger } from "../../util/log.ts";
import { Cooldown } from "../../util/cooldown.ts";
import type { Suspensions } from "./suspensions.ts";
import { MAX_TARGETS } from "./destination.ts";
import { deliveryPageQueries } from "../../storage/sql/queries/delivery_pages.ts";

const log = logger(["delivery"]);

/** A deferral that ends this soon is no longer watched, because its row may have become due by itself. */
const MARGIN_MS = 1_000;
const IDS_PER_QUERY = 1_000;

interface Deferral {
  readonly suspensions: Suspensions;
  readonly circuit: string;
  /** Monotonic time at which the requested wait ends. */
  readonly until: number;
}

/**
 * Lets an operator's `retryNow` end a suspension early.
 *
 * When a handler defers its delivery for an hour with `RetryAfter`, the relay also suspends the lane or target for that
 * hour. The suspension is in the relay's memory, where `retryNow` cannot reach it. So the relay polls the deferred
 * rows, and once one has stopped waiting, it allows a trial delivery (a probe). Without deferrals, it sends no query.
 */
export class DeferralWatcher {
  readonly #core: Pick<Core, "storage" | "clock" | "background">;
  readonly #onEnded: () => void;
  /** By delivery id, oldest first. */
  readonly #deferrals = new Map<string, Deferral>();
  /** Spaces out the checks, because the relay calls `checkIfDue` before every claim. */
  readonly #cooldown: Cooldown;

  /** `onEnded` is called when a probe may start. */
  constructor(core: Pick<Core, "storage" | "clock" | "background">, onEnded: () => void) {
    this.#core = core;
    this.#onEnded = onEnded;
    this.#cooldown = new Cooldown(core.clock, { ratio: 20, minMs: 100, maxMs: 3_000 });
  }

  /** Called when a recorded deferral has suspended the circuit for `ms`. */
  add(deliveryId: string, suspensions: Suspensions, circuit: string, ms: number): void {
    const until = this.#core.clock.monotonic() + ms;
    setBounded(this.#deferrals, deliveryId, { suspensions, circuit, until }, MAX_TARGETS);
  }

  /** Starts a check in the background if one is due. */
  checkIfDue(): void {
    if (this.#deferrals.size === 0 || !this.#cooldown.isOver) return;
    const checking = this.#cooldown.run(() => this.#check())
      // The claim loop reports outages.
      .catch((error) => log.debug("could not check deferred deliveries ({error})", { error: errorType(error) }));
    trackInBackground(this.#core.background, checking);
  }

  async #check(): Promise<void> {
    const { clock, storage } = this.#core;
    const isOver = ({ until }: Deferral): boolean => until - MARGIN_MS <= clock.monotonic();
    for (const [id, deferral] of this.#deferrals) if (isOver(deferral)) this.#deferrals.delete(id);
    for (const unchecked = [...this.#deferrals]; unchecked.length > 0;) {
      const batch = unchecked.splice(0, IDS_PER_QUERY);
      const filter = { deliveryIds: batch.map(([id]) => id), includeScheduled: true, limit: batch.length };
      const waiting = new Set(
        (await storage.queries(deliveryPageQueries).retryable(filter, clock.now())).map(({ id }) => id),
      );
      const stopped = batch.filter(([id]) => !waiting.has(id));
      if (stopped.length === 0) continue;
      const deliveryIds = stopped.map(([id]) => id);
      const cancelled = await storage.queries(deliveryPageQueries).ended({
        status: "cancelled",
        deliveryIds,
        limit: stopped.length,
      });
      for (const [id, deferral] of stopped) {
        // The delivery may have been deferred again during the queries.
        if (isOver(deferral) || this.#deferrals.get(id) !== deferral) continue;
        this.#deferrals.delete(id);
        // Applications cancel routinely, and that does not lift the wait that the destination asked for.
        if (cancelled.some((row) => row.id === id)) continue;
        deferral.suspensions.endEarly(deferral.circuit);
        this.#onEnded();
      }
    }
  }
}
