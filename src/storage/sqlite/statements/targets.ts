import { PRUNED_LIMITS, SWEPT_KEYS, UPCOMING_ROWS } from "../../shared/targets.ts";
import { candidateRow, isDue, isDueOrBackingOff, isFree, payloadSize } from "./claim.ts";
import { orderFragments } from "./claim_ordered.ts";
import { holdersOf } from "./limits.ts";
import { nowOr, type Tables } from "./shared.ts";

/** Statements that find due targets and their claimable rows, and prune their records. */
export interface TargetStatements {
  readonly hasTargetIndexes: string;
  readonly recentTargets: string;
  readonly sweepTargets: string;
  readonly countTarget: string;
  readonly firstUntargeted: string;
  readonly claimTargets: string;
  readonly claimTargetsIgnoringBackoff: string;
  readonly claimTargetsInOrder: string;
  readonly pruneTargetLimits: string;
  readonly pruneTargetPauses: string;
}

/** Builds the statements for targets. In all of them, ?1 is now. */
export function targetStatements(tables: Tables): TargetStatements {
  const { events, deliveries, limits, pauses, owedIndex, orderedIndex, targetIndex, targetOrderedIndex } = tables;
  const { candidate, isBlocked } = orderFragments(tables);
  const now = nowOr(1);
  const owedTo = (index: string, receiver = "?2"): string =>
    `from ${deliveries} indexed by ${index} where receiver_key = ${receiver} and completed_at is null`;
  const ofTarget = (index: string, digestIs: string, receiver?: string): string =>
    `${owedTo(index, receiver)} and target_digest <> x'' and target_digest ${digestIs}`;

  /** One value from the rows of the target with digest `g`. Rows without a target are only in the receiver's index. */
  const first = (column: "id" | "order_key", g: string, rest: string): string => {
    const [all, own] = column === "id" ? [owedIndex, targetIndex] : [orderedIndex, targetOrderedIndex];
    return `iif(${g} = x'', (select ${column} ${owedTo(all)} and target = '' and ${rest} limit 1),
      (select ${column} ${ofTarget(own, `= ${g}`)} and ${rest} limit 1))`;
  };
  const nextKey = (g: string, after: string): string =>
    first("order_key", g, `order_key is not null and order_key > ${after} order by order_key`);

  /** The id of a key's candidate, if it meets the condition and no dead row blocks it. */
  const unblocked = (k: string, o: string, blocks: string, condition: string): string =>
    `(select h.id from ${deliveries} h where h.id = ${candidate(k, o)} and ${condition}
      and not (${blocks} and h.leased_until is null and ${isBlocked(k, o, "h.id")}))`;

  // ?2 receiver, ?3 JSON [{t: digest, n: quota, at: cursor}]. LIMIT cannot refer to the quota, so a recursive query takes
  // one row at a time. Each takes two probes, because a row-value comparison cannot seek by rowid.
  const claim = (due: string): string => {
    const next = (position: string): string =>
      first("id", "c.g", `${position} and ${due} and ${isFree(now)} order by available_at, id`);
    return `
    with recursive c (g, quota, at, id, event_id) as (
      select unhex(value ->> 't'), value ->> 'n', cast(coalesce(value ->> 'at', -9e18) as integer), 0, null from json_each(?3)
      union all
      select c.g, c.quota - 1, d.available_at, d.id, d.event_id from c cross join ${deliveries} d
      on d.id = coalesce(${next("available_at = c.at and id > c.id")}, ${next("available_at > c.at")})
      where c.quota > 0)
    select ${
      candidateRow(now, "id", "event_id", "0", payloadSize(events, "event_id"))
    } from c where event_id is not null`;
  };

  const recent = (range: string): string => `
    select json_array(cast(d.id as text), d.receiver_key, d.target, d.order_key, cast(d.available_at as text),
      d.available_at <= ${now},
      case when not r.value ->> 'o' or d.id = ${unblocked("d.receiver_key", "d.order_key", "r.value ->> 'b'", "true")}
        then max(0, (max(d.available_at, coalesce(d.leased_until, 0)) - ${now} + 999) / 1000) end) as row
    from json_each(?2) r cross join ${deliveries} d not indexed
    on d.id in (select id ${owedTo(owedIndex, "r.value ->> 'k'")} and ${range})`;

  const isNamed = "s.step < json_array_length(s.keys)";
  const pauseEnd = "(p.state ->> 'untilMs') * 1000";

  return {
    hasTargetIndexes: `
    select name as row from sqlite_master where name = '${targetOrderedIndex.replaceAll('"', "")}' collate nocase`,

    // ?2 JSON [{k: receiver, o: is ordered, b: blocks on dead, ms: lookback}], ?3 window.
    recentTargets: `${
      recent(`available_at between coalesce(${now} - (r.value ->> 'ms') * 1000, -9e18) and ${now}
      order by available_at desc, id desc limit ?3`)
    }
    union all${recent(`available_at > ${now} order by available_at, id limit ${UPCOMING_ROWS}`)}`,

    // ?2 receiver, ?3 digest to resume after, ?4 window, ?5 is ordered, ?6 blocks on dead.
    sweepTargets: `
    with recursive t (g, at, id, n) as (
      select unhex(?3), null, null, 0
      union all
      select d.target_digest, d.available_at, d.id, t.n + 1 from t cross join ${deliveries} d on d.id = (
        select id ${ofTarget(targetIndex, "> t.g")} and ${isFree(now)} order by target_digest, available_at, id limit 1)
      where t.n < ?4)
    select json_array((select target from ${deliveries} where id = t.id), cast(t.at as text), exists (
      select 1 ${
      ofTarget(targetIndex, "= t.g")
    } and available_at between t.at and ${now} and (available_at > t.at or id > t.id))) as row
    from t where t.at <= ${now} and (not ?5 or exists (
      with recursive w (o, n) as (
        select ${nextKey("t.g", "''")}, 1
        union all
        select ${nextKey("t.g", "w.o")}, w.n + 1 from w where w.o is not null and w.n < ${SWEPT_KEYS})
      select 1 from w
      where w.n = ${SWEPT_KEYS} or ${unblocked("?2", "w.o", "?6", `${isDue(now)} and ${isFree(now)}`)} is not null))
    union all
    select json_quote(hex(g)) from t where n = ?4`,

    // ?2 receiver, ?3 digest.
    countTarget: `
    select json_object('owed', count(*) filter (where due_at is null or due_at <= ${now}),
      'claimed', count(*) filter (where leased_until > ${now})) as row
    ${ofTarget(targetIndex, "= unhex(?3)")}`,

    // ?2 receiver.
    firstUntargeted: `
    select cast(available_at as text) as row ${owedTo(owedIndex)} and target = '' and ${isDue(now)} and ${isFree(now)}
    order by available_at, id limit 1`,

    claimTargets: claim(isDue(now)),
    claimTargetsIgnoringBackoff: claim(isDueOrBackingOff(now)),

    // ?2 receiver, ?3 JSON [{t: digest, n: quota, f: key cursor, h: [keys]}], ?4 window, ?5 blocks on dead, ?6 ignore
    // backoff. Each step checks one key of a target: first the named ones, then those after the cursor. `json_each`
    // stands in for a lateral join, so that the key is computed once.
    claimTargetsInOrder: `
    with recursive s (i, g, keys, quota, step, cursor, n, id) as (
      select key, unhex(value ->> 't'), value -> 'h', value ->> 'n', 0, value ->> 'f', 0, null from json_each(?3)
      union all
      select s.i, s.g, s.keys, s.quota - (s.id is not null), s.step + 1, iif(${isNamed}, s.cursor, o.value),
        iif(${isNamed}, 0, s.n + 1),
        case when ${isNamed} or o.value not in (select value from json_each(s.keys)) then ${
      unblocked("?2", "o.value", "?5", `(${isDue(now)} or ?6 and ${isDueOrBackingOff(now)}) and ${isFree(now)}`)
    } end
      from s cross join json_each(json_array(iif(${isNamed}, s.keys ->> s.step, ${nextKey("s.g", "s.cursor")}))) o
      where s.quota > (s.id is not null) and s.n < ?4 and o.value is not null)
    select json_array(cast(s.id as text), d.event_id, s.cursor, s.n, ${payloadSize(events, "d.event_id")}, s.i) as row
    from s left join ${deliveries} d on d.id = s.id where s.id is not null or s.n = ?4`,

    pruneTargetLimits: `
    delete from ${limits} where receiver_key in (
      select l.receiver_key from ${limits} l
      where l.expires_at_ms * 1000 <= ${now} and not exists (select 1 ${holdersOf(deliveries)}) limit ${PRUNED_LIMITS})
    returning 1 as row`,

    pruneTargetPauses: `
    delete from ${pauses} as p where p.state -> 'target' is not null and ${pauseEnd} <= ${now} and not exists (
      select 1 ${ofTarget(targetIndex, "= unhex(substr(p.name, -64))", "p.state ->> '$.target.receiverKey'")}
        and owed_since <= ${pauseEnd})
    returning 1 as row`,
  };
}
