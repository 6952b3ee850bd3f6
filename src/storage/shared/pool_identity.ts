/**
 * Tells which storages share a connection pool. Their receivers must also share one limit on open transactions, or
 * together they could take every connection and leave none for claims.
 */
import type { Capabilities, Storage } from "../storage.ts";

/**
 * Keyed by the `capabilities` object, so that a wrapper around a storage is found too. A wrapper forwards that object
 * unless it sets limits of its own.
 */
const pools = new WeakMap<Capabilities, object>();

/** Records where the transactions of the storage with these capabilities get their connections. */
export function registerPool(capabilities: Capabilities, pool: object): void {
  pools.set(capabilities, pool);
}

/** An object that is the same for all storages whose transactions compete for the same connections. */
export function poolOf(storage: Storage): object {
  return pools.get(storage.capabilities) ?? storage;
}
