import type { Runner } from "../runner.ts";
import type { FailureRecord } from "../../contract/failures.ts";
import { Reader } from "../reader.ts";
import { sql } from "../template.ts";
import { json } from "../columns.ts";

/** Reads the failed attempts of deliveries and of consumed messages. */
export function attemptHistoryQueries(runner: Runner) {
  const db = runner.dialect;

  return {
    /**
     * Returns the attempt histories of an event's deliveries, by delivery id. Omits those that never failed. With
     * `deliveryId`, may omit all others.
     */
    ofEvent(eventId: string, deliveryId?: string): Promise<Map<string, FailureRecord[]>> {
      return runner.reads.failuresOfEvent(eventId, deliveryId);
    },

    /** Returns the attempt history of the inbox row with this id, which is empty if the row is gone. */
    async ofInboxRow(id: string): Promise<FailureRecord[]> {
      const [row] = await new Reader(runner, "read a message's failures").rows<{ failures: FailureRecord[] }>({
        sql: (columns) => sql`select ${columns} from ${db.table("inbox")} message where message.id = ${db.rowId(id)}`,
        columns: { failures: json("coalesce(message.failures, '[]')") },
      });
      return row?.failures ?? [];
    },
  };
}
