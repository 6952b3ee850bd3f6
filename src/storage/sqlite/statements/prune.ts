import type { PruneArm } from "../../operations.ts";
import { ERASURE_MARKS } from "../../shared/erased.ts";
import { PARTLY_PRUNED_SECONDS } from "../../sql/prune.ts";
import type { SomeQuerySql } from "../../sql/runner.ts";
import { micros, nowOr, type Tables } from "./fragments.ts";

/** When an event's own retention ends. Must match the expression of the index `events_own_retention`. */
export const EXPIRY = "recorded_at + retention_seconds * 1000000";

/** The parts of a cursor. A cast reads only the leading number. */
const AFTER_TIME = "iif(?1 = '', -9223372036854775808, cast(?1 as integer))";
const AFTER_ROWID = "cast(substr(?1, instr(?1, ' ') + 1) as integer)";

/** The statements of `prune` and `countPrunable`. */
export function pruneStatements(
  { events, deliveries, successes, eventIndex }: Tables,
) {
  const without = (id: string, which: string): string =>
    `not exists (select 1 from ${deliveries} d indexed by ${eventIndex} where d.event_id = ${id} and ${which})`;
  const nothingOwed = (id: string): string => without(id, "d.completed_at is null");
  const allSucceeded = (id: string): string => without(id, "d.status <> 'succeeded'");
  const isOver = { succeeded: allSucceeded, settled: nothingOwed, own: nothingOwed, ordinary: nothingOwed };
  // Deleting a blocking dead row would unblock its key. A null list means that any receiver may block.
  const blocksKey = (id: string, stopping: number): string =>
    `(${
      without(
        id,
        `d.status = 'dead' and d.passed_at is null and d.order_key is not null
      and (?${stopping} is null or d.receiver_key in (select value from json_each(?${stopping})))`,
      )
    }) = 0`;
  const isPrunable = (arm: PruneArm, id: string, stopping: number): string =>
    `${isOver[arm](id)} and not ${blocksKey(id, stopping)}`;
  const deliveriesOf = (id: string): string =>
    `(select count(*) from ${deliveries} d indexed by ${eventIndex} where d.event_id = ${id})`;

  const policy = (which: string): string => `delete_when = '${which}'`;
  // An erased event's retention is only a mark, so the default applies. Until its erasure is finished, the events that
  // it caused are found only through it.
  const own = (now: number, retention: number): string =>
    `retention_seconds is not null and ${EXPIRY} < ${nowOr(now)}
      and (retention_seconds not in (${Object.values(ERASURE_MARKS)})
        or recorded_at < ${nowOr(now)} - ${micros(retention)} and (retention_seconds = ${ERASURE_MARKS.finished}
          or not exists (select 1 from ${events} c where c.causation_id = ${events}.id)))`;
  const ordinary = (now: number, retention: number): string =>
    `retention_seconds is null and recorded_at < ${nowOr(now)} - ${micros(retention)}`;
  const windows: Record<PruneArm, readonly [where: string, time: string]> = {
    succeeded: [policy("succeeded"), "recorded_at"],
    settled: [policy("settled"), "recorded_at"],
    own: [own(5, 6), EXPIRY],
    ordinary: [ordinary(5, 6), "recorded_at"],
  };
  const each = (made: (arm: PruneArm) => string): Record<PruneArm, string> => ({
    succeeded: made("succeeded"),
    settled: made("settled"),
    own: made("own"),
    ordinary: made("ordinary"),
  });

  return {
    // ?1 cursor ("time rowid", or empty), ?2 limit, ?4 JSON of receivers whose dead rows block their keys, ?5 now, ?6
    // retention. The limit counts scanned events, prunable or not, because the query blocks the event loop.
    prunable: (_after, _maxEvents, _maxRows, _stopping, _now, _retentionMs, arm) => {
      const [where, time] = windows[arm];
      return `
    select json_array(w.id, w.sort_time || ' ' || w.row_id,
      case when ${isPrunable(arm, "w.id", 4)} then ${deliveriesOf("w.id")} end) as row
    from (
      select id, rowid as row_id, ${time} as sort_time from ${events}
      where ${where} and ${time} >= ${AFTER_TIME} and (${time} > ${AFTER_TIME} or rowid > ${AFTER_ROWID})
      order by ${time}, rowid limit ?2) w`;
    },
    // ?1 now, ?2 retention, ?3 limit or null, ?4 as above. An event matching several rules counts once.
    countPrunable: `
    select json_array(count(*), coalesce(sum(${deliveriesOf("g.id")}), 0)) as row
    from (select a.id from (
      select id from ${events} where ${policy("succeeded")} and ${allSucceeded(`${events}.id`)}
      union select id from ${events} where ${policy("settled")} and ${nothingOwed(`${events}.id`)}
      union select id from ${events} where ${own(1, 2)} and ${nothingOwed(`${events}.id`)}
      union select id from ${events} where ${ordinary(1, 2)} and ${nothingOwed(`${events}.id`)}) a
      where not ${blocksKey("a.id", 4)} limit coalesce(?3, -1)) g`,

    // The next three statements run in one write transaction and recheck eligibility. ?1 JSON of event ids, ?2 JSON of
    // blocking receivers.
    rememberPruned: each((arm) => `
    insert into ${successes} (receiver_key, last_succeeded_at)
    select d.receiver_key, max(d.completed_at)
    from json_each(?1) w cross join ${deliveries} d indexed by ${eventIndex} on d.event_id = w.value
    where d.status = 'succeeded' and ${isPrunable(arm, "w.value", 2)} group by d.receiver_key
    on conflict (receiver_key) do update set last_succeeded_at = max(last_succeeded_at, excluded.last_succeeded_at)`),
    pruneDeliveries: each((arm) => `
    delete from ${deliveries}
    where event_id in (select value from json_each(?1) w where ${isPrunable(arm, "w.value", 2)})`),
    // Events that failed the recheck still have deliveries, and are skipped.
    prune: `
    delete from ${events} where id in (select value from json_each(?1)) and ${without(`${events}.id`, "true")}`,
    // ?1 event, ?2 as above. See `PARTLY_PRUNED_SECONDS`.
    beginPrune: each((arm) => `
    update ${events} set retention_seconds = ${PARTLY_PRUNED_SECONDS}, delete_when = null
    where id = ?1 and ${isPrunable(arm, "?1", 2)}`),
    // ?1 event, ?2 as above, ?3 rows.
    prunePart: each((arm) => `
    delete from ${deliveries} where id in (
      select p.id from ${deliveries} p indexed by ${eventIndex}
      where p.event_id = ?1 and ${isPrunable(arm, "?1", 2)} limit ?3)`),
    changes: "select changes() as row",
  } satisfies SomeQuerySql<string>;
}
