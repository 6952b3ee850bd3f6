/** Turns a `DeliverySearch` into SQL. All of it is for `Dialect`'s row sources, which call their rows `delivery`. */
import { idCursor, validIds } from "../../storage/contract/keys.ts";
import { OWED, type Status } from "../../storage/contract/states.ts";
import type { Dialect, Phase, SearchPath } from "../../storage/sql/dialect.ts";
import { eventColumnOf, isOfTarget, matchingDeliveries } from "../../storage/sql/fragments.ts";
import type { Now } from "../../storage/sql/backend_queries/query.ts";
import { raw, type Sql, sql, when } from "../../storage/sql/template.ts";
import type { Instant } from "../../util/instant.ts";

/** What a delivery's listed status depends on, besides its row. */
export interface StatusInputs {
  /** The condition from `Reader.withRunning`. */
  readonly isRunning: Sql;
  readonly now: Now;
}

/** Stands in for `isRunning` in a read whose result does not depend on it. */
export const IGNORE_LEASES: Sql = raw("false");

/** Chooses the filter that is likely to leave the fewest candidates. */
export function pathOf({ ids, eventId, key, statuses, receiverKeys }: DeliverySearch): SearchPath {
  if (ids !== undefined) return { by: "ids", ids: validIds(ids) };
  if (eventId !== undefined) return { by: "event", eventId };
  if (key !== undefined) return { by: "key", key };
  if (statuses === undefined || statuses.includes("succeeded")) return { by: "scan" };
  const phases = new Set(statuses.map((status) => isOwedStatus(status) ? "owed" : status as Phase));
  return { by: "phase", phases: [...phases], receiverKeys: storableKeys(receiverKeys) };
}

/** Whether a delivery in this status has yet to end. */
export function isOwedStatus(status: ListedStatus): boolean {
  return status === "scheduled" || OWED.includes(status);
}

/**
 * The `sql` of a read that selects the `limit` matches with the highest ids.
 *
 * @param lowestId makes the read walk the primary key down to this id, instead of taking the search's path. Only
 * for a path by phase, because Postgres keeps its successes in another table.
 */
export function selectNewest(
  db: Dialect,
  match: DeliverySearch,
  limit: number,
  inputs: StatusInputs,
  lowestId?: string,
): (columns: Sql) => Sql {
  const condition = sql`${isMatch(db, match, inputs)} and ${
    when(lowestId, (id) => sql`delivery.id >= ${db.rowId(id)}`)
  }`;
  const { source, id } = lowestId === undefined
    ? db.search(pathOf(match), earlyFilterOf(db, match), { condition, limit })
    : { source: db.inKeyOrder("deliveries", "delivery"), id: raw("delivery.id") };
  return (columns) =>
    sql`
      select ${columns}
      from ${source}
        and ${condition}
      order by ${id} desc
      limit ${limit}`;
}

/** Whether a delivery on the search's path meets its other filters. */
export function isMatch(db: Dialect, match: DeliverySearch, inputs: StatusInputs): Sql {
  const { statuses, target, eventId, errorLike, since, until } = match;
  const changedAt = raw("coalesce(delivery.completed_at, delivery.owed_since)");
  const keyToCheck = pathOf(match).by === "key" ? undefined : match.key;
  return sql`${earlyFilterOf(db, match)}
    and ${isOfTarget("delivery", target)}
    and ${when(errorLike, (pattern) => db.likeIgnoringCase("delivery.last_error", pattern))}
    and ${when(since, (time) => sql`${changedAt} >= ${db.opaque(time)}`)}
    and ${when(until, (time) => sql`${changedAt} < ${db.opaque(time)}`)}
    and ${when(statuses, (wanted) => hasStatus(db, wanted, inputs))}
    and ${when(eventId, (id) => sql`delivery.event_id = ${db.uuid(id)}`)}
    and ${when(keyToCheck, (key) => sql`${eventColumnOf(db, "delivery", "key")} = ${key}`)}`;
}

/** The filters that need only the id and the receiver, which a backend can check in an index. */
function earlyFilterOf(db: Dialect, { below, receiverKeys }: DeliverySearch): Sql {
  return sql`${when(below, (id) => sql`delivery.id < ${db.rowId(idCursor(id))}`)}
    and ${isOfReceivers(db, receiverKeys)}`;
}

/** A retry that is running is listed as `claimed`, but a search for `failed` finds it too. */
function hasStatus(db: Dialect, wanted: readonly ListedStatus[], inputs: StatusInputs): Sql {
  const isWantedRetry = raw(wanted.includes("failed") ? "delivery.status = 'failed'" : "false");
  return sql`(${db.isOneOf(listedStatus(db, inputs), wanted)} or ${isWantedRetry})`;
}

/**
 * A delivery's `ListedStatus`. The test for 'succeeded' looks redundant, but it makes the result a constant for
 * Postgres's table of successes. A search by status then decides once whether to read that table, instead of per row.
 */
export function listedStatus(db: Dialect, { isRunning, now }: StatusInputs): Sql {
  return sql`(case
    when delivery.status = 'succeeded' or delivery.completed_at is not null then delivery.status
    when ${isRunning} then 'claimed'
    when delivery.status = 'pending' and delivery.due_at > ${db.clock(now)} then 'scheduled'
    else delivery.status
  end)`;
}

/** A row source that includes every leased delivery that the search could match, for `Reader.withRunning`. */
export function leaseCandidates(db: Dialect, { receiverKeys, target, eventId, ids }: DeliverySearch): Sql {
  return matchingDeliveries(db, { receiverKeys, target, deliveryIds: ids, eventIds: eventId ? [eventId] : undefined });
}

/** Whether a delivery is for one of these receivers, if given. */
export function isOfReceivers(db: Dialect, keys: readonly string[] | undefined): Sql {
  return when(storableKeys(keys), (list) => db.isOneOf("delivery.receiver_key", list));
}

/** Drops the receiver keys that no row can have, and that Postgres rejects. */
export function storableKeys(keys: readonly string[] | undefined): string[] | undefined {
  return keys?.filter((key) => !key.includes("\0") && key.isWellFormed());
}

/** A delivery's status in a list. `scheduled` is a pending delivery whose due time is in the future. */
export type ListedStatus = Status | "scheduled";

/** Filters on deliveries. All must match. */
export interface DeliverySearch {
  /** Only these statuses. `failed` also matches a retry that is running. */
  readonly statuses?: readonly ListedStatus[] | undefined;
  /** Only these receivers. */
  readonly receiverKeys?: readonly string[] | undefined;
  /** Only this target. */
  readonly target?: string | undefined;
  /** Only deliveries of events with this key. */
  readonly key?: string | undefined;
  /** Only deliveries of this event. */
  readonly eventId?: string | undefined;
  /** Only these deliveries. */
  readonly ids?: readonly string[] | undefined;
  /** Only ids below this one. */
  readonly below?: string | undefined;
  /** A LIKE pattern in lowercase ASCII for the last error, whose case is ignored. A backslash escapes. */
  readonly errorLike?: string | undefined;
  /** Only deliveries that were settled at or after this time, or that are owed and became so at or after it. */
  readonly since?: Instant | undefined;
  /** Like `since`, but before this time. */
  readonly until?: Instant | undefined;
}
