import { isDeepStrictEqual } from "node:util";
import { isDate, isPlainObject } from "../util/realm.ts";

/** A deeply partial payload. */
export type PartOf<T> = T extends readonly (infer Element)[] ? readonly PartOf<Element>[]
  : T extends object ? { readonly [Key in keyof T]?: PartOf<T[Key]> }
  : T;

/** Deep partial match: objects may have extra properties, arrays need the same length, other values must be equal. */
export function matches(value: unknown, part: unknown): boolean {
  if (Array.isArray(part)) {
    return Array.isArray(value) && value.length === part.length && part.every((one, i) => matches(value[i], one));
  }
  if (isDate(part)) return isDate(value) && Object.is(value.getTime(), part.getTime());
  if (!isPlainObject(part)) return isDeepStrictEqual(value, part);
  return typeof value === "object" && value !== null && !Array.isArray(value) &&
    Object.entries(part).every(([key, one]) => matches((value as Record<string, unknown>)[key], one));
}
