/**
 * The types of Postgres statements' parameters.
 *
 * Most values are sent as text and cast by the server, as in `$1::text::uuid`. Drivers differ in how they encode other
 * types, and users can replace those encoders. Lists are sent as JSON, because a driver that has not fetched the
 * server's types cannot send arrays.
 */
import type { Instant } from "../../../util/instant.ts";
import type { List, Now } from "../../sql/backend_queries/query.ts";
import type { ParameterType } from "../../sql/statement.ts";
import type { Parameter } from "../drivers/client.ts";
import { stamp, stampOrNull } from "../timestamps.ts";

/** A parameter whose argument is a `T`. */
export type Type<T> = ParameterType<T, Parameter>;

function cast<T>(types: string, encode: (argument: T) => Parameter): Type<T> {
  return { sql: (placeholder) => `${placeholder}::${types}`, encode };
}

export const text: Type<string> = cast("text", String);
export const boolean: Type<boolean> = cast("text::boolean", String);
export const integer: Type<number> = cast("int", Number);
/** A row's id, or a number that may not fit in 32 bits. */
export const bigint: Type<string | number | bigint> = cast("text::bigint", String);
/** May be `Infinity`. */
export const float: Type<number> = cast("text::float8", String);
export const uuid: Type<string> = cast("text::uuid", String);
export const timestamp: Type<Instant> = cast("text::timestamptz", stamp);
/** JSON that is already encoded. */
export const jsonText: Type<string> = cast("text::json", String);

/** Takes milliseconds. The statement sees an interval. */
export const duration: Type<number> = {
  sql: (placeholder) => `(${placeholder}::float8 * interval '1 millisecond')`,
  encode: Number,
};

/** The database's time, unless a test passes its own. It is constant within a statement, so indexes can use it. */
export const clock: Type<Now> = {
  sql: (placeholder) => `coalesce(${placeholder}::text::timestamptz, statement_timestamp())`,
  encode: stampOrNull,
};

/** A `json` value. `toJson` gives the argument the fields that the statement reads. */
export function json<T>(toJson: (argument: T) => unknown = (argument) => argument): Type<T> {
  return cast("text::json", (argument) => JSON.stringify(toJson(argument)));
}

/** Like `json`, for an object in which the statement looks up keys. The subquery parses it once, not for each row. */
export function jsonMap<T>(toJson: (argument: T) => unknown = (argument) => argument): Type<T> {
  return { ...json(toJson), sql: (placeholder) => `(select ${placeholder}::text::jsonb)` };
}

/** An array, as in `id = any(${ids})`. The planner assumes ten elements, which makes it prefer an index. */
export function array(elementType: "text" | "bigint" | "uuid"): Type<List> {
  return {
    sql: (placeholder) =>
      `array(select element.value::${elementType} from json_array_elements_text(${placeholder}::text::json) element)`,
    encode: (list) => JSON.stringify(list),
  };
}

/** A JSON parameter that is padded with spaces, so that the driver sends its statement at once; see `padToFlush`. */
export function flushed<T>(type: Type<T>): Type<T> {
  return { sql: type.sql, encode: (argument) => padToFlush(String(type.encode(argument))) };
}

/**
 * Pads text so that its statement is sent immediately. postgres.js 3 buffers writes under 1024 bytes until the next
 * turn of the event loop, which adds latency between commit and receiver.
 */
export function padToFlush(text: string): string {
  return text.padEnd(1024);
}
