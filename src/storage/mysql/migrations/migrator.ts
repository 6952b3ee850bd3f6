/**
 * Applies migrations. DDL commits by itself, so a migration is a series of atomic statements that are safe to repeat,
 * and is recorded after the last. A migration that was interrupted runs again from its start.
 */
import { MigrationsDiffer } from "../../../errors.ts";
import { realSleep } from "../../../util/clock.ts";
import { logger } from "../../../util/log.ts";
import {
  type AppliedMigration,
  checksumOf,
  MIGRATION_TABLES,
  missingOf,
  requireOwnRecords,
  tableOfMigration,
  withoutNewerAdditive,
} from "../../shared/migrations.ts";
import type { Migration } from "../../storage.ts";
import type { Connections } from "../connection/connections.ts";
import { DEADLOCK, errnoOf, NO_SUCH_TABLE } from "../connection/errors.ts";
import type { MysqlSession } from "../session.ts";
import { columns, DATABASE_CLOCK, raw, sql, type SqlText } from "../sql.ts";
import { createTables } from "./001_tables.ts";
import { existingObjects, objectsCreatedBy } from "./schema_objects.ts";

/** How long a migration waits for another one, or for a lock that it needs. */
const LOCK_TIMEOUT_MS = 60_000;

/** Timeout of each lock attempt. A waiting DDL statement blocks every fire; they proceed between attempts. */
const LOCK_ATTEMPT_SECONDS = 1;

const NO_SUCH_COLUMN = 1054;
const LOCK_WAIT_TIMEOUT = 1205;
const LOCKED: readonly unknown[] = [LOCK_WAIT_TIMEOUT, DEADLOCK];
/** Access denied to a database or a table. */
const DENIED: readonly unknown[] = [1044, 1142];

const log = logger(["storage", "mysql"]);

/** All migrations, in order. Append-only: databases store the checksum of each released text. */
export function mysqlMigrations(prefix: string): readonly Migration[] {
  return [{ version: 1, name: "tables", sql: createTables(prefix) }];
}

/** The name of the lock that migrators of these tables take. Such names are server-wide, and at most 64 characters. */
export function migrationLock(prefix: string): SqlText {
  return sql`concat('owed:', sha2(concat(hex(database()), '.', ${prefix}), 224))`;
}

/** Lists and applies the pending migrations of a prefix. */
export class MysqlMigrator {
  readonly migrations: readonly Migration[];
  readonly #connections: Connections;
  readonly #prefix: string;
  readonly #lockTimeoutMs: number;

  constructor(connections: Connections, lockTimeoutMs = LOCK_TIMEOUT_MS) {
    this.#connections = connections;
    this.#prefix = connections.tables.prefix;
    this.#lockTimeoutMs = lockTimeoutMs;
    this.migrations = mysqlMigrations(this.#prefix);
  }

  /** SQL that applies and records the migrations after version `after`. */
  script(after = 0): string {
    const steps = this.migrations.filter(({ version }) => version > after).map((migration) =>
      `-- Migration ${migration.version} ${migration.name}\n${migration.sql}${this.#record(migration)};\n`
    );
    return "-- Run this in the application's database. If it is interrupted, run it again.\n" +
      `${this.#createRecordTables()}\n${steps.join("\n")}`;
  }

  /** Returns the migrations that have not been applied. Needs only the select privilege. */
  async pending(): Promise<Migration[]> {
    return await this.#pending(this.#connections.session("read the applied migrations", "work"));
  }

  /** Applies the pending migrations, under a lock that excludes other migrators, and returns them. */
  async apply(): Promise<Migration[]> {
    return await this.#connections.exclusive("migrate", async (session) => {
      const lock = migrationLock(this.#prefix);
      const [[timeout]] = await session.query(sql`select ${columns("@@session.lock_wait_timeout")}`) as [[string]];
      await this.#lock(session, lock);
      try {
        await session.execute(sql`set session lock_wait_timeout = ${LOCK_ATTEMPT_SECONDS}`);
        return await this.#applyPending(session);
      } finally {
        // These fail only on a lost connection, which holds nothing. Its first error is the one to report.
        await session.execute(sql`set session lock_wait_timeout = ${BigInt(timeout)}`).catch(() => {});
        await session.execute(sql`do release_lock(${lock})`).catch(() => {});
      }
    });
  }

  /** Logs before waiting, so that a hung holder does not block it silently. */
  async #lock(session: MysqlSession, lock: SqlText): Promise<void> {
    const isTaken = async (seconds: number): Promise<boolean> =>
      (await session.query(sql`select ${columns(sql`get_lock(${lock}, ${seconds})`)}`))[0]![0] === "1";
    if (await isTaken(0)) return;
    log.warn("another session is migrating {address}; waiting up to {timeoutSeconds} s for its lock", {
      address: this.#connections.address,
      timeoutSeconds: this.#lockTimeoutMs / 1000,
    });
    const until = performance.now() + this.#lockTimeoutMs;
    while (!await isTaken(LOCK_ATTEMPT_SECONDS)) {
      if (performance.now() >= until) throw this.#lockTimedOut();
    }
  }

  async #applyPending(session: MysqlSession): Promise<Migration[]> {
    const pending = await this.#patiently("read the applied migrations", () => this.#pending(session));
    const objects = await existingObjects(session, this.#connections.tables);
    for (const migration of pending) this.#requireOwnTables(migration, objects);
    const run = async (text: string): Promise<void> => {
      for (const statement of text.split(";\n").filter((part) => part !== "")) {
        // Creating a table needs the privilege even if it exists.
        if ([...objectsCreatedBy(statement).keys()].some((table) => objects.has(`table ${table}`))) continue;
        await this.#patiently(`run ${statement.split(" (")[0]}`, () => session.execute(raw(statement)));
      }
    };
    await run(this.#createRecordTables());
    for (const migration of pending) await run(migration.sql + this.#record(migration));
    return pending;
  }

  /** Repeats a step while another session's lock blocks it. `what` completes "this user may not ...". */
  async #patiently<R>(what: string, step: () => Promise<R>): Promise<R> {
    const until = performance.now() + this.#lockTimeoutMs;
    for (;;) {
      try {
        return await step();
      } catch (cause) {
        if (DENIED.includes(errnoOf(cause))) {
          throw new Error(
            `Cannot migrate ${this.#connections.address}: this user may not ${what}; run "relay migrate" as a user ` +
              `that may, or give the output of "relay migrate --print" to an administrator`,
            { cause },
          );
        }
        if (!LOCKED.includes(errnoOf(cause))) throw cause;
        if (performance.now() >= until) throw this.#lockTimedOut({ cause });
      }
      await realSleep(LOCK_ATTEMPT_SECONDS * 1000 * (0.5 + Math.random()));
    }
  }

  #lockTimedOut(options?: ErrorOptions): Error {
    return new Error(
      `Cannot migrate ${this.#connections.address}: another session has held a lock for ` +
        `${this.#lockTimeoutMs / 1000} s; let it finish, or end it, and run "relay migrate" again`,
      options,
    );
  }

  async #pending(session: MysqlSession): Promise<Migration[]> {
    const applied: AppliedMigration[] = [];
    for (const table of MIGRATION_TABLES) {
      applied.push(...withoutNewerAdditive(table, await this.#applied(session, table), this.migrations.length));
    }
    return missingOf(this.migrations, applied, "MySQL");
  }

  async #applied(session: MysqlSession, table: string): Promise<AppliedMigration[]> {
    const name = this.#prefix + table;
    try {
      const rows = await session.query(sql`select ${columns("version", "name", "checksum")} from \`${raw(name)}\``);
      return rows.map(([version, name, checksum]) => ({ version: Number(version), name: name!, checksum: checksum! }));
    } catch (error) {
      if (errnoOf(error) === NO_SUCH_TABLE) return [];
      if (errnoOf(error) === NO_SUCH_COLUMN) {
        const objects = await existingObjects(session, this.#connections.tables);
        requireOwnRecords(name, { label: this.#connections.address, option: "prefix", objects });
      }
      throw error;
    }
  }

  /** A table is created whole or not at all, so one that lacks a part was not left by an interrupted migration. */
  #requireOwnTables({ version, name, sql }: Migration, objects: ReadonlySet<string>): void {
    for (const [table, parts] of objectsCreatedBy(sql)) {
      const missing = parts.filter((part) => !objects.has(part));
      if (!objects.has(`table ${table}`) || missing.length === 0) continue;
      const more = missing.length > 3 ? ` and ${missing.length - 3} more` : "";
      throw new MigrationsDiffer(
        `Cannot migrate ${this.#connections.address}: migration ${version} "${name}" is not recorded, and the ` +
          `database has its table ${table} but lacks ${missing.slice(0, 3).join(", ")}${more}. After a partial ` +
          `restore, create what is missing from "relay migrate --print" and migrate again. If the table ${table} is ` +
          `not the outbox's, give the storage another "prefix" option`,
      );
    }
  }

  #createRecordTables(): string {
    return MIGRATION_TABLES.map((table) =>
      `create table if not exists \`${this.#prefix}${table}\` (
  version int not null,
  name varchar(255) not null,
  checksum varchar(64) not null,
  applied_at bigint not null,
  primary key (version)
) engine = InnoDB, character set utf8mb4, collate utf8mb4_0900_bin;\n`
    ).join("");
  }

  /** Our names and checksums need no escaping. */
  #record(migration: Migration): string {
    const { version, name } = migration;
    return `insert into \`${this.#prefix}${tableOfMigration(version)}\` (version, name, checksum, applied_at) ` +
      `values (${version}, '${name}', '${checksumOf(migration)}', ${DATABASE_CLOCK.text})`;
  }
}
