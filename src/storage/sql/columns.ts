/** The columns of a read: what to select, and how to decode it. An expression given as a string is trusted SQL. */
import type { Instant } from "../../util/instant.ts";
import { raw, type Sql, sql } from "./template.ts";

/** A selected expression. Backends send it as text. */
export interface Column<T> {
  readonly expression: Sql;
  /** Whether it is sent in the form that `Runner.instant` decodes. */
  readonly isTime: boolean;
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
