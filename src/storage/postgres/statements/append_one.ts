import { JSON_DELIVERIES, type OneEvent, sparseOf } from "../../shared/one_event.ts";
import type { Statement } from "../drivers/client.ts";
import { DELIVERY_FIELDS, dueOf, isMarked, type Schema } from "./fragments.ts";

/** The types of columns that hold no text. */
const TYPES: Readonly<Record<string, string>> = {
  occurred_at: "timestamptz",
  scope: "json",
  trace: "json",
  retention_seconds: "bigint",
};

/**
 * Inserts one event of the given shape. Parameters: id, name, version, payload; the optional columns present; now;
 * mark; then each delivery's receiver, max attempts and ordering key. Returns a row only if the mark did not match.
 */
export function appendOne({ owed, once }: Schema, shape: OneEvent): Statement {
  const { given, hasNow, hasMark, deliveryCount, isOrdered } = shape;
  return once("append_one", [given, Number(hasNow), Number(hasMark), deliveryCount, Number(isOrdered)], () => {
    let last = 4;
    const next = (type: string) => `$${++last}::text::${type}`;
    const sparse = sparseOf(shape).map((column) => [column, next(TYPES[column] ?? "text")] as const);
    const now = hasNow ? next("timestamptz") : "statement_timestamp()";
    const marked = hasMark ? isMarked(++last) : null;
    const event = new Map([
      ["id", "$1::text::uuid"],
      ["name", "$2::text"],
      ["version", "$3::int"],
      ["payload", "$4::text::json"],
      ["occurred_at", now],
      ["recorded_at", now],
      ...sparse,
    ]);
    const rows = deliveryCount === JSON_DELIVERIES
      ? deliveriesFromJson(++last, now)
      : deliveriesFromValues(deliveryCount, isOrdered, next, now);
    // VALUES is cheaper to parse and plan than SELECT, but takes no condition.
    const source = marked ? `select ${[...event.values()]}` : `values (${[...event.values()]})`;
    const insertEvent = `
insert into ${owed}.events (${[...event.keys()]}) ${source}${marked ? ` where ${marked}` : ""}`;
    if (deliveryCount === 0 && marked === null) return insertEvent;
    const insertDeliveries = `
insert into ${owed}.deliveries (event_id, receiver_key, max_attempts, available_at, owed_since${rows.columns})
${marked ? `${rows.select} where exists (select from i)` : rows.values ?? rows.select}`;
    // Both inserts are CTEs so that `events` is locked before `deliveries`, the order that DDL uses. The main
    // statement's table would be locked before those of its CTEs.
    return `with i as (${insertEvent}${marked ? " returning 1" : ""})${
      deliveryCount === 0 ? "" : `, d as (${insertDeliveries})`
    }
select 1 where ${marked ? "not exists (select from i)" : "false"}`;
  });
}

interface DeliveryRows {
  /** Columns beyond those that every delivery has. */
  readonly columns: string;
  readonly select: string;
  /** The same rows as a VALUES list, if they can be written as one. */
  readonly values?: string;
}

// Ids determine queue order; both VALUES and JSON preserve the input order.
function deliveriesFromValues(
  count: number,
  isOrdered: boolean,
  next: (type: string) => string,
  now: string,
): DeliveryRows {
  const row = () => ["$1::text::uuid", next("text"), next("int"), now, now, ...isOrdered ? [next("text")] : []];
  const rows = Array.from({ length: count }, row);
  const values = `values ${rows.map((row) => `(${row})`)}`;
  return {
    columns: isOrdered ? ", order_key" : "",
    select: count === 1 ? `select ${rows[0]}` : `select * from (${values}) d`,
    values,
  };
}

function deliveriesFromJson(parameter: number, now: string): DeliveryRows {
  const due = dueOf("d", now);
  return {
    columns: ", target, target_digest, order_key, due_at",
    select: `select $1::text::uuid, d.k, d.m, greatest(${due}, ${now}), ${now}, d.t,
  case when d.t <> '' then sha256(convert_to(d.t, 'UTF8')) end, d.o, ${due}
from json_to_recordset($${parameter}::text::json) d(${DELIVERY_FIELDS})`,
  };
}
