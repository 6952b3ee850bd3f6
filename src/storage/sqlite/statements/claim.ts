import { REQUIRE_FAILURES_COLUMN } from "../../shared/settle.ts";
import { part, RECEIVER } from "../shapes.ts";
import { EVENT_ROW, nowOr, type Tables, targetFragments } from "./fragments.ts";

/** Two statements that lease candidates. They share parameters and run consecutively under the write lock. */
export interface Lease {
  /** Returns the rows that are still claimable, with the values they are about to get. */
  readonly select: string;
  /** Leases the same rows. */
  readonly take: string;
}

// Shared by the candidate queries and the lease statements that recheck them.
export const isDue = (due: string): string => `available_at <= ${due}`;
export const isDueOrBackingOff = (now: string): string =>
  `(available_at <= ${now} or (status = 'failed' and (due_at is null or due_at <= ${now})))`;
export const isDueOrPending = (now: string): string => `(available_at <= ${now} or status = 'pending')`;
export const isFree = (now: string): string => `(leased_until is null or leased_until <= ${now})`;

/** Whether the previous holder crashed or hung. Excludes rows parked for a task queue. */
export const isLapsed = "(leased_until is not null and leased_until <> available_at)";

const CLAIMED_EVENT = `${EVENT_ROW}, cast(nullif(recorded_at, occurred_at) as text) as recorded`;

/** The columns of a claimed row. Pass `claimedAt` and `lapses` if the lease has not been written yet. */
const claimedColumns = (now: string, claimedAt = "claimed_at", lapses = "lapses"): string =>
  `json_array(cast(id as text), event_id, receiver_key, target, attempts, max_attempts, ${lapses},
      cast(${claimedAt} as text), cast(available_at as text), cast(due_at as text), cast(owed_since as text),
      cast(${now} as text))`;

/** Returns each leased row as a one-element list, matching the format of `Lease.select`. */
export const leasedRow = (now: string): string => `
    returning json_array(${claimedColumns(now)}) as row`;

/** The result of a candidate query: its time, and each row's id, event id, receiver index and payload size. */
export const candidateRow = (
  now: string,
  id = "id",
  eventId = "event_id",
  receiver = "receiver",
  bytes = "0",
): string =>
  `json_array(cast(${now} as text), json_group_array(json_array(cast(${id} as text), ${eventId}, ${receiver}, ${bytes}))) as row`;

/** An event's payload size in bytes. Unlike `length`, `octet_length` does not read the payload. */
export const payloadSize = (events: string, eventId: string): string =>
  `coalesce((select octet_length(e.payload) from ${events} e where e.id = ${eventId}), 0)`;

/** The statements of `claim`, `claimOnly` and `take`. */
export function claimStatements(tables: Tables) {
  const { events, deliveries, owedIndex } = tables;
  const { first } = targetFragments(tables);
  const head = (receiver: string, due: (now: string) => string) => `
      completed_at is null and receiver_key = ${part(receiver, RECEIVER, "key")}
      and (available_at, id) >= (${part(receiver, RECEIVER, "at")}, ${part(receiver, RECEIVER, "id")})
      and ${due(nowOr(2))} and ${isFree(nowOr(2))}
      order by available_at, id`;

  const sizedCandidates = candidateRow(nowOr(2), "id", "event_id", "receiver", payloadSize(events, "event_id"));

  // With many receivers, a subquery each takes longer to prepare than to run. An ordered recursive query is a priority
  // queue: it starts with each receiver's first row, and replaces the oldest with its successor. Finding that takes two
  // probes, because a row-value comparison cannot seek by rowid.
  const claimOfMany = (due: (now: string) => string) => {
    const successor = (position: string) =>
      `(
        select id from ${deliveries} indexed by ${owedIndex}
        where completed_at is null and receiver_key = c.key and ${position} and ${due(nowOr(2))} and ${isFree(nowOr(2))}
        order by available_at, id limit 1)`;
    return `
    with recursive c (at, id, event_id, key, receiver) as (
      select d.available_at, d.id, d.event_id, d.receiver_key, k.key from json_each(?1) k
      cross join ${deliveries} d on d.id = (select id from ${deliveries} where ${head("k.value", due)} limit 1)
      union all
      select d.available_at, d.id, d.event_id, c.key, c.receiver from c cross join ${deliveries} d
      on d.id = coalesce(${successor("available_at = c.at and id > c.id")}, ${successor("available_at > c.at")})
      order by 1, 2 limit ?3)
    select ${sizedCandidates} from c`;
  };

  // One subquery per receiver scans the owed index in order, and SQLite merges them lazily (MERGE in the plan). It
  // reads about as many rows as it returns, whatever the backlog. Nothing is locked: `lease` decides races.
  const claim = (due: (now: string) => string) => (receivers: number) => `
    select ${sizedCandidates} from (${
    Array.from({ length: receivers }, (_, i) => `
      select * from (select available_at, id, event_id, ${i} as receiver from ${deliveries}
      where ${head(`(?1 ->> ${i})`, due)})`).join(" union all ")
  } order by available_at, id limit ?3)`;

  // ?1 now, ?2 receiver, ?3 JSON [{t: digest, n: quota, at: cursor}]. LIMIT cannot refer to the quota, so a recursive
  // query takes one row at a time. Each takes two probes, because a row-value comparison cannot seek by rowid.
  const claimTargets = (due: (now: string) => string): string => {
    const now = nowOr(1);
    const next = (position: string): string =>
      first("id", "c.g", `${position} and ${due(now)} and ${isFree(now)} order by available_at, id`);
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

  // The named rows, through the primary key or the unique index by event.
  const claimNamed = (which: string, due: (now: string) => string) => `
    select ${candidateRow(nowOr(2), "d.id", "d.event_id", "k.key")}
    from json_each(?3) n cross join ${deliveries} d on ${which}
      cross join json_each(?1) k on ${part("k.value", RECEIVER, "key")} = d.receiver_key
    where d.completed_at is null and ${due(nowOr(2))} and ${isFree(nowOr(2))}`;

  // Rechecks every condition, so a worker that lost the race updates nothing. `claimed_at` increases even under a
  // frozen clock, and taking over a lease counts as a lapse. NOT INDEXED forces primary key lookups; the planner knows
  // neither the list's length nor the backlog, and might scan the whole owed index.
  //
  // ?1 JSON of ids, ?2 now, ?3 worker, ?4 lease, ?5 minimum time due, ?6 time of the candidate query. Each statement
  // reads the clock separately, yet both must match the same rows, so they compare with ?6. If the clock stepped back
  // they use the earlier time, to avoid cutting a lease or retry delay short. (If it steps between the two, a row
  // returned but not leased fails its fence, and one leased but not returned lapses.) The lease starts at the current
  // time, because acquiring the lock may have been slow.
  const readAt = `min(?6, ${nowOr(2)})`;
  const lease = (due: string): Lease => {
    const wanted = `id in (select value from json_each(?1)) and completed_at is null and ${due} and ${isFree(readAt)}`;
    const claimedAt = "max(?6, coalesce(claimed_at, 0) + 1)";
    const lapses = `lapses + ${isLapsed}`;
    return {
      select: `
    select json_group_array(${claimedColumns(nowOr(2), claimedAt, lapses)}) as row
    from ${deliveries} not indexed where ${wanted}`,
      take: `
    update ${deliveries} not indexed set claimed_by = ?3, claimed_at = ${claimedAt}, lapses = ${lapses},
      ${REQUIRE_FAILURES_COLUMN},
      leased_until = ${nowOr(2)} + ?4
    where ${wanted}`,
    };
  };

  return {
    claim: claim((now) => isDue(`${now} - ?4`)),
    // Also finds failed rows that are still backing off, for drains and tests.
    claimIgnoringBackoff: claim((now) => `${isDueOrBackingOff(now)} and ?4 = 0`),
    claimOfMany: claimOfMany((now) => isDue(`${now} - ?4`)),
    claimOfManyIgnoringBackoff: claimOfMany((now) => `${isDueOrBackingOff(now)} and ?4 = 0`),
    claimTargets: claimTargets(isDue),
    claimTargetsIgnoringBackoff: claimTargets(isDueOrBackingOff),
    claimDeliveries: claimNamed("d.id = n.value", isDueOrPending),
    claimEvents: claimNamed("d.event_id = n.value", isDue),
    leaseDue: lease(isDue(`${readAt} - ?5`)),
    leaseIgnoringBackoff: lease(isDueOrBackingOff(readAt)),
    leaseNamed: lease(isDueOrPending(readAt)),

    // Payloads are large, so each event is read once for all of its claimed deliveries.
    eventsById: `select ${CLAIMED_EVENT} from ${events} where id in (select value from json_each(?1))`,

    // Matches the exact claim, lapsed or not, and changes it, so only one copy of a task message can win.
    take: `
    update ${deliveries} not indexed set claimed_by = ?4, claimed_at = max(${nowOr(6)}, claimed_at + 1),
      ${REQUIRE_FAILURES_COLUMN},
      leased_until = ${nowOr(6)} + ?5,
      available_at = case when available_at = leased_until then ${nowOr(6)} else available_at end
    where id = ?1 and claimed_by = ?2 and claimed_at = ?3 and completed_at is null
      and leased_until is not null${leasedRow(nowOr(6))}`,
    eventOfDelivery: `
    select ${CLAIMED_EVENT} from ${events} where id = (select event_id from ${deliveries} where id = ?1)`,
  };
}
