import type { Runner } from "../storage/sql/runner.ts";
import { Reader } from "../storage/sql/reader.ts";
import { sql } from "../storage/sql/template.ts";
import { text } from "../storage/sql/columns.ts";

/** Examines and empties the tables of a test. */
export function testQueries(runner: Runner) {
  const db = runner.dialect;

  return {
    /** Whether the table has a row. */
    async hasRows(table: "events" | "inbox" | "dead_messages"): Promise<boolean> {
      const rows = await new Reader(runner, "look for stored rows").rows({
        sql: (columns) => sql`select ${columns} from ${db.table(table)} any_row limit 1`,
        columns: { id: text("any_row.id") },
      });
      return rows.length > 0;
    },

    /** See `LockingWrites.deleteAllRows`. */
    deleteAllRows(): Promise<void> {
      return runner.writes.deleteAllRows();
    },
  };
}
