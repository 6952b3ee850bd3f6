/** The reads with which operators search and count deliveries. `delivery_search.ts` builds their conditions. */
import {
  type DeliverySearch,
  IGNORE_LEASES,
  isMatch,
  isOfReceivers,
  isOwedStatus,
  leaseCandidates,
  type ListedStatus,
  listedStatus,
  pathOf,
  selectNewest,
  type StatusInputs,
  storableKeys,
} from "./delivery_search.ts";
import type { Read, Runner } from "../../storage/sql/runner.ts";
import { Reader } from "../../storage/sql/reader.ts";
import { dateOf, type Instant } from "../../util/instant.ts";
import { NewestMatches } from "./newest_matches.ts";
import { raw, type Sql, sql } from "../../storage/sql/template.ts";
import { countIf, epochMs, flag, instant, integer, mapped, nullable, text } from "../../storage/sql/columns.ts";
import { byId } from "../../storage/sql/claimed.ts";
import { dueSince, eventColumnOf, isOfTarget, isScheduled } from "../../storage/sql/fragments.ts";
import type { Dialect } from "../../storage/sql/dialect.ts";

const WHAT = "search deliveries";

const UNFINISHED: ListedStatus[] = ["scheduled", "pending", "claimed", "failed"];

const ENDED = ["dead", "orphaned", "cancelled"] as const;

/** Small, because a search for a common error fills its page from the first batch. */
const FIRST_ERROR_BATCH = 1000;

/** A delivery without its event's payload. */
export interface ListedDelivery {
  /** The delivery's id, in digits. */
  readonly id: string;
  /** Its event's UUID. */
  readonly eventId: string;
  /** The event's name; null if the event was deleted. */
  readonly eventName: string | null;
  /** The event's key; null if it has none or was deleted. */
  readonly key: string | null;
  /** The receiver's key. */
  readonly receiverKey: string;
  /** The target of a fan-out; empty without one. */
  readonly target: string;
  /** `claimed` while it runs, and `failed` while it awaits a retry. */
  readonly status: ListedStatus;
  /** Attempts recorded so far. */
  readonly attempts: number;
  /** Attempts before it is dead. */
  readonly maxAttempts: number;
  /** When it became owed: written, replayed or requeued. */
  readonly owedSince: Date;
  /** When it can next be claimed. Meaningless once settled. */
  readonly availableAt: Date;
  /** When it was settled; null while it is owed. */
  readonly completedAt: Date | null;
  /** `Type: message` of the last failure, or null. A later success keeps it. */
  readonly lastError: string | null;
}

/** A delivery's id and last error. */
export interface DeliveryError {
  readonly id: string;
  readonly error: string | null;
}

/** The number of one target's deliveries that have not succeeded. */
export interface TargetCounts {
  /** The receiver's key. */
  readonly receiverKey: string;
  /** The target's name. */
  readonly target: string;
  /** Unfinished deliveries, except scheduled ones. */
  readonly owed: number;
  /** Unfinished deliveries whose last attempt failed or was deferred, including those being retried. */
  readonly failing: number;
  /** Deliveries whose due time is in the future. */
  readonly scheduled: number;
  /** Dead deliveries. */
  readonly dead: number;
  /** Orphaned deliveries. */
  readonly orphaned: number;
  /** Cancelled deliveries. */
  readonly cancelled: number;
}

/** A target's counts, the age of its backlog, and the delivery whose error to show. */
export interface TargetRecord extends TargetCounts {
  /** Since when its oldest owed delivery has been due, in milliseconds since 1970. */
  readonly oldestMs: number | null;
  /** The id of its newest failing delivery, or else of its newest dead or orphaned one. */
  readonly failureId: string | null;
  /** The id of the newest delivery that was counted. */
  readonly newestId: string | null;
}

/** How many deliveries in one status match a search. */
export interface StatusCount {
  readonly count: number;
  /** Whether there may be more, among rows that were not read. */
  readonly isPartial: boolean;
}

/** Searches deliveries in any status. */
export function deliveryQueries(runner: Runner) {
  const db = runner.dialect;
  // No index covers an event's key, so that search has to scan.
  const readerOf = (match: DeliverySearch): Reader =>
    new Reader(runner, WHAT, pathOf(match).by === "key" ? "work" : "byIndexes");

  return {
    /** Returns the matches with the highest ids, in descending order, from one snapshot. */
    async list(match: DeliverySearch, limit: number, now?: Instant): Promise<ListedDelivery[]> {
      const reader = readerOf(match);
      const rows = await reader.withRunning({
        source: leaseCandidates(db, match),
        now,
        read: (isRunning) =>
          new NewestMatches(reader, db, match).page(
            match.below,
            limit,
            (lowestId) => reader.rows(newestDeliveries(db, match, limit, { isRunning, now }, lowestId)),
          ),
        // A first read for `claimed` would omit the rows with expired leases, so that search always examines them.
        hasExpiredLease: match.statuses?.includes("claimed") ? undefined : (row) => row.hasExpiredLease,
      });
      return rows.map(({ hasExpiredLease: _, ...delivery }) => delivery);
    },

    /**
     * Yields the errors of all matches in batches, each with lower ids than the one before.
     *
     * Each batch continues below the lowest id of the one before.
     */
    async *errors(match: DeliverySearch, now?: Instant): AsyncIterable<readonly DeliveryError[]> {
      const reader = readerOf(match);
      // `failed` matches a delivery whether or not it is running.
      const dependsOnLeases = match.statuses?.some((status) => status !== "failed" && isOwedStatus(status));
      const newest = new NewestMatches(reader, db, match);
      let { below } = match;
      for (let limit = FIRST_ERROR_BATCH;; limit = Math.min(4 * limit, await runner.reads.maxErrors())) {
        const read = (isRunning: Sql): Promise<DeliveryError[]> =>
          newest.page(below, limit, (lowestId) =>
            reader.manyRows({
              sql: selectNewest(db, { ...match, below }, limit, { isRunning, now }, lowestId),
              columns: { id: text("delivery.id"), error: nullable(text("delivery.last_error")) },
            }));
        const batch = dependsOnLeases
          ? await reader.withRunning({ source: leaseCandidates(db, match), now, read })
          : await read(IGNORE_LEASES);
        yield batch;
        if (batch.length < limit) return;
        below = batch.map(({ id }) => id).reduce((lowest, id) => byId(lowest, id) < 0 ? lowest : id);
      }
    },

    /** Counts what `list` would find in each status. Its cost is bounded: no query reads more than `maxRows` rows. */
    async count(
      match: Omit<DeliverySearch, "statuses">,
      maxRows: number,
      now?: Instant,
    ): Promise<Record<ListedStatus, StatusCount>> {
      const reader = readerOf(match);
      const counts = {} as Record<ListedStatus, StatusCount>;
      for (const { statuses, rows } of scansToCount(db, match, maxRows)) {
        const groups = await reader.withRunning({
          source: leaseCandidates(db, match),
          now,
          read: (isRunning) => reader.rows(statusGroups(db, rows, match, { isRunning, now })),
          hasExpiredLease: ({ expiredLeases }) => expiredLeases > 0,
        });
        const isPartial = groups.reduce((scanned, { count }) => scanned + count, 0) >= maxRows;
        const byStatus = new Map(groups.map((group) => [group.status, group]));
        for (const status of statuses) {
          // As in `list`, a running retry is both `claimed` and `failed`.
          const runningRetries = status === "failed" ? byStatus.get("claimed")?.retries ?? 0 : 0;
          counts[status] = { count: (byStatus.get(status)?.count ?? 0) + runningRetries, isPartial };
        }
      }
      return counts;
    },

    /** Like `list`, but returns only the fields that identify each delivery, and the rows in any order. */
    async identify(
      match: Omit<DeliverySearch, "statuses">,
      limit: number,
    ): Promise<Pick<ListedDelivery, "id" | "eventId" | "receiverKey" | "target">[]> {
      return await readerOf(match).manyRows({
        sql: selectNewest(db, match, limit, { isRunning: IGNORE_LEASES, now: undefined }),
        columns: {
          id: text("delivery.id"),
          eventId: text("delivery.event_id"),
          receiverKey: text("delivery.receiver_key"),
          target: text("delivery.target"),
        },
      });
    },

    /** Counts by target, in any order. Reads neither successes nor deliveries without a target. */
    targets(match: Pick<DeliverySearch, "receiverKeys" | "target">, now?: Instant): Promise<TargetRecord[]> {
      const isForLater = isScheduled(db, "delivery", now);
      const isOwedNow = sql`delivery.completed_at is null and not ${isForLater}`;
      const receiver = db.bytewise("delivery.receiver_key");
      const target = db.grouped("delivery.target");
      const hasReceiver = isOfReceivers(db, match.receiverKeys);
      const { source } = db.search(
        { by: "phase", phases: ["owed", ...ENDED], receiverKeys: storableKeys(match.receiverKeys) },
        hasReceiver,
      );
      return new Reader(runner, WHAT).manyRows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${source}
              and ${hasReceiver}
              and delivery.target <> ''
              and ${isOfTarget("delivery", match.target)}
            group by ${receiver}, ${target.key}`,
        columns: {
          receiverKey: text(receiver),
          target: text(target.value),
          owed: countIf(isOwedNow),
          failing: countIf("delivery.status = 'failed'"),
          scheduled: countIf(sql`delivery.completed_at is null and ${isForLater}`),
          dead: countIf("delivery.status = 'dead'"),
          orphaned: countIf("delivery.status = 'orphaned'"),
          cancelled: countIf("delivery.status = 'cancelled'"),
          oldestMs: nullable(epochMs(sql`min(case when ${isOwedNow} then ${dueSince("delivery")} end)`)),
          failureId: nullable(text(`coalesce(
            max(case when delivery.status = 'failed' then delivery.id end),
            max(case when delivery.status in ('dead', 'orphaned') then delivery.id end)
          )`)),
          newestId: nullable(text("max(delivery.id)")),
        },
      });
    },
  };
}

/** The searches of one storage. */
export type DeliveryQueries = ReturnType<typeof deliveryQueries>;

/** Reads the matches with the highest ids, each with its event's name and key. */
function newestDeliveries(
  db: Dialect,
  match: DeliverySearch,
  limit: number,
  inputs: StatusInputs,
  lowestId: string | undefined,
): Read<ListedDelivery & { hasExpiredLease: boolean }> {
  return {
    sql: selectNewest(db, match, limit, inputs, lowestId),
    columns: {
      id: text("delivery.id"),
      eventId: text("delivery.event_id"),
      eventName: nullable(text(eventColumnOf(db, "delivery", "name"))),
      key: nullable(text(eventColumnOf(db, "delivery", "key"))),
      receiverKey: text("delivery.receiver_key"),
      target: text("delivery.target"),
      status: text(listedStatus(db, inputs)),
      attempts: integer("delivery.attempts"),
      maxAttempts: integer("delivery.max_attempts"),
      lastError: nullable(text("delivery.last_error")),
      owedSince: mapped(instant("delivery.owed_since"), dateOf),
      availableAt: mapped(instant("delivery.available_at"), dateOf),
      completedAt: nullable(mapped(instant("delivery.completed_at"), dateOf)),
      hasExpiredLease: flag(sql`delivery.leased_until <= ${db.clock(inputs.now)}`),
    },
  };
}

/** A limited number of deliveries, among which some statuses are counted. */
interface Scan {
  readonly statuses: readonly ListedStatus[];
  /** The text after `from`, including the limit. */
  readonly rows: Sql;
}

/**
 * Plans a count. A search by id, event or key needs one scan. Any other gets a scan for each phase, because successes
 * would use up a shared limit before a rare status was reached.
 */
function scansToCount(db: Dialect, match: DeliverySearch, limit: number): Scan[] {
  const path = pathOf(match);
  const anyRow = raw("true");
  const { source, id } = db.search(path, anyRow, { condition: anyRow, limit });
  const newest = sql`${source} order by ${id} desc limit ${limit}`;
  if (path.by !== "scan") return [{ statuses: [...UNFINISHED, "succeeded", ...ENDED], rows: newest }];
  const onlyReceiver = match.receiverKeys?.length === 1 ? match.receiverKeys[0] : undefined;
  const firstPage = { onlyReceiver, after: { receiverKey: "", id: "0" }, limit };
  return [
    { statuses: UNFINISHED, rows: sql`${db.owed} and ${isOfReceivers(db, match.receiverKeys)} limit ${limit}` },
    { statuses: ["succeeded"], rows: newest },
    ...ENDED.map((status) => ({ statuses: [status], rows: db.endedPage(status, firstPage) })),
  ];
}

/** The deliveries of a scan that have one listed status. */
interface StatusGroup {
  /** Null for the deliveries that do not match the search. */
  readonly status: ListedStatus | null;
  readonly count: number;
  /** How many of them have the stored status `failed`. */
  readonly retries: number;
  readonly expiredLeases: number;
}

/**
 * Counts a scan's rows by status. The search's filters are not in `where`, so that the limit bounds the rows that are
 * read rather than those that match. The total of all groups then tells whether the scan reached its limit.
 */
function statusGroups(db: Dialect, rows: Sql, match: DeliverySearch, inputs: StatusInputs): Read<StatusGroup> {
  return {
    sql: (columns) =>
      sql`
        select ${columns}
        from (
          select
            case when ${isMatch(db, match, inputs)} then ${listedStatus(db, inputs)} end as listed_status,
            delivery.status as stored_status,
            delivery.leased_until <= ${db.clock(inputs.now)} as has_expired_lease
          from ${rows}
        ) scanned
        group by scanned.listed_status`,
    columns: {
      status: nullable(text<ListedStatus>("scanned.listed_status")),
      count: integer("count(*)"),
      retries: countIf("scanned.stored_status = 'failed'"),
      expiredLeases: countIf("scanned.has_expired_lease"),
    },
  };
}
