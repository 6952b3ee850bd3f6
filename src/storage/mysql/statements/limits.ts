/**
 * The queries for limits that hold across processes. A row of `receiver_limits` is the usage record of a receiver or
 * target: `holders` lists the deliveries that were given a concurrency slot, and `starts` counts recent starts.
 *
 * A relay reads a record without a lock, decides what may start, and writes the record only if its version is
 * unchanged. An application that delivers inside its own transaction keeps the record locked until it commits. So a
 * write that finds its record locked does nothing, instead of waiting.
 */
import { createHash, randomBytes } from "node:crypto";
import { epochMs, flag, integer, json, nullable, text } from "../../sql/columns.ts";
import type { List, Now } from "../../sql/backend_queries/query.ts";
import type { LimitQueries, LimitWrite, SlotHolder, Starts } from "../../sql/backend_queries/relay.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlQueries, MysqlSession } from "../session.ts";
import { clock, DATABASE_CLOCK, escapedSql, type SqlText, type SqlValue, valuesTable } from "../escaped_sql.ts";
import { listedDeliveries, textList } from "./fragments/lists.ts";
import { deleteRows } from "./fragments/rows.ts";

/** The error of `for update nowait` on a locked row. */
const LOCK_NOWAIT = 3572;

/** A compare-and-set of one record. */
interface RecordWrite extends LimitWrite {
  readonly receiverKey: string;
  /** The version to give the record if it does not exist yet. */
  readonly firstVersion: SqlValue;
  readonly expiresAtMs: number | null;
}

/** Builds the queries for global limits. */
export function limitStatements(tables: MysqlTables): MysqlQueries<LimitQueries> {
  return {
    /**
     * Reads each key's record, and then which of its holders are still claimed. The two reads need no common snapshot:
     * if a record is written between them, the caller's compare-and-set fails.
     */
    async readLimits(session, { receiverKeys, now }) {
      const records = await select(session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from ${textList("requested", receiverKeys)}
          left join ${tables.limits} record force index (primary) on record.receiver_key = requested.item`,
        columns: {
          receiverKey: text("requested.item"),
          version: integer("coalesce(record.version, 0)"),
          nowMs: epochMs(clock(now)),
          starts: nullable(json<Starts>("record.starts")),
          listedIds: nullable(json<List>("record.holders")),
        },
      });
      const holders = await holdersAmong(session, tables, records.flatMap(({ listedIds }) => listedIds ?? []), now);
      return records.map(({ starts, listedIds, ...record }) => ({
        ...record,
        starts: starts ?? [],
        holders: (listedIds ?? []).flatMap((id) => holders.get(id) ?? []),
      }));
    },

    /** Writes a receiver's own record, which never expires. */
    writeLimits: (session, write) =>
      compareAndSet(session, tables, [{ ...write, firstVersion: write.expectedVersion + 1, expiresAtMs: null }]),

    /**
     * Writes targets' records. These can be pruned and created again. If versions restarted at 1, a writer who read the
     * old record could match the new one. So a new record's version is the time in microseconds.
     */
    writeTargetLimits(session, { writesByKey }) {
      const writes = Object.entries(writesByKey)
        .map(([receiverKey, write]) => ({ ...write, receiverKey, firstVersion: DATABASE_CLOCK }));
      return compareAndSet(session, tables, writes);
    },
  };
}

/**
 * Those of the deliveries that still hold a slot, by id. A delivery keeps its slot after its lease has lapsed, because
 * its handler may still be running.
 */
export async function holdersAmong(
  session: MysqlSession,
  tables: MysqlTables,
  ids: List,
  now: Now,
): Promise<Map<string, SlotHolder>> {
  if (ids.length === 0) return new Map();
  const holders = await select(session, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${listedDeliveries(tables, "delivery", ids)}
      where delivery.completed_at is null
        and delivery.leased_until is not null`,
    columns: { id: text("delivery.id"), isLapsed: flag(escapedSql`delivery.leased_until <= ${clock(now)}`) },
  });
  return new Map(holders.map((holder) => [holder.id, holder]));
}

/**
 * The versions of the records that exist, by key. With `"lock"`, it locks those records, and leaves out the ones that
 * another transaction has locked.
 */
export async function versionsOf(
  session: MysqlSession,
  { limits }: MysqlTables,
  records: readonly { readonly receiverKey: string }[],
  mode: "read" | "lock",
): Promise<Map<string, number>> {
  if (records.length === 0) return new Map();
  const lockClause = mode === "lock" ? escapedSql`for update of record skip locked` : escapedSql``;
  const rows = await select(session, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${textList("listed", records.map(({ receiverKey }) => receiverKey))}
      straight_join ${limits} record force index (primary) on record.receiver_key = listed.item
      ${lockClause}`,
    columns: { receiverKey: text("record.receiver_key"), version: integer("record.version") },
  });
  return new Map(rows.map(({ receiverKey, version }) => [receiverKey, version]));
}

/**
 * Updates the records that have their expected version, and creates the missing ones. Returns the writes it applied.
 */
function compareAndSet(
  session: MysqlSession,
  tables: MysqlTables,
  writes: readonly RecordWrite[],
): Promise<RecordWrite[]> {
  return session.atomically(async (tx) => {
    const lockedVersions = await versionsOf(tx, tables, writes, "lock");
    const matching = writes.filter((write) => lockedVersions.get(write.receiverKey) === write.expectedVersion);
    await updateRecords(tx, tables, matching);

    // A record that was not locked is either missing, or locked by another transaction.
    const notLocked = writes.filter(({ receiverKey }) => !lockedVersions.has(receiverKey));
    const created = await createRecords(tx, tables, await withoutRecord(tx, tables, notLocked));
    return [...matching, ...created];
  });
}

/** Replaces the contents of records that this transaction has locked. */
async function updateRecords(tx: MysqlSession, { limits }: MysqlTables, writes: readonly RecordWrite[]): Promise<void> {
  if (writes.length === 0) return;
  const rows = writes.map((write) => [
    write.receiverKey,
    JSON.stringify(write.holders),
    JSON.stringify(write.starts),
    write.expiresAtMs,
  ]);
  await tx.execute(escapedSql`
    update ${valuesTable("proposed (receiver_key, holders, starts, expires_at_ms)", rows)}
    straight_join ${limits} record force index (primary) on record.receiver_key = proposed.receiver_key
    set record.version = record.version + 1,
      record.holders = proposed.holders,
      record.starts = proposed.starts,
      record.expires_at_ms = proposed.expires_at_ms`);
}

/**
 * Inserts the records that no other transaction is inserting, and returns their writes.
 *
 * An insert cannot skip another transaction's uncommitted row, and would wait for it. So each writer first announces
 * itself with a row in `locks`, under the record's digest and a random slot, which conflicts with no other row. It
 * gives up a record if it then finds another writer's row. It deletes its own rows, which stay locked until its
 * transaction ends.
 */
async function createRecords(
  tx: MysqlSession,
  tables: MysqlTables,
  writes: readonly RecordWrite[],
): Promise<RecordWrite[]> {
  if (writes.length === 0) return [];
  const slot = randomBytes(16);
  const announcements = writes.map((write) => ({ digest: lockDigestOf(write), slot }));
  await tx.execute(escapedSql`
    insert into ${tables.locks} (digest, slot, used_at)
    values ${announcements.map(({ digest }) => escapedSql`(${digest}, ${slot}, ${DATABASE_CLOCK})`)}`);

  const uncontested = await withoutRival(tx, tables, writes);
  // Another writer may have committed a record since the caller looked.
  const created = await withoutRecord(tx, tables, uncontested);
  if (created.length > 0) {
    await tx.execute(escapedSql`
      insert into ${tables.limits} (receiver_key, version, holders, starts, expires_at_ms)
      values ${created.map(newRecord)}`);
  }
  await deleteRows(tx, tables.locks, announcements);
  return created;
}

function newRecord({ receiverKey, firstVersion, holders, starts, expiresAtMs }: RecordWrite): SqlText {
  return escapedSql`(${receiverKey}, ${firstVersion}, ${JSON.stringify(holders)}, ${
    JSON.stringify(starts)
  }, ${expiresAtMs})`;
}

/** The writes that no other transaction has announced. Tests them all at once, and one by one only if that fails. */
async function withoutRival(
  tx: MysqlSession,
  { locks }: MysqlTables,
  writes: readonly RecordWrite[],
): Promise<readonly RecordWrite[]> {
  // A plain read cannot see an uncommitted row, but an attempt to lock it fails.
  async function canLockAnnouncements(tested: readonly RecordWrite[]): Promise<boolean> {
    const probe = escapedSql`
      select cast(count(*) as binary)
      from ${valuesTable("listed (digest)", tested.map((write) => [lockDigestOf(write)]))}
      straight_join ${locks} announcement force index (primary) on announcement.digest = listed.digest
      for update of announcement nowait`;
    return await tx.tryQuery(probe, LOCK_NOWAIT) !== null;
  }

  if (await canLockAnnouncements(writes)) return writes;
  const uncontested: RecordWrite[] = [];
  for (const write of writes) {
    if (await canLockAnnouncements([write])) uncontested.push(write);
  }
  return uncontested;
}

/** The writes whose record does not exist, as far as this transaction can see. */
async function withoutRecord(
  tx: MysqlSession,
  tables: MysqlTables,
  writes: readonly RecordWrite[],
): Promise<RecordWrite[]> {
  const existing = await versionsOf(tx, tables, writes, "read");
  return writes.filter(({ receiverKey }) => !existing.has(receiverKey));
}

/** A record's key in `locks`. The prefix sets it apart from that table's other uses. */
function lockDigestOf({ receiverKey }: RecordWrite): Uint8Array {
  return createHash("sha256").update(`\0limit\0${receiverKey}`).digest();
}
