/**
 * Finds the rows of ordered receivers that may start; `lease.ts` takes them.
 *
 * **One row per key, in order.** A key's *candidate* is its leased row, live or lapsed, or else its head: the owed row
 * with the smallest id. Only candidates are claimed. A receiver's claims take turns, and each checks its candidates
 * again in one snapshot that includes all earlier claims. A row that commits late or is reopened can get ahead of a
 * running one; it becomes the head but not the candidate, and waits.
 *
 * **Cost is independent of the backlog.** Each claim scans a window of keys, with one index probe per key, from where the
 * last claim stopped. Keys named by the caller and keys with recently due rows come first.
 */
import type { Instant } from "../../util/instant.ts";
import type { ClaimOrderedRequest, Heads, OrderedReceiver } from "../ordered.ts";
import type { ClaimedDelivery } from "../records.ts";
import { isFilled } from "../shared/claimed.ts";
import { targetDigest } from "../shared/keys.ts";
import { nextOrderKeys, type ScannedKey } from "../sql/targets.ts";
import type { ClaimOnlyRequest } from "../storage.ts";
import type { ClaimedTargets, ClaimTargetsRequest } from "../targets.ts";
import { claimNamed, isDue, quotasAfter, shortestWait, waitColumns, withoutIdle } from "./claim.ts";
import { type ClaimContext, claimRows, type LeaseCandidate } from "./lease.ts";
import { candidateOf, isBlocked, owedTo } from "./statements/fragments.ts";
import type { MysqlSession, TextRow } from "./session.ts";
import { clock, columns, raw, sql, type SqlText, unionAll, valuesTable } from "./sql.ts";
import type { MysqlTables } from "./identifiers.ts";

/** Every claim checks rows that became due this recently, regardless of its key cursor. */
const RECENTLY_DUE_MICROS = 10_000_000;

/** How many keys and not-yet-due rows of each receiver `nextDueInOrder` scans. */
const NEXT_DUE_KEYS = 1024;
const NEXT_DUE_ROWS = 64;

/** A range of a receiver's order keys, or of one target's. */
export interface KeyScan {
  readonly receiverKey: string;
  readonly digest?: string | undefined;
  readonly after?: string | undefined;
}

/** An order key to check. `position` counts from 1 in its scan, and is 0 for a key that comes first. */
export interface KeyToCheck {
  readonly receiverKey: string;
  readonly orderKey: string;
  readonly scan: number;
  readonly position: number;
}

/** Whether ordered row `d` is its key's candidate, and nothing holds it back. A row without a key always is. */
export function isNextForKey(tables: MysqlTables, receivers: readonly OrderedReceiver[]): SqlText {
  const candidate = candidateOf(tables, raw("d.receiver_key"), raw("d.order_key"));
  return sql`(d.order_key is null or d.id = ${candidate} and ${isUnblocked(tables, receivers)})`;
}

/** Claims the heads of order keys, and returns each receiver's next cursor. */
export async function claimOrdered(context: ClaimContext, request: ClaimOrderedRequest): Promise<Heads> {
  const { worker, receivers, limit, maxBytes, window, ignoreBackoff, now } = request;
  if (receivers.length === 0 || limit < 1) return { rows: [], next: new Map() };
  const { session, tables } = context;
  const owing = await withoutIdle(session, tables, receivers);
  const scans = owing.map(({ key, after }) => ({ receiverKey: key, after }));
  const recent = owing.flatMap(({ key, scanOnly }, scan) =>
    scanOnly ? [] : sql`select ${columns(sql`${scan}`, "d.order_key", "0")} from ${owedTo(tables, key)}
      and d.order_key is not null and d.queue_at <= ${clock(now)} and d.queue_at > ${
      clock(now)
    } - ${RECENTLY_DUE_MICROS}
      order by d.queue_at desc, d.id desc limit ${window}`
  );
  const found = await scanKeys(session, tables, scans, window, recent);
  const named = owing.flatMap(({ key, keys = [], scanOnly }, scan) => scanOnly ? [] : firstKeys(key, keys, scan));
  const keys = distinctKeys([...named, ...found].sort((a, b) => a.position - b.position));

  const chosen = new Map<string, KeyToCheck>();
  const { rows, isCutShort } = await claimRows(context, {
    ...{ worker, now, receivers, maxBytes, takesTurns: true },
    condition: sql`${isDue(now, ignoreBackoff)} and ${isNextForKey(tables, receivers)} and ${isAlone(tables, now)}`,
    async find(isClaimable, taken) {
      const heads = await headsOf(session, tables, keys, isClaimable, limit - taken.length);
      for (const head of heads) chosen.set(head.id, head);
      return heads;
    },
  });

  const isComplete = !isCutShort && !isFilled({ limit, maxBytes: maxBytes ?? Infinity }, rows);
  const taken = rows.map(({ fence }) => chosen.get(fence.id)!);
  const lastPosition = Math.max(0, ...taken.map(({ position }) => position));
  const lastScan = Math.max(...taken.filter(({ position }) => position === lastPosition).map(({ scan }) => scan));
  // Keys of one position are checked in the receivers' order, so a full claim may have stopped between them.
  const wasChecked = ({ position, scan }: KeyToCheck): boolean =>
    isComplete || position < lastPosition || position === lastPosition && scan <= lastScan;
  const scanned = Map.groupBy(found.filter(({ position }) => position > 0), ({ receiverKey }) => receiverKey);
  const next = receivers.map(({ key, after = "" }) => {
    const own = scanned.get(key) ?? [];
    return [key, isComplete && own.length < window ? null : own.findLast(wasChecked)?.orderKey ?? after] as const;
  });
  return { rows, next: new Map(next) };
}

/** Claims heads by target. */
export async function claimTargetsInOrder(
  context: ClaimContext,
  request: ClaimTargetsRequest,
): Promise<ClaimedTargets> {
  const { worker, receiver, leaseMs, quotas, maxBytes, window, ignoreBackoff, now } = request;
  const { session, tables } = context;
  const receiverKey = receiver.key;
  const scans = quotas.map(({ target, after }) => ({ receiverKey, digest: targetDigest(target), after }));
  const found = await scanKeys(session, tables, scans, window);
  const keys = distinctKeys([...quotas.flatMap(({ keys = [] }, scan) => firstKeys(receiverKey, keys, scan)), ...found]);

  const chosen = new Map<string, KeyToCheck>();
  const { rows, isCutShort } = await claimRows(context, {
    ...{ worker, now, receivers: [{ key: receiverKey, leaseMs }], maxBytes, takesTurns: true },
    condition: sql`${isDue(now, ignoreBackoff)} and ${isNextForKey(tables, [receiver])} and ${isAlone(tables, now)}`,
    async find(isClaimable, taken) {
      const byScan = Map.groupBy(await headsOf(session, tables, keys, isClaimable, keys.length), ({ scan }) => scan);
      const heads = quotasAfter(quotas, taken).flatMap(({ limit }, scan) => byScan.get(scan)?.slice(0, limit) ?? []);
      for (const head of heads) chosen.set(head.id, head);
      return heads;
    },
  });

  const taken = Map.groupBy(rows.map(({ fence }) => chosen.get(fence.id)!), ({ scan }) => scan);
  // A scan that did not fill its quota has reached the end of its window.
  const windowEnds = found.filter(({ scan, position }) =>
    !isCutShort && position === window && (taken.get(scan)?.length ?? 0) < quotas[scan]!.limit
  );
  const scanned = [...taken.values(), windowEnds].flat().map((
    key,
  ): ScannedKey => [key.scan, key.orderKey, key.position]);
  return { rows, next: nextOrderKeys(request, scanned, isCutShort) };
}

/** Claims the named rows that are next for their order keys. */
export async function claimNamedInOrder(context: ClaimContext, request: ClaimOnlyRequest): Promise<ClaimedDelivery[]> {
  const { ordered = [], now } = request;
  const receivers = request.receivers.filter(({ key }) => ordered.some((one) => one.key === key));
  const isNext = sql`${isNextForKey(context.tables, ordered)} and ${isAlone(context.tables, now)}`;
  return await claimNamed(context, { ...request, receivers }, isNext);
}

/** Milliseconds until a head is due. Considers the candidates of the first keys, and the heads that become due next. */
export async function nextDueInOrder(
  session: MysqlSession,
  tables: MysqlTables,
  all: readonly OrderedReceiver[],
  now: Instant | undefined,
): Promise<number | null> {
  const receivers = await withoutIdle(session, tables, all);
  const upcoming = receivers.map(({ key }, scan) =>
    sql`select ${columns(sql`${scan}`, "d.order_key", "0")} from ${owedTo(tables, key)}
      and d.order_key is not null and d.queue_at > ${clock(now)} order by d.queue_at, d.id limit ${NEXT_DUE_ROWS}`
  );
  const scans = receivers.map(({ key }) => ({ receiverKey: key }));
  const keys = distinctKeys(await scanKeys(session, tables, scans, NEXT_DUE_KEYS, upcoming));
  if (keys.length === 0) return null;
  const rows = await session.query(sql`select ${waitColumns(now)} from ${candidatesOf(tables, keys)}
    where ${isUnblocked(tables, receivers)} and ${isAlone(tables, now)}`);
  return await shortestWait(session, tables, rows);
}

/**
 * Reads up to `window` order keys with owed rows for each scan. Grouping by the index's columns lets MySQL jump from
 * key to key.
 *
 * @param others further selects of a scan's index, an order key and 0
 */
export async function scanKeys(
  session: MysqlSession,
  { deliveries }: MysqlTables,
  scans: readonly KeyScan[],
  window: number,
  others: readonly SqlText[] = [],
): Promise<KeyToCheck[]> {
  if (scans.length === 0) return [];
  const selects = scans.map(({ receiverKey, digest, after = "" }, scan) => {
    const [index, prefix, key, condition] = digest
      ? ["target_ordered", "d.receiver_key, d.owed_target", raw("d.target_key"), sql`d.owed_target = ${digest}`]
      : ["ordered", "d.order_phase, d.receiver_key", raw("d.queue_key"), sql`d.order_phase = 'owed'`];
    return sql`select ${columns(sql`${scan}`, "k.order_key", "1")} from (
      select ${key} as order_key from ${deliveries} d force index (${raw(index)})
      where ${condition} and d.receiver_key = ${receiverKey} and ${key} > ${after}
        and ${digest !== "" || raw("d.target_digest = ''")}
      group by ${raw(prefix)}, ${key} order by ${raw(prefix)}, ${key} limit ${window}) k`;
  });
  const counts = scans.map(() => 0);
  return (await session.query(unionAll([...selects, ...others]))).map(([index, orderKey, isScanned]) => {
    const scan = Number(index);
    const position = isScanned === "1" ? ++counts[scan]! : 0;
    return { receiverKey: scans[scan]!.receiverKey, orderKey: orderKey!, scan, position };
  });
}

/** The candidates that meet the condition, in the order of their keys. */
export async function headsOf(
  session: MysqlSession,
  tables: MysqlTables,
  keys: readonly KeyToCheck[],
  condition: SqlText,
  limit: number,
): Promise<(KeyToCheck & LeaseCandidate)[]> {
  if (keys.length === 0) return [];
  const rows: TextRow[] = await session.query(
    sql`select ${columns("k.n", "d.id")} from ${candidatesOf(tables, keys)} where ${condition} limit ${limit}`,
  );
  return rows.map(([index, id]) => ({ ...keys[Number(index)]!, id: id! }));
}

/** Whether no dead row blocks row `d`, given which receivers' dead rows do. */
export function isUnblocked(tables: MysqlTables, receivers: readonly OrderedReceiver[]): SqlText {
  const blocking = receivers.filter(({ blocksOnDead }) => blocksOnDead).map(({ key }) => key);
  return blocking.length === 0 ? raw("true") : sql`not (d.receiver_key in (${blocking}) and ${isBlocked(tables)})`;
}

/** Whether no other row of the key has a live lease. Several are leased if they were claimed before it was ordered. */
function isAlone({ deliveries }: MysqlTables, now: Instant | undefined): SqlText {
  return sql`(d.leased_until is null or (select 1 from ${deliveries} r force index (ordered)
    where r.order_phase = 'owed' and r.receiver_key = d.receiver_key and r.queue_key = d.order_key and r.is_waiting = 0
      and r.id <> d.id and r.leased_until > ${clock(now)} limit 1) is null)`;
}

/** Joins each key `k` with its candidate `d`. */
function candidatesOf(tables: MysqlTables, keys: readonly KeyToCheck[]): SqlText {
  const listed = valuesTable("k (n, receiver, order_key)", keys.map((key, n) => [n, key.receiverKey, key.orderKey]));
  return sql`${listed} straight_join ${tables.deliveries} d force index (primary)
    on d.id = ${candidateOf(tables, raw("k.receiver"), raw("k.order_key"))}`;
}

function firstKeys(receiverKey: string, keys: readonly string[], scan: number): KeyToCheck[] {
  return keys.map((orderKey) => ({ receiverKey, orderKey, scan, position: 0 }));
}

/** Keeps the first of each key. */
function distinctKeys(keys: readonly KeyToCheck[]): KeyToCheck[] {
  return [...Map.groupBy(keys, ({ receiverKey, orderKey }) => `${receiverKey}\0${orderKey}`).values()].map(([key]) =>
    key!
  );
}
