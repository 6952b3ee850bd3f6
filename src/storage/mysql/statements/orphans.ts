/** Finds the orphaned deliveries of receivers that have returned. */
import { text } from "../../sql/columns.ts";
import { escapedSql } from "../escaped_sql.ts";
import type { MysqlTables } from "../identifiers.ts";
import type { Select } from "../select.ts";

/** Selects those of the receivers that have an orphaned delivery. Locks nothing. */
export function receiversWithOrphans(
  { deliveries }: MysqlTables,
  receiverKeys: readonly string[],
): Select<{ receiverWithOrphans: string | null }> {
  return {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${deliveries} orphan force index (queue)
      where orphan.phase = 'orphaned' and orphan.receiver_key in (${receiverKeys})
      group by orphan.phase, orphan.receiver_key`,
    columns: { receiverWithOrphans: text("orphan.receiver_key") },
  };
}
