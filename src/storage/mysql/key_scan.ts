/**
 * Lists the order keys that have owed deliveries, and finds each key's candidate: the one delivery that may run next.
 * Nothing here takes a lock. `ordering.ts` explains how claims use it.
 */
import { type ColumnsOf, flag, integer, text } from "../sql/columns.ts";
import type { MysqlTables } from "./identifiers.ts";
import { type Select, select, selectUnion } from "./select.ts";
import type { MysqlSession } from "./session.ts";
import { raw, sql, type SqlText, valuesTable } from "./sql.ts";
import { candidateOf } from "./statements/fragments/order_keys.ts";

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
    sql: (columns) => sql`select ${columns} from (${nextKeys(tables, range, window)}) scanned`,
    columns: { scan: integer(sql`${scan}`), orderKey: text("scanned.order_key"), isPriority: flag("false") },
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
  return { scan: integer(sql`${scan}`), orderKey: text(`${delivery}.order_key`), isPriority: flag("true") };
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
      sql`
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
  return sql`${valuesTable("listed (key_index, receiver_key, order_key)", rows)}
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
    return sql`
      select delivery.target_key as order_key
      from ${deliveries} delivery force index (target_ordered)
      where delivery.owed_target = ${digest}
        and delivery.receiver_key = ${receiverKey}
        and delivery.target_key > ${after}
      group by delivery.receiver_key, delivery.owed_target, delivery.target_key
      order by delivery.receiver_key, delivery.owed_target, delivery.target_key
      limit ${window}`;
  }
  return sql`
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
