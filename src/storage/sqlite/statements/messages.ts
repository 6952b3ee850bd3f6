import type { InboxUpkeepQueries } from "../../sql/queries.ts";
import { micros, nowOr, type Provided, type Tables } from "./shared.ts";

/** The statements for dead messages, gaps, pruning and consumer health. */
export function messageStatements(tables: Tables): Provided<keyof InboxUpkeepQueries> {
  const { inbox, inboxOwedIndex, inboxCompletedIndex, deadMessages: dead, consumersSeen } = tables;
  const ids = "(select value from json_each(?1))";
  const within = (column: string, parameter: number) =>
    `(?${parameter} is null or ${column} in (select value from json_each(?${parameter})))`;
  // ?1 JSON of consumers, ?2 JSON of message ids, ?3 since, ?4 until, ?5 id cursor, ?6 limit.
  const chosen = (at: string) => `
    ${within("consumer", 1)} and ${within("message_id", 2)} and (?3 is null or ${at} >= ?3)
    and (?4 is null or ${at} < ?4) and id > coalesce(?5, 0)
    order by id limit ?6`;
  // A claim whose lease expired without a settlement.
  const gap = (now: string) => `completed_at is null and status = 'claimed' and coalesce(leased_until, 0) <= ${now}`;
  const message = "consumer, message_id, topic, version, key";

  return {
    // ?7 JSON of reasons.
    deadMessages: `
    select json_array(cast(id as text), ${message}, reason, error, attempts, cast(received_at as text),
      cast(died_at as text)) as row
    from ${dead} where ${within("reason", 7)} and ${chosen("died_at")}`,

    // ?1 id.
    deadContent: `select json_array(hex(body), headers) as row from ${dead} where id = ?1 and body is not null`,

    replayMessages: [
      // ?1 JSON of ids, ?2 now. Dead inbox rows are never pruned, so the insert applies only after a manual delete.
      // Keeps `claimed_at`, which the next claim must exceed.
      `
      insert into ${inbox} as i (${message}, body, headers, received_at, available_at, max_attempts, status)
      select ${message}, body, headers, ${nowOr(2)}, ${nowOr(2)}, 5, 'parked' from ${dead} where id in ${ids}
      on conflict (consumer, message_id) do update set
        status = 'parked', received_at = excluded.received_at, available_at = excluded.available_at, completed_at = null,
        attempts = 0, lapses = 0, claimed_by = null, leased_until = null, last_error = null, body = excluded.body,
        headers = excluded.headers
      where i.status = 'dead'`,
      `
      delete from ${dead} where id in ${ids} and exists (
        select 1 from ${inbox} i where i.consumer = ${dead}.consumer and i.message_id = ${dead}.message_id
          and i.status = 'parked')
      returning 1 as row`,
    ],

    discardMessages: [
      // ?1 JSON of ids, ?2 now. Restarts the deduplication window.
      `
      update ${inbox} set status = 'discarded', completed_at = ${nowOr(2)}
      where status = 'dead' and (consumer, message_id) in (select consumer, message_id from ${dead} where id in ${ids})`,
      `delete from ${dead} where id in ${ids} returning 1 as row`,
    ],

    // ?7 now. Forces the small owed index; scanning by id would read the whole inbox.
    gapsOfMessages: `
    select json_array(cast(id as text), ${message}, attempts, claimed_by, cast(claimed_at as text),
      cast(coalesce(leased_until, claimed_at) as text)) as row
    from ${inbox} indexed by ${inboxOwedIndex} where ${gap(nowOr(7))} and ${chosen("claimed_at")}`,

    // ?1 JSON of ids, ?2 now. Rechecks the gap, because a slow handler may have just recorded its outcome.
    reconcileMessages: `
    update ${inbox} not indexed set status = 'parked', available_at = ${
      nowOr(2)
    }, claimed_by = null, leased_until = null
    where id in ${ids} and ${gap(nowOr(2))} returning 1 as row`,

    // ?1 consumer, ?2 window, ?3 limit, ?4 now. Forces the completion index: without statistics the planner reads all
    // of the consumer's rows. Dead rows stay as long as their dead message, so that a redelivery is deduplicated.
    pruneMessages: `
    delete from ${inbox} where id in (
      select id from ${inbox} indexed by ${inboxCompletedIndex}
      where completed_at is not null and completed_at < ${nowOr(4)} - ${micros(2)} and consumer = ?1
        and status <> 'dead'
      order by completed_at limit ?3)
    returning 1 as row`,

    // ?1 consumer, ?2 JSON [{t, v}], ?3 now. `where true` keeps ON CONFLICT from being parsed as a join.
    announceConsumer: `
    insert into ${consumersSeen} (consumer, topic, version, last_seen)
    select ?1, value ->> 't', value ->> 'v', ${nowOr(3)} from json_each(?2) where true
    on conflict (consumer, topic, version) do update set last_seen = excluded.last_seen`,

    // ?1 now. Reads only owed and dead rows.
    consumerHealth: `
    select json_array(consumer, sum(parked), sum(dead), sum(gaps)) as row from (
      select consumer, sum(status = 'parked') parked, 0 dead, sum(${gap(nowOr(1))}) gaps
      from ${inbox} where completed_at is null group by consumer
      union all
      select consumer, 0, count(*), 0 from ${dead} group by consumer)
    group by consumer order by consumer`,
  };
}
