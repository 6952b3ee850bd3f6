/** What the migrators share: how migrations are recorded, compared with a database, and retried. */
import { createHash } from "node:crypto";
import { MigrationsDiffer } from "../../errors.ts";
import { realSleep } from "../../util/clock.ts";
import { logger } from "../../util/log.ts";
import type { Migration } from "../contract/storage.ts";
import { owedCommand } from "../../util/command_line.ts";

const log = logger(["storage"]);

/**
 * The tables that record applied migrations. A release refuses to start if `migrations` lists one that it does not
 * know, but ignores unknown ones in `migrations_additive`. Older relays can therefore restart during a rolling deploy
 * and after a rollback.
 */
export const MIGRATION_TABLES = ["migrations", "migrations_additive"] as const;

export type MigrationTable = typeof MIGRATION_TABLES[number];

/**
 * Where a migration is recorded. One that older releases cannot run beside must go to `migrations`.
 *
 * @param baseline the number of migrations in the backend's first release
 */
export function tableOfMigration(version: number, baseline: number): MigrationTable {
  return version <= baseline ? "migrations" : "migrations_additive";
}

/** Builds one value, such as a statement, for each table. */
export function perMigrationTable<T>(build: (table: MigrationTable) => T): Record<MigrationTable, T> {
  return { migrations: build("migrations"), migrations_additive: build("migrations_additive") };
}

/** Detects a migration that was edited after it was applied. */
export function checksumOf(migration: Migration): string {
  return createHash("sha256").update(migration.sql).digest("hex");
}

/** A row of the migrations table. */
export interface AppliedMigration {
  readonly version: number;
  readonly name: string;
  readonly checksum: string;
}

/**
 * Returns the migrations that have not been applied.
 *
 * @param label completes "Cannot use ..."
 * @param read returns a table's rows, or none if the table does not exist
 * @throws {MigrationsDiffer} when the database has one that this release does not know, or one whose text differs
 */
export async function readPending<Known extends Migration>(
  migrations: readonly Known[],
  label: string,
  read: (table: MigrationTable) => Promise<readonly AppliedMigration[]>,
  expectedChecksum: (migration: Known) => string = checksumOf,
): Promise<Known[]> {
  const pending = new Set(migrations);
  for (const table of MIGRATION_TABLES) {
    for (const { version, name, checksum } of await read(table)) {
      const isNewer = version > migrations.length;
      if (isNewer && table === "migrations_additive") continue;
      const migration = migrations.find((known) => known.version === version);
      if (migration === undefined) {
        throw new MigrationsDiffer(
          `Cannot use ${label}: it has migration ${version} "${name}", which this release does not know; ` +
            `update @owed/outbox to the release that applied it, or a newer one`,
          isNewer,
        );
      }
      if (expectedChecksum(migration) !== checksum) {
        throw new MigrationsDiffer(
          `Cannot use ${label}: its migration ${version} "${name}" differs from this release's; ` +
            `restore the schema, or use the release that applied it`,
        );
      }
      pending.delete(migration);
    }
  }
  return [...pending];
}

/**
 * Parses migration SQL into the objects it creates: `table events`, `column events.id`, `index deliveries_owed`, `view
 * every_delivery`. `checkOutbox` compares the list with the live schema.
 *
 * Expects one column per line, indented by two spaces. A test against a migrated database catches other formatting.
 */
export function expectedSchemaObjects(migrations: readonly { readonly sql: string }[]): string[] {
  const sql = migrations.map((migration) => migration.sql).join("\n");
  const all = (pattern: RegExp): string[][] => [...sql.matchAll(pattern)].map(([, ...groups]) => groups as string[]);
  const tables = all(new RegExp(`create table ${NAME} \\(\n([\\s\\S]*?)\n\\)`, "g"));
  const indexes = new Set(all(new RegExp(`create (?:unique )?index (?:if not exists )?${NAME} on`, "g")).flat());
  for (const [index] of all(new RegExp(`alter index ${NAME} rename`, "g"))) indexes.delete(index!);
  return [
    ...tables.flatMap(([table, columns]) => [
      `table ${table}`,
      ...columns!.matchAll(COLUMN).map(([, column]) => `column ${table}.${column}`),
    ]),
    ...all(new RegExp(`alter table ${NAME} add column (?:if not exists )?(\\w+)`, "g"))
      .map(([table, name]) => `column ${table}.${name}`),
    ...[...indexes].map((index) => `index ${index}`),
    ...all(new RegExp(`create view ${NAME} as`, "g")).map(([view]) => `view ${view}`),
  ];
}

/** The names of the tables that migration SQL creates. */
export function tablesCreatedBy(migrations: readonly { readonly sql: string }[]): string[] {
  return expectedSchemaObjects(migrations).flatMap((label) => /^table (.+)/.exec(label)?.[1] ?? []);
}

// With or without a schema, quoted or not.
const NAME = '(?:"(?:[^"]|"")*"\\.)?"?(\\w+)"?';
const COLUMN = /^ {2}(?!(?:constraint|primary|unique|check|foreign)\b)([a-z_]+) /gm;

/** The objects of a database, named as by `expectedSchemaObjects`. */
export interface ExistingSchema {
  /** Completes "Cannot migrate ...". */
  readonly label: string;
  /** The storage option that moves the outbox's tables out of the application's way. */
  readonly option: "schema" | "prefix";
  readonly objects: ReadonlySet<string>;
}

/**
 * Whether a pending migration has already run and only lost its record, as after a schema-only dump or a test helper
 * that empties every table. The evidence is that its tables, columns or indexes exist.
 *
 * Two kinds of migration always run again, and must be safe to repeat: one that creates no new object, and one that
 * says `create index if not exists`, whose index may have been built beforehand.
 *
 * @param required the objects that must exist, if the backend knows of more than the SQL names
 * @throws {MigrationsDiffer} if only some of its objects exist
 */
export function isAlreadyApplied(
  migration: Migration,
  existing: ExistingSchema,
  required: readonly string[] = expectedSchemaObjects([migration]),
): boolean {
  const { version, name } = migration;
  const found = expectedSchemaObjects([migration]).find((object) => existing.objects.has(object));
  if (found === undefined || migration.sql.includes("create index if not exists")) return false;
  requireComplete(migration, existing, found, required);
  log.info("the objects of migration {version} {name} already exist; recording it as applied", { version, name });
  return true;
}

/**
 * @param found an object of the unrecorded migration that exists
 * @throws {MigrationsDiffer} if one of the objects that must come with it is missing
 */
export function requireComplete(
  { version, name }: Migration,
  existing: ExistingSchema,
  found: string,
  required: readonly string[],
): void {
  const missing = required.filter((object) => !existing.objects.has(object));
  if (missing.length === 0) return;
  const more = missing.length > 3 ? ` and ${missing.length - 3} more` : "";
  throw new MigrationsDiffer(
    `Cannot migrate ${existing.label}: migration ${version} "${name}" is not recorded, and the database has its ` +
      `${found} but lacks ${missing.slice(0, 3).join(", ")}${more}. After a partial restore, create what is missing ` +
      `from "${owedCommand("migrate", "--print")}" and migrate again. If the ${found} is not the outbox's, ${
        moveAway(existing)
      }`,
  );
}

/** @throws {MigrationsDiffer} if the table of migration records belongs to another tool */
export function requireOwnRecords(table: string, existing: ExistingSchema): void {
  const column = ["version", "name", "checksum"].find((name) => !existing.objects.has(`column ${table}.${name}`));
  if (column === undefined || !existing.objects.has(`table ${table}`)) return;
  throw new MigrationsDiffer(
    `Cannot migrate ${existing.label}: the table ${table} has no column ${column}, so it is not the outbox's; ` +
      moveAway(existing),
  );
}

function moveAway({ option }: ExistingSchema): string {
  return `give the storage another "${option}" option`;
}

/** How long a migration waits for another one, or for a lock that it needs. */
export const LOCK_TIMEOUT_MS = 60_000;

/**
 * Timeout of each lock attempt. A queued table lock blocks all later requests, so one long transaction would stop every
 * fire. Fires proceed between attempts.
 */
export const LOCK_ATTEMPT_MS = 1_000;

/** Repeats an attempt while another session's lock blocks it. After the timeout, throws its last error. */
export async function retryWhileLocked<R>(
  timeoutMs: number,
  isLocked: (error: unknown) => boolean,
  attempt: (isFirst: boolean) => Promise<R>,
): Promise<R> {
  const until = performance.now() + timeoutMs;
  for (let isFirst = true;; isFirst = false) {
    try {
      return await attempt(isFirst);
    } catch (error) {
      if (!isLocked(error) || performance.now() >= until) throw error;
    }
    await realSleep(LOCK_ATTEMPT_MS * (0.5 + Math.random()));
  }
}

/** The error of a migration that gave up waiting for a lock. */
export function lockTimedOut(label: string, timeoutMs: number, options?: ErrorOptions): Error {
  return new Error(
    `Cannot migrate ${label}: another session has held a lock for ${timeoutMs / 1000} s; ` +
      `let it finish, or end it, and run "${owedCommand("migrate")}" again`,
    options,
  );
}

/** The error of a migration that lacks a privilege. `what` completes "this role may not ...". */
export function privilegeMissing(label: string, account: "role" | "user", what: string, cause: unknown): Error {
  return new Error(
    `Cannot migrate ${label}: this ${account} may not ${what}; run "${
      owedCommand("migrate")
    }" as a ${account} that may, ` +
      `or give the output of "${owedCommand("migrate", "--print")}" to an administrator`,
    { cause },
  );
}
