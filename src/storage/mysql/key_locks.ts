/**
 * Dedupe keys and serialized keys. Each is a row, found by the key's digest, on whose lock other transactions wait.
 *
 * If the row's inserter rolls back, InnoDB turns the lock of each waiting transaction into one on the gap around the
 * row, in which unrelated keys would then wait too. So a transaction first inserts a guard row on either side of the
 * key. The primary key is `(digest, slot)`, so the three rows sort together:
 *
 *     (digest, 00 + random bytes)   guard
 *     (digest, 01)                  the key itself, in `KEY_SLOT`
 *     (digest, 02 + random bytes)   guard
 *
 * That confines the gap to this digest. The transaction deletes its guards at once; their index entries remain while it
 * is open. Digests are passed around in hexadecimal.
 */
import { Buffer } from "node:buffer";
import { createHash, randomBytes } from "node:crypto";
import type { Appended, NewEvent } from "../contract/records.ts";
import { nullable, text } from "../sql/columns.ts";
import type { MysqlTables } from "./identifiers.ts";
import { select } from "./select.ts";
import type { MysqlSession } from "./session.ts";
import { DATABASE_CLOCK, escapedSql, raw, type SqlText, type SqlValue, valuesTable } from "./escaped_sql.ts";
import { STANDBY_SERVER } from "./standby.ts";
import { KEY_SLOT } from "./statements/fragments/events.ts";
import { idsOf } from "./statements/fragments/rows.ts";
import type { MysqlTransaction } from "./transaction.ts";

/** The key and its two guards. */
const ROWS_PER_KEY = 3;

/** Keeps a statement under 1 MiB, and so within the server's `max_allowed_packet`. */
const LOCKS_PER_STATEMENT = 1_000;

/**
 * Takes the events' dedupe keys, waiting for transactions that hold them, and returns the duplicates. The caller must
 * insert the other events before this transaction takes keys again, because a key without an event counts as free.
 *
 * The binary log records the guards, so the commit waits for a semi-synchronous replica even if all are duplicates.
 */
export async function takeDedupeKeys(
  tx: MysqlTransaction<unknown>,
  session: MysqlSession,
  tables: MysqlTables,
  events: readonly NewEvent[],
): Promise<Appended> {
  const { dedupeKeys } = tables;
  const eventsByDigest = Map.groupBy(events, dedupeDigest);
  // A key belongs to the first of these events that has it, unless it turns out to be taken.
  const ownerByDigest = new Map([...eventsByDigest].map(([digest, [first]]) => [digest, first!.id]));
  const insertedCount = await insertWithGuards(tx, session, {
    table: dedupeKeys,
    valueByDigest: ownerByDigest,
    // IGNORE takes a shared lock on an existing key, so that duplicates do not wait for each other.
    insert: (newKeys) => escapedSql`insert ignore into ${dedupeKeys} ${newKeys}`,
  });

  let standbyServer: string | undefined;
  if (insertedCount < ROWS_PER_KEY * ownerByDigest.size) {
    const storedKeys = await readDedupeKeys(session, tables, [...ownerByDigest.keys()]);
    standbyServer = storedKeys[0]?.standbyServer ?? undefined;
    const takenKeys = storedKeys.filter(({ digest, eventId }) => eventId !== ownerByDigest.get(digest));
    const existingIds = await existingEvents(session, tables, takenKeys.map(({ eventId }) => eventId));
    for (const { digest, eventId } of takenKeys) {
      if (existingIds.has(eventId)) {
        ownerByDigest.set(digest, eventId);
      } else {
        // The key's event was deleted by hand, so the new event takes the key over.
        await session.execute(escapedSql`
          update ${dedupeKeys}
          set event_id = ${ownerByDigest.get(digest)}
          where digest = ${bytesOf(digest)} and slot = ${KEY_SLOT} and ${tx.isCurrent}`);
      }
    }
  }

  const duplicates = new Map<string, string>();
  for (const [digest, ownerId] of ownerByDigest) {
    for (const { id } of eventsByDigest.get(digest)!) if (id !== ownerId) duplicates.set(id, ownerId);
  }
  return { duplicates, standbyServer };
}

/**
 * Locks serialized keys exclusively until the transaction ends. Their rows stay, because waiting for a deleted row can
 * deadlock. `LockSweeper` deletes them later.
 */
export async function lockKeys(
  tx: MysqlTransaction<unknown>,
  { locks }: MysqlTables,
  keys: readonly string[],
): Promise<void> {
  // Sorted across statements too, so that two calls cannot deadlock.
  const digests = keys.map(digestOf).sort();
  for (let start = 0; start < digests.length; start += LOCKS_PER_STATEMENT) {
    const batch = digests.slice(start, start + LOCKS_PER_STATEMENT);
    await insertWithGuards(tx, tx.sessionFor("serialize the keys"), {
      table: locks,
      valueByDigest: new Map(batch.map((digest) => [digest, DATABASE_CLOCK])),
      insert: (newKeys) => escapedSql`insert into ${locks} ${newKeys} on duplicate key update used_at = new_key.value`,
    });
  }
}

/** Deletes the keys with these digests. */
export async function deleteKeys(tx: MysqlSession, table: SqlText, digests: readonly string[]): Promise<void> {
  if (digests.length > 0) await tx.execute(escapedSql`delete key_row from ${listedKeys(table, "key_row", digests)}`);
}

/** A `from` clause that finds each row by its whole primary key, so that the statement scans and locks no range. */
export function listedKeys(
  table: SqlText,
  alias: string,
  digests: readonly string[],
  slots: readonly SqlText[] = [KEY_SLOT],
): SqlText {
  const row = raw(alias);
  const primaryKeys = digests.flatMap((digest) => slots.map((slot) => [bytesOf(digest), slot]));
  return escapedSql`${valuesTable("listed (digest, slot)", primaryKeys)}
    straight_join ${table} ${row} force index (primary) on ${row}.digest = listed.digest and ${row}.slot = listed.slot`;
}

/** A digest in the form in which it is stored. */
export function bytesOf(digest: string): Uint8Array {
  return Buffer.from(digest, "hex");
}

interface KeyInsert {
  readonly table: SqlText;
  /** Each key's value for the table's third column: `event_id` or `used_at`. */
  readonly valueByDigest: ReadonlyMap<string, SqlValue>;
  /** Builds the statement around a select of the rows `new_key (digest, slot, value)`. */
  readonly insert: (newKeys: SqlText) => SqlText;
}

/**
 * Inserts keys with their guards, and deletes the guards. Returns the insert's count of affected rows. Inserts in the
 * order of the digests, so that two calls with the same keys cannot deadlock.
 */
async function insertWithGuards(
  tx: MysqlTransaction<unknown>,
  session: MysqlSession,
  { table, valueByDigest, insert }: KeyInsert,
): Promise<number> {
  const nonce = randomBytes(16).toString("hex");
  const guardSlots = [raw(`x'00${nonce}'`), raw(`x'02${nonce}'`)];
  const digests = [...valueByDigest.keys()].sort();
  const rows = digests.flatMap((digest) =>
    [...guardSlots, KEY_SLOT].map((slot) => [bytesOf(digest), slot, valueByDigest.get(digest)])
  );
  const newKeys = escapedSql`
    select new_key.*
    from ${valuesTable("new_key (digest, slot, value)", rows)}
    where ${tx.isCurrent}`;
  // Queued together, so that the application cannot commit the guards.
  const [affectedRows] = await Promise.all([
    session.execute(insert(newKeys)),
    session.execute(escapedSql`delete guard from ${listedKeys(table, "guard", digests, guardSlots)}`),
  ]);
  return affectedRows;
}

/** A locking read, because a plain one would miss keys that are newer than a joined transaction's snapshot. */
function readDedupeKeys(
  session: MysqlSession,
  { dedupeKeys }: MysqlTables,
  digests: readonly string[],
): Promise<{ digest: string; eventId: string; standbyServer: string | null }[]> {
  return select(session, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${listedKeys(dedupeKeys, "key_row", digests)}
      for share`,
    columns: {
      digest: text("lower(hex(key_row.digest))"),
      eventId: text("key_row.event_id"),
      standbyServer: nullable(text(STANDBY_SERVER)),
    },
  });
}

/** The ids whose events exist. A locking read, for the same reason as in `readDedupeKeys`. */
async function existingEvents(
  session: MysqlSession,
  { events }: MysqlTables,
  ids: readonly string[],
): Promise<Set<string>> {
  if (ids.length === 0) return new Set();
  const rows = await select(session, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${valuesTable("listed (id)", ids.map((id) => [id]))}
      straight_join ${events} event force index (primary) on event.id = listed.id
      for share`,
    columns: { id: text("event.id") },
  });
  return new Set(idsOf(rows));
}

/** Must agree with `dedupeDigestOf`, which computes it in SQL. */
function dedupeDigest({ name, dedupeKey }: Pick<NewEvent, "name" | "dedupeKey">): string {
  return digestOf(`${name}\0${dedupeKey}`);
}

function digestOf(key: string): string {
  return createHash("sha256").update(key).digest("hex");
}
