/** Result columns: what to select, and how to decode it. An expression given as a string is trusted SQL. */
import type { Instant } from "../../util/instant.ts";
import type { EventRecord } from "../contract/records.ts";
import { raw, type Sql, sql } from "./template.ts";

/** A selected expression. Backends send it as text. */
export interface Column<T> {
  readonly expression: Sql;
  /** Whether it is a time, which each backend sends in its own form. `decode` then gets an `Instant`. */
  readonly isTime: boolean;
  /** Whether it may be too large to copy cheaply, as a payload is. */
  readonly isLarge?: boolean;
  decode(value: unknown): T;
}

/** The columns of an object or tuple. */
export type ColumnsOf<Row> = { readonly [Field in keyof Row]: Column<Row[Field]> };

function column<T>(expression: string | Sql, decode: Column<T>["decode"], isTime = false): Column<T> {
  return { expression: raw(expression), decode, isTime };
}

/** Text or an id. */
export function text<T extends string = string>(expression: string | Sql): Column<T> {
  return column(expression, (value) => value as T);
}

/** Text that may be megabytes long. */
export function largeText(expression: string | Sql): Column<string> {
  return { ...text(expression), isLarge: true };
}

/** An integer below 2^53. */
export function integer(expression: string | Sql): Column<number> {
  return column(expression, Number);
}

/** The number of rows that meet a condition. */
export function countIf(condition: string | Sql): Column<number> {
  return integer(sql`count(case when ${raw(condition)} then 1 end)`);
}

/** Whether a condition is true. */
export function flag(condition: string | Sql): Column<boolean> {
  return column(sql`case when ${raw(condition)} then 1 else 0 end`, (value) => value === "1");
}

/** Parsed JSON text. */
export function json<T>(expression: string | Sql): Column<T> {
  return column(expression, (value) => JSON.parse(value as string));
}

/** An exact time. */
export function instant(expression: string | Sql): Column<Instant> {
  return column(expression, (at) => at as Instant, true);
}

/** A time in milliseconds since 1970. */
export function epochMs(expression: string | Sql): Column<number> {
  return mapped(instant(expression), (at) => Number(at / 1000n));
}

/** The column, with its values converted. */
export function mapped<From, To>(from: Column<From>, convert: (value: From) => To): Column<To> {
  return { ...from, decode: (value) => convert(from.decode(value)) };
}

/** The column, where it can be null. */
export function nullable<T>(of: Column<T>): Column<T | null> {
  return { ...of, decode: (value) => value === null ? null : of.decode(value) };
}

/** The columns of an `EventRecord`. `event` is the alias of a row of the events table. */
export function eventColumns(event: string): ColumnsOf<EventRecord> {
  return {
    id: text(`${event}.id`),
    name: text(`${event}.name`),
    version: integer(`${event}.version`),
    key: nullable(text(`${event}.key`)),
    topic: nullable(text(`${event}.topic`)),
    payload: largeText(`${event}.payload`),
    occurredAt: instant(`${event}.occurred_at`),
    actor: nullable(text(`${event}.actor`)),
    actorLabel: nullable(text(`${event}.actor_label`)),
    scope: nullable(text(`${event}.scope`)),
    correlationId: nullable(text(`${event}.correlation_id`)),
    causationId: nullable(text(`${event}.causation_id`)),
    trace: nullable(text(`${event}.trace`)),
  };
}

/** Decodes a time on SQLite and MySQL, which store microseconds since 1970. */
export function instantFromMicros(value: unknown): Instant {
  return BigInt(value as string);
}

/** Returns a function that turns a row's values, in the order of `columns`, into an object with their names. */
export function rowDecoder<Row>(
  columns: ColumnsOf<Row>,
  decodeTime: (value: unknown) => Instant,
): (values: readonly unknown[]) => Row {
  const fields = Object.entries<Column<unknown>>(columns).map(([name, { isTime, decode }]) => ({
    name,
    isTime,
    decode,
  }));
  // Copying an object that has every field is faster than adding the fields one by one.
  const emptyRow: Record<string, unknown> = Object.fromEntries(fields.map(({ name }) => [name, null]));
  return (values) => {
    const row = { ...emptyRow };
    for (let position = 0; position < fields.length; position++) {
      const { name, isTime, decode } = fields[position]!;
      const value = values[position];
      row[name] = decode(isTime && value !== null ? decodeTime(value) : value);
    }
    return row as Row;
  };
}
