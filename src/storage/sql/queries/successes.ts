import type { Instant } from "../../../util/instant.ts";
import type { Runner } from "../runner.ts";

/** The latest success of a receiver. */
export interface ReceiverSuccess {
  /** The receiver's key. */
  readonly receiverKey: string;
  /** When it succeeded last. */
  readonly succeededAt: Instant;
}

/** Each receiver's latest success, and the time of the query. */
export interface LastSuccesses {
  /** The database's clock, or the `now` that was passed. */
  readonly now: Instant;
  /** One entry per receiver that has ever succeeded. */
  readonly successes: readonly ReceiverSuccess[];
}

/** Tracks when each receiver last succeeded. */
export function successQueries(runner: Runner) {
  return {
    /**
     * Returns each receiver's latest success, even if it was since pruned or replayed. The cost does not depend on the
     * number of retained successes.
     */
    async lastSuccesses(receiverKeys: readonly string[], now?: Instant): Promise<LastSuccesses> {
      const rows = await runner.on("find the last successes").run("lastSuccesses", { receiverKeys, now });
      const currentTime = rows.find(({ receiverKey }) => receiverKey === null)!.at!;
      const successes = rows.flatMap(({ receiverKey, at }) =>
        receiverKey === null || at === null ? [] : [{ receiverKey, succeededAt: at }]
      );
      return { now: currentTime, successes };
    },

    /** Records a success whose row is not kept. Never moves the recorded time backwards. */
    async rememberSuccess(receiverKey: string, now?: Instant): Promise<void> {
      await runner.on("record the last success").run("rememberSuccess", { receiverKey, now });
    },

    /**
     * Checkpoints every receiver's latest success, so that `lastSuccesses` scans only newer rows on backends without an
     * index for it. Does nothing within a few minutes of the last checkpoint. Skipping it only makes that scan longer.
     */
    rememberSuccesses(now?: Instant): Promise<void> {
      return runner.writes.checkpointSuccesses(now);
    },
  };
}
