/**
 * Saves the round trip in which postgres.js 4 asks the server for the types of a statement's parameters. They are all
 * declared as text, which our statements cast to the types that they need. Version 3 would ask regardless.
 */
import { types } from "node:util";
import type { Parameter } from "../client.ts";
import type { AnyClient, ParsedOptions } from "./types.ts";

const TEXT_OID = 25;

/** A client, or one of its connections, transactions or savepoints; see `inheritOptions`. */
interface Handle {
  readonly options: ParsedOptions;
  typed(value: string | null, oid: number): unknown;
}

/** Identifies clients by their options, which all of their handles share. */
const typedClients = new WeakSet<ParsedOptions>();

/** Turns typed parameters on for a client of version 4, unless it has a wrapper, which may expect plain values. */
export function useTypedParameters(driver: object, sql: AnyClient): void {
  if (isUnwrapped(driver, sql)) typedClients.add(sql.options);
}

/**
 * Whether `driver` is postgres.js itself. The application has its own copy, and bundlers rename functions, so neither
 * identity nor name can tell. A function that only calls the driver lacks its static members.
 */
function isUnwrapped(driver: object, sql: AnyClient): boolean {
  if (!Object.hasOwn(driver, "PostgresError") || types.isProxy(driver) || types.isProxy(sql)) return false;
  // A wrapper may have copied those members. The driver itself never starts this query, because nothing awaits it.
  const values = [""];
  const query: unknown = sql.unsafe("select $1::text", values);
  // A wrapper may have started it, so a rejection needs a handler. The query's own `then` would start it.
  if (types.isPromise(query)) void Promise.prototype.then.call(query, undefined, () => {});
  return (query as { readonly args?: unknown }).args === values;
}

/** Passes a client's setting on to a reserved connection. That of a wrapper, which may be frozen, is left alone. */
export function inheritTypedParameters(connection: object, { options }: AnyClient): void {
  if (typedClients.has(options)) Object.assign(connection, { options });
}

/** Returns the parameters to pass to a handle's `unsafe`. */
export function withTypes(sql: object, parameters: readonly Parameter[]): unknown[] {
  const handle = sql as Handle;
  // The driver only reads the parameters, so they need no copy.
  if (!typedClients.has(handle.options)) return parameters as Parameter[];
  return parameters.map((value) => handle.typed(value === null ? null : String(value), TEXT_OID));
}
