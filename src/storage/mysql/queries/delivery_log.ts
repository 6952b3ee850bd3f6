/** Searches deliveries, and counts them by target. */
import { ERASED_TEXT } from "../../shared/erased.ts";
import type { DeliveryLogQueries, Now } from "../../sql/queries.ts";
import { OWED } from "../../states.ts";
import type { MysqlQueries } from "../session.ts";
import { clock, columns, integers, raw, sql, type SqlText, when } from "../sql.ts";
import type { MysqlTables } from "../tables.ts";
import { jsonRows, numberOrNull } from "./json.ts";

/** When delivery `d` became due. */
export const DUE_SINCE: SqlText = raw("greatest(d.owed_since, coalesce(d.due_at, d.owed_since))");

/** Whether delivery `d` has not succeeded, as a range of the index `queue`. */
export const IS_UNSUCCESSFUL: SqlText = raw("d.phase in ('owed', 'dead', 'orphaned', 'cancelled')");

/**
 * Groups by the target of delivery `d`. Grouping by a long text may compare only its start, and erased targets have no
 * common digest.
 */
export const TARGET_GROUP: SqlText = sql`if(d.target = ${ERASED_TEXT}, 'erased', d.target_digest)`;

/** Implements `DeliveryLogQueries`. */
export function deliveryLogQueries(tables: MysqlTables): MysqlQueries<DeliveryLogQueries> {
  const { events, deliveries } = tables;
  return {
    async listDeliveries(session, ...search) {
      const selected = columns(
        ...["d.id", "d.event_id", "e.name", "e.key", "d.receiver_key", "d.target", statusOf(search[1]), "d.last_error"],
        ...["d.attempts", "d.max_attempts", "d.owed_since div 1000", "d.available_at div 1000"],
        "d.completed_at div 1000",
      );
      const rows = await session.query(
        sql`select ${selected} ${matches(tables, search, sql`left join ${events} e on e.id = d.event_id`)}`,
      );
      return jsonRows(rows.map(([id, eventId, eventName, key, receiverKey, target, status, lastError, ...numbers]) => {
        const [attempts, maxAttempts, ...times] = numbers.map(numberOrNull);
        return [
          { id, eventId, eventName, key, receiverKey, target, status, attempts, maxAttempts, lastError },
          ...times,
        ];
      }));
    },

    listErrors: async (session, ...search) =>
      jsonRows([await session.query(sql`select ${columns("d.id", "d.last_error")} ${matches(tables, search)}`)]),

    async countByTarget(session, now, receivers, target) {
      const isLater = sql`coalesce(d.due_at > ${clock(now)}, false)`;
      const isOwed = sql`d.phase = 'owed' and not ${isLater}`;
      const selected = columns(
        "d.receiver_key",
        "any_value(d.target)",
        `coalesce(max(if(d.status = 'failed', d.id, null)), max(if(d.status in ('dead', 'orphaned'), d.id, null)))`,
        sql`sum(${isOwed})`,
        "sum(d.status = 'failed')",
        sql`sum(d.phase = 'owed' and ${isLater})`,
        ...["dead", "orphaned", "cancelled"].map((status) => sql`sum(d.status = ${status})`),
        sql`min(if(${isOwed}, ${DUE_SINCE}, null)) div 1000`,
      );
      const rows = await session.query(sql`select ${selected} from ${deliveries} d force index (queue)
        where ${IS_UNSUCCESSFUL} and ${when(receivers, (keys) => sql`d.receiver_key in (${keys})`)}
          and d.target_digest <> '' and ${when(target, (name) => sql`d.target = ${name}`)}
        group by d.receiver_key, ${TARGET_GROUP}`);
      return jsonRows([
        rows.map((
          [receiver, name, failureId, ...numbers],
        ) => [receiver, name, ...numbers.map(numberOrNull), failureId]),
      ]);
    },
  };
}

function statusOf(now: Now): SqlText {
  return sql`(case when d.completed_at is not null then d.status when d.leased_until > ${clock(now)} then 'claimed'
    when d.status = 'pending' and d.due_at > ${clock(now)} then 'scheduled' else d.status end)`;
}

/** Compares bytes, as Latin-1. In UTF-8, `lower` would turn other letters, such as `İ`, into ASCII ones. */
function hasErrorLike(pattern: string): SqlText {
  return sql`lower(convert(cast(d.last_error as binary) using latin1)) collate latin1_bin
    like convert(${pattern} using latin1) escape ${"\\"}`;
}

/** The clauses of a search, from `from` on. */
function matches(
  { events, deliveries }: MysqlTables,
  search: DeliveryLogQueries["listDeliveries"],
  joined: SqlText = raw(""),
): SqlText {
  const [limit, now, statuses, receivers, target, key, eventId, ids, below, errorLike, since, until, path] = search;
  const isCandidate = (row: SqlText): SqlText =>
    sql`${when(below, (id) => sql`${row}.id < ${BigInt(id)}`)}
      and ${when(receivers, (keys) => sql`${row}.receiver_key in (${keys})`)}`;

  /** Ids `c`, which are sorted before any row is read, so that the search stops at its limit. */
  function candidates(): SqlText | undefined {
    if (path === "ids" || path === "all") return undefined;
    const ofEvents = sql`${deliveries} c force index (event)`;
    const phases = statuses?.map((status) =>
      status === "scheduled" || OWED.some((is) => is === status) ? "owed" : status
    );
    const source = path === "event"
      ? sql`${ofEvents} where c.event_id = ${eventId}`
      : path === "key"
      ? sql`${events} k straight_join ${ofEvents} on c.event_id = k.id where k.key = ${key}`
      : sql`${deliveries} c force index (queue) where c.phase in (${phases})`;
    return sql`(select c.id from ${source} and ${isCandidate(raw("c"))}) c`;
  }

  const source = candidates();
  const rows = sql`${deliveries} d force index (primary)`;
  const at = raw("coalesce(d.completed_at, d.owed_since)");
  const hasStatus = (list: readonly string[]): SqlText =>
    sql`(${statusOf(now)} in (${list}) or d.status = 'failed' and ${list.includes("failed")})`;
  return sql`from ${source ? sql`${source} straight_join ${rows} on d.id = c.id` : rows} ${joined}
    where ${isCandidate(raw("d"))} and ${when(ids, (list) => sql`d.id in (${integers(list)})`)}
      and ${when(errorLike, hasErrorLike)}
      and ${when(target, (name) => sql`d.target = ${name}`)} and ${when(eventId, (id) => sql`d.event_id = ${id}`)}
      and ${when(since, (time) => sql`${at} >= ${time}`)} and ${when(until, (time) => sql`${at} < ${time}`)}
      and ${when(statuses, hasStatus)}
      and ${when(key, (text) => sql`(select k.key from ${events} k where k.id = d.event_id) = ${text}`)}
    order by ${raw(source ? "c.id" : "d.id")} desc limit ${limit}`;
}
