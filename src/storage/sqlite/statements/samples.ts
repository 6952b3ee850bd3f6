import type { SampleQueries } from "../../sql/queries.ts";
import { MESSAGE_EXAMPLES } from "../../sql/samples.ts";
import { HAS_ENDED, nowOr, type Provided, type Tables } from "./shared.ts";

/** The statements of `StorageSamples`. */
export function sampleStatements(tables: Tables): Provided<keyof SampleQueries> {
  const { events, deliveries, inbox, deadMessages } = tables;
  const isOwed = `${deliveries} indexed by ${tables.owedIndex} where completed_at is null`;
  const hasEnded = `${deliveries} indexed by ${tables.endedIndex} where ${HAS_ENDED}`;
  const hasSucceeded = `${deliveries} indexed by ${tables.succeededIndex} where status = 'succeeded'`;
  /** The receivers `k` that have rows in any of these indexes, at one probe each. */
  const receiversIn = (...indexes: string[]): string => {
    const skipScans = indexes.map((rows, n) =>
      `k${n} (key) as (
      select min(receiver_key) from ${rows} union all
      select (select min(receiver_key) from ${rows} and receiver_key > key) from k${n} where key is not null)`
    );
    const keys = indexes.map((_, n) => `select key from k${n}`).join(" union ");
    return `with recursive ${skipScans.join(", ")}, k as materialized (${keys} except select null)`;
  };
  const isSelected = "receiver_key in (select key from k where ?1 is null or key = ?1)";
  const ended = (status: string): string => `${hasEnded} and receiver_key = k.key and status = '${status}'`;
  const columns = "id, event_id, receiver_key, target, status, last_error, coalesce(completed_at, available_at) as at";
  /** Collects the ids first: rows are read twice as fast in table order as receiver by receiver. */
  const unsuccessful = (statuses: string): string =>
    `${deliveries} not indexed where status <> 'pending' and id in (
      select id from ${isOwed} and ${isSelected}
      union all select id from ${hasEnded} and ${isSelected} and status in (${statuses}))`;
  const failures = `(select ${columns} from ${unsuccessful("'dead', 'orphaned'")})`;
  const failedMessages = `(
      select id, consumer, message_id, 'dead' as status, died_at as at, error from ${deadMessages}
      union all
      select id, consumer, message_id, 'failed', available_at, last_error
      from ${inbox} indexed by ${tables.inboxOwedIndex} where completed_at is null and last_error is not null)`;
  const delivery = (status: string): string =>
    `json_object('id', cast(id as text), 'eventId', event_id, 'receiverKey', receiver_key, 'status', ${status},
      'atMs', at / 1000, 'error', last_error) as row`;
  const errorCounts = (counts: string): string => `
    select json_object('owner', owner, 'status', status,
      'errors', json_group_array(json_array(error, target, n, first / 1000, last / 1000, example))) as row
    from (${counts}) group by owner, status`;
  const due = "iif(due_at > owed_since, due_at, owed_since)";
  const startOf = (bucket: string): string => `(?2 + ${bucket} * ?3) * 1000`;

  return {
    // ?1 now.
    sampleClock: `select cast(${nowOr(1)} / 1000 as text) as row`,
    // ?1 receiver or null, ?2 now. Beside a single min(), bare columns come from the row with the minimum.
    sampleQueues: `
    ${receiversIn(isOwed, hasEnded)}
    select (
      select json_object('receiverKey', k.key, 'owed', total - scheduled, 'running', running, 'failing', failing,
        'scheduled', scheduled, 'future', future, 'dead', (select count(*) from ${ended("dead")}),
        'orphaned', (select count(*) from ${ended("orphaned")}), 'oldest', json(iif(since is null, null,
          json_object('sinceMs', since / 1000, 'eventId', event_id, 'deliveryId', cast(id as text)))))
      from (
        select count(*) as total, count(*) filter (where due_at > now) as scheduled,
          count(*) filter (where leased_until > now) as running, count(*) filter (where status = 'failed') as failing,
          count(*) filter (where available_at > now) as future, min(iif(due_at > now, null, ${due})) as since, event_id, id
        from ${isOwed} and receiver_key = k.key)) as row
    from (select ${nowOr(2)} as now limit 1) cross join k where ?1 is null or k.key = ?1`,
    // ?1 receiver or null.
    sampleDeliveryErrors: receiversIn(isOwed, hasEnded) + errorCounts(`
      select receiver_key as owner, status, last_error as error, target, count(*) as n, min(at) as first, max(at) as last,
        cast(max(id) as text) as example
      from ${failures} group by 1, 2, 3, 4`),
    sampleMessageErrors: errorCounts(`
      select consumer as owner, status, error, '' as target, count(*) as n, min(at) as first, max(at) as last,
        max(message_id) as example
      from ${failedMessages} group by 1, 2, 3, id % ${MESSAGE_EXAMPLES}`),
    // ?1 receiver or null, ?2 start and ?3 bucket width in ms, ?4 buckets. Successes are read from their covering index,
    // one range per receiver and bucket, because GROUP BY would sort them all.
    sampleOutcomes: `
    ${receiversIn(isOwed, hasEnded, hasSucceeded)},
    b (n) as (select 0 union all select n + 1 from b where n + 1 < ?4),
    successes as materialized (
      select (
        select iif(count(*) = 0, null, json_array(k.key, b.n, 'succeeded', count(*),
          cast(total(completed_at - ${due}) / 1000 as integer), max(completed_at - ${due}) / 1000,
          max(completed_at) / 1000))
        from ${hasSucceeded} and receiver_key = k.key
          and completed_at >= ${startOf("b.n")} and completed_at < ${startOf("(b.n + 1)")}) as row
      from k cross join b where ?1 is null or k.key = ?1)
    select row from successes where row is not null
    union all
    select json_array(receiver_key, (at / 1000 - ?2) / ?3, status, sum(n), 0, 0, max(at) / 1000) from (
      select receiver_key, status, coalesce(completed_at, claimed_at) as at, 1 as n
      from ${unsuccessful("'dead', 'orphaned', 'cancelled'")}
      union all
      select receiver_key, 'succeeded', last_succeeded_at, 0 from ${tables.successes} where ?1 is null or receiver_key = ?1)
    where at >= ${startOf("0")} and at < ${startOf("?4")} group by receiver_key, (at / 1000 - ?2) / ?3, status`,
    // ?1 receiver, ?2 size, ?3 now.
    sampleHead: `
    select ${delivery(`iif(leased_until > ${nowOr(3)}, 'claimed', status)`)} from (
      select ${columns}, leased_until from ${isOwed} and receiver_key = ?1 order by available_at, id limit ?2)
    order by at, id`,
    // ?1 receiver, ?2 size. Strips the target's digest from the order key.
    sampleBlockedKeys: `
    select json_object('key', key, 'eventId', event_id, 'deliveryId', cast(min(id) as text)) as row from (
      select id, event_id, iif(target = '', order_key, substr(order_key, 1, length(order_key) - 65)) as key
      from ${deliveries} indexed by ${tables.blockingIndex}
      where receiver_key = ?1 and status = 'dead' and order_key is not null and passed_at is null)
    group by key order by key limit ?2`,
    // ?1 size, ?2 correlation id, ?3 the same if it is a UUID.
    sampleChain: `
    select json_object('id', e.id, 'name', e.name, 'key', e.key, 'causationId', e.causation_id,
      'atMs', e.recorded_at / 1000, 'deliveries', json((
        select json_group_array(json_array(receiver_key, status, n)) from (
          select receiver_key, status, count(*) as n from ${deliveries} where event_id = e.id
          group by receiver_key, status order by receiver_key, status)))) as row
    from ${events} e
    where e.id in (select ?3 union all select id from (select id from ${events} where correlation_id = ?2 limit ?1))`,
    // ?1 receiver or null, ?2 size.
    sampleFailures: `
    ${receiversIn(isOwed, hasEnded)}
    select ${delivery("status")} from (
      select *, row_number() over (partition by receiver_key, status order by id desc) as n from ${failures})
    where n <= ?2`,
    // ?1 size.
    sampleActivity: `
    select json_array(receiver_key, status, owed_since / 1000, (completed_at - ${due}) / 1000) as row
    from ${deliveries} order by id desc limit ?1`,
    // ?1 size.
    sampleMessages: `
    select json_object('consumer', consumer, 'messageId', message_id, 'status', status, 'atMs', at / 1000,
      'error', error) as row
    from (select *, row_number() over (partition by status order by id desc) as n from ${failedMessages})
    where n <= ?1`,
  };
}
