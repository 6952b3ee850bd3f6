import type { ReadSession } from "../../sql/runner.ts";
import { ROW_ALIASES, type RowUpdate } from "../../sql/backend_queries/writes.ts";
import { joined, raw, sql } from "../../sql/template.ts";
import { isOneOf } from "./fragments/planner.ts";
import { isIntact } from "./fragments/deliveries.ts";
import { text } from "../../sql/columns.ts";

/** Implements `LockingWrites.update` in an open transaction. `schema` is the schema's quoted name. */
export async function updateRows(tx: ReadSession, schema: string, update: RowUpdate): Promise<number> {
  const alias = ROW_ALIASES[update.table];
  const [table, row] = [raw(`${schema}.${update.table} ${alias}`), raw(alias)];
  // COALESCE keeps the condition from matching a partial index, which the planner could then read whole.
  let matches = sql`${isOneOf(`${alias}.id`, update.ids, "bigint")} and coalesce(${update.where}, false)`;

  // The wait for these locks is a statement of its own, so that the update's clock and snapshot are from after it.
  if (update.locksEvents) {
    const events = await tx.select({
      sql: (columns) =>
        sql`
          select ${columns}
          from ${raw(schema)}.events event
          where event.id = any(array(select delivery.event_id from ${table} where ${matches}))
            and ${raw(isIntact("event"))}
          order by event.id
          for no key update`,
      columns: { id: text("event.id") },
    });
    if (events.length === 0) return 0;
    // A delivery that has only just come to match has no lock on its event.
    matches = sql`${matches} and ${isOneOf("delivery.event_id", events.map(({ id }) => id), "uuid")}`;
  }

  const assignments = Object.entries(update.set).map(([column, value]) => sql`${raw(column)} = ${value}`);
  const changed = await tx.select({
    sql: (columns) =>
      sql`
        with rows_to_update as materialized (
          select ${row}.id
          from ${table}
          where ${matches}
          order by ${row}.id
          for no key update ${raw(update.ifLocked === "skip" ? "skip locked" : "")}
        )
        update ${table}
        set ${joined(assignments, ", ")}
        where ${row}.id = any(array(select rows_to_update.id from rows_to_update))
        returning ${columns}`,
    columns: { id: text(`${alias}.id`) },
  });
  return changed.length;
}
