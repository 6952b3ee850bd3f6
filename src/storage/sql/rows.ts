/** Decoders and encoders that several components use. */
import type { EventRecord } from "../records.ts";
import type { Columns, Runner } from "./runner.ts";

/** Decodes a text column that may be null. */
export function textOrNull(column: unknown): string | null {
  return column === null ? null : String(column);
}

/** Decodes the values of a query that returns JSON. */
export async function parsed<Row>(values: Promise<readonly unknown[]>): Promise<Row[]> {
  return (await values).map((json) => JSON.parse(String(json)));
}

/** Decodes a wait in milliseconds. Null means that nothing is waiting. */
export function waitOf(column: unknown): number | null {
  return column === null || column === undefined ? null : Math.max(0, Number(column));
}

/** Decodes the fields of an event, which start at column `from`. */
export function eventAt(row: Columns, from: number, instant: Runner["instant"]): EventRecord {
  return {
    id: String(row[from]),
    name: String(row[from + 1]),
    version: Number(row[from + 2]),
    key: textOrNull(row[from + 3]),
    topic: textOrNull(row[from + 4]),
    payload: String(row[from + 5]),
    occurredAt: instant(row[from + 6]),
    actor: textOrNull(row[from + 7]),
    actorLabel: textOrNull(row[from + 8]),
    scope: textOrNull(row[from + 9]),
    correlationId: textOrNull(row[from + 10]),
    causationId: textOrNull(row[from + 11]),
    trace: textOrNull(row[from + 12]),
  };
}
