import type { Runner } from "../../storage/sql/runner.ts";
import { Reader } from "../../storage/sql/reader.ts";
import type { Instant } from "../../util/instant.ts";
import { sql } from "../../storage/sql/template.ts";
import { epochMs, integer, text } from "../../storage/sql/columns.ts";
import { type DeliveryMatch, matchingDeliveries, statusOf } from "../../storage/sql/fragments.ts";
import type { Status } from "../../storage/contract/states.ts";

/** The reads that several operations need. */
export function sharedQueries(runner: Runner) {
  const db = runner.dialect;
  const reader = new Reader(runner, "read the time", "byIndexes");
  const deliveryReader = new Reader(runner, "count deliveries");

  return {
    /** Reads the database's clock, in milliseconds since 1970. */
    async clock(now?: Instant): Promise<number> {
      const [clock] = await reader.rows({
        sql: (columns) => sql`select ${columns}`,
        columns: { nowMs: epochMs(db.clock(now)) },
      });
      return clock!.nowMs;
    },

    /**
     * Counts deliveries by status, omitting statuses with none.
     *
     * Running ones count as `claimed`.
     */
    async countByStatus(match: DeliveryMatch, now?: Instant): Promise<{ status: Status; count: number }[]> {
      const source = matchingDeliveries(db, match);
      return await deliveryReader.withRunning({
        source,
        now,
        read: (isRunning) =>
          deliveryReader.rows({
            sql: (columns) =>
              sql`
                select ${columns}
                from (select ${statusOf("delivery", isRunning)} as status from ${source}) matching
                group by matching.status
                order by matching.status`,
            columns: { status: text<Status>("matching.status"), count: integer("count(*)") },
          }),
      });
    },
  };
}
