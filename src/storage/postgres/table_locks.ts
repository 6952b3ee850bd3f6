import { MIGRATION_TABLES, tablesCreatedBy } from "../sql/migrations.ts";
import { flag, nullable, text } from "../sql/columns.ts";
import { Reader } from "../sql/reader.ts";
import type { Runner } from "../sql/runner.ts";
import { sql } from "../sql/template.ts";
import type { Migration } from "../contract/storage.ts";
import type { TableLock } from "../sql/backend_queries/reads.ts";

/**
 * Lists the locks that block writes, from the catalogue. A lock that is only requested counts too, because later
 * statements queue behind it. So does the lock that `reindex` takes on an index, which every query's planning opens.
 */
export function tableLocks(
  runner: Pick<Runner, "dialect" | "session">,
  schema: string,
  migrations: readonly Migration[],
): Promise<TableLock[]> {
  const tables = [...tablesCreatedBy(migrations), ...MIGRATION_TABLES];
  return new Reader(runner, "inspect the database").rows({
    sql: (columns) =>
      sql`
        select ${columns}
        from pg_locks
        join pg_database on pg_database.oid = pg_locks.database
        left join pg_index on pg_index.indexrelid = pg_locks.relation and pg_index.indislive
        join pg_class on pg_class.oid = coalesce(pg_index.indrelid, pg_locks.relation)
        join pg_namespace on pg_namespace.oid = pg_class.relnamespace
        where pg_locks.locktype = 'relation'
          and pg_locks.mode in ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
          and pg_locks.pid is distinct from pg_backend_pid()
          and pg_database.datname = current_database()
          and pg_namespace.nspname = ${schema}
          and ${runner.dialect.isOneOf("pg_class.relname::text", tables)}
        group by pg_class.relname
        order by pg_class.relname`,
    columns: {
      table: text("pg_class.relname"),
      blocksCheck: flag("bool_or(pg_locks.mode = 'AccessExclusiveLock')"),
      holder: nullable(text("'process ' || (array_agg(pg_locks.pid order by pg_locks.granted desc))[1]")),
    },
  });
}
