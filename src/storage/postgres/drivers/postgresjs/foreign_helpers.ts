/**
 * Refuses helpers that come from another copy of postgres.js. The driver recognises its helpers by their class, so it
 * would send another copy's as ordinary values, and store text such as "[object Promise]".
 */
import { isPromise } from "../../../../util/realm.ts";

/** The calls with which a postgres.js transaction makes each kind of helper. None of them sends anything. */
interface HelperFactory {
  (nameOrValues: string | readonly unknown[]): object;
  unsafe(text: string): object;
  json(value: unknown): object;
}

/** The type id that `sql.json()` gives its parameter. */
const JSONB = 3802;

/**
 * Checks the arguments of a tagged template, of `sql(rows)` or of `sql.unsafe()`.
 *
 * @throws {TypeError} if one of them is, or directly holds, another copy's helper
 */
export function refuseForeignHelpers(transaction: object, args: readonly unknown[]): void {
  const check = (value: unknown): void => {
    if (isHelper(value) && !isOwnHelper(transaction as HelperFactory, value)) throw foreignHelperError();
  };
  const [first, ...rest] = args;
  for (const argument of rest) asArray(argument).forEach(check);
  // Unless it is SQL text, the first argument holds one row or several.
  if (typeof first === "string" || Array.isArray(first) && "raw" in first) return;
  for (const row of asArray(first)) {
    if (isHelper(row)) check(row);
    else if (isObject(row) && !ArrayBuffer.isView(row)) Object.values(row).forEach(check);
  }
}

/** Recognises a helper of either version by its shape. Bundlers may rename its class. */
function isHelper(value: unknown): value is object {
  if (!isObject(value)) return false;
  // A fragment is a query that is never sent by itself.
  if (isPromise(value)) return "strings" in value && "handler" in value;
  // Identifiers, lists and version 3's parameters have a `then` that throws.
  if (typeof value["then"] === "function") return "value" in value || "first" in value && "rest" in value;
  // A parameter of version 4 has only these two fields, and must not be confused with the application's data.
  if (!("value" in value && "type" in value) || Object.keys(value).length !== 2) return false;
  const className = value.constructor?.name ?? "Object";
  return /^_?Parameter\d*$/.test(className) || className !== "Object" && value["type"] === JSONB;
}

function isOwnHelper(sql: HelperFactory, helper: object): boolean {
  const samples = [sql.unsafe(""), sql.json(null), sql("name"), sql([])];
  return samples.some((sample) => helper instanceof sample.constructor);
}

function foreignHelperError(): TypeError {
  return new TypeError(
    "Cannot use this fragment or parameter: it comes from another copy of postgres.js, such as postgres.js 4 beside " +
      "postgres.js 3. Make it with tx.client, or give the storage your own copy: " +
      "postgresStorage(url, { driver: postgres })",
  );
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}

function asArray(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [value];
}
