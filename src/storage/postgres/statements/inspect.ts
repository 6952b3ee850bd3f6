/**
 * The statements with which `check` reads the state of the schema and of vacuum from the catalogue. They lock no rows.
 */
import type { HeldSnapshot } from "../../sql/backend_queries/reads.ts";
import { flag, instant, integer, mapped, nullable, text } from "../../sql/columns.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/** Builds the statements for `inspect`. Their `schema` parameter is the unquoted name. */
export function inspectStatements() {
  return {
    /** The database's time, and how full its notification queue is, from 0 to 1. */
    currentTime: statement({
      name: "current_time",
      parameters: { now: parameter.clock },
      sql: (_, columns) => `select ${columns}`,
      columns: ({ now }) => ({
        now: instant(now),
        notifyQueueUsage: mapped(text("pg_notification_queue_usage()"), Number),
      }),
    }),

    /** Lists a schema's objects by labels such as `column events.id`. An index is unusable until its build succeeds. */
    schemaObjects: statement({
      name: "schema_objects",
      parameters: { schema: parameter.text },
      sql: ({ schema }, columns) => `
        select ${columns}
        from (
          select 'table ' || pg_class.relname as label, true as is_usable
          from pg_class
          join pg_namespace on pg_namespace.oid = pg_class.relnamespace
          where pg_namespace.nspname = ${schema} and pg_class.relkind in ('r', 'p') -- Plain or partitioned.
          union all
          select 'column ' || pg_class.relname || '.' || pg_attribute.attname, true
          from pg_class
          join pg_namespace on pg_namespace.oid = pg_class.relnamespace
          join pg_attribute
            on pg_attribute.attrelid = pg_class.oid and pg_attribute.attnum > 0 and not pg_attribute.attisdropped
          where pg_namespace.nspname = ${schema} and pg_class.relkind in ('r', 'p')
          union all
          select 'view ' || pg_class.relname, true
          from pg_class
          join pg_namespace on pg_namespace.oid = pg_class.relnamespace
          where pg_namespace.nspname = ${schema} and pg_class.relkind = 'v'
          union all
          select 'index ' || pg_class.relname, pg_index.indisvalid and pg_index.indisready
          from pg_index
          join pg_class on pg_class.oid = pg_index.indexrelid
          join pg_namespace on pg_namespace.oid = pg_class.relnamespace
          where pg_namespace.nspname = ${schema}
        ) schema_object`,
      columns: { label: text("schema_object.label"), isUsable: flag("schema_object.is_usable") },
    }),

    /**
     * Lists the tables that have no replica identity, by which logical replication finds a row. Postgres rejects
     * updates and deletes on such a table if they are published.
     */
    withoutReplicaIdentity: statement({
      name: "without_replica_identity",
      parameters: { schema: parameter.text },
      sql: ({ schema }, columns) => `
        select ${columns}
        from pg_class
        join pg_namespace on pg_namespace.oid = pg_class.relnamespace
        where pg_namespace.nspname = ${schema}
          and pg_class.relkind = 'r'
          -- The identity is the full row (f), by default the primary key (d), or a chosen index (i).
          and pg_class.relreplident <> 'f'
          and not exists (
            select from pg_index
            where pg_index.indrelid = pg_class.oid and pg_index.indisvalid and pg_index.indimmediate
              and (
                pg_class.relreplident = 'd' and pg_index.indisprimary
                or pg_class.relreplident = 'i' and pg_index.indisreplident
              )
          )
        order by pg_class.relname`,
      columns: {
        table: text("pg_class.relname"),
        isPublished: flag(`exists (
          select from pg_publication_tables published
          join pg_publication on pg_publication.pubname = published.pubname
          where published.schemaname = pg_namespace.nspname
            and published.tablename = pg_class.relname
            and (pg_publication.pubupdate or pg_publication.pubdelete)
        )`),
      },
    }),

    /**
     * Lists what keeps vacuum from removing old row versions: readers by their snapshot (`backend_xmin`), and writers
     * by their transaction id (`backend_xid`). Ignores autovacuum and other databases, but includes replication.
     */
    heldSnapshots: statement({
      name: "held_snapshots",
      parameters: { now: parameter.clock },
      sql: (_, columns) => `
        select ${columns}
        from (
          select 'transaction' as kind,
            coalesce(nullif(application_name, ''), usename, '') || ' (process ' || pid || ')' as name,
            xact_start as held_since,
            greatest(age(backend_xmin), age(backend_xid)) as transactions_since
          from pg_stat_activity
          where (backend_xmin is not null or backend_xid is not null)
            and pid <> pg_backend_pid()
            and backend_type <> 'autovacuum worker'
            and (datname = current_database() or backend_type = 'walsender')
          union all
          select 'prepared transaction', pending.gid, pending.prepared, age(pending.transaction)
          from pg_prepared_xacts pending
          where pending.database = current_database()
          union all
          select 'replication slot', slot.slot_name, null, age(slot.xmin)
          from pg_replication_slots slot
          where slot.xmin is not null
        ) holder`,
      columns: ({ now }) => ({
        by: text<HeldSnapshot["by"]>("holder.kind"),
        name: text("holder.name"),
        heldMs: nullable(integer(`round(extract(epoch from ${now} - holder.held_since) * 1000)`)),
        transactions: integer("holder.transactions_since"),
      }),
    }),

    /** Estimates each table's row versions that await vacuum. They are unrelated to dead deliveries. */
    bloat: statement({
      name: "bloat",
      parameters: { schema: parameter.text },
      sql: ({ schema }, columns) => `
        select ${columns}
        from pg_stat_user_tables
        where schemaname = ${schema} and n_dead_tup > 0
        order by relname`,
      columns: { table: text("relname"), dead: integer("n_dead_tup"), live: integer("n_live_tup") },
    }),
  };
}
