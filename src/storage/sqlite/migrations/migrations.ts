import { createHash } from "node:crypto";
import { MigrationsDiffer } from "../../../errors.ts";
import {
  MIGRATION_TABLES,
  type MigrationTable,
  tableOfMigration,
  withoutNewerAdditive,
} from "../../shared/migration_tables.ts";
import { type ExistingSchema, isAlreadyApplied, requireOwnRecords } from "../../shared/unrecorded_migrations.ts";
import type { Migration } from "../../storage.ts";
import type { Names } from "../identifiers.ts";
import { tables } from "./001_tables.ts";
import { ordered } from "./002_ordered.ts";
import { receiverLimits } from "./003_receiver_limits.ts";
import { attemptHistory } from "./004_attempt_history.ts";
import { pauses } from "./005_pauses.ts";
import { inboxPrune } from "./006_inbox_prune.ts";
import { targets } from "./007_targets.ts";
import { heartbeats } from "./008_heartbeats.ts";
import { latencyIndex } from "./009_latency_index.ts";
import type { OpenTransaction, Row } from "../drivers/client.ts";
import type { Statements } from "../statements/statements.ts";
import { jsonOf } from "../rows.ts";

/** DDL for the tables of applied migrations. Runs before the first migration, under the same lock. */
export function createMigrations(names: Names): string {
  return MIGRATION_TABLES.map((table) =>
    `create table if not exists ${names(table)} (
  version integer primary key,
  name text not null,
  checksum text not null,
  applied_at integer not null
) strict`
  ).join(";\n");
}

/** All migrations, in order. Append-only: databases store the checksum of each released text. */
export function migrationsFor(names: Names): readonly Migration[] {
  return [
    { version: 1, name: "tables", sql: tables(names) },
    { version: 2, name: "ordered", sql: ordered(names) },
    { version: 3, name: "receiver_limits", sql: receiverLimits(names) },
    { version: 4, name: "attempt_history", sql: attemptHistory(names) },
    { version: 5, name: "pauses", sql: pauses(names) },
    { version: 6, name: "inbox_prune", sql: inboxPrune(names) },
    { version: 7, name: "targets", sql: targets(names) },
    { version: 8, name: "heartbeats", sql: heartbeats(names) },
    { version: 9, name: "latency_index", sql: latencyIndex(names) },
  ];
}

/** Detects a migration that was edited after it was applied. */
export function checksumOf(migration: Migration): string {
  return createHash("sha256").update(migration.sql).digest("hex");
}

/** A script that applies and records the migrations after version `after`. Names and checksums need no escaping. */
export function scriptOf(names: Names, migrations: readonly Migration[], after: number): string {
  const steps = migrations.filter(({ version }) => version > after).map((migration) =>
    `-- Migration ${migration.version} ${migration.name}\n${migration.sql.trim()}\n` +
    `insert into ${names(tableOfMigration(migration.version))} (version, name, checksum, applied_at) ` +
    `values (${migration.version}, ` +
    `'${migration.name}', '${checksumOf(migration)}', cast(round(unixepoch('subsec') * 1000) as integer) * 1000);\n`
  );
  return `begin immediate;\n${createMigrations(names)};\n\n${steps.join("\n")}\ncommit;\n`;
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
 * @throws {MigrationsDiffer} when the database has one that this release does not know, or one whose text differs
 */
export function missingOf(
  migrations: readonly Migration[],
  applied: readonly AppliedMigration[],
  storage: string,
): Migration[] {
  const known = new Map(migrations.map((migration) => [migration.version, migration]));
  for (const { version, name, checksum } of applied) {
    const migration = known.get(version);
    if (!migration) {
      throw new MigrationsDiffer(
        `Cannot use the ${storage} database: it has migration "${version} ${name}", which this release does not know; ` +
          `use the release that applied it or a newer one`,
        version > migrations.length,
      );
    }
    if (migration.name !== name || checksumOf(migration) !== checksum) {
      throw new MigrationsDiffer(
        `Cannot use the ${storage} database: its migration "${version} ${name}" is not the "${version} ` +
          `${migration.name}" of this release; restore the schema, or use the release that applied it`,
      );
    }
  }
  const done = new Set(applied.map(({ version }) => version));
  return migrations.filter(({ version }) => !done.has(version));
}

/** Applies pending migrations. `open` holds the write lock, which serializes concurrent migrators. */
export async function applyMissing(
  open: OpenTransaction,
  sql: Statements,
  migrations: readonly Migration[],
  { storage, prefix }: { readonly storage: string; readonly prefix: string },
): Promise<Migration[]> {
  const [rows] = await open.run([{ sql: sql.drawn, args: [] }]);
  const objects = new Set(rows!.map(({ row }) => String(row)));
  const existing: ExistingSchema = { label: `the ${storage} database`, option: "prefix", objects };
  requireOwnRecords(`${prefix}migrations`, existing);
  const read = async (table: MigrationTable) => (await open.run([{ sql: sql.appliedMigrations[table], args: [] }]))[0]!;
  const missing = await readPending(read, migrations, storage);
  for (const migration of missing) {
    const { version, name } = migration;
    if (!isAlreadyApplied(migration, existing)) await open.script(migration.sql);
    const args = [BigInt(version), name, checksumOf(migration)];
    await open.run([{ sql: sql.recordMigration[tableOfMigration(version)], args }]);
  }
  return missing;
}

/** Returns the pending migrations. `read` gives a table's rows of `appliedMigrations`. */
export async function readPending(
  read: (table: MigrationTable) => Promise<readonly Row[]>,
  migrations: readonly Migration[],
  storage: string,
): Promise<Migration[]> {
  const applied: AppliedMigration[] = [];
  for (const table of MIGRATION_TABLES) {
    const rows = (await read(table)).map((row) => jsonOf(row) as unknown as AppliedMigration);
    applied.push(...withoutNewerAdditive(table, rows, migrations.length));
  }
  return missingOf(migrations, applied, storage);
}
