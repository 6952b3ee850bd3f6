import { REQUIRE_FAILURES_COLUMN } from "../../shared/settle.ts";
import {
  candidateRow,
  isDue,
  isDueOrBackingOff,
  isDueOrPending,
  isFree,
  isLapsed,
  leasedRow,
  payloadSize,
} from "./claim.ts";
import { nowOr, type Tables, targetFragments } from "./fragments.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/** Every claim checks rows that became due this recently, regardless of its key cursor. */
const RECENTLY_DUE_MICROS = 10_000_000;

/** Builders of the SQL that finds a key's candidate. `k` is a receiver, and `o` an order key. */
export function orderFragments(
  { deliveries, orderedIndex, runningIndex, blockingIndex }: Tables,
): Record<"head" | "candidate" | "isBlocked" | "unblocked", (...sql: string[]) => string> {
  const leased = (k: string, o: string) => `
      select id from ${deliveries} indexed by ${runningIndex} where receiver_key = ${k} and order_key = ${o}
        and leased_until is not null and completed_at is null order by leased_until desc limit 1`;
  const head = (k: string, o: string) => `
      select id from ${deliveries} indexed by ${orderedIndex} where receiver_key = ${k} and order_key = ${o}
        and completed_at is null order by id limit 1`;
  const candidate = (k: string, o: string) => `coalesce((${leased(k, o)}), (${head(k, o)}))`;
  const isBlocked = (k: string, o: string, id: string) =>
    `exists (
      select 1 from ${deliveries} z indexed by ${blockingIndex} where z.receiver_key = ${k} and z.order_key = ${o}
        and z.id < ${id} and z.status = 'dead' and z.passed_at is null)`;

  /** The id of a key's candidate, if it meets the condition and no dead row blocks it. */
  const unblocked = (k: string, o: string, blocks: string, condition: string): string =>
    `(select h.id from ${deliveries} h where h.id = ${candidate(k, o)} and ${condition}
      and not (${blocks} and h.leased_until is null and ${isBlocked(k, o, "h.id")}))`;

  return { head, candidate, isBlocked, unblocked };
}

/**
 * The statements of ordered receivers.
 *
 * **One row per key, in order.** A key's *candidate* is its leased row, live or lapsed, or else its head: the owed row
 * with the smallest id. Only candidates are claimed. They are found without a lock and rechecked under the write lock,
 * which sees every earlier change; later claims see the lease. Ids are in commit order, so only a reopened row can get
 * ahead of a running one. It becomes the head but not the candidate, and waits. A lapsed row is reclaimed first, so
 * that its old holder cannot renew it while another row runs. A receiver's open transaction blocks all claims.
 *
 * **Cost is independent of the backlog.** Each claim scans a window of keys in `deliveries_ordered`, one probe per key,
 * from where the last claim stopped. Keys named by the caller and keys with recently due rows come first.
 */
export function orderedStatements(tables: Tables) {
  const { events, deliveries, owedIndex, orderedIndex } = tables;
  const { head, candidate, isBlocked, unblocked } = orderFragments(tables);
  const { nextKey: nextKeyOfTarget } = targetFragments(tables);

  const nextKey = (k: string, after: string) =>
    `(
      select order_key from ${deliveries} indexed by ${orderedIndex} where receiver_key = ${k} and completed_at is null
        and order_key is not null and order_key > ${after} order by order_key limit 1)`;
  /** Numbers a receiver's keys after `after`. The last key may be null. */
  const walked = (k: string, after: string, window: string) => `
    walked (o, n) as (
      select ${nextKey(k, after)}, 1
      union all
      select ${nextKey(k, "walked.o")}, n + 1 from walked where o is not null and n < ${window})`;

  // Whether the row is next for its key, or has no key. Parameter number `blocking` lists the receivers whose dead rows
  // block their keys.
  const isNextForKey = (blocking: number) =>
    `(d.order_key is null
      or d.id = ${candidate("d.receiver_key", "d.order_key")}
        and (d.leased_until is not null or d.receiver_key not in (select value from json_each(?${blocking}))
          or not ${isBlocked("d.receiver_key", "d.order_key", "d.id")}))`;

  const claimNamed = (which: string, due: string) => `
    select ${candidateRow(nowOr(2), "d.id", "d.event_id", "k.key")}
    from json_each(?3) n cross join ${deliveries} d on ${which} cross join json_each(?1) k on k.value = d.receiver_key
    where d.completed_at is null and ${due} and ${isFree(nowOr(2))} and ${isNextForKey(4)}`;

  const lease = (due: string) => `
    update ${deliveries} as d not indexed set claimed_by = ?3,
      ${REQUIRE_FAILURES_COLUMN},
      claimed_at = max(${nowOr(2)}, coalesce(claimed_at, 0) + 1),
      lapses = lapses + ${isLapsed}, leased_until = ${nowOr(2)} + ?4
    where id in (select value from json_each(?1))
      and completed_at is null and ${due} and ${isFree(nowOr(2))} and ${isNextForKey(5)}${leasedRow(nowOr(2))}`;

  const isDueFor = (ignore: string) => `(${isDue(nowOr(2))} or ${ignore} and ${isDueOrBackingOff(nowOr(2))})`;
  const isNamed = "s.step < json_array_length(s.keys)";

  return {
    // ?1 receiver, ?2 now, ?3 key cursor, ?4 JSON of priority keys, ?5 window, ?6 limit, ?7 whether dead rows block, ?8
    // whether backoff is ignored. The last row reports where the scan stopped. If ?4 is null, only the scan supplies keys.
    claimOrdered: `
    with recursive ${walked("?1", "?3", "?5")},
    keys as materialized (
      select o, min(n) as n from (
        select value as o, 0 as n from json_each(?4)
        union all
        select order_key, 0 from (
          select order_key from ${deliveries} indexed by ${owedIndex}
          where ?4 is not null and completed_at is null and receiver_key = ?1 and order_key is not null
            and available_at <= ${nowOr(2)} and available_at > ${nowOr(2)} - ${RECENTLY_DUE_MICROS}
          order by available_at desc, id desc limit ?5)
        union all
        select o, n from walked where o is not null and n <= ?5)
      group by o order by 2)
    select row from (
      select json_array(cast(d.id as text), d.event_id, c.o, c.n, ${payloadSize(events, "d.event_id")}) as row
      from (select o, n, ${candidate("?1", "o")} as id from keys) c cross join ${deliveries} d on d.id = c.id
      where ${isDueFor("?8")} and ${isFree(nowOr(2))}
        and not (?7 and d.leased_until is null and ${isBlocked("?1", "c.o", "d.id")})
      limit ?6)
    union all
    select json_array(null, null, max(o), max(n), 0) from walked where o is not null`,
    leaseOrdered: lease(isDueFor("?6")),

    // ?1 now, ?2 receiver, ?3 JSON [{t: digest, n: quota, f: key cursor, h: [keys]}], ?4 window, ?5 blocks on dead,
    // ?6 ignore backoff. Each step checks one key of a target: first the named ones, then those after the cursor.
    // `json_each` stands in for a lateral join, so that the key is computed once.
    claimTargetsInOrder: `
    with recursive s (i, g, keys, quota, step, cursor, n, id) as (
      select key, unhex(value ->> 't'), value -> 'h', value ->> 'n', 0, value ->> 'f', 0, null from json_each(?3)
      union all
      select s.i, s.g, s.keys, s.quota - (s.id is not null), s.step + 1, iif(${isNamed}, s.cursor, o.value),
        iif(${isNamed}, 0, s.n + 1),
        case when ${isNamed} or o.value not in (select value from json_each(s.keys)) then ${
      unblocked(
        "?2",
        "o.value",
        "?5",
        `(${isDue(nowOr(1))} or ?6 and ${isDueOrBackingOff(nowOr(1))}) and ${isFree(nowOr(1))}`,
      )
    } end
      from s cross join json_each(json_array(iif(${isNamed}, s.keys ->> s.step, ${
      nextKeyOfTarget("s.g", "s.cursor")
    }))) o
      where s.quota > (s.id is not null) and s.n < ?4 and o.value is not null)
    select json_array(cast(s.id as text), d.event_id, s.cursor, s.n, ${payloadSize(events, "d.event_id")}, s.i) as row
    from s left join ${deliveries} d on d.id = s.id where s.id is not null or s.n = ?4`,

    // ?1 JSON of receivers, ?2 now, ?3 JSON of ids, ?4 JSON of the receivers that block.
    claimDeliveriesInOrder: claimNamed("d.id = n.value", isDueOrPending(nowOr(2))),
    claimEventsInOrder: claimNamed("d.event_id = n.value", isDue(nowOr(2))),
    leaseDeliveriesInOrder: lease(isDueOrPending(nowOr(2))),
    leaseEventsInOrder: lease(isDue(nowOr(2))),

    // ?1 receiver, ?2 now, ?3 whether dead rows block, ?4 key limit, ?5 row limit. Considers the candidates of the
    // first keys, and the earliest future head of any key.
    nextDueInOrder: `
    with recursive ${walked("?1", "''", "?4")}
    select cast(max(0, min(at) - ${nowOr(2)}) as text) as row from (
      select max(d.available_at, coalesce(d.leased_until, 0)) as at
      from (select o, ${candidate("?1", "o")} as id from walked where o is not null) c
        cross join ${deliveries} d on d.id = c.id
      where not (?3 and d.leased_until is null and ${isBlocked("?1", "c.o", "d.id")})
      union all
      select at from (
        select x.available_at as at from (
          select id, order_key, available_at from ${deliveries} indexed by ${owedIndex}
          where completed_at is null and receiver_key = ?1 and order_key is not null and available_at > ${nowOr(2)}
          order by available_at, id limit ?5) x
        where x.id = (${head("?1", "x.order_key")}) and not (?3 and ${isBlocked("?1", "x.order_key", "x.id")})
        limit 1)) where at is not null`,

    // ?1 JSON of receivers.
    lacksOrder: `
    select 1 as row from json_each(?1) k cross join ${deliveries} x indexed by ${owedIndex}
    where x.completed_at is null and x.receiver_key = k.value and x.order_key is null limit 1`,

    /** Fills in missing ordering keys, which must equal those of `orderKeyOf`. `not indexed` finds rows by their id. */
    giveOrder: statement({
      parameters: { receivers: parameter.list, limit: parameter.integer },
      sql: ({ receivers, limit }) => `
        update ${deliveries} as delivery not indexed
        set order_key =
          coalesce((select event.key from ${events} event where event.id = delivery.event_id), delivery.event_id)
          || iif(delivery.target = '', '', '#' || lower(hex(delivery.target_digest)))
        where delivery.id in (
          select unordered.id
          from json_each(${receivers}) receiver
          cross join ${deliveries} unordered indexed by ${owedIndex}
          where unordered.completed_at is null
            and unordered.receiver_key = receiver.value
            and unordered.order_key is null
          limit ${limit}
        )
        returning 1 as row`,
    }),
  };
}
