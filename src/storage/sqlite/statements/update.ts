import type { Tables } from "./tables.ts";
import { ROW_ALIASES, type RowUpdate } from "../../sql/backend_queries/writes.ts";
import type { Statement } from "../drivers/client.ts";
import { joined, raw, sql } from "../../sql/template.ts";
import { isIntact } from "./fragments/deliveries.ts";
import { bound } from "../reads.ts";
import { validIds } from "../../contract/keys.ts";

/**
 * The statement of `LockingWrites.update`, which returns a row for each change. Under the write lock, no row is locked.
 * `not indexed` makes it find its rows by id, rather than scan an index for their status.
 */
export function updateRows(tables: Tables, { table, ids, where, set, locksEvents }: RowUpdate): Statement {
  const row = raw(ROW_ALIASES[table]);
  const assignments = Object.entries(set).map(([column, value]) => sql`${raw(column)} = ${value}`);
  const hasIntactEvent = `exists (
    select 1 from ${tables.events} event where event.id = delivery.event_id and ${isIntact("event")}
  )`;
  return bound(sql`
    update ${raw(tables[table])} as ${row} not indexed
    set ${joined(assignments, ", ")}
    where ${row}.id in (select listed.value from json_each(${`[${validIds(ids)}]`}) listed)
      and (${where})
      and ${raw(locksEvents ? hasIntactEvent : "true")}
    returning 1`);
}
