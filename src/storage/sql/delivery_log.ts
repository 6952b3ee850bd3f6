import { dateOf, type Instant } from "../../util/instant.ts";
import type { BackendDeliveryLog, DeliverySearch, ListedStatus, StatusCount } from "../delivery_log.ts";
import { idCursor, validIds } from "../shared/keys.ts";
import { OWED } from "../states.ts";
import { byId } from "../shared/claimed.ts";
import { countIf, epochMs, flag, instant, integer, mapped, nullable, text } from "./columns.ts";
import type { Dialect, Phase, SearchPath } from "./dialect.ts";
import { DUE_SINCE, isOfTarget, isScheduled, ofEvent, selected } from "./fragments.ts";
import { Reader } from "./reader.ts";
import type { Runner } from "./runner.ts";
import { raw, type Sql, sql, when } from "./template.ts";

const WHAT = "search deliveries";

const UNFINISHED: ListedStatus[] = ["scheduled", "pending", "claimed", "failed"];
const ENDED = ["dead", "orphaned", "cancelled"] as const;

/** Small, because a common error fills a page from the first batch. */
const FIRST_ERROR_BATCH = 1000;

/**
 * Implements `BackendDeliveryLog`.
 *
 * @param maxErrors how many errors to read at once
 */
export function deliveryLogOn(runner: Runner, maxErrors: () => Promise<number>): BackendDeliveryLog {
  const db = runner.dialect;
  // No index covers an event's key, so that search has to scan.
  const readerOf = (match: DeliverySearch) =>
    new Reader(runner, WHAT, pathOf(match).by === "key" ? "work" : "byIndexes");

  return {
    async list(match, limit, now) {
      const reader = readerOf(match);
      const date = (column: string) => mapped(instant(column), dateOf);
      const read = (isRunning: Sql) =>
        reader.rows({
          id: text("d.id"),
          eventId: text("d.event_id"),
          eventName: nullable(text(ofEvent(db, "name"))),
          key: nullable(text(ofEvent(db, "key"))),
          receiverKey: text("d.receiver_key"),
          target: text("d.target"),
          status: text<ListedStatus>(listedStatus(db, isRunning, now)),
          attempts: integer("d.attempts"),
          maxAttempts: integer("d.max_attempts"),
          lastError: nullable(text("d.last_error")),
          owedSince: date("d.owed_since"),
          availableAt: date("d.available_at"),
          completedAt: nullable(date("d.completed_at")),
          isExpired: flag(sql`d.leased_until <= ${db.clock(now)}`),
        }, matches(db, match, limit, isRunning, now));
      // Any other filter matches a held row under its stored status, so the row shows up as expired.
      const rows = await reader.withRunning(
        { among: leasedAmong(db, match), now },
        read,
        match.statuses?.includes("claimed") ? undefined : (rows) => rows.some(({ isExpired }) => isExpired),
      );
      return rows.map(({ isExpired: _, ...delivery }) => delivery);
    },

    async *errors(match, now) {
      const reader = readerOf(match);
      const dependsOnLeases = match.statuses?.some((status) => status !== "failed" && phaseOf(status) === "owed");
      let { below } = match;
      for (let limit = FIRST_ERROR_BATCH;; limit = await maxErrors()) {
        const read = (isRunning: Sql) =>
          reader.manyRows(
            [text("d.id"), nullable(text("d.last_error"))],
            matches(db, { ...match, below }, limit, isRunning, now),
          );
        const errors = dependsOnLeases
          ? await reader.withRunning({ among: leasedAmong(db, match), now }, read)
          : await read(raw("false"));
        yield errors;
        if (errors.length < limit) return;
        below = errors.map(([id]) => id).reduce((a, b) => byId(a, b) < 0 ? a : b);
      }
    },

    async count(match, maxRows, now) {
      const reader = readerOf(match);
      const counts = {} as Record<ListedStatus, StatusCount>;
      for (const { statuses, rows } of countedRows(db, match, maxRows)) {
        const read = (isRunning: Sql) =>
          reader.rows(
            {
              listed: nullable(text("c.listed")),
              count: integer("count(*)"),
              failed: countIf("c.stored_status = 'failed'"),
              expired: countIf("c.is_expired"),
            },
            sql`from (
              select case when ${conditionOf(db, match, isRunning, now)} then ${listedStatus(db, isRunning, now)} end
                as listed, d.status as stored_status, d.leased_until <= ${db.clock(now)} as is_expired
              from ${rows}) c group by c.listed`,
          );
        const leases = { among: leasedAmong(db, match), now };
        const groups = await reader.withRunning(leases, read, (groups) => groups.some(({ expired }) => expired > 0));
        const isPartial = groups.reduce((sum, { count }) => sum + count, 0) >= maxRows;
        const groupOf = (status: ListedStatus) => groups.find(({ listed }) => listed === status);
        for (const status of statuses) {
          const runningRetries = status === "failed" ? groupOf("claimed")?.failed ?? 0 : 0;
          counts[status] = { count: (groupOf(status)?.count ?? 0) + runningRetries, isPartial };
        }
      }
      return counts;
    },

    identify: (match, limit) =>
      readerOf(match).manyRows(
        [text("d.id"), text("d.event_id"), text("d.receiver_key"), text("d.target")],
        matches(db, match, limit, raw("false")),
      ),

    targets({ receiverKeys, target }, now) {
      const isOwed = sql`d.completed_at is null and not ${isScheduled(db, now)}`;
      const newest = (statuses: string): string => `max(case when d.status in (${statuses}) then d.id end)`;
      const [receiver, name] = [db.bytewise("d.receiver_key"), db.grouped("d.target")];
      const narrow = isOfReceivers(db, receiverKeys);
      const { rows } = db.search({ by: "phase", phases: ["owed", "dead", "orphaned", "cancelled"] }, narrow);
      return new Reader(runner, WHAT).manyRows(
        {
          receiverKey: text(receiver),
          target: text(name.value),
          owed: countIf(isOwed),
          failing: countIf("d.status = 'failed'"),
          scheduled: countIf(sql`d.completed_at is null and ${isScheduled(db, now)}`),
          dead: countIf("d.status = 'dead'"),
          orphaned: countIf("d.status = 'orphaned'"),
          cancelled: countIf("d.status = 'cancelled'"),
          oldestMs: nullable(epochMs(sql`min(case when ${isOwed} then ${DUE_SINCE} end)`)),
          failureId: nullable(text(`coalesce(${newest("'failed'")}, ${newest("'dead', 'orphaned'")})`)),
        },
        sql`from ${rows} and ${narrow} and d.target <> '' and ${isOfTarget(target)} group by ${receiver}, ${name.key}`,
      );
    },
  };
}

/** The clauses of a search, from `from` on. */
function matches(db: Dialect, match: DeliverySearch, limit: number, isRunning: Sql, now?: Instant): Sql {
  const condition = conditionOf(db, match, isRunning, now);
  const { rows, id } = db.search(pathOf(match), narrowOf(db, match), { condition, limit });
  return sql`from ${rows} and ${condition} order by ${id} desc limit ${limit}`;
}

/** The bounded row sources to count, and the statuses that each covers. Successes must not crowd out rare statuses. */
function countedRows(db: Dialect, match: DeliverySearch, limit: number): { statuses: ListedStatus[]; rows: Sql }[] {
  const path = pathOf(match);
  const { rows, id } = db.search(path, raw("true"), { condition: raw("true"), limit });
  const newest = sql`${rows} order by ${id} desc limit ${limit}`;
  if (path.by !== "scan") return [{ statuses: [...UNFINISHED, "succeeded", ...ENDED], rows: newest }];
  const only = match.receiverKeys?.length === 1 ? match.receiverKeys[0] : undefined;
  return [
    { statuses: UNFINISHED, rows: sql`${db.owed} and ${isOfReceivers(db, match.receiverKeys)} limit ${limit}` },
    { statuses: ["succeeded"], rows: newest },
    ...ENDED.map((status) => ({
      statuses: [status],
      rows: db.endedPage(status, { only, after: { receiverKey: "", id: "0" }, limit }),
    })),
  ];
}

function narrowOf(db: Dialect, { below, receiverKeys }: DeliverySearch): Sql {
  return sql`${when(below, (id) => sql`d.id < ${db.rowId(idCursor(id))}`)} and ${isOfReceivers(db, receiverKeys)}`;
}

function conditionOf(db: Dialect, match: DeliverySearch, isRunning: Sql, now?: Instant): Sql {
  const { statuses, target, key, eventId, errorLike, since, until } = match;
  const at = raw("coalesce(d.completed_at, d.owed_since)");
  const hasStatus = (list: readonly ListedStatus[]): Sql =>
    sql`(${db.among(listedStatus(db, isRunning, now), list)} or ${
      raw(list.includes("failed") ? "d.status = 'failed'" : "false")
    })`;
  return sql`${narrowOf(db, match)} and ${isOfTarget(target)}
    and ${when(errorLike, (pattern) => db.likeIgnoringCase("d.last_error", pattern))}
    and ${when(since, (time) => sql`${at} >= ${db.opaque(time)}`)}
    and ${when(until, (time) => sql`${at} < ${db.opaque(time)}`)}
    and ${when(statuses, hasStatus)} and ${when(eventId, (id) => sql`d.event_id = ${db.uuid(id)}`)}
    and ${when(pathOf(match).by === "key" ? undefined : key, (key) => sql`${ofEvent(db, "key")} = ${key}`)}`;
}

/** The first condition is constant for a table of successes, so the planner decides once whether to read it. */
function listedStatus(db: Dialect, isRunning: Sql, now?: Instant): Sql {
  return sql`(case when d.status = 'succeeded' or d.completed_at is not null then d.status when ${isRunning} then 'claimed'
    when d.status = 'pending' and d.due_at > ${db.clock(now)} then 'scheduled' else d.status end)`;
}

/** A row source that includes the search's leased rows. */
function leasedAmong(db: Dialect, { receiverKeys, target, eventId, ids }: DeliverySearch): Sql {
  return selected(db, { receiverKeys, target, deliveryIds: ids, eventIds: eventId ? [eventId] : undefined });
}

/** Omits keys that no row can have, which Postgres would reject. */
function isOfReceivers(db: Dialect, keys: readonly string[] | undefined): Sql {
  const storable = keys?.filter((key) => !key.includes("\0") && key.isWellFormed());
  return when(storable, (list) => db.among("d.receiver_key", list));
}

/** Chooses the most selective filter that has an index. */
function pathOf({ ids, eventId, key, statuses }: DeliverySearch): SearchPath {
  if (ids !== undefined) return { by: "ids", ids: validIds(ids) };
  if (eventId !== undefined) return { by: "event", eventId };
  if (key !== undefined) return { by: "key", key };
  if (statuses === undefined || statuses.includes("succeeded")) return { by: "scan" };
  return { by: "phase", phases: statuses.map(phaseOf) as Phase[] };
}

function phaseOf(status: ListedStatus): string {
  return status === "scheduled" || OWED.includes(status) ? "owed" : status;
}
