/** SQL that several queries share. The row of `deliveries` or `inbox` is always `d`, and the event `e`. */
import type { Instant } from "../../../util/instant.ts";
import type { FailureRecord, NewFailure } from "../../failures.ts";
import type { EventRecord } from "../../records.ts";
import { FIRST_FAILURES_KEPT, MAX_FAILURES } from "../../shared/settle.ts";
import { eventAt } from "../../sql/rows.ts";
import type { MysqlSession, TextRow } from "../session.ts";
import { columns, integers, raw, sql, type SqlText, type SqlValue, valuesTable } from "../sql.ts";
import type { MysqlTables } from "../identifiers.ts";

/** The columns of `eventOf`, followed by the time of recording. */
export const EVENT_COLUMNS: SqlText = columns(
  ...["id", "name", "version", "key", "topic", "payload", "occurred_at", "actor", "actor_label", "scope"]
    .concat("correlation_id", "causation_id", "trace", "recorded_at").map((name) => `e.${name}`),
);

/** Decodes `EVENT_COLUMNS`. */
export function eventOf(row: readonly unknown[]): EventRecord {
  return eventAt(row, 0, (column) => BigInt(column as string));
}

/** Whether row `d` has no live lease. */
export function isFree(now: SqlText): SqlText {
  return sql`(d.leased_until is null or d.leased_until <= ${now})`;
}

/** Whether event `e` is neither erased nor partly pruned. */
export const IS_INTACT: SqlText = raw("coalesce(e.retention_seconds, 0) >= 0");

/** The digest under which event `e` holds its dedupe key; `dedupeDigest` computes the same. */
export const DEDUPE_DIGEST: SqlText = raw(
  "unhex(sha2(concat(cast(e.name as binary), x'00', cast(e.dedupe_key as binary)), 256))",
);

/** The `slot` of a key's own row in `dedupe_keys` and `locks`. */
export const KEY_SLOT: SqlText = raw("x'01'");

/**
 * The id of an order key's candidate: its leased row, live or lapsed, or else its first owed row. Sorts by the whole
 * index, because MySQL does not treat a correlated column as a constant, and would sort all of the key's rows.
 */
export function candidateOf({ deliveries }: MysqlTables, receiver: SqlValue, orderKey: SqlValue): SqlText {
  return sql`(select c.id from ${deliveries} c force index (ordered)
    where c.order_phase = 'owed' and c.receiver_key = ${receiver} and c.queue_key = ${orderKey}
    order by c.order_phase, c.receiver_key, c.queue_key, c.is_waiting, c.id limit 1)`;
}

/** Whether a dead row of its key precedes row `d`, and `d` has not started. */
export function isBlocked({ deliveries }: MysqlTables): SqlText {
  return sql`(d.leased_until is null and (select 1 from ${deliveries} z force index (ordered)
    where z.order_phase = 'blocking' and z.receiver_key = d.receiver_key and z.queue_key = d.order_key and z.id < d.id
    limit 1) is not null)`;
}

/**
 * Locks the rows with these ids that meet the condition, and returns their columns. Skips locked rows. Locks by primary
 * key only: a scan of another index would also lock rows that it does not return.
 */
export async function lockRows(
  tx: MysqlSession,
  table: SqlText,
  ids: readonly string[],
  selected: SqlText,
  condition: SqlText = raw("true"),
): Promise<TextRow[]> {
  if (ids.length === 0) return [];
  return await tx.query(
    sql`select ${selected} from ${byIds(table, ids)} and ${condition} for update of d skip locked`,
  );
}

/** The `from` and `where` that find rows `d` by primary key. */
export function byIds(table: SqlText, ids: readonly string[]): SqlText {
  return sql`${table} d force index (primary) where d.id in (${integers(ids)})`;
}

/** Applies the same assignments to rows that this transaction has locked. Later ones see the values of earlier ones. */
export async function updateRows(
  tx: MysqlSession,
  table: SqlText,
  ids: readonly string[],
  assignments: SqlText,
  condition: SqlText = raw("true"),
): Promise<void> {
  if (ids.length === 0) return;
  await tx.execute(sql`update ${table} d force index (primary) set ${assignments}
    where d.id in (${integers(ids)}) and ${condition}`);
}

/** Writes each locked row's own values. All rows must have the same columns, among them `id`. */
export async function writeRows(
  tx: MysqlSession,
  table: SqlText,
  rows: readonly ({ readonly id: bigint } & Readonly<Record<string, SqlValue>>)[],
  condition: SqlText = raw("true"),
): Promise<void> {
  if (rows.length === 0) return;
  const names = Object.keys(rows[0]!);
  const assignments = names.filter((name) => name !== "id").map((name) => raw(`d.${name} = v.${name}`));
  await tx.execute(sql`update ${valuesTable(`v (${names})`, rows.map(Object.values))}
    straight_join ${table} d force index (primary) on d.id = v.id set ${assignments} where ${condition}`);
}

/**
 * The attempt history `stored` with `failure` appended. A deferral replaces a deferral directly before it, so that an
 * outage does not grow every waiting row.
 */
export function withFailure(stored: string | null, failure: NewFailure | undefined, now: Instant): string | null {
  if (failure === undefined) return stored;
  const history: FailureRecord[] = JSON.parse(stored ?? "[]");
  const last = history.at(-1);
  if (failure.outcome === "deferred" && last?.outcome === "deferred") history.pop();
  else if (history.length >= MAX_FAILURES) history.splice(FIRST_FAILURES_KEPT, 1);
  return JSON.stringify([...history, { ...failure, sequence: (last?.sequence ?? 0) + 1, at: Number(now / 1000n) }]);
}

/** The `from` and `where` of a receiver's owed rows `d`. Their claim order is `d.queue_at, d.id`. */
export function owedTo({ deliveries }: MysqlTables, receiver: SqlValue): SqlText {
  return sql`${deliveries} d force index (queue) where d.phase = 'owed' and d.receiver_key = ${receiver}`;
}

/** Makes each value a row of one JSON column. MySQL's own JSON functions limit the size of their results. */
export function jsonRows(values: readonly unknown[]): [string][] {
  return values.map((value) => [JSON.stringify(value)]);
}

/** The `from` and `where` of a target's owed rows `d`. */
export function owedToTarget({ deliveries }: MysqlTables, receiver: string, digest: string | SqlText): SqlText {
  return sql`${deliveries} d force index (target) where d.receiver_key = ${receiver} and d.owed_target = ${digest}`;
}
