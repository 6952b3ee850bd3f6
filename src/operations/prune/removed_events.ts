import type { Instant } from "../../util/instant.ts";
import { errorType, logger } from "../../util/log.ts";
import { type CleanupPlan, firstRetainedId } from "./cleanup_plan.ts";
import { type ErasureHost, ErasureRun } from "../erase/erasure_run.ts";
import type { PrunePolicy } from "./prune_policy.ts";
import { BATCH_ROWS } from "../shared/filters.ts";
import { erasureQueries } from "../erase/queries.ts";
import { strandedQueries } from "./stranded_queries.ts";

const log = logger(["relay"]);

interface PruneStrandedOptions {
  readonly now?: Instant | undefined;
  readonly dryRun?: boolean;
  readonly after?: string | null;
}

/** Cleans up after events that were erased or deleted by hand. Each search continues where the last call stopped. */
export class RemovedEventSweeper {
  readonly #core: ErasureHost;
  readonly #erasedCursors: Record<"unlisted" | "finished", string | null> = { unlisted: null, finished: null };
  #unblockCursor: string | null = null;
  #pruneCursor: string | null = null;
  #failure: string | undefined;

  constructor(core: ErasureHost) {
    this.#core = core;
  }

  /**
   * Finishes the erasures that were interrupted or found rows in use. Then erases messages that were stored after their
   * event was erased.
   *
   * @param scan how many of the erased events to check for such messages
   * @throws the signal's reason when it aborts
   */
  async finishErasures(plan: CleanupPlan, scan: "page" | "all", signal: AbortSignal | undefined): Promise<void> {
    const { storage, clock } = this.#core;
    signal?.throwIfAborted();
    const run = new ErasureRun(this.#core, { signal });
    if (await plan.shouldRun("unfinished")) {
      for await (const page of run.pagesOf("unfinished")) await run.finishUnreported(await run.eraseRows(page));
    }
    if (await plan.shouldRun("cascading")) {
      const cascade = new ErasureRun(this.#core, { signal, includeCaused: true });
      for await (const page of cascade.pagesOf("cascading")) {
        await cascade.eraseEvents(page);
        await cascade.finish();
      }
    }
    for (const state of ["unlisted", "finished"] as const) {
      do {
        signal?.throwIfAborted();
        const page = await plan.shouldRun(state)
          ? await storage.queries(erasureQueries).erasedEvents(
            state,
            this.#erasedCursors[state],
            BATCH_ROWS,
            clock.now(),
          )
          : [];
        if (page.length > 0) await run.eraseMessagesOf(page);
        if (state === "unlisted") await run.finishUnreported(page);
        this.#erasedCursors[state] = page[BATCH_ROWS - 1] ?? null;
      } while (scan === "all" && this.#erasedCursors[state] !== null);
    }
  }

  /** Whether a scan of the erased events has more pages. */
  get hasUnchecked(): boolean {
    return Object.values(this.#erasedCursors).some((after) => after !== null);
  }

  /** Runs cleanup that the caller does not depend on. A failure only warns, and not again while it persists. */
  async attempt(work: () => Promise<void>, signal: AbortSignal | undefined): Promise<void> {
    try {
      signal?.throwIfAborted();
      await work();
      this.#failure = undefined;
    } catch (thrown) {
      const error = errorType(thrown);
      if (signal?.aborted || error === this.#failure) return;
      this.#failure = error;
      log.warn("could not clean up after erased or deleted events ({error})", { error });
    }
  }

  /**
   * Cancels a page of ordered deliveries whose events were deleted by hand. They would otherwise hold up their ordering
   * keys, and a dead one would never be cleaned up by a claim.
   */
  async unblockKeys(plan: CleanupPlan): Promise<{ hasMore: boolean }> {
    const stranded = await plan.shouldRun("cancelStranded") ? await this.#ifSeesAllEvents() : undefined;
    const { deliveries = 0, next = null } = await stranded?.cancel(this.#unblockCursor, this.#core.clock.now()) ?? {};
    this.#unblockCursor = next;
    if (deliveries > 0) {
      log.warn("cancelled {deliveries} ordered deliveries whose events were deleted by hand", { deliveries });
      this.#core.wake?.();
    }
    return { hasMore: next !== null };
  }

  /**
   * Deletes or counts a page of the deliveries that have no event and ended longer ago than any application keeps
   * events. The page follows `after`, by default where the last call stopped.
   */
  async prune(
    plan: CleanupPlan,
    policy: PrunePolicy,
    { now = this.#core.clock.now(), dryRun = false, after = this.#pruneCursor }: PruneStrandedOptions = {},
  ): Promise<{ deliveries: number; next: string | null }> {
    const retentionMs = policy.longerMs.findLast(Number.isFinite) ?? policy.retentionMs;
    const below = firstRetainedId(retentionMs, now);
    const request = { retentionMs, below, after, dryRun };
    const stranded = await plan.shouldRun("pruneStranded") ? await this.#ifSeesAllEvents() : undefined;
    const { deliveries = 0, next = null } = await stranded?.prune(request, now) ?? {};
    this.#pruneCursor = next;
    return { deliveries, next };
  }

  /**
   * The queries for stranded rows, unless row-level security may hide events: a hidden event would be taken for a
   * deleted one.
   */
  async #ifSeesAllEvents(): Promise<ReturnType<typeof strandedQueries> | undefined> {
    const { storage } = this.#core;
    return await storage.mayHideEvents() ? undefined : storage.queries(strandedQueries);
  }
}
