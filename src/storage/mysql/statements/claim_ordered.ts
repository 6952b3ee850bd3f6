/**
 * The SQL of an ordered claim; `../ordering.ts` explains how claims use it. It lists the order keys that have owed
 * deliveries, and finds each key's candidate: the one delivery that may run next. These reads take no locks.
 */
import type { Instant } from "../../../util/instant.ts";
import type { ClaimOrderedRequest, OrderedReceiver } from "../../contract/ordered.ts";
import { type ColumnsOf, flag, integer, text } from "../../sql/columns.ts";
import type { MysqlTables } from "../identifiers.ts";
import { type Select, select, selectUnion } from "../select.ts";
import type { MysqlSession } from "../session.ts";
import { clock, escapedSql, raw, type SqlText, valuesTable } from "../escaped_sql.ts";
import { candidateOf, hasNoRunningSibling, isNextForKey } from "./fragments/order_keys.ts";
import { isDue, isOwedTo } from "./fragments/queues.ts";

/** Every claim checks rows that became due this recently, regardless of its key cursor. */
const RECENTLY_DUE_MICROS = 10_000_000;

/** A range of a receiver's order keys. */
export interface KeyScan {
  readonly receiverKey: string;
  /** Limits the scan to the fan-out target with this digest, or if it is empty, to deliveries without a target. */
  readonly digest?: string | undefined;
  /** The scan starts after this key. */
  readonly after?: string | undefined;
}

/** An order key whose candidate may be claimable. */
export interface KeyToCheck {
  readonly receiverKey: string;
  readonly orderKey: string;
  /** The index of its `KeyScan`. */
  readonly scan: number;
  /** Counts from 1 within the scan. It is 0 for a priority key, which is checked wherever the scan has got to. */
  readonly position: number;
}

/** A key, and the id of its candidate. */
export interface KeyHead extends KeyToCheck {
  readonly id: string;
}

/** A result row of the statement that `scanKeys` runs. */
export interface FoundKey {
  readonly scan: number;
  readonly orderKey: string;
  readonly isPriority: boolean;
}

/**
 * Reads the next `window` keys of each scan, in one statement.
 *
 * @param priorityKeys selects of further keys, with `priorityKeyColumns`
 */
export async function scanKeys(
  session: MysqlSession,
  tables: MysqlTables,
  scans: readonly KeyScan[],
  window: number,
  priorityKeys: readonly Select<FoundKey>[] = [],
): Promise<KeyToCheck[]> {
  const windows = scans.map((range, scan): Select<FoundKey> => ({
    sql: (columns) => escapedSql`select ${columns} from (${nextKeys(tables, range, window)}) scanned`,
    columns: { scan: integer(escapedSql`${scan}`), orderKey: text("scanned.order_key"), isPriority: flag("false") },
  }));
  const found = await selectUnion(session, [...windows, ...priorityKeys]);
  const countByScan = scans.map(() => 0);
  return found.map(({ scan, orderKey, isPriority }) => ({
    receiverKey: scans[scan]!.receiverKey,
    orderKey,
    scan,
    position: isPriority ? 0 : ++countByScan[scan]!,
  }));
}

/** The columns that add a delivery's key to a scan as a priority key. */
export function priorityKeyColumns(delivery: string, scan: number): ColumnsOf<FoundKey> {
  return { scan: integer(escapedSql`${scan}`), orderKey: text(`${delivery}.order_key`), isPriority: flag("true") };
}

/**
 * The first `limit` keys whose candidates meet a condition on the row `delivery`. The join reads the keys in their
 * given order, so it needs no sort and stops at the limit.
 */
export async function headsOf(
  session: MysqlSession,
  tables: MysqlTables,
  keys: readonly KeyToCheck[],
  condition: SqlText,
  limit: number,
): Promise<KeyHead[]> {
  if (keys.length === 0) return [];
  const rows = await select(session, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${candidatesOf(tables, "delivery", keys)}
      where ${condition}
      limit ${limit}`,
    columns: { keyIndex: integer("listed.key_index"), id: text("delivery.id") },
  });
  return rows.map(({ keyIndex, id }) => ({ ...keys[keyIndex]!, id }));
}

/** A `from` clause that joins the keys, as `listed`, with their candidates, as `alias`. Needs at least one key. */
export function candidatesOf(tables: MysqlTables, alias: string, keys: readonly KeyToCheck[]): SqlText {
  const delivery = raw(alias);
  const rows = keys.map(({ receiverKey, orderKey }, index) => [index, receiverKey, orderKey]);
  return escapedSql`${valuesTable("listed (key_index, receiver_key, order_key)", rows)}
    straight_join ${tables.deliveries} ${delivery} force index (primary)
      on ${delivery}.id = ${candidateOf(tables, raw("listed.receiver_key"), raw("listed.order_key"))}`;
}

/** Keeps the first occurrence of each key. */
export function distinctKeys(keys: readonly KeyToCheck[]): KeyToCheck[] {
  const occurrences = Map.groupBy(keys, ({ receiverKey, orderKey }) => `${receiverKey}\0${orderKey}`);
  return [...occurrences.values()].map(([first]) => first!);
}

/**
 * Selects a scan's next keys. Grouping by the index's leading columns lets MySQL jump from key to key (a loose index
 * scan). `target_key` and `queue_key` are the copies of `order_key` that the two indexes hold.
 */
function nextKeys({ deliveries }: MysqlTables, { receiverKey, digest, after = "" }: KeyScan, window: number): SqlText {
  if (digest) {
    return escapedSql`
      select delivery.target_key as order_key
      from ${deliveries} delivery force index (target_ordered)
      where delivery.owed_target = ${digest}
        and delivery.receiver_key = ${receiverKey}
        and delivery.target_key > ${after}
      group by delivery.receiver_key, delivery.owed_target, delivery.target_key
      order by delivery.receiver_key, delivery.owed_target, delivery.target_key
      limit ${window}`;
  }
  return escapedSql`
    select delivery.queue_key as order_key
    from ${deliveries} delivery force index (ordered)
    where delivery.order_phase = 'owed'
      and delivery.receiver_key = ${receiverKey}
      and delivery.queue_key > ${after}
      and ${digest === "" ? raw("delivery.target_digest = ''") : true}
    group by delivery.order_phase, delivery.receiver_key, delivery.queue_key
    order by delivery.order_phase, delivery.receiver_key, delivery.queue_key
    limit ${window}`;
}

/** Whether the row `delivery` is due, and the order of its key lets it start. */
export function isDueAndMayStart(
  tables: MysqlTables,
  receivers: readonly OrderedReceiver[],
  due: { readonly now: Instant | undefined; readonly ignoreBackoff: boolean | undefined },
): SqlText {
  return escapedSql`${isDue("delivery", due)} and ${mayStart(tables, "delivery", receivers, due.now)}`;
}

/** Whether the order of its key lets a delivery start. */
export function mayStart(
  tables: MysqlTables,
  delivery: string,
  receivers: readonly OrderedReceiver[],
  now: Instant | undefined,
): SqlText {
  return escapedSql`${isNextForKey(tables, delivery, receivers)} and ${
    hasNoRunningSibling(tables, delivery, clock(now))
  }`;
}

/** Selects the keys of a receiver's most recently due deliveries, as priority keys. */
export function recentKeys(
  { deliveries }: MysqlTables,
  { window, now }: ClaimOrderedRequest,
  receiverKey: string,
  scan: number,
): Select<FoundKey> {
  return {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${deliveries} delivery force index (queue)
      where ${isOwedTo("delivery", receiverKey)}
        and delivery.order_key is not null
        and delivery.queue_at <= ${clock(now)}
        and delivery.queue_at > ${clock(now)} - ${RECENTLY_DUE_MICROS}
      order by delivery.queue_at desc, delivery.id desc
      limit ${window}`,
    columns: priorityKeyColumns("delivery", scan),
  };
}

/** Locks the receivers' rows in `ordered_turns`, without waiting. Returns the receivers whose rows it locked. */
export function lockTurns(
  tx: MysqlSession,
  tables: MysqlTables,
  receiverKeys: readonly string[],
): Promise<Set<string>> {
  return readTurns(tx, tables, receiverKeys, raw("for update skip locked"));
}

/** Returns the receivers whose rows it read in `ordered_turns`. */
export async function readTurns(
  session: MysqlSession,
  { turns }: MysqlTables,
  receiverKeys: readonly string[],
  lockClause: SqlText = raw(""),
): Promise<Set<string>> {
  const rows = await select(session, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${turns} force index (primary)
      where receiver_key in (${receiverKeys})
      ${lockClause}`,
    columns: { receiverKey: text("receiver_key") },
  });
  return new Set(rows.map(({ receiverKey }) => receiverKey));
}

/** Adds a receiver's row to `ordered_turns`, unless it exists. */
export function insertTurn(session: MysqlSession, { turns }: MysqlTables, receiverKey: string): Promise<number> {
  return session.execute(escapedSql`insert ignore into ${turns} values (${receiverKey})`);
}
