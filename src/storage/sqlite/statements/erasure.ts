import {
  DELETED_REASON,
  ERASED_PAYLOAD,
  ERASED_REASON,
  ERASED_SUFFIX,
  ERASED_TEXT,
  ERASURE_MARKS,
} from "../../shared/erased.ts";
import { ERASURE_ROWS } from "../../sql/erasure.ts";
import { expiryOf } from "./fragments/retention.ts";
import { nowOr, type Tables } from "./fragments.ts";

/** The statements of `StorageErasure`. */
export function erasureStatements(tables: Tables) {
  const { events, deliveries, successes, inbox, deadMessages, ranks, eventIndex, orderedIndex, blockingIndex } = tables;
  const listed = "(select value from json_each(?1))";
  const ofEvents = `${deliveries} indexed by ${eventIndex} where event_id in ${listed}`;
  const isErased = `(coalesce(retention_seconds, 0) < 0 and name glob '*${ERASED_SUFFIX}')`;
  const { unfinished, finished } = ERASURE_MARKS;
  const precedes = (mark: string): string => `retention_seconds between ${unfinished} and ${mark} - 1`;
  const previous = (column: string): string => `(select ${column} from ${events} where id = ?2)`;
  const erasedWhere = (range: string, order: string): string =>
    `select json_quote(id) as row from (
      select id from ${events} indexed by ${tables.expiryIndex}
      where retention_seconds = cast(?1 as integer) and ${range} order by ${order} limit ?3)`;
  const sameExpiry = `${expiryOf(events)} = ${previous("recorded_at")} + ?1 * 1000000 and rowid > ${previous("rowid")}`;
  const laterExpiry = `${expiryOf(events)} > coalesce(${previous("recorded_at")}, -1) + ?1 * 1000000
        and ${expiryOf(events)} < ${nowOr(4)} + (?1 + 2) * 1000000`;
  const isStranded = (id: string): string => `not exists (select 1 from ${events} e where e.id = ${id})`;

  const isIdle = `(leased_until is null or leased_until <= ${nowOr(2)})`;
  const remains = `(failures is not null or order_key is not null or target not in ('', '${ERASED_TEXT}')
      or iif(status = 'succeeded', last_error is not null, status <> 'cancelled' or last_error is not '${ERASED_REASON}'))`;
  // The digest must stay unique among an event's rows, and a hash would confirm a guessed target.
  const clear = `failures = null, order_key = null, target = iif(target = '', '', '${ERASED_TEXT}'),
      target_digest = iif(target = '', x'', cast(cast(id as text) as blob))`;
  // Clears the claim of an owed row, so that a late settlement is classified as lost.
  const cancel = (reason: string): string =>
    `status = 'cancelled', last_error = '${reason}', completed_at = coalesce(completed_at, ${nowOr(2)}),
      claimed_by = iif(completed_at is null, null, claimed_by), leased_until = null`;
  const remaining = (condition: string): string =>
    `(select id from ${ofEvents} and ${remains} and ${condition} order by event_id, receiver_key, target_digest
      limit ${ERASURE_ROWS})`;
  const undelivered = remaining(`status <> 'succeeded' and ${isIdle}`);

  const referenced = (table: string): string =>
    `(select m.id from json_each(?1) r cross join ${table} m on m.consumer = r.value ->> 0 and m.message_id = r.value ->> 1)`;
  const isUnprocessed = "completed_at is null or status = 'dead'";

  const orderedPage = (index: string, condition: string): string => `
      select receiver_key, order_key, id, event_id from ${deliveries} indexed by ${index}
      where ${condition} and order_key is not null and (receiver_key, order_key, id) > (?1, ?2, cast(?3 as integer))`;
  const isExpired = (retention: number): string => `completed_at < ${nowOr(retention + 1)} - ?${retention} * 1000`;

  return {
    // Reads a range of `events_own_retention`, from the entry that the previous event has or had. The index is searched
    // by rowid only among equal expiries, which the events of one transaction share.
    erasedEvents: `${erasedWhere(sameExpiry, "rowid")}
    union all ${erasedWhere(laterExpiry, `${expiryOf(events)}, rowid`)} limit ?3`,
    effectsOfErased: `select json_quote(id) as row from ${events} where causation_id in ${listed} and not ${isErased}`,
    countErasure: `
    with unfinished as materialized (
      select id from ${events} where id in ${listed} and retention_seconds is not ${finished})
    select json_object('events', (select count(*) from unfinished),
      'deliveries', count(*) filter (where ${remains} or event_id in unfinished),
      'remaining', count(*) filter (where ${remains}),
      'cancellable', count(*) filter (where status <> 'succeeded' and status <> 'cancelled' and ${isIdle}),
      'running', count(*) filter (where not ${isIdle})) as row
    from ${ofEvents}`,

    eraseEvents: [
      `
      update ${events} set name = iif(${isErased}, name, name || '${ERASED_SUFFIX}'),
        retention_seconds = cast(?3 as integer), delete_when = null,
        payload = '${ERASED_PAYLOAD}', actor_label = null, scope = null, trace = null, correlation_id = null,
        causation_id = null, dedupe_key = null, suppressed_reason = iif(suppressed_reason is null, null, '${ERASED_TEXT}')
      where id in ${listed} and (not ${isErased} or ${precedes("?3")})`,
      // RETURNING sees only new values, so the previous statuses are read first.
      `
      with c as materialized (select id, status from ${deliveries} where id in ${undelivered})
      update ${deliveries} not indexed set ${cancel(ERASED_REASON)}, ${clear} where id in (select id from c)
      returning id in (select id from c where status <> 'cancelled') as row`,
      `
      update ${deliveries} not indexed set last_error = null, ${clear} where id in ${remaining("status = 'succeeded'")}
      returning 0 as row`,
    ],

    finishErasure: `
    update ${events} as e set key = ?3, actor = ?4, retention_seconds = cast(?2 as integer)
    where id in ${listed} and ${precedes("?2")}
      and not exists (select 1 from ${deliveries} indexed by ${eventIndex} where event_id = e.id and ${remains})`,

    eraseMessages: [
      // Ending the row breaks the fence, so a running attempt cannot store its error. The deduplication window of a
      // discarded message starts now.
      `
      update ${inbox} set key = null, body = null, headers = null, last_error = null, failures = null, leased_until = null,
        status = iif(${isUnprocessed}, 'discarded', status),
        completed_at = iif(${isUnprocessed}, ${nowOr(2)}, completed_at)
      where id in ${referenced(inbox)}`,
      `delete from ${deadMessages} where id in ${referenced(deadMessages)}`,
    ],

    eraseRanks: `delete from ${ranks} where key = ?1 and consumer in (select value from json_each(?2))`,

    // Merges the indexes of owed and of blocking rows.
    strandedInOrder: `
    with page as materialized (
      select *, row_number() over () = ${ERASURE_ROWS} as is_last, ${isStranded("p.event_id")} as is_stranded from (
        ${orderedPage(orderedIndex, "completed_at is null")}
        union all ${orderedPage(blockingIndex, "status = 'dead' and passed_at is null")}
        order by 1, 2, 3 limit ${ERASURE_ROWS}) p)
    select json_array(json_array(receiver_key, order_key, cast(id as text)), is_stranded, is_last) as row
    from page where is_stranded or is_last`,
    cancelStranded: `
    update ${deliveries} not indexed set ${cancel(DELETED_REASON)}
    where id in ${listed} and status in ('pending', 'failed', 'dead') and ${isIdle} returning 1 as row`,
    strandedEvents: `
    with page as materialized (
      select event_id, row_number() over () as n from (
        select event_id from ${deliveries} indexed by ${eventIndex} where event_id > ?1 and event_id < ?2
        order by 1 limit ${ERASURE_ROWS})),
    ids as materialized (
      select event_id, max(n) = ${ERASURE_ROWS} as is_last, ${isStranded("page.event_id")} as is_stranded
      from page group by event_id)
    select json_array(event_id, iif(is_stranded, (
      select count(*) from ${deliveries} indexed by ${eventIndex} where event_id = ids.event_id and ${
      isExpired(3)
    }), 0),
      is_last) as row
    from ids where is_stranded or is_last`,
    pruneStranded: [
      `
      insert into ${successes} (receiver_key, last_succeeded_at)
      select receiver_key, max(completed_at) from ${ofEvents} and status = 'succeeded' group by receiver_key
      on conflict (receiver_key) do update set last_succeeded_at = max(last_succeeded_at, excluded.last_succeeded_at)`,
      `
      delete from ${deliveries} where id in (select id from ${ofEvents} and ${isExpired(2)} limit ${ERASURE_ROWS})
      returning 1 as row`,
    ],
  };
}
