import { realSleep } from "../util/clock.ts";
import type { Core } from "../core.ts";
import { errorType, logger } from "../util/log.ts";
import { prune, type Pruned } from "../operations/prune.ts";
import { RemovedEventSweeper } from "../operations/removed_events.ts";

const log = logger(["relay"]);

/**
 * Whether an idle relay should prune. The interval counts from the relay's start or the last prune's start, even a
 * failed one, so neither a restart loop nor an overloaded database causes constant pruning.
 */
export function isPruneDue(now: number, lastBeganAt: number, everyMs: number): boolean {
  return now - lastBeganAt >= everyMs;
}

/** How long shutdown waits for the running batch. */
export const STOP_TIMEOUT_MS = 5_000;

/**
 * Prunes in the background. Starts after an empty claim and continues alongside later deliveries, so it neither delays
 * them nor starves under light, steady load.
 */
export class Pruner {
  readonly #core: Core;
  readonly #ended = new AbortController();
  readonly #over = new AbortController();
  readonly #signal: AbortSignal;
  readonly #sweeper: RemovedEventSweeper;
  #lastBeganAt: number;
  #running: Promise<void> | undefined;

  /** Aborting the signal stops pruning after the current batch. */
  constructor(core: Core, signal: AbortSignal) {
    this.#core = core;
    this.#sweeper = new RemovedEventSweeper(core);
    this.#signal = AbortSignal.any([signal, this.#ended.signal]);
    this.#lastBeganAt = core.clock.monotonic();
  }

  /** Called after an empty claim. */
  onIdle(): void {
    const { clock, settings } = this.#core;
    if (!settings.prune || this.#running !== undefined || this.#signal.aborted) return;
    const now = clock.monotonic();
    if (!isPruneDue(now, this.#lastBeganAt, settings.pruneEveryMs)) return;
    this.#lastBeganAt = now;
    this.#running = this.#prune().finally(() => this.#running = undefined);
  }

  /** Stops pruning and waits briefly for the current batch; the database rolls back one that hangs. Never rejects. */
  async end(): Promise<void> {
    this.#ended.abort();
    await Promise.race([this.#running, realSleep(STOP_TIMEOUT_MS, this.#over.signal)]);
    this.#over.abort();
  }

  async #prune(): Promise<void> {
    const { retentionMs, pruneBatchRows, pruneEveryMs } = this.#core.settings;
    let pruned: Pruned = { events: 0, deliveries: 0 };
    try {
      await prune(this.#core, {
        retentionMs,
        batchRows: pruneBatchRows,
        limit: Infinity,
        signal: this.#signal,
        onProgress: ({ done, deliveries }) => pruned = { events: done, deliveries },
      });
      // Searches one page for deliveries without an event, and goes on only while it finds some.
      for (let isFinding = true; isFinding && !this.#signal.aborted;) {
        const { deliveries, hasMore } = await this.#sweeper.prune(retentionMs);
        pruned = { ...pruned, deliveries: pruned.deliveries + deliveries };
        isFinding = hasMore && deliveries > 0;
      }
    } catch (error) {
      if (error === this.#signal.reason) return;
      log.warn("could not prune ({error}); trying again in {wait} ms", { error: errorType(error), wait: pruneEveryMs });
    } finally {
      const { events, deliveries } = pruned;
      if (events + deliveries > 0) {
        log.info("pruned {events} events with {deliveries} deliveries", { events, deliveries });
      }
    }
  }
}
