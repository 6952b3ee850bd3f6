import type { Instant } from "../../../util/instant.ts";
import type { EndedStatus } from "../../contract/states.ts";
import type { Runner } from "../runner.ts";
import { idCursor, validIds } from "../../contract/keys.ts";
import { raw, type Sql, sql } from "../template.ts";
import { eventColumnOf, hasNoLiveLease, isOfReceiver, isOfTarget, isScheduled } from "../fragments.ts";
import { Reader } from "../reader.ts";
import { type ColumnsOf, instant, integer, nullable, text } from "../columns.ts";
import type { Dialect, Page, QueuePosition } from "../dialect.ts";

/** The start of the year 1, which every backend can store. */
const EARLIEST: Instant = -62_135_596_800_000_000n;

/** A page of rows that have ended without success, in the order of (receiver key, id). */
export interface EndedFilter {
  /** The status to list. */
  readonly status: EndedStatus;
  /** Only this receiver. Default: all. Not a list, because no index could return that in page order. */
  readonly receiverKey?: string | undefined;
  /** Only these deliveries. The list may be of any length; an empty one matches nothing. */
  readonly deliveryIds?: readonly string[] | undefined;
  /** Pagination cursor: start after this row. */
  readonly after?: { readonly receiverKey: string; readonly id: string } | undefined;
  /** Maximum number of rows. */
  readonly limit: number;
}

/** A row that ended without success. */
export interface EndedRecord {
  /** The delivery's id, in digits. */
  readonly id: string;
  /** UUID of its event. */
  readonly eventId: string;
  /** The event's name; null when the event was deleted by hand. */
  readonly eventName: string | null;
  /** The receiver that it was owed to. */
  readonly receiverKey: string;
  /** The target of a fan-out; empty without one. */
  readonly target: string;
  /** Attempts recorded. */
  readonly attempts: number;
  /** When it ended. */
  readonly completedAt: Instant;
  /** `Type: message` of the last failure, or null. */
  readonly lastError: string | null;
}

/** An owed row whose last attempt has failed. */
export interface FailedRecord extends Omit<EndedRecord, "completedAt"> {
  /** The time of the next attempt; in the past while that attempt runs. */
  readonly availableAt: Instant;
}

/** Selects a page of failed rows in claim order: (receiver key, available at, id). */
export interface FailedFilter {
  /** Only this receiver. Default: all. */
  readonly receiverKey?: string | undefined;
  /** Pagination cursor: start after this row. */
  readonly after?: Pick<FailedRecord, "receiverKey" | "availableAt" | "id"> | undefined;
  /** Maximum number of rows. */
  readonly limit: number;
}

/** Selects a page of the unleased owed rows that are not due yet, in claim order. */
export interface RetryFilter {
  /** Only this receiver. Default: all. */
  readonly receiverKey?: string | undefined;
  /** Only this fan-out target. */
  readonly target?: string | undefined;
  /** Only these deliveries. An empty list matches nothing. */
  readonly deliveryIds?: readonly string[] | undefined;
  /** Whether rows that `due` or `NotYet` scheduled for later match too. */
  readonly includeScheduled: boolean;
  /** Pagination cursor: start after this row. */
  readonly after?: Pick<RetryableRecord, "receiverKey" | "availableAt" | "id"> | undefined;
  /** Maximum number of rows. */
  readonly limit: number;
}

/** An owed row that waits for its backoff to end, or for its scheduled time. */
export interface RetryableRecord extends Pick<FailedRecord, "id" | "receiverKey" | "availableAt" | "lastError"> {
  /** When it was last claimed or became owed, whichever is later. */
  readonly changedAt: Instant;
}

/** Pages through the deliveries that have ended without success, or wait for a retry. */
export function deliveryPageQueries(runner: Runner) {
  const db = runner.dialect;

  return {
    /** Returns a page of rows that ended without success, using only the index of ended rows. */
    async ended({ status, receiverKey, deliveryIds, after: last, limit }: EndedFilter): Promise<EndedRecord[]> {
      const after = { receiverKey: last?.receiverKey ?? "", id: idCursor(last?.id ?? "0") };
      const pageAmong = (ids: readonly string[]): Sql =>
        sql`
        ${db.unsuccessful({ ids: validIds(ids) })}
          and delivery.status = ${status}
          and ${isOfReceiver("delivery", receiverKey)}
          and (delivery.receiver_key, delivery.id) > (${after.receiverKey}, ${db.rowId(after.id)})
        order by delivery.receiver_key, delivery.id
        limit ${limit}`;
      const page = deliveryIds === undefined
        ? db.endedPage(status, { onlyReceiver: receiverKey, after, limit })
        : pageAmong(deliveryIds);
      return await new Reader(runner, "find ended deliveries", "poll").rows({
        sql: (columns) => sql`select ${columns} from ${page}`,
        columns: { ...summaryColumns(db, "delivery"), completedAt: instant("delivery.completed_at") },
      });
    },

    /** Returns a page of owed rows whose last attempt failed, using only the index of owed rows. */
    async failed(filter: FailedFilter): Promise<FailedRecord[]> {
      const failed = sql`${db.owed} and delivery.status = 'failed'`;
      return await new Reader(runner, "find failed deliveries").rows({
        sql: (columns) => sql`select ${columns} from ${db.queuePage(failed, pageOf(filter))}`,
        columns: { ...summaryColumns(db, "delivery"), availableAt: instant("delivery.available_at") },
      });
    },

    /** Returns a page of the owed rows that are not available yet, and that a retry would therefore start sooner. */
    async retryable(filter: RetryFilter, now?: Instant): Promise<RetryableRecord[]> {
      const { target, deliveryIds, includeScheduled } = filter;
      const owed = deliveryIds
        ? sql`${db.unsuccessful({ ids: validIds(deliveryIds) })} and ${isOwedWithoutIndex("delivery")}`
        : db.owed;
      // The lease check excludes rows that were claimed early, and rows parked with a task backend.
      const waiting = sql`${owed}
      and ${db.queueAt("delivery")} > ${db.clock(now)}
      and ${hasNoLiveLease(db, "delivery", now)}
      and ${isOfTarget("delivery", target)}
      and not ${includeScheduled ? raw("false") : isScheduled(db, "delivery", now)}`;
      return await new Reader(runner, "find deliveries to retry", "byIndexes").rows({
        sql: (columns) => sql`select ${columns} from ${db.queuePage(waiting, pageOf(filter))}`,
        columns: {
          id: text("delivery.id"),
          receiverKey: text("delivery.receiver_key"),
          availableAt: instant("delivery.available_at"),
          changedAt: instant(
            "case when delivery.claimed_at > delivery.owed_since then delivery.claimed_at else delivery.owed_since end",
          ),
          lastError: nullable(text("delivery.last_error")),
        },
      });
    },
  };
}

/**
 * Whether a delivery is owed, written so that it matches no index. For rows that are found by id or event, the planner
 * could otherwise prefer to scan the index of all owed rows.
 */
function isOwedWithoutIndex(delivery: string): Sql {
  return raw(`${delivery}.status in ('pending', 'failed')`);
}

/** The page that a filter asks for. Without a cursor, it starts before every row. */
function pageOf({ receiverKey: onlyReceiver, after, limit }: FailedFilter): Page<QueuePosition> {
  const { receiverKey, availableAt, id } = after ?? { receiverKey: onlyReceiver ?? "", availableAt: EARLIEST, id: "0" };
  return { onlyReceiver, after: { receiverKey, availableAt, id: idCursor(id) }, limit };
}

/** The columns that ended and failed rows share. */
function summaryColumns(db: Dialect, delivery: string): ColumnsOf<Omit<EndedRecord, "completedAt">> {
  return {
    id: text(`${delivery}.id`),
    eventId: text(`${delivery}.event_id`),
    eventName: nullable(text(eventColumnOf(db, delivery, "name"))),
    receiverKey: text(`${delivery}.receiver_key`),
    target: text(`${delivery}.target`),
    attempts: integer(`${delivery}.attempts`),
    lastError: nullable(text(`${delivery}.last_error`)),
  };
}
