import { HAS_ENDED, isRunning, nowOr, type Tables } from "./fragments.ts";

type Index = "owed" | "ended" | "succeeded";

/** The `from` and `where` of each partial index that starts with the receiver. */
function indexesOf({ deliveries, ...tables }: Tables): Record<Index, string> {
  return {
    owed: `${deliveries} indexed by ${tables.owedIndex} where completed_at is null`,
    ended: `${deliveries} indexed by ${tables.endedIndex} where ${HAS_ENDED}`,
    succeeded: `${deliveries} indexed by ${tables.succeededIndex} where status = 'succeeded'`,
  };
}

/** A `with` clause for the receivers `k (key)` that have rows in any of these indexes, at one probe each. */
export function receiversIn(tables: Tables, ...indexes: Index[]): string {
  const skipScans = indexes.map((index) => indexesOf(tables)[index]).map((rows, n) =>
    `k${n} (key) as (
      select min(receiver_key) from ${rows} union all
      select (select min(receiver_key) from ${rows} and receiver_key > key) from k${n} where key is not null)`
  );
  const keys = indexes.map((_, n) => `select key from k${n}`).join(" union ");
  return `with recursive ${skipScans.join(", ")}, k as materialized (${keys} except select null)`;
}

/** The statements of `StorageSamples`. */
export function sampleStatements(tables: Tables) {
  const { events, deliveries } = tables;
  const { owed: isOwed, ended: hasEnded, succeeded: hasSucceeded } = indexesOf(tables);
  const isSelected = "receiver_key in (select key from k where ?1 is null or key = ?1)";
  const ended = (status: string): string => `${hasEnded} and receiver_key = k.key and status = '${status}'`;
  /** Collects the ids first: rows are read twice as fast in table order as receiver by receiver. */
  const unsuccessful = `${deliveries} not indexed where status <> 'pending' and id in (
      select id from ${isOwed} and ${isSelected}
      union all select id from ${hasEnded} and ${isSelected} and status in ('dead', 'orphaned', 'cancelled'))`;
  const due = "iif(due_at > owed_since, due_at, owed_since)";
  const startOf = (bucket: string): string => `(?2 + ${bucket} * ?3) * 1000`;

  return {
    // ?1 receiver or null, ?2 now. Beside a single min(), bare columns come from the row with the minimum.
    sampleQueues: `
    ${receiversIn(tables, "owed", "ended")},
    queues as materialized (select (
      select json_object('expired', expired, 'receiverKey', k.key, 'owed', total - scheduled, 'running', running,
        'failing', failing, 'scheduled', scheduled, 'future', future, 'dead', (select count(*) from ${ended("dead")}),
        'orphaned', (select count(*) from ${ended("orphaned")}), 'oldest', json(iif(since is null, null,
          json_object('sinceMs', since / 1000, 'eventId', event_id, 'deliveryId', cast(id as text)))))
      from (
        select count(*) as total, count(*) filter (where due_at > now) as scheduled,
          count(*) filter (where leased_until <= now) as expired,
          count(*) filter (where ${isRunning("now")}) as running, count(*) filter (where status = 'failed') as failing,
          count(*) filter (where available_at > now) as future, min(iif(due_at > now, null, ${due})) as since, event_id, id
        from ${isOwed} and receiver_key = k.key)) as sample
    from (select ${nowOr(2)} as now limit 1) cross join k where ?1 is null or k.key = ?1)
    select json_remove(sample, '$.expired') as row, sample -> 'expired' as expired from queues`,
    // ?1 receiver or null, ?2 start and ?3 bucket width in ms, ?4 buckets. Successes are read from their covering index,
    // one range per receiver and bucket, because GROUP BY would sort them all.
    sampleOutcomes: `
    ${receiversIn(tables, "owed", "ended", "succeeded")},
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
      from ${unsuccessful}
      union all
      select receiver_key, 'succeeded', last_succeeded_at, 0 from ${tables.successes} where ?1 is null or receiver_key = ?1)
    where at >= ${startOf("0")} and at < ${startOf("?4")} group by receiver_key, (at / 1000 - ?2) / ?3, status`,
    // ?1 size, ?2 correlation id, ?3 the same if it is a UUID.
    sampleChain: `
    select json_object('id', e.id, 'name', e.name, 'key', e.key, 'causationId', e.causation_id,
      'atMs', e.recorded_at / 1000, 'deliveries', json((
        select json_group_array(json_array(receiver_key, status, n)) from (
          select receiver_key, status, count(*) as n from ${deliveries} where event_id = e.id
          group by receiver_key, status order by receiver_key, status)))) as row
    from ${events} e
    where e.id in (select ?3 union all select id from (select id from ${events} where correlation_id = ?2 limit ?1))`,
    // ?1 size.
    sampleActivity: `
    select json_array(receiver_key, status, owed_since / 1000, (completed_at - ${due}) / 1000) as row
    from ${deliveries} order by id desc limit ?1`,
  };
}
