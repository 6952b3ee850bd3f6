/** The statements with which `../migrations/` coordinates and records migrations. */
import { perMigrationTable } from "../../sql/migrations.ts";
import { flag, integer, text } from "../../sql/columns.ts";
import * as parameter from "./parameter.ts";
import { prepared, statement } from "./statement.ts";

/** Takes a schema's migration lock until the transaction ends, unless another transaction has it. */
export const TRY_MIGRATION_LOCK = statement({
  name: "try_lock",
  parameters: { lockKey: parameter.bigint },
  sql: (_, columns) => `select ${columns}`,
  columns: ({ lockKey }) => ({ isAcquired: flag(`pg_try_advisory_xact_lock(${lockKey})`) }),
});

/** Waits for a schema's migration lock, and holds it until the transaction ends. */
export const WAIT_FOR_MIGRATION_LOCK = statement({
  name: "lock",
  parameters: { lockKey: parameter.bigint },
  sql: ({ lockKey }) => `select pg_advisory_xact_lock(${lockKey})::text`,
});

/**
 * Returns a row if the schema exists. `create schema if not exists` would need the privilege to create it even then.
 */
export const FIND_SCHEMA = statement({
  name: "schema",
  parameters: { schema: parameter.text },
  sql: ({ schema }) => `select 1 from pg_namespace where nspname = ${schema}`,
});

/** Builds the statements for the two tables of applied migrations; see `MigrationTable`. */
export function migrationStatements(owed: string) {
  return {
    /**
     * Creates both tables. Migration scripts print this text as it is, so it keeps its line breaks.
     *
     * The grant lets a role that predates the second table start without a new grant. Reading the table still requires
     * usage on the schema.
     */
    createMigrations: prepared(
      "create_migrations",
      `
create table if not exists ${owed}.migrations (
  version int primary key, name text not null, checksum text not null,
  applied_at timestamptz not null default statement_timestamp());
create table if not exists ${owed}.migrations_additive (like ${owed}.migrations including all);
grant select on ${owed}.migrations_additive to public`,
    ),

    /** Lists the migrations that a table records. Locks no row. */
    appliedMigrations: perMigrationTable((table) =>
      statement({
        name: "applied_migrations",
        sql: (_, columns) => `select ${columns} from ${owed}.${table} order by version`,
        columns: { version: integer("version"), name: text("name"), checksum: text("checksum") },
      })
    ),

    /** Records a migration, in the transaction that applies it. */
    recordMigration: perMigrationTable((table) =>
      statement({
        name: "record_migration",
        parameters: { version: parameter.integer, name: parameter.text, checksum: parameter.text },
        sql: ({ version, name, checksum }) => `
          insert into ${owed}.${table} (version, name, checksum)
          values (${version}, ${name}, ${checksum})`,
      })
    ),
  };
}
