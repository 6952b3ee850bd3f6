/**
 * Dedupe keys and serialized keys. Each is a row whose primary key is its digest, and on which other transactions wait.
 *
 * If the row's inserter rolls back, InnoDB turns the lock of each waiting transaction into one on the gap around the
 * row, in which other keys would then wait too. So a transaction first inserts a guard row on either side of the key,
 * which confines that gap to the same digest, and deletes both again at once.
 */
import { createHash, randomBytes } from "node:crypto";
import { Buffer } from "node:buffer";
import { errorType, logger } from "../../util/log.ts";
import { isError } from "../../util/realm.ts";
import type { NewEvent } from "../records.ts";
import { ACCESS_TO_TABLE_DENIED, errnoOf } from "./drivers/errors.ts";
import { nameOfTable } from "./own_database.ts";
import { KEY_SLOT } from "./statements/fragments.ts";
import type { MysqlSession } from "./session.ts";
import { columns, DATABASE_CLOCK, micros, raw, sql, type SqlText, type SqlValue, valuesTable } from "./sql.ts";
import type { MysqlTables } from "./identifiers.ts";
import type { MysqlTransaction } from "./transaction.ts";

const log = logger(["storage"]);

/** A row of `locks` that is unused for this long is deleted. */
const LOCK_RETENTION_MS = 60_000;

const DELETE_BATCH_SIZE = 1000;

/** Fewer failed sweeps in a row may be a brief outage, or a shutdown. */
const FAILURES_BEFORE_WARNING = 3;

const WARNING_INTERVAL_MS = 3_600_000;

/** The same as `DEDUPE_DIGEST`, in hexadecimal. */
function dedupeDigest({ name, dedupeKey }: Pick<NewEvent, "name" | "dedupeKey">): string {
  return digestOf(`${name}\0${dedupeKey}`);
}

/**
 * Takes the events' dedupe keys, waiting for transactions that hold them. Returns the existing event of each duplicate.
 * The caller must insert the other events before this transaction takes keys again.
 */
export async function takeDedupeKeys(
  tx: MysqlTransaction<unknown>,
  session: MysqlSession,
  { dedupeKeys, events }: MysqlTables,
  keyed: readonly NewEvent[],
): Promise<Map<string, string>> {
  const byDigest = Map.groupBy(keyed, dedupeDigest);
  const owners = new Map([...byDigest].map(([digest, [first]]) => [digest, first!.id]));
  // IGNORE takes a shared lock on an existing key, so that duplicates do not wait for each other.
  const inserted = await insertGuarded(tx, session, dedupeKeys, owners, (rows) => sql`insert ignore into ${rows}`);

  if (inserted < 3 * owners.size) {
    // Locking reads, because the snapshot of a joined transaction may be older than these rows.
    const stored = await session.query(sql`select ${columns("lower(hex(k.digest))", "k.event_id")}
      from ${joinedTo(dedupeKeys, keysTable([...owners.keys()]))} for share`) as [string, string][];
    const taken = stored.filter(([digest, id]) => id !== owners.get(digest));
    const existing = new Set(
      taken.length === 0 ? [] : (await session.query(sql`select ${columns("e.id")}
        from ${valuesTable("v (id)", taken.map(([, id]) => [id]))} straight_join ${events} e force index (primary)
        on e.id = v.id for share`)).flat(),
    );
    for (const [digest, id] of taken) {
      if (existing.has(id)) owners.set(digest, id);
      // The key's event was deleted by hand.
      else {
        await session.execute(sql`update ${dedupeKeys} set event_id = ${owners.get(digest)}
          where digest = ${bytesOf(digest)} and slot = ${KEY_SLOT} and ${tx.isCurrent}`);
      }
    }
  }
  const pairs = [...byDigest].flatMap(([digest, same]) => same.map(({ id }) => [id, owners.get(digest)!] as const));
  return new Map(pairs.filter(([id, owner]) => id !== owner));
}

/** Locks keys until the transaction ends. Their rows stay, because waiting for a deleted row can deadlock. */
export async function lockKeys(
  tx: MysqlTransaction<unknown>,
  { locks }: MysqlTables,
  keys: readonly string[],
): Promise<void> {
  const rows = new Map(keys.map((key) => [digestOf(key), DATABASE_CLOCK]));
  const upsert = (rows: SqlText): SqlText => sql`insert into ${rows} on duplicate key update used_at = v.value`;
  await insertGuarded(tx, tx.sessionFor("serialize the keys"), locks, rows, upsert);
}

/** Deletes the markers of committed joins, and serialized keys that are no longer in use. Their writers call it. */
export class LockSweeper {
  readonly #session: MysqlSession;
  readonly #locks: SqlText;
  readonly #nowMs: () => number;
  #dueAt = -Infinity;
  #warnedAt = -Infinity;
  #failuresInRow = 0;
  #isStopped = false;

  constructor(session: MysqlSession, { locks }: MysqlTables, nowMs: () => number = () => performance.now()) {
    this.#session = session;
    this.#locks = locks;
    this.#nowMs = nowMs;
  }

  /** Sweeps, unless a sweep ran recently. Never rejects, so callers can leave it in the background. */
  async sweepIfDue(): Promise<void> {
    if (this.#nowMs() < this.#dueAt) return;
    this.#dueAt = Infinity;
    try {
      await this.sweep();
      this.#failuresInRow = 0;
    } catch (error) {
      this.#report(error);
    }
    this.#dueAt = this.#nowMs() + LOCK_RETENTION_MS;
  }

  stop(): void {
    this.#isStopped = true;
  }

  async sweep(): Promise<void> {
    const isOld = sql`k.used_at < ${DATABASE_CLOCK} - ${micros(LOCK_RETENTION_MS)}`;
    const selected = columns("hex(k.digest)");
    for (let after = ""; !this.#isStopped;) {
      const rows = await this.#session.query(sql`select ${selected} from ${this.#locks} k
        where k.digest > ${bytesOf(after)} and ${isOld} order by k.digest limit ${DELETE_BATCH_SIZE}`);
      const found = rows.flat() as string[];
      if (found.length === 0) return;
      await this.#session.atomically(async (tx) => {
        const locked = await tx.query(sql`select ${selected} from ${joinedTo(this.#locks, keysTable(found))}
          where ${isOld} for update skip locked`);
        await deleteKeys(tx, this.#locks, locked.flat() as string[]);
      });
      after = found.at(-1)!;
    }
  }

  #report(error: unknown): void {
    const isPersistent = !this.#isStopped && !isPoolClosed(error) &&
      (++this.#failuresInRow >= FAILURES_BEFORE_WARNING || errnoOf(error) === ACCESS_TO_TABLE_DENIED);
    const details = { table: nameOfTable(this.#locks), error: errorType(error) };
    if (isPersistent && this.#nowMs() >= this.#warnedAt + WARNING_INTERVAL_MS) {
      this.#warnedAt = this.#nowMs();
      log.warn(
        "cannot delete old rows of {table}, so it keeps growing: {error}; " +
          "check that the storage's pool can connect, and that its user may select and delete them",
        details,
      );
    } else log.debug("cannot delete old rows of {table}: {error}", details);
  }
}

/** mysql2 gives this error no code. */
function isPoolClosed(error: unknown): boolean {
  return isError(error) && error.message === "Pool is closed.";
}

/** Deletes the rows of these digests, each by its primary key. */
export async function deleteKeys(tx: MysqlSession, table: SqlText, digests: readonly string[]): Promise<void> {
  if (digests.length > 0) await tx.execute(sql`delete k from ${joinedTo(table, keysTable(digests))}`);
}

/** Inserts in the order of the digests, so that two calls with the same keys cannot deadlock. */
async function insertGuarded(
  tx: MysqlTransaction<unknown>,
  session: MysqlSession,
  table: SqlText,
  values: ReadonlyMap<string, SqlValue>,
  insert: (rows: SqlText) => SqlText,
): Promise<number> {
  const nonce = randomBytes(16).toString("hex");
  const guards = [raw(`x'00${nonce}'`), raw(`x'02${nonce}'`)];
  const digests = [...values.keys()].sort();
  const rows = digests.flatMap((one) => [...guards, KEY_SLOT].map((slot) => [bytesOf(one), slot, values.get(one)]));
  const source = valuesTable("v (digest, slot, value)", rows);
  const [inserted] = await Promise.all([
    session.execute(insert(sql`${table} select v.* from ${source} where ${tx.isCurrent}`)),
    session.execute(sql`delete k from ${joinedTo(table, keysTable(digests, guards))}`),
  ]);
  return inserted;
}

/** Finds each row `k` by its primary key, so that no other row or gap is locked. */
function joinedTo(table: SqlText, keys: SqlText): SqlText {
  return sql`${keys} straight_join ${table} k force index (primary) on k.digest = v.digest and k.slot = v.slot`;
}

function keysTable(digests: readonly string[], slots: readonly SqlText[] = [KEY_SLOT]): SqlText {
  return valuesTable("v (digest, slot)", digests.flatMap((digest) => slots.map((slot) => [bytesOf(digest), slot])));
}

function digestOf(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}

function bytesOf(digest: string): Uint8Array {
  return Buffer.from(digest, "hex");
}
