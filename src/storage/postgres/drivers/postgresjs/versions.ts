/** Tells the versions of postgres.js apart. */
import type { DriverVersion } from "./types.ts";
import { VERSION_3 } from "./version3/mod.ts";
import { VERSION_4 } from "./version4.ts";

/** Whether a client, transaction or savepoint comes from version 4, which added `batch` to all of them. */
export function isVersion4(sql: unknown): boolean {
  return typeof (sql as { readonly batch?: unknown }).batch === "function";
}

/** Whether a transaction comes from version 4.4 or later, which added `cancel` to it. */
export function isAtLeastVersion44(transaction: unknown): boolean {
  return typeof (transaction as { readonly cancel?: unknown }).cancel === "function";
}

/**
 * The operations for a client, transaction or savepoint. Ask for each of them separately: an application's wrapper may
 * hide the client's `batch`, and still hand out the driver's own transactions.
 */
export function versionOf(sql: unknown): DriverVersion {
  return isVersion4(sql) ? VERSION_4 : VERSION_3;
}
