/** Searches a database for data that does not belong to one application. */
import type { Runner } from "../runner.ts";
import type { StoredColumn } from "../backend_queries/reads.ts";
import { Reader } from "../reader.ts";
import { raw, type Sql, sql } from "../template.ts";
import type { Dialect, Table } from "../dialect.ts";
import { text } from "../columns.ts";
import { ROUTER_KEY } from "../../contract/routing.ts";

/** The names under which one application stores data. It has no consumers. */
export interface OwnNames {
  /** Its tables, apart from the outbox's. It creates all of them or none. */
  readonly tables: readonly string[];
  readonly app: string;
  readonly receivers: readonly string[];
  readonly events: readonly string[];
}

/** Something in a database that belongs to another application. */
export interface ForeignData {
  readonly kind: "table" | "application" | "receiver" | "event" | "consumer";
  readonly name: string;
}

/** Searches a database for data of other applications. */
export function foreignDataQueries(runner: Runner) {
  return {
    /** Finds a table, or a name in the outbox's rows, that is not among these. Works before migrating. May be slow. */
    async find(own: OwnNames): Promise<ForeignData | null> {
      return await findForeignData(runner, await runner.reads.storedColumns(), own);
    },
  };
}

/** Returns the first foreign name. Reads only the columns that exist, so it works before and between migrations. */
async function findForeignData(
  runner: Runner,
  columns: readonly StoredColumn[],
  own: OwnNames,
): Promise<ForeignData | null> {
  const tables = columns.filter(({ outboxTable }) => outboxTable === null).map(({ table }) => table).sort();
  // A name such as `orders` is common, so it counts as the application's only together with all its other tables.
  const hasOwnTables = own.tables.every((table) => tables.includes(table));
  const table = tables.find((name) => !hasOwnTables || !own.tables.includes(name));
  if (table !== undefined) return { kind: "table", name: table };

  const reader = new Reader(runner, "inspect the database");
  // Many applications have the default name, so any other finding says more.
  const appLast = columns.toSorted((a, b) => Number(a.column === "app") - Number(b.column === "app"));
  for (const { outboxTable, column } of appLast) {
    const names = outboxTable === null ? undefined : namesIn(outboxTable, column, own);
    if (names === undefined) continue;
    const [row] = await reader.rows({
      sql: (selected) =>
        sql`
          select ${selected}
          from ${runner.dialect.table(outboxTable as Table)} stored_row
          where ${isNoneOf(runner.dialect, `stored_row.${column}`, names.own)}
          limit 1`,
      columns: { name: text(`stored_row.${column}`) },
    });
    if (row !== undefined) return { kind: names.kind, name: row.name };
  }
  return null;
}

/** What a column of the outbox names, and the application's values for it. Undefined if it tells of no owner. */
function namesIn(
  table: string,
  column: string,
  own: OwnNames,
): { kind: ForeignData["kind"]; own: readonly string[] } | undefined {
  if (column === "app") return { kind: "application", own: [own.app] };
  // The other tables with this column also keep bookkeeping rows under keys of their own.
  if (column === "receiver_key" && ["deliveries", "history", "receivers"].includes(table)) {
    // Every application has the router, so only its events tell whose they are.
    return { kind: "receiver", own: [...own.receivers, ROUTER_KEY] };
  }
  if (column === "consumer") return { kind: "consumer", own: [] };
  return table === "events" && column === "name" ? { kind: "event", own: own.events } : undefined;
}

function isNoneOf(db: Dialect, expression: string, names: readonly string[]): Sql {
  return names.length === 0 ? raw("true") : sql`not (${db.isOneOf(expression, names)})`;
}
