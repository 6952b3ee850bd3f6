/** Deletes events whose retention has ended, with their deliveries. `sql/prune.ts` explains batches. */
import { ROUTER_KEY } from "../../contract/routing.ts";
import type { Prunable, PruneRule } from "../../contract/operations.ts";
import { ERASURE_MARKS } from "../../contract/erased.ts";
import { instant, integer, nullable, text } from "../../sql/columns.ts";
import { type Choice, PARTLY_PRUNED_SECONDS, REPAIR_SECONDS } from "../../sql/prune.ts";
import type { PruneQueries, PruneSettings } from "../../sql/backend_queries/operations.ts";
import type { Optional } from "../../sql/backend_queries/query.ts";
import { deleteDedupeKeys, lockEventsAndKeys } from "../event_locks.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlQueries, MysqlSession } from "../session.ts";
import { clock, escapedSql, joinSql, micros, raw, type SqlText, when } from "../escaped_sql.ts";
import { isIntact } from "./fragments/events.ts";
import { deliveriesOfEvents, listedEvents } from "./fragments/lists.ts";
import { deleteIds, deleteRows, idsOf } from "./fragments/rows.ts";
import { rememberSuccesses } from "./successes.ts";

const RULES: readonly PruneRule[] = ["succeeded", "settled", "own", "ordinary"];

/** Builds the queries that find events to prune. They lock nothing. */
export function pruneQueries(tables: MysqlTables): MysqlQueries<PruneQueries> {
  return {
    /**
     * Lists the next events that a retention rule applies to, in the order of that rule's index. The cursor is
     * "<time> <id>". Events that must be kept count toward `maxEvents` too, which bounds the work.
     */
    async prunable(session, { rule, after, maxEvents, ...settings }) {
      const { index, ruleApplies, sortTime } = scanOf(tables, rule, "event", settings);
      const isAfterCursor = when(after || null, (cursor) => {
        const [time, id] = cursor.split(" ");
        return escapedSql`(${sortTime} = ${BigInt(time!)} and event.id > ${id} or ${sortTime} > ${BigInt(time!)})`;
      });
      const scanned = await select(session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from ${tables.events} event force index (${index})
          where ${ruleApplies} and ${isAfterCursor}
          order by ${sortTime}, event.id
          limit ${maxEvents}`,
        columns: {
          id: text("event.id"),
          name: text("event.name"),
          time: instant(sortTime),
          deliveries: nullable(integer(
            escapedSql`if(${isPrunable(tables, rule, "event", settings)}, ${deliveryCount(tables, "event")}, null)`,
          )),
        },
      });
      return scanned.map(({ id, name, time, deliveries }) => ({ id, name, cursor: `${time} ${id}`, deliveries }));
    },

    /** Counts what the four rules would delete. An event that matches several counts once. */
    countPrunable(session, { maxEvents, ...settings }) {
      const eventsOfEachRule = RULES.map((rule) => {
        const { index, ruleApplies } = scanOf(tables, rule, "event", settings);
        return escapedSql`(
          select event.id
          from ${tables.events} event force index (${index})
          where ${ruleApplies} and ${isPrunable(tables, rule, "event", settings)}
          ${limitClause(maxEvents)}
        )`;
      });
      return select(session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from (${joinSql(eventsOfEachRule, "union")} ${limitClause(maxEvents)}) prunable`,
        columns: {
          events: integer("count(*)"),
          deliveries: integer(escapedSql`coalesce(sum(${deliveryCount(tables, "prunable")}), 0)`),
        },
      });
    },
  };
}

/** Deletes the chosen events that are still prunable, in one transaction. Skips those that it cannot lock at once. */
export function deleteChosen(
  session: MysqlSession,
  tables: MysqlTables,
  rule: PruneRule,
  settings: PruneSettings,
  { ids, part }: Choice,
): Promise<Prunable> {
  return session.atomically(async (tx) => {
    const lockedIds = await lockEventsAndKeys(tx, tables, ids);
    // A replay or requeue locks its event until it commits, so this read sees every delivery that it made owed.
    const events = await select(tx, {
      sql: (columns) =>
        escapedSql`
        select ${columns}
        from ${listedEvents(tables, "event", lockedIds)}
        where ${isPrunable(tables, rule, "event", settings)}`,
      columns: { id: text("event.id") },
    });
    if (events.length === 0) return { events: 0, deliveries: 0 };

    const deliveries = await select(tx, {
      sql: (columns) =>
        escapedSql`
        select ${columns}
        from ${deliveriesOfEvents(tables, "delivery", idsOf(events))}
        ${limitClause(part)}`,
      columns: {
        id: text("delivery.id"),
        receiverKey: text("delivery.receiver_key"),
        succeededAt: nullable(instant("if(delivery.status = 'succeeded', delivery.completed_at, null)")),
      },
    });
    await deleteIds(tx, tables.deliveries, idsOf(deliveries));
    if (part === null) {
      await deleteDedupeKeys(tx, tables, idsOf(events));
      await deleteRows(tx, tables.events, events);
    } else {
      await tx.execute(escapedSql`
        update ${tables.events}
        set retention_seconds = ${PARTLY_PRUNED_SECONDS}, delete_when = null
        where id = ${events[0]!.id}`);
    }
    // This comes last, because relays write the same rows and would wait for their locks.
    await rememberSuccesses(tx, tables, deliveries);
    return { events: part === null ? events.length : 0, deliveries: deliveries.length };
  });
}

/** How to find the events that a retention rule applies to now, whatever the state of their deliveries. */
interface RuleScan {
  readonly index: SqlText;
  readonly ruleApplies: SqlText;
  /** The column by which the index sorts those events. */
  readonly sortTime: SqlText;
}

/** The generated column `expires_at` is `recorded_at` plus the event's own retention, if it has one. */
export function scanOf(
  tables: MysqlTables,
  rule: PruneRule,
  alias: string,
  { now, retentionMs }: Pick<PruneSettings, "now" | "retentionMs">,
): RuleScan {
  const event = raw(alias);
  if (rule === "succeeded" || rule === "settled") {
    return {
      index: raw("policy"),
      ruleApplies: escapedSql`${event}.delete_when = ${rule}`,
      sortTime: escapedSql`${event}.recorded_at`,
    };
  }
  const cutoff = escapedSql`${clock(now)} - ${micros(retentionMs)}`;
  const isPastDefaultRetention = escapedSql`${event}.has_retention = 0 and ${event}.expires_at < ${cutoff}`;
  // An erased event's retention is only a mark of the erasure's progress, so the default retention applies. While the
  // erasure is unfinished, an event that caused others is kept, because the erasure can find those only through it.
  const isPastOwnRetention = escapedSql`${event}.has_retention = 1
    and ${event}.expires_at < ${clock(now)}
    and (
      ${event}.retention_seconds not in (${Object.values(ERASURE_MARKS)})
      or ${event}.recorded_at < ${cutoff} and (
        ${event}.retention_seconds = ${ERASURE_MARKS.finished}
        or (
          select 1 from ${tables.events} caused force index (causation) where caused.causation_id = ${event}.id limit 1
        ) is null
      )
    )`;
  return {
    index: raw("retention"),
    ruleApplies: rule === "own" ? isPastOwnRetention : isPastDefaultRetention,
    sortTime: escapedSql`${event}.expires_at`,
  };
}

/**
 * Whether an event's deliveries allow a retention rule to delete it. A dead delivery that blocks its ordering key is
 * kept, because deleting it would let the key's later ones run. So is one that became dead, orphaned or dismissed
 * (which sets `passed_at`) too recently; see `REPAIR_SECONDS`. That does not apply to an erased or partly pruned event,
 * whose retention is negative. The default retention deletes dead and orphaned deliveries only of `expiringReceivers`.
 * A retention that is a time also deletes an unrouted event that is not among `awaitedEvents`.
 */
function isPrunable(tables: MysqlTables, rule: PruneRule, alias: string, settings: PruneSettings): SqlText {
  const { now, retentionMs, blockingReceivers, expiringReceivers, awaitedEvents } = settings;
  const event = raw(alias);
  const blocksKey = escapedSql`delivery.order_phase = 'blocking'
    and ${when(blockingReceivers, (receiverKeys) => escapedSql`delivery.receiver_key in (${receiverKeys})`)}`;
  const retention = escapedSql`coalesce(${event}.retention_seconds * 1000000, ${micros(retentionMs)})`;
  const isUndelivered = raw("delivery.status in ('dead', 'orphaned')");
  const expires = when(expiringReceivers, (receiverKeys) => escapedSql`delivery.receiver_key in (${receiverKeys})`);
  const awaitsRepair = escapedSql`(${isUndelivered} or delivery.passed_at is not null)
    and ${isIntact(alias)}
    and ${clock(now)} - delivery.completed_at < least(${REPAIR_SECONDS} * 1000000, ${retention})`;
  const isUnsettled = escapedSql`delivery.completed_at is null or ${blocksKey}`;
  const isAwaited = when(awaitedEvents, (names) => escapedSql`delivery.target in (${names})`);
  const isForNobody = escapedSql`delivery.receiver_key = ${ROUTER_KEY}
    and delivery.status = 'pending'
    and delivery.claimed_at is null
    and (${isAwaited}) is not true`;
  const outlastsRetention = escapedSql`(${isUnsettled}) and not (${isForNobody}) or ${awaitsRepair}`;
  const mustBeKept = {
    succeeded: escapedSql`delivery.status <> 'succeeded'`,
    settled: isUnsettled,
    own: outlastsRetention,
    ordinary: escapedSql`${outlastsRetention} or ${isUndelivered} and (${expires}) is not true`,
  }[rule];
  return escapedSql`(
    select 1
    from ${tables.deliveries} delivery force index (event)
    where delivery.event_id = ${event}.id and (${mustBeKept})
    limit 1
  ) is null`;
}

function deliveryCount(tables: MysqlTables, event: string): SqlText {
  return escapedSql`(
    select count(*) from ${tables.deliveries} delivery force index (event) where delivery.event_id = ${raw(event)}.id
  )`;
}

function limitClause(limit: Optional<number>): SqlText {
  return typeof limit === "number" ? escapedSql`limit ${limit}` : raw("");
}
