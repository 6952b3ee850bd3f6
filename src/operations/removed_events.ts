import type { Core } from "../core.ts";
import type { StorageErasure } from "../storage/erasure.ts";
import type { Instant } from "../util/instant.ts";
import { logger } from "../util/log.ts";
import { ErasureRun } from "./erase.ts";
import { BATCH_ROWS } from "./filters.ts";

const log = logger(["relay"]);

/**
 * Cleans up after events that were erased or deleted by hand. Each call processes one page of each search, and
 * continues where the previous one stopped.
 */
export class RemovedEventSweeper {
  readonly #core: Core;
  #unfinished: string | null = null;
  #finished: string | null = null;
  #ordered: string | null = null;
  #expired: string | null = null;

  constructor(core: Core) {
    this.#core = core;
  }

  /** Erases the rows that were in use during an erasure, and messages that were stored after it. */
  async finishErasures(): Promise<{ hasMore: boolean }> {
    const { storage: { operations: { erasure } }, clock } = this.#core;
    if (erasure === undefined) return { hasMore: false };
    const run = new ErasureRun(this.#core, erasure);
    const unfinished = await erasure.erasedEvents("unfinished", this.#unfinished, BATCH_ROWS, clock.now());
    if (unfinished.length > 0) await run.eraseEvents(unfinished);
    this.#unfinished = unfinished[BATCH_ROWS - 1] ?? null;
    if (this.#unfinished !== null) return { hasMore: true };
    const finished = await erasure.erasedEvents("finished", this.#finished, BATCH_ROWS, clock.now());
    if (finished.length > 0) await run.eraseMessagesOf(finished);
    this.#finished = finished[BATCH_ROWS - 1] ?? null;
    return { hasMore: this.#finished !== null };
  }

  /** Cancels ordered deliveries that have no event. No claim reaches a dead one, and one in backoff holds its key. */
  async unblockKeys(): Promise<{ hasMore: boolean }> {
    const erasure = await this.#ifSeesAllEvents();
    const { deliveries = 0, next = null } = await erasure?.cancelStranded(this.#ordered, this.#core.clock.now()) ?? {};
    this.#ordered = next;
    if (deliveries > 0) {
      log.warn("cancelled {deliveries} ordered deliveries whose events were deleted by hand", { deliveries });
      this.#core.wake();
    }
    return { hasMore: next !== null };
  }

  /** Deletes or counts the deliveries that have no event and ended more than `retentionMs` ago. */
  async prune(
    retentionMs: number,
    { now = this.#core.clock.now(), dryRun = false }: { now?: Instant | undefined; dryRun?: boolean } = {},
  ): Promise<{ deliveries: number; hasMore: boolean }> {
    const below = firstIdAt((now === undefined ? Date.now() : Number(now / 1000n)) - retentionMs + 1);
    const request = { retentionMs, below, after: this.#expired, dryRun };
    const erasure = await this.#ifSeesAllEvents();
    const { deliveries = 0, next = null } = await erasure?.pruneStranded(request, now) ?? {};
    this.#expired = next;
    return { deliveries, hasMore: next !== null };
  }

  /** A hidden event would be taken for a deleted one. */
  async #ifSeesAllEvents(): Promise<StorageErasure | undefined> {
    const { erasure } = this.#core.storage.operations;
    return await erasure?.mayHideEvents?.() ? undefined : erasure;
  }
}

/** The lowest event id of a millisecond. */
function firstIdAt(ms: number): string {
  const hex = Math.min(Math.max(0, Math.floor(ms)), 2 ** 48 - 1).toString(16).padStart(12, "0");
  return `${hex.slice(0, 8)}-${hex.slice(8)}-0000-0000-000000000000`;
}
