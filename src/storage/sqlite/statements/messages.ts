import { micros, nowOr, type Tables } from "./fragments.ts";

/** The statements for dead messages, gaps and pruning. */
export function messageStatements(tables: Tables) {
  const { inbox, inboxCompletedIndex, deadMessages: dead, consumersSeen } = tables;
  const ids = "(select value from json_each(?1))";
  // A claim whose lease expired without a settlement.
  const gap = (now: string) => `completed_at is null and status = 'claimed' and coalesce(leased_until, 0) <= ${now}`;
  const message = "consumer, message_id, topic, version, key";

  return {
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
  };
}
