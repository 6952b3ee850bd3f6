/**
 * Keeps the `locks` table small. Each joined transaction commits a marker row to it, and each serialized key leaves a
 * row. The process that writes such rows also starts the sweeps.
 */
import { errorType, logger } from "../../util/log.ts";
import { isError } from "../../util/realm.ts";
import { text } from "../sql/columns.ts";
import { ACCESS_TO_TABLE_DENIED, errnoOf } from "./drivers/errors.ts";
import type { MysqlTables } from "./identifiers.ts";
import { bytesOf, deleteKeys, listedKeys } from "./key_locks.ts";
import { nameOfTable } from "./own_database.ts";
import { select } from "./select.ts";
import type { MysqlSession } from "./session.ts";
import { DATABASE_CLOCK, escapedSql, micros, type SqlText } from "./escaped_sql.ts";

const log = logger(["storage"]);

/** A row of `locks` that is unused for this long is deleted. */
const LOCK_RETENTION_MS = 60_000;

const DELETE_BATCH_SIZE = 1000;

/** Fewer failed sweeps in a row may be a brief outage, or a shutdown. */
const FAILURES_BEFORE_WARNING = 3;

const WARNING_INTERVAL_MS = 3_600_000;

/** Deletes the rows of `locks` that are no longer in use. */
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

  /** Pages through the old rows without locks. Deletes those of each page that it can lock, and that are still old. */
  async sweep(): Promise<void> {
    const isOld = escapedSql`key_row.used_at < ${DATABASE_CLOCK} - ${micros(LOCK_RETENTION_MS)}`;
    const columns = { digest: text("hex(key_row.digest)") };
    let after = "";
    while (!this.#isStopped) {
      const page = await select(this.#session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from ${this.#locks} key_row
          where key_row.digest > ${bytesOf(after)} and ${isOld}
          order by key_row.digest
          limit ${DELETE_BATCH_SIZE}`,
        columns,
      });
      if (page.length === 0) return;
      await this.#session.atomically(async (tx) => {
        const locked = await select(tx, {
          sql: (columns) =>
            escapedSql`
            select ${columns}
            from ${listedKeys(this.#locks, "key_row", page.map(({ digest }) => digest))}
            where ${isOld}
            for update skip locked`,
          columns,
        });
        await deleteKeys(tx, this.#locks, locked.map(({ digest }) => digest));
      });
      after = page.at(-1)!.digest;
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
