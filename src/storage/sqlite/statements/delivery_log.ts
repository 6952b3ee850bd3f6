import type { DeliveryLogQueries, SearchPath } from "../../sql/queries.ts";
import { lastOf } from "../../sql/runner.ts";
import { HAS_ENDED, nowOr, type Provided, type Tables } from "./shared.ts";

/** The statements of `StorageDeliveryLog`. */
export function deliveryLogStatements(
  { events, deliveries, eventIndex, owedIndex, endedIndex }: Tables,
): Provided<keyof DeliveryLogQueries> {
  const list = (parameter: number): string => `(select value from json_each(?${parameter}))`;
  const status = `case when completed_at is not null then status when leased_until > ${nowOr(2)} then 'claimed'
      when status = 'pending' and due_at > ${nowOr(2)} then 'scheduled' else status end`;
  const owed = `${deliveries} indexed by ${owedIndex} where completed_at is null`;
  const ended = `${deliveries} indexed by ${endedIndex} where ${HAS_ENDED}`;
  const isBelow = "id <= coalesce(cast(?9 as integer) - 1, 9223372036854775807)";
  const isOfReceiver = `(?4 is null or receiver_key in ${list(4)})`;

  // SQLite keeps these ids sorted, so the search visits no row beyond its limit.
  const among = (...sources: string[]): string =>
    `id in (${sources.map((from) => `select id from ${from} and ${isBelow} and ${isOfReceiver}`).join(" union all ")})`;
  const ofEvents = `${deliveries} indexed by ${eventIndex} where event_id`;
  const endedAsAsked = `${ended} and status in ${list(3)}`;
  const candidates: Record<SearchPath, string> = {
    ids: "id in (select cast(value as integer) from json_each(?8))",
    event: among(`${ofEvents} = ?7`),
    key: among(`${ofEvents} in (select id from ${events} where key = ?6)`),
    owed: among(owed),
    ended: among(endedAsAsked),
    unsuccessful: among(owed, endedAsAsked),
    all: "true",
  };
  const matches = (path: SearchPath, columns: string): string =>
    `(
      select ${columns} from ${deliveries} d not indexed
      where ${candidates[path]} and ${isBelow}
        and (?10 is null or last_error is not null and lower(last_error) like ?10 escape '\\')
        and (?5 is null or target = ?5) and ${isOfReceiver}
        and (?11 is null or coalesce(completed_at, owed_since) >= ?11)
        and (?12 is null or coalesce(completed_at, owed_since) < ?12)
        and (?3 is null or ${status} in ${list(3)} or status = 'failed' and 'failed' in ${list(3)})
        and (?7 is null or event_id = ?7)
        and (?6 is null or (select e.key from ${events} e where e.id = d.event_id) = ?6)
      order by id desc limit ?1) d`;

  // Reading the rows in the order of their ids loads each page once, instead of once for each receiver.
  const ofReceivers = (from: string): string => `select id from ${from} and (?2 is null or receiver_key in ${list(2)})`;
  const counted = `
      select id, receiver_key, target, status, max(owed_since, coalesce(due_at, owed_since)) as since,
        iif(completed_at is null, coalesce(due_at > ${nowOr(1)}, false), null) as later
      from ${deliveries} not indexed
      where id in (${ofReceivers(owed)} union all ${
    ofReceivers(ended)
  }) and target <> '' and (?3 is null or target = ?3)`;

  return {
    listDeliveries: (...search) => `
    select json_array(json_object('id', cast(d.id as text), 'eventId', event_id, 'eventName', e.name, 'key', e.key,
        'receiverKey', receiver_key, 'target', target, 'status', ${status}, 'attempts', attempts,
        'maxAttempts', max_attempts, 'lastError', last_error),
      owed_since / 1000, available_at / 1000, completed_at / 1000) as row
    from ${matches(lastOf(search), "*")} left join ${events} e on e.id = d.event_id
    order by d.id desc`,

    listErrors: (...search) => `
    select json_group_array(json_array(cast(id as text), last_error)) as row
    from ${matches(lastOf(search), "id, last_error")}`,

    countByTarget: `
    select '[' || coalesce(group_concat(counts), '') || ']' as row from (
    select json_array(receiver_key, target, count(*) filter (where not later), sum(status = 'failed'),
      count(*) filter (where later), sum(status = 'dead'), sum(status = 'orphaned'), sum(status = 'cancelled'),
      min(since) filter (where not later) / 1000,
      cast(coalesce(max(id) filter (where status = 'failed'),
        max(id) filter (where status = 'dead' or status = 'orphaned')) as text)) as counts
    from (${counted})
    group by receiver_key, target)`,
  };
}
