import { isDue, isFree } from "./claim.ts";
import { EVENT_ROW, HAS_ENDED, micros, nowOr, type Provided, summaryRow, type Tables } from "./shared.ts";

/** Queries on events and deliveries, and receiver announcements. */
export interface QueryStatements
  extends Provided<"strangers" | "announce" | "health" | "failed" | "findEvents" | "findDeliveries"> {
  readonly nextDue: string;
  readonly firstDue: string;
}

/** The statements of `nextDue`, `strangers`, `announce`, `health` and the two `find`s. */
export function queryStatements({ events, deliveries, receivers, owedIndex, endedIndex }: Tables): QueryStatements {
  const failed = (behind: string) => `
      select id from ${deliveries} indexed by ${owedIndex}
      where completed_at is null and status = 'failed' and ${behind}
      order by receiver_key, available_at, id limit ?4`;
  return {
    // Checks each receiver's first 1,000 rows. Rows behind that many leases are found by polling.
    nextDue: `
    select cast(max(0, min(at) - ${nowOr(2)}) as text) as row from (
      select (select min(max(available_at, coalesce(leased_until, 0))) from (
          select leased_until, available_at from ${deliveries}
          where completed_at is null and receiver_key = k.value
          order by available_at, id limit 1000)) as at
      from json_each(?1) k) where at is not null`,
    firstDue: `
    select (select json_array(k.value, cast(available_at as text), cast(id as text)) from ${deliveries}
      where completed_at is null and receiver_key = k.value and ${isDue(nowOr(2))} and ${isFree(nowOr(2))}
      order by available_at, id limit 1) as row
    from json_each(?1) k`,
    // Loose index scan: one step per receiver with owed rows. The grace period applies to its oldest row.
    strangers: `
    with recursive keys (key) as (
      select min(receiver_key) from ${deliveries} where completed_at is null
      union all
      select (select min(receiver_key) from ${deliveries} where completed_at is null and receiver_key > keys.key)
      from keys where keys.key is not null)
    select key as row from keys
    where key is not null and key not in (select value from json_each(?1))
      and exists (select 1 from ${deliveries} where completed_at is null and receiver_key = key
        and available_at <= ${nowOr(3)} - ${micros(2)})
      and not exists (select 1 from ${receivers} where receiver_key = key and last_seen > ${nowOr(3)} - ${micros(2)})`,
    announce: [
      `
      insert into ${receivers} (receiver_key, app, release, last_seen)
      select value, ?2, ?3, ${nowOr(4)} from json_each(?1) where true
      on conflict (receiver_key, app, release) do update set last_seen = max(last_seen, excluded.last_seen)`,
      `delete from ${receivers} where app = ?2 and release <> ?3 and last_seen < ${nowOr(4)} - ${90 * 86_400_000_000}`,
    ],

    // Uses the partial indexes of owed and ended rows, so succeeded rows are not read. A scheduled row's age counts
    // from its due time.
    health: `
    with counted as (
      select receiver_key, (due_at is null or due_at <= ${nowOr(1)}) as counts, leased_until,
        max(owed_since, coalesce(due_at, owed_since)) as since
      from ${deliveries} indexed by ${owedIndex} where completed_at is null),
    parts (key, owed, scheduled, claimed, lapsed, dead, orphaned, oldest) as (
      select receiver_key, sum(counts), sum(not counts), sum(leased_until > ${nowOr(1)}),
        sum(leased_until <= ${nowOr(1)}), 0, 0, min(case when counts then since end)
      from counted group by receiver_key
      union all
      select receiver_key, 0, 0, 0, 0, sum(status = 'dead'), sum(status = 'orphaned'), null
      from ${deliveries} indexed by ${endedIndex}
      where ${HAS_ENDED} group by receiver_key)
    select json_array(key, sum(owed), sum(scheduled), coalesce(sum(claimed), 0), coalesce(sum(lapsed), 0), sum(dead),
      sum(orphaned), cast(min(oldest) as text)) as row
    from parts group by key having sum(owed) + sum(scheduled) + sum(dead) + sum(orphaned) > 0
    order by sum(owed) desc, sum(dead) desc, key`,
    // ?1 receiver, ?2 due time and ?3 id of the previous page's last row, ?4 limit, ?5 receiver filter or null. Reads
    // the rest of that receiver, then later receivers, so all pages together scan the owed index once.
    failed: `
    select ${summaryRow(events, "available_at")}
    from (
      select id from (${failed("receiver_key = ?1 and (available_at, id) > (?2, cast(?3 as integer))")})
      union all select id from (${failed("?5 is null and receiver_key > ?1")}) limit ?4) p
      cross join ${deliveries} d not indexed on d.id = p.id
    order by d.receiver_key, d.available_at, d.id`,
    // In insertion (rowid) order. Unused filters are omitted, because `? is null or ...` prevents index use.
    findEvents: (name, ids) => `
    select ${EVENT_ROW} from ${events}
    where ${name != null ? "name = ?1" : "?1 is null"}
      and ${ids ? "id in (select value from json_each(?2))" : "?2 is null"}
    order by rowid`,
    // The status `claimed` is derived: owed, with a live lease. `claimed_at` is hidden once a claim has been cleared;
    // it is kept only for fencing.
    findDeliveries: (eventId, receiver, id) => `
    select json_array(cast(id as text), event_id, receiver_key, target,
      case when completed_at is null and leased_until > ${nowOr(4)} then 'claimed' else status end,
      attempts, max_attempts, lapses, cast(available_at as text), cast(due_at as text), cast(owed_since as text),
      claimed_by, cast(iif(claimed_by is null, null, claimed_at) as text), cast(leased_until as text),
      cast(completed_at as text), last_error) as row
    from ${deliveries}
    where ${eventId != null ? "event_id = ?1" : "?1 is null"}
      and ${receiver != null ? "receiver_key = ?2" : "?2 is null"}
      and ${id != null ? "id = cast(?3 as integer)" : "?3 is null"}
    order by id`,
  };
}
