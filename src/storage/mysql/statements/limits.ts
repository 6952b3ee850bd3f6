/**
 * The records of global limits. A caller's transaction can hold one for a long time, so a write that finds its record
 * locked loses instead of waiting.
 */
import { createHash, randomBytes } from "node:crypto";
import type { List, Now } from "../../sql/queries/query.ts";
import type { RelayQueries } from "../../sql/queries/relay.ts";
import type { MysqlQueries, MysqlSession } from "../session.ts";
import { clock, columns, DATABASE_CLOCK, raw, sql, type SqlText, type SqlValue, valuesTable } from "../sql.ts";
import type { MysqlTables } from "../identifiers.ts";
import { deleteRows, listedDeliveries, textList } from "./lists.ts";

const LOCK_NOWAIT = 3572;

/** A compare-and-set of one record. */
interface LimitWrite {
  readonly key: string;
  /** The version that was read. */
  readonly version: string;
  /** The version to give a record that does not exist yet. */
  readonly firstVersion: SqlValue;
  /** JSON text. */
  readonly holders: string;
  /** JSON text. */
  readonly starts: string;
  readonly expiresAtMs: number | null;
}

/** The queries of `StorageLimits`. */
export function limitQueries(
  tables: MysqlTables,
): MysqlQueries<Pick<RelayQueries, "readLimits" | "writeLimits" | "writeTargetLimits">> {
  return {
    // A record that is written between the two reads fails the compare-and-set that follows.
    async readLimits(session, receivers, now) {
      const rows = await session.query(sql`
        select ${columns("v.item", "l.version", "l.starts", sql`${clock(now)} div 1000`, "l.holders")}
        from ${textList(receivers)} left join ${tables.limits} l force index (primary) on l.receiver_key = v.item`);
      const holders = rows.map((row): string[] => JSON.parse(row[4] ?? "[]"));
      const isLapsed = await leasesOf(session, tables, holders.flat(), now);
      return rows.map(([key, version, starts, nowMs], index) => {
        const held = holders[index]!.filter((id) => isLapsed.has(id)).map((id) => [id, isLapsed.get(id)]);
        return [JSON.stringify([key, Number(version), JSON.parse(starts ?? "[]"), Number(nowMs), held])];
      });
    },

    writeLimits: (session, key, version, holders, starts) =>
      compareAndSet(session, tables, [
        { key, version, firstVersion: BigInt(version) + 1n, holders, starts, expiresAtMs: null },
      ]),

    // A first version comes from the clock, so that a writer who read a pruned record cannot match its successor.
    writeTargetLimits(session, records) {
      const byKey: Record<string, { version: number; holders: unknown; starts: unknown; expires: number }> = JSON.parse(
        records,
      );
      const writes = Object.entries(byKey).map(([key, { version, holders, starts, expires }]): LimitWrite => ({
        key,
        version: String(version),
        firstVersion: DATABASE_CLOCK,
        holders: JSON.stringify(holders),
        starts: JSON.stringify(starts),
        expiresAtMs: expires,
      }));
      return compareAndSet(session, tables, writes);
    },
  };
}

/** Maps those of the deliveries that still hold a slot to whether their lease has lapsed. */
export async function leasesOf(
  session: MysqlSession,
  tables: MysqlTables,
  ids: List,
  now: Now,
): Promise<Map<string, boolean>> {
  if (ids.length === 0) return new Map();
  const rows = await session.query(sql`select ${columns("d.id", sql`d.leased_until <= ${clock(now)}`)}
    from ${listedDeliveries(tables, ids)} where d.completed_at is null and d.leased_until is not null`);
  return new Map(rows.map(([id, isLapsed]) => [id!, isLapsed === "1"]));
}

/** Returns the versions of the records that exist, by key. With `lock`, locks them, and omits those that are locked. */
export async function versionsOf(
  session: MysqlSession,
  { limits }: MysqlTables,
  keys: List,
  lock?: "lock",
): Promise<Map<string, string>> {
  if (keys.length === 0) return new Map();
  const rows = await session.query(sql`select ${columns("l.receiver_key", "l.version")}
    from ${textList(keys)} straight_join ${limits} l force index (primary) on l.receiver_key = v.item
    ${raw(lock ? "for update of l skip locked" : "")}`);
  return new Map(rows.map(([key, version]) => [key!, version!]));
}

/** Returns the key of each record that it wrote. */
function compareAndSet(session: MysqlSession, tables: MysqlTables, writes: readonly LimitWrite[]): Promise<string[][]> {
  return session.atomically(async (tx) => {
    const locked = await versionsOf(tx, tables, keysOf(writes), "lock");
    const current = writes.filter(({ key, version }) => locked.get(key) === version);
    if (current.length > 0) {
      const rows = current.map(({ key, holders, starts, expiresAtMs }) => [key, holders, starts, expiresAtMs]);
      await tx.execute(sql`update ${valuesTable("v (receiver_key, holders, starts, expires_at_ms)", rows)}
        straight_join ${tables.limits} l force index (primary) on l.receiver_key = v.receiver_key
        set l.version = l.version + 1, l.holders = v.holders, l.starts = v.starts, l.expires_at_ms = v.expires_at_ms`);
    }
    const created = await create(tx, tables, await absent(tx, tables, writes.filter(({ key }) => !locked.has(key))));
    return [...current, ...created].map(({ key }) => [key]);
  });
}

/**
 * Inserts the records that no other transaction is inserting, and returns them.
 *
 * An insert cannot skip another's uncommitted row, and would wait for it. So each writer first inserts a row of its own
 * into `locks`, and gives up if it then finds another's. That row stays locked until the transaction ends.
 */
async function create(tx: MysqlSession, tables: MysqlTables, writes: readonly LimitWrite[]): Promise<LimitWrite[]> {
  if (writes.length === 0) return [];
  const { limits, locks } = tables;
  const slot = randomBytes(16);
  const digestOf = ({ key }: LimitWrite): Uint8Array => createHash("sha256").update(`\0limit\0${key}`).digest();
  const intents = writes.map((write) => [digestOf(write), slot]);
  await tx.execute(sql`insert into ${locks} (digest, slot, used_at)
    values ${intents.map((intent) => sql`(${intent}, ${DATABASE_CLOCK})`)}`);
  const isUncontested = async (some: readonly LimitWrite[]): Promise<boolean> => {
    const digests = valuesTable("v (digest)", some.map((one) => [digestOf(one)]));
    const probe = sql`select ${columns("count(*)")} from ${digests}
      straight_join ${locks} k force index (primary) on k.digest = v.digest for update of k nowait`;
    return await tx.tryQuery(probe, LOCK_NOWAIT) !== null;
  };
  const won: LimitWrite[] = [];
  if (await isUncontested(writes)) won.push(...writes);
  else for (const write of writes) if (await isUncontested([write])) won.push(write);
  // Another writer may have committed since the first read.
  const created = await absent(tx, tables, won);
  if (created.length > 0) {
    await tx.execute(sql`insert into ${limits} (receiver_key, version, holders, starts, expires_at_ms)
      values ${created.map((w): SqlText => sql`(${[w.key, w.firstVersion, w.holders, w.starts, w.expiresAtMs]})`)}`);
  }
  await deleteRows(tx, locks, "digest, slot", intents);
  return created;
}

async function absent(tx: MysqlSession, tables: MysqlTables, writes: readonly LimitWrite[]): Promise<LimitWrite[]> {
  const existing = await versionsOf(tx, tables, keysOf(writes));
  return writes.filter(({ key }) => !existing.has(key));
}

function keysOf(writes: readonly LimitWrite[]): string[] {
  return writes.map(({ key }) => key);
}
