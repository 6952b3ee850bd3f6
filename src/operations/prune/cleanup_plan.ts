import type { Core } from "../../core.ts";
import { cleanupQueries, type CleanupStep } from "./cleanup_queries.ts";
import type { Instant } from "../../util/instant.ts";

/** The steps that finish erasures. */
export const ERASURE_STEPS: readonly CleanupStep[] = ["unfinished", "cascading", "unlisted", "finished"];

/** The steps that delete expired rows. */
export const EXPIRY_STEPS: readonly CleanupStep[] = [
  "succeeded",
  "settled",
  "ordinary",
  "own",
  "pruneTargets",
  "pruneCancellations",
  "pruneStranded",
];

/** What decides whether a row has expired. */
interface Expiry {
  /** The shortest default retention that the steps will apply. */
  readonly retentionMs: number;
  readonly now?: Instant | undefined;
}

/**
 * Decides which steps of one cleanup need to run. Most have nothing to do, and one search finds that out for all.
 *
 * A step is skipped only if it was found empty after the last step that ran. That one may have created work for it, or
 * have taken long enough for other processes to do so.
 */
export class CleanupPlan {
  readonly #host: Pick<Core, "storage" | "clock">;
  readonly #steps: readonly CleanupStep[];
  readonly #expiry: Expiry;
  #withWork: readonly CleanupStep[] = [];
  /** True before the first search, and once a step has run since the last one. */
  #isOutdated = true;

  /**
   * @param steps the steps that may be skipped. Any other always runs.
   * @param expiry matters only to `EXPIRY_STEPS`
   */
  constructor(
    host: Pick<Core, "storage" | "clock">,
    steps: readonly CleanupStep[],
    expiry: Expiry = { retentionMs: 0 },
  ) {
    this.#host = host;
    this.#steps = steps;
    this.#expiry = expiry;
  }

  /** Whether to run a step now. */
  async shouldRun(step: CleanupStep): Promise<boolean> {
    const seemsEmpty = (): boolean => this.#steps.includes(step) && !this.#withWork.includes(step);
    if (seemsEmpty() && this.#isOutdated) this.#withWork = await this.#search();
    const willRun = !seemsEmpty();
    this.#isOutdated = willRun;
    return willRun;
  }

  #search(): Promise<readonly CleanupStep[]> {
    const { storage, clock } = this.#host;
    const { retentionMs, now = clock.now() } = this.#expiry;
    return storage.queries(cleanupQueries).stepsWithWork({
      steps: this.#steps,
      retentionMs,
      firstRetainedId: firstRetainedId(retentionMs, now),
      now,
    });
  }
}

/** The lowest id of an event that is within a retention. */
export function firstRetainedId(retentionMs: number, now: Instant | undefined): string {
  const ms = (now === undefined ? Date.now() : Number(now / 1000n)) - retentionMs + 1;
  const hex = Math.min(Math.max(0, Math.floor(ms)), 2 ** 48 - 1).toString(16).padStart(12, "0");
  return `${hex.slice(0, 8)}-${hex.slice(8)}-0000-0000-000000000000`;
}
