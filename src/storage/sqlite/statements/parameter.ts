/** The types of SQLite statements' parameters. Times and durations are integers of microseconds. */
import type { Instant } from "../../../util/instant.ts";
import { isDeliveryId } from "../../contract/keys.ts";
import type { List, Now } from "../../sql/backend_queries/query.ts";
import type { ParameterType } from "../../sql/statement.ts";
import type { Value } from "../drivers/client.ts";
import { CLOCK, microseconds } from "./fragments/time.ts";

/** A parameter whose argument is a `T`. */
export type Type<T> = ParameterType<T, Value>;

/** A parameter that the statement reads as it is bound. */
export function encodedBy<T>(encode: (argument: T) => Value): Type<T> {
  return { sql: (placeholder) => placeholder, encode };
}

export const text: Type<string> = encodedBy(String);
export const boolean: Type<boolean> = encodedBy(BigInt);
/** A whole number, or a row's id. */
export const integer: Type<number | string | bigint> = encodedBy(BigInt);
export const timestamp: Type<Instant> = encodedBy((at) => at);

/**
 * A number that may have a fraction. A fraction is bound as text, which arithmetic converts back. `BigInt` rejects
 * `Infinity`, whose text would count as 0.
 */
export const number: Type<number> = encodedBy((value) =>
  Number.isFinite(value) && !Number.isInteger(value) ? String(value) : BigInt(value)
);

/** Takes milliseconds. The statement sees microseconds. */
export const duration: Type<number> = {
  sql: (placeholder) => `cast(round(${placeholder} * 1000) as integer)`,
  encode: number.encode,
};

/** Like `duration`, but converted before it is bound, so there is less SQL to prepare. It must fit in 64 bits. */
export const shortDuration: Type<number> = encodedBy(microseconds);

/** The database's time, unless a test passes its own. It is constant within a statement. */
export const clock: Type<Now> = {
  sql: (placeholder) => `coalesce(${placeholder}, ${CLOCK})`,
  encode: (now) => now ?? null,
};

/** JSON text. `toJson` gives the argument the fields that the statement reads. */
export function json<T>(toJson: (argument: T) => unknown = (argument) => argument): Type<T> {
  return encodedBy((argument) => JSON.stringify(toJson(argument)));
}

/** A JSON array of strings, as in `id in (select value from json_each(${ids}))`. */
export const list: Type<List> = json();

/** Like `list`, for row ids, which become exact JSON integers. Invalid ids match no row and are left out. */
export const ids: Type<readonly string[]> = encodedBy((all) => `[${all.filter(isDeliveryId).map(BigInt).join(",")}]`);
