/** Deletes stranded deliveries, whose event was deleted by hand. */
import { instant, text } from "../../sql/columns.ts";
import { ERASURE_ROWS, type StrandedDeliveryQueries } from "../../sql/backend_queries/erasure.ts";
import type { MysqlTables } from "../identifiers.ts";
import type { MysqlQueries } from "../session.ts";
import { clock, escapedSql, micros } from "../escaped_sql.ts";
import { lockFirst } from "./fragments/index_search.ts";
import { deleteIds, idsOf } from "./fragments/rows.ts";
import { rememberSuccesses } from "./successes.ts";

/** Implements `StrandedDeliveryQueries`. */
export function strandedStatements(tables: MysqlTables): MysqlQueries<StrandedDeliveryQueries> {
  const { deliveries } = tables;
  return {
    /**
     * Deletes a batch of expired deliveries of deleted events. Skips locked rows. First saves
     * when each receiver last succeeded, which would be lost with its deliveries.
     */
    pruneStranded: (session, { eventIds, retentionMs, now }) =>
      session.atomically(async (tx) => {
        const expired = await lockFirst(tx, {
          table: deliveries,
          alias: "delivery",
          index: "event",
          where: escapedSql`delivery.event_id in (${eventIds})
            and delivery.completed_at < ${clock(now)} - ${micros(retentionMs)}`,
          orderBy: "delivery.event_id",
          limit: ERASURE_ROWS,
          columns: {
            id: text("delivery.id"),
            status: text("delivery.status"),
            receiverKey: text("delivery.receiver_key"),
            completedAt: instant("delivery.completed_at"),
          },
        });
        const successes = expired
          .filter(({ status }) => status === "succeeded")
          .map(({ receiverKey, completedAt }) => ({ receiverKey, succeededAt: completedAt }));
        await rememberSuccesses(tx, tables, successes);
        await deleteIds(tx, deliveries, idsOf(expired));
        return expired;
      }),
  };
}
