/**
 * Superseded: import from `tables.ts` and `fragments/` instead.
 *
 * - `isDue`: fragments/due.ts. `isFree` (now `hasNoLiveLease`), `isRunning`, `FENCES`: fragments/leases.ts.
 * - `targetFragments`: fragments/targets.ts. `orderFragments`: fragments/ordering.ts.
 * - `part`, `DELIVERY`, `dueOf`: `NEW_DELIVERIES.fieldsOf` and `dueTimeOf` in fragments/deliveries.ts.
 * - `idsText`: `parameter.ids`. `CLOCK`, `microseconds`: fragments/time.ts.
 */
import { DELIVERY, part } from "../shapes.ts";
import { IS_FILE_HELD } from "./fragments/leases.ts";
import { CLOCK } from "./fragments/time.ts";
import type { Tables } from "./tables.ts";

export { HAS_ENDED, isIntact, resetToPending } from "./fragments/deliveries.ts";
export { type Tables, tablesOf } from "./tables.ts";
export { CLOCK, IS_FILE_HELD };

/** The parameter with this number, or the clock. It is constant within a statement. */
export function nowOr(parameter: number): string {
  return `coalesce(?${parameter}, ${CLOCK})`;
}

/** The parameter with this number, converted from milliseconds to the unit of the time columns. */
export function micros(parameter: number): string {
  return `cast(round(?${parameter} * 1000) as integer)`;
}

/** An event's columns. The payload is a separate column, to avoid escaping it again. */
export const EVENT_ROW =
  `json_array(id, name, version, key, topic, cast(occurred_at as text), actor, actor_label, scope,
    correlation_id, causation_id, trace) as row, payload`;

/** A new delivery's due time; null if it is due immediately. */
export function dueOf(value: string, now: string): string {
  return `coalesce(${part(value, DELIVERY, "dueAt")}, ${now} + (${part(value, DELIVERY, "dueIn")}))`;
}

/** Builders of the SQL that reads one target's owed rows. The receiver is ?2 unless given. */
export function targetFragments(
  { deliveries, owedIndex, orderedIndex, targetIndex, targetOrderedIndex }: Tables,
): Record<"owedTo" | "ofTarget" | "first" | "nextKey", (...sql: string[]) => string> {
  const owedTo = (index: string, receiver = "?2"): string =>
    `from ${deliveries} indexed by ${index} where receiver_key = ${receiver} and completed_at is null`;
  const ofTarget = (index: string, digestIs: string, receiver?: string): string =>
    `${owedTo(index, receiver)} and target_digest <> x'' and target_digest ${digestIs}`;

  /** The first `id` or `order_key` among the rows of the target with digest `g`. An empty one needs another index. */
  const first = (column: string, g: string, rest: string): string => {
    const [all, own] = column === "id" ? [owedIndex, targetIndex] : [orderedIndex, targetOrderedIndex];
    return `iif(${g} = x'', (select ${column} ${owedTo(all)} and target = '' and ${rest} limit 1),
      (select ${column} ${ofTarget(own, `= ${g}`)} and ${rest} limit 1))`;
  };
  const nextKey = (g: string, after: string): string =>
    first("order_key", g, `order_key is not null and order_key > ${after} order by order_key`);

  return { owedTo, ofTarget, first, nextKey };
}

/**
 * Whether an owed row is running. While a transaction holds the file, no lease can be renewed or taken, and its commit
 * extends them all.
 */
export function isRunning(now: string): string {
  return `(leased_until > ${now} or leased_until is not null and ${IS_FILE_HELD})`;
}

export const isDue = (due: string): string => `available_at <= ${due}`;
export const isFree = (now: string): string => `(leased_until is null or leased_until <= ${now})`;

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
