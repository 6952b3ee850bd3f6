import type { Runner } from "../storage/sql/runner.ts";
import type { Instant } from "../util/instant.ts";
import { sql } from "../storage/sql/template.ts";

/** Reopens the orphaned deliveries of receivers that have returned. */
export function orphanQueries(runner: Runner) {
  const db = runner.dialect;

  return {
    /**
     * Makes orphaned rows owed again, and returns their number. They keep their attempts, due time and place in the
     * queue; `owed_since` starts again, so that the wait does not count toward `giveUpAfter`.
     */
    reopen(deliveryIds: readonly string[], now?: Instant): Promise<number> {
      return runner.writes.update("reopen orphaned deliveries", {
        table: "deliveries",
        ids: deliveryIds,
        where: sql`delivery.status = 'orphaned'`,
        set: { status: "pending", completed_at: null, owed_since: db.clock(now), last_error: null, claimed_by: null },
        locksEvents: true,
        // If this skipped the rows that another process is reopening, its caller could run later ones of their keys.
        ifLocked: "wait",
      });
    },
  };
}
