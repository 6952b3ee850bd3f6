/** Converts rows to records. Statements return one JSON text per row, with 64-bit integers as strings. */
import type { Instant } from "../../util/instant.ts";
import type { Row } from "./drivers/client.ts";

/** The columns of a row, by position. */
export function arrayOf(row: Row): unknown[] {
  return JSON.parse(String(row.row));
}

/** Like `arrayOf`, with an event's payload in its place among the event's fields. */
export function columnsOf(row: Row): unknown[] {
  const columns = arrayOf(row);
  if (row.payload !== undefined) columns.splice(5, 0, row.payload);
  return columns;
}

/** Decodes a time. */
export function instant(column: unknown): Instant {
  return BigInt(column as string);
}
