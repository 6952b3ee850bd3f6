/**
 * Keeps the shop off other applications' databases. In a clone, the `owed` command runs the shop when it is given no
 * module. On another application's database it would look healthy while it delivers nothing, orphans their deliveries
 * and prunes their events. Your own application needs no such guard.
 */
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { catalogue, type Outbox } from "@owed/outbox";
import { tables as shopTables } from "./schema.ts";

const RECHECK_MS = 5000;
/** Every application has this receiver, so only its events tell whose they are. */
const ROUTER_KEY = "owed.route";

type Row = Readonly<Record<string, unknown>>;

/** A database behind one of the drivers that the command opens. */
interface Database {
  query(statement: string): Promise<readonly Row[]>;
  quote(table: string): string;
  /** Selects the `table_name` and `column_name` of every column. */
  readonly columns: string;
  /** What the names of the outbox's tables begin with. */
  readonly prefix: string;
}

/** Names something in the database that is not the shop's, such as `table "customers"`. Works before migrations too. */
export function findForeignData(outbox: Outbox): Promise<string | undefined> {
  return outbox.transaction(async ({ client }) => {
    const { query, quote, columns: listColumns, prefix } = databaseOf(client);
    const columns = (await query(listColumns)).map((row) => [String(row.table_name), String(row.column_name)] as const);

    const tables = columns.map(([table]) => table).filter((table) => !table.startsWith(prefix)).sort();
    // A name such as `orders` is common, so it counts as the shop's only together with all its other tables.
    const hasShopTables = shopTables.every((table) => tables.includes(table));
    const foreign = tables.find((table) => !hasShopTables || !shopTables.includes(table));
    if (foreign !== undefined) return `table "${foreign}"`;

    for (const { kind, column, tables, own } of ownersOf(outbox)) {
      for (const [table] of columns.filter(([, name]) => name === column)) {
        if (tables !== undefined && !tables.includes(table.slice(prefix.length))) continue;
        const names = ["", ...own].map((name) => `'${name}'`).join();
        const [row] = await query(`select ${column} from ${quote(table)} where ${column} not in (${names}) limit 1`);
        if (row !== undefined) return `${kind} "${row[column]}"`;
      }
    }
  });
}

/**
 * Resolves once another application uses the database, or with undefined when the signal aborts. A relay may have been
 * started without its module on a new database, before its application.
 */
export async function waitForForeignData(outbox: Outbox, signal: AbortSignal): Promise<string | undefined> {
  while (!signal.aborted) {
    // An error is the signal, or an outage that the relay reports itself.
    const found = await sleep(RECHECK_MS, null, { signal }).then(() => findForeignData(outbox)).catch(() => undefined);
    if (found !== undefined) return found;
  }
}

/** The columns of the outbox's tables that tell whose a row is, and the shop's values for them. */
function ownersOf(outbox: Outbox): { kind: string; column: string; tables?: string[]; own: string[] }[] {
  const { events, anyEventReceivers } = catalogue(outbox);
  const keys = [...events.flatMap(({ receivers }) => receivers), ...anyEventReceivers].map(({ key }) => key);
  // The other tables with a `receiver_key` also keep rows under keys of owed's own.
  const tables = ["deliveries", "history", "receivers"];
  return [
    { kind: "receiver", column: "receiver_key", tables, own: [...keys, ROUTER_KEY] },
    { kind: "event", column: "name", tables: ["events"], own: events.map(({ name }) => name) },
    { kind: "consumer", column: "consumer", own: [] },
    // Last, because many applications have the default name, so any other finding says more.
    { kind: "application", column: "app", own: ["shop"] },
  ];
}

function databaseOf(client: unknown): Database {
  const prefix = process.env.OWED_PREFIX || "owed_";
  const postgres = client as { unsafe?(statement: string): Promise<Row[]> };
  if (postgres.unsafe !== undefined) {
    const schema = process.env.OWED_SCHEMA || "owed";
    return {
      query: (statement) => postgres.unsafe!(statement),
      quote: (table) => table.split(".").map(doubleQuoted).join("."),
      // Unlike information_schema, the catalog also lists the tables that this role cannot read.
      columns: `
        select attname as column_name,
          case when pg_table_is_visible(pg_class.oid) and nspname <> '${schema.replaceAll("'", "''")}'
            then relname::text else nspname || '.' || relname end as table_name
        from pg_class
        join pg_namespace on pg_namespace.oid = relnamespace
        join pg_attribute on attrelid = pg_class.oid and attnum > 0 and not attisdropped
        where relkind in ('r', 'p') and not starts_with(nspname, 'pg_') and nspname <> 'information_schema'`,
      prefix: `${schema}.`,
    };
  }
  const mysql = client as { query?(statement: string): Promise<[Row[]]> };
  if (mysql.query !== undefined) {
    return {
      query: async (statement) => (await mysql.query!(statement))[0],
      quote: (table) => `\`${table.replaceAll("`", "``")}\``,
      columns: `
        select table_name as table_name, column_name as column_name
        from information_schema.columns where table_schema = database()`,
      prefix,
    };
  }
  const libsql = client as { execute(statement: string): Promise<{ rows: Row[] }> };
  return {
    query: async (statement) => (await libsql.execute(statement)).rows,
    quote: doubleQuoted,
    columns: `
      select stored.name as table_name, field.name as column_name
      from sqlite_master stored, pragma_table_info(stored.name) field
      where stored.type = 'table' and stored.name not glob 'sqlite_*' and stored.name not glob 'libsql_*'`,
    prefix,
  };
}

function doubleQuoted(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}
