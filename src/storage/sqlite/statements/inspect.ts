import { instant, text } from "../../sql/columns.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/** Builds the reads with which `check` inspects the database. */
export function inspectStatements() {
  return {
    /** The database's time. */
    currentTime: statement({
      parameters: { now: parameter.clock },
      sql: (_, columns) => `select ${columns}`,
      columns: ({ now }) => ({ now: instant(now) }),
    }),

    /** Lists the database's objects, including the application's, by labels such as `column owed_events.id`. */
    schemaObjects: statement({
      sql: (_, columns) => `
        select ${columns}
        from (
          select type || ' ' || name as label
          from sqlite_master
          where type in ('table', 'index', 'view')
          union all
          select 'column ' || sqlite_master.name || '.' || table_column.name
          from sqlite_master, pragma_table_xinfo(sqlite_master.name) table_column
          -- A virtual table has no root page. Its columns cannot be read unless its extension is loaded.
          where sqlite_master.type = 'table' and sqlite_master.rootpage > 0
        ) schema_object`,
      columns: { label: text("schema_object.label") },
    }),
  };
}
