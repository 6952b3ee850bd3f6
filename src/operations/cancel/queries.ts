import type { Instant } from "../../util/instant.ts";
import type { Runner } from "../../storage/sql/runner.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import { Reader } from "../../storage/sql/reader.ts";
import { candidatesOfKey } from "./key_search.ts";
import { joined, raw, type Sql, sql, when } from "../../storage/sql/template.ts";
import { CANCELLABLE_STATUSES, cancelReasonOf } from "../../storage/sql/cancellation.ts";
import { hasNoLiveLease, matchingDeliveries } from "../../storage/sql/fragments.ts";
import { idCursor } from "../../storage/contract/keys.ts";
import { text } from "../../storage/sql/columns.ts";

const REQUESTS_PER_DELETE = 500;

/** Selects rows to cancel. Name at least a receiver, target, event or delivery. An empty list matches nothing. */
export interface CancelFilter {
  /** Only these receivers. */
  readonly receiverKeys?: readonly string[] | undefined;
  /** Only this fan-out target. */
  readonly target?: string | undefined;
  /** Only these events. The list may be of any length. */
  readonly eventIds?: readonly string[] | undefined;
  /** Only events with this name. */
  readonly eventName?: string | undefined;
  /** Only events with this key. */
  readonly eventKey?: string | undefined;
  /** Only these deliveries. The list may be of any length. */
  readonly deliveryIds?: readonly string[] | undefined;
  /** Only rows that have been owed since this time or earlier, and were not requeued or replayed after it. */
  readonly owedAt?: Instant | undefined;
  /** Pagination cursor: start after this delivery id. */
  readonly after?: string | undefined;
  /** Maximum number of rows, ordered by id. */
  readonly limit: number;
}

/** Finds the deliveries to cancel, and the requests to cancel that are no longer needed. */
export function cancelQueries(runner: Runner) {
  const db = runner.dialect;

  return {
    /**
     * Returns, in order, the ids that `cancel` would accept unless they end in the meantime. One read
     * serves many `cancel` batches, which avoids rescanning the remaining rows for each.
     */
    async cancellable(filter: CancelFilter, now?: Instant, within?: StorageTransaction): Promise<string[]> {
      const { eventKey: key } = filter;
      const reader = new Reader(runner, "find deliveries to cancel", "work", within);
      const listsIds = filter.eventIds !== undefined || filter.deliveryIds !== undefined;
      const ofKey = key === undefined || listsIds
        ? undefined
        : await candidatesOfKey(reader, db, key, filter.receiverKeys);
      const cancelReason = raw(cancelReasonOf(db.table("cancellations").constantText(), "delivery.id"));
      const ownIds = within === undefined ? [] : runner.writes.acknowledgedIn(within).map(({ id }) => db.rowId(id));
      const isOwn = ownIds.length === 0 ? raw("false") : sql`delivery.id in (${joined(ownIds, ", ")})`;
      const selectAmong = (source: Sql): Sql =>
        sql`
        select delivery.id
        from ${matchingDeliveries(db, filter, db.unsuccessful, source)}
          and delivery.status in ${raw(CANCELLABLE_STATUSES)}
          and (${hasNoLiveLease(db, "delivery", now)} or ${cancelReason} is null)
          and not (${isOwn})
          and ${when(filter.after, (id) => sql`delivery.id > ${db.rowId(idCursor(id))}`)}
          and ${when(filter.owedAt, (at) => sql`delivery.owed_since <= ${at}`)}`;
      const first = selectAmong(ofKey?.source ?? db.owed);
      const matching = listsIds || ofKey?.includesEnded
        ? first
        : sql`${first} union all ${db.perReceiver("deadOrOrphaned", selectAmong)}`;
      const deliveries = await reader.rows({
        sql: (columns) => sql`select ${columns} from (${matching}) matching order by matching.id limit ${filter.limit}`,
        columns: { id: text("matching.id") },
      });
      return deliveries.map(({ id }) => id);
    },

    /**
     * Deletes the requests to cancel deliveries that have since succeeded, been cancelled or been deleted.
     *
     * A dead or orphaned delivery keeps its request, which stops it if it is requeued.
     */
    async pruneCancellations(): Promise<void> {
      const deliveries = db.table("deliveries");
      const reader = new Reader(runner, "find old requests to cancel");
      for (let hasMore = true; hasMore;) {
        const requests = await reader.rows({
          sql: (columns) =>
            sql`
            select ${columns}
            from ${db.table("cancellations")} request
            where coalesce(
              (select delivery.status from ${deliveries} delivery where delivery.id = request.delivery_id), ''
            ) not in ${raw(CANCELLABLE_STATUSES)}
            limit ${REQUESTS_PER_DELETE}`,
          columns: { deliveryId: text("request.delivery_id"), requestId: text("request.request_id") },
        });
        if (requests.length === 0) return;
        await runner.writes.deleteCancellations(
          requests.map((row) => row.deliveryId),
          requests.map((row) => row.requestId),
        );
        hasMore = requests.length === REQUESTS_PER_DELETE;
      }
    },
  };
}
