/** SQL that lists the receivers that have deliveries, without reading those deliveries. */
import type { Tables } from "../tables.ts";
import { HAS_ENDED } from "./deliveries.ts";

/** The deliveries that a partial index covers. `ended` means ended without success. */
type IndexedRows = "owed" | "ended" | "succeeded";

/**
 * CTEs for a `with recursive` clause. The last is `cteName (receiver_key)`: the receivers that have any of these kinds
 * of deliveries. Each kind takes a skip scan, with one index lookup per receiver. A scan ends with a null, which is
 * dropped.
 */
export function receiversWith(tables: Tables, cteName: string, kinds: readonly IndexedRows[]): string {
  const indexes = {
    owed: { index: tables.owedIndex, predicate: "completed_at is null" },
    ended: { index: tables.endedIndex, predicate: HAS_ENDED },
    succeeded: { index: tables.succeededIndex, predicate: "status = 'succeeded'" },
  };
  const skipScans = kinds.map((kind) => {
    const { index, predicate } = indexes[kind];
    const firstKey = `select min(receiver_key) from ${tables.deliveries} indexed by ${index} where ${predicate}`;
    return `with_${kind} (key) as (
      ${firstKey}
      union all
      select (${firstKey} and receiver_key > previous.key)
      from with_${kind} previous
      where previous.key is not null
    )`;
  });
  const allKeys = kinds.map((kind) => `select key from with_${kind}`).join(" union ");
  return `${skipScans.join(", ")}, ${cteName} (receiver_key) as materialized (${allKeys} except select null)`;
}
