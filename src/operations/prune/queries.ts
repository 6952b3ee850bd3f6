/**
 * Finds and deletes events whose retention has ended, with their deliveries.
 *
 * A prune makes a pass for each retention rule (`PruneRule`). Each batch scans the next `maxEvents` events of its rule,
 * and deletes at most `maxRows` rows, so that its transaction stays short. An event with 3 deliveries counts as 4 rows.
 * An event that alone exceeds `maxRows` loses its deliveries over several batches, and is deleted with the last.
 */
import type { Dialect, PruneRule, RetentionBounds } from "../../storage/sql/dialect.ts";
import { cutoffOf, isPrunable, type KeptDeliveries, type Retention, ruleApplies } from "./retention.ts";
import type { Runner } from "../../storage/sql/runner.ts";
import type { Instant } from "../../util/instant.ts";
import { joined, raw, type Sql, sql } from "../../storage/sql/template.ts";
import { Reader } from "../../storage/sql/reader.ts";
import { integer, nullable, text } from "../../storage/sql/columns.ts";
import type { DeletedRows } from "../../storage/sql/backend_queries/writes.ts";

const RULES: readonly PruneRule[] = ["succeeded", "settled", "own", "ordinary"];

/** One batch of a prune. */
export interface PruneRequest extends KeptDeliveries {
  /** The retention rule to apply. */
  readonly rule: PruneRule;
  /** The default retention, in milliseconds. */
  readonly retentionMs: number;
  /** Maximum rows (deliveries plus events) to delete in this transaction. */
  readonly maxRows: number;
  /** Maximum events to scan, including those that are kept. */
  readonly maxEvents: number;
  /** Keeps the events for which this returns false. */
  readonly only?: ((eventId: string, eventName: string) => boolean) | undefined;
  /** The previous batch's `next`. Default: start at the oldest event. */
  readonly after?: string | undefined;
}

/** An event scanned by a prune batch. */
export interface PruneCandidate {
  /** The event's id. */
  readonly id: string;
  /** The event's name. */
  readonly name: string;
  /** Its cursor in the scan order. Cursors are stored, and shared with other releases, so their format must not change. */
  readonly cursor: string;
  /** Its number of deliveries, which may be capped once it reaches `maxRows`, or null if it must be kept. */
  readonly deliveries: number | null;
}

/** What a batch deleted. */
export interface PruneBatch {
  /** Events deleted. */
  readonly events: number;
  /** Deliveries deleted. Includes those of an event that remains, because it has too many for one batch. */
  readonly deliveries: number;
  /** Cursor for the next batch, or null when the scan is complete. */
  readonly next: string | null;
}

/** What a batch will delete, subject to a recheck once the events are locked. */
export interface Choice {
  /** The events' ids. */
  readonly ids: readonly string[];
  /** Null to delete whole events. Otherwise, how many deliveries to delete of one oversized event, which is kept. */
  readonly part: number | null;
  /** Cursor for the next batch, or null after the last candidate. */
  readonly next: string | null;
  /** The cursor to use if nothing was deleted, so that the scan always advances. */
  readonly nextIfNoneDeleted: string | null;
}

/** The queries of a prune. */
export function pruneQueries(runner: Runner) {
  const db = runner.dialect;

  /**
   * Returns the events that a `prune` batch would scan. Its work is bounded: events that must be kept count toward
   * `maxEvents` too, and it counts at most `maxRows` of an event's deliveries in each table.
   */
  async function candidates(request: PruneRequest, now?: Instant): Promise<PruneCandidate[]> {
    const { rule, after, maxEvents, maxRows } = request;
    const settings = { ...request, now };
    const scan = db.retentionScan(rule, { now, cutoff: cutoffOf(db, settings), after: positionOf(after) });
    const eventId = sql`event.id`;
    const scanned = await new Reader(runner, "find events to prune", "byIndexes").rows({
      sql: (columns) =>
        sql`
          select ${columns}
          from ${scan.source}
            and ${ruleApplies(db, rule, settings)}
          order by ${scan.order}
          limit ${maxEvents}`,
      columns: {
        id: text(eventId),
        // A lookup of its own, so that the scan needs only the index.
        name: text(sql`(select named.name from ${db.table("events")} named where named.id = event.id)`),
        time: nullable(text(scan.time ?? "null")),
        row: text(scan.row),
        deliveries: nullable(integer(sql`case
          when ${isPrunable(db, rule, eventId, settings)} then ${deliveryCount(db, eventId, maxRows)}
        end`)),
      },
    });
    return scanned.map(({ time, row, ...event }) => ({ ...event, cursor: time === null ? row : `${time} ${row}` }));
  }

  /** Deletes as many of the candidates as fit in a batch, if they are still prunable. */
  async function deleteAmong(
    scanned: readonly PruneCandidate[],
    request: PruneRequest,
    now?: Instant,
  ): Promise<PruneBatch> {
    const { ids, part, next, nextIfNoneDeleted } = choose(scanned, request);
    if (ids.length === 0) return { events: 0, deliveries: 0, next };
    const { events, deliveries } = await runner.writes.deleteEvents({
      ids,
      part,
      maxRows: request.maxRows,
      isDeletable: (eventId) => isPrunable(db, request.rule, eventId, { ...request, now }),
    });
    return { events, deliveries, next: events + deliveries > 0 ? next : nextIfNoneDeleted };
  }

  return {
    candidates,
    deleteAmong,

    /**
     * Prunes one batch in one transaction: selects candidates, locks them in id order, rechecks them, records each
     * receiver's latest success, and deletes. An event larger than a batch loses its deliveries over several batches and
     * is deleted with the last. Locked or reopened candidates wait for the next pass. The cursor advances whenever a
     * batch deletes nothing, so a pass always terminates. Under `own` and `ordinary`, an event stays for seven days, or
     * its retention if that is shorter, after one of its deliveries became dead or orphaned, or was dismissed.
     */
    async prune(request: PruneRequest, now?: Instant): Promise<PruneBatch> {
      return await deleteAmong(await candidates(request, now), request, now);
    },

    /** Counts what the four rules would delete, up to `limit` events. An event that matches several counts once. */
    async countPrunable(
      policy: Pick<Retention, "retentionMs"> & KeptDeliveries,
      limit: number | null,
      now?: Instant,
    ): Promise<DeletedRows> {
      const settings = { ...policy, now };
      const eventsOfEachRule = RULES.map((rule) =>
        sql`
          select id from (
            select event.id
            from ${db.retentionScan(rule, { now, cutoff: cutoffOf(db, settings) }).source}
              and ${ruleApplies(db, rule, settings)}
              and ${isPrunable(db, rule, sql`event.id`, settings)}
            ${limitClause(limit)}
          ) of_rule`
      );
      const [counts] = await new Reader(runner, "count events to prune", "byIndexes").rows({
        sql: (columns) =>
          sql`select ${columns} from (${joined(eventsOfEachRule, " union ")} ${limitClause(limit)}) prunable`,
        columns: {
          events: integer("count(*)"),
          deliveries: integer(sql`coalesce(sum(${deliveryCount(db, sql`prunable.id`, null)}), 0)`),
        },
      });
      return counts!;
    },

    /**
     * Deletes targets' limit records that have expired and have no holder. Also deletes targets' ended pauses, unless a
     * row that waited during the pause is still owed. Returns how many it deleted; call it again until that is 0.
     */
    pruneTargets(now?: Instant): Promise<number> {
      return runner.writes.pruneTargets(now);
    },
  };
}

/** The queries of a prune. */
export type PruneQueries = ReturnType<typeof pruneQueries>;

/** Selects, in order, as many candidates as fit in a batch. */
export function choose(
  candidates: readonly PruneCandidate[],
  { rule, maxRows, maxEvents, only, after }: Omit<PruneRequest, "retentionMs">,
): Choice {
  // A scan that found fewer than `maxEvents` has reached the end.
  const cursorAfter = (index: number): string | null =>
    index === candidates.length - 1 && candidates.length < maxEvents ? null : candidates[index]!.cursor;
  const ids: string[] = [];
  let remaining = maxRows;
  for (const [index, { id, name, deliveries }] of candidates.entries()) {
    if (deliveries === null || only?.(id, name) === false) continue;
    const rows = deliveries + 1;
    if (rows <= remaining) {
      ids.push(id);
      remaining -= rows;
      continue;
    }
    const cursorBefore = index === 0 ? after ?? "" : candidates[index - 1]!.cursor;
    // An oversized event gets its own batch. Its mark then sorts it first under the `own` rule, so that rule's scan
    // starts over, and revisits it until it fits.
    if (ids.length === 0) {
      return {
        ids: [id],
        part: maxRows,
        next: rule === "own" ? "" : cursorBefore,
        nextIfNoneDeleted: cursorAfter(index),
      };
    }
    return { ids, part: null, next: cursorBefore, nextIfNoneDeleted: cursorBefore };
  }
  const next = candidates.length === 0 ? null : cursorAfter(candidates.length - 1);
  return { ids, part: null, next, nextIfNoneDeleted: next };
}

/** Reads a candidate's cursor. An empty one stands for the start. */
function positionOf(cursor: string | undefined): RetentionBounds["after"] {
  if (!cursor) return undefined;
  const [first, second] = cursor.split(" ") as [string, string?];
  return second === undefined ? { time: 0n, row: first } : { time: BigInt(first), row: second };
}

/** The number of an event's deliveries. `limit` applies to each table. */
function deliveryCount(db: Dialect, eventId: Sql, limit: number | null): Sql {
  const counts = db.deliveryTables.map(({ byEvent }) =>
    sql`(
      select count(*) from (select 1 from ${byEvent} where delivery.event_id = ${eventId} ${
      limitClause(limit)
    }) of_event
    )`
  );
  return joined(counts, " + ");
}

/** A literal, because a limit may exceed the 32 bits of a parameter. */
function limitClause(limit: number | null): Sql {
  return raw(limit === null ? "" : `limit ${BigInt(limit)}`);
}
