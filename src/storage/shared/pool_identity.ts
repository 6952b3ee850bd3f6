import type { Capabilities, Storage } from "../storage.ts";

/** Keyed by a storage's capabilities, which a wrapper forwards unless it sets limits of its own. */
const pools = new WeakMap<Capabilities, object>();

/** Records where the transactions of the storage with these capabilities get their connections. */
export function registerPool(capabilities: Capabilities, pool: object): void {
  pools.set(capabilities, pool);
}

/** An object that is the same for all storages whose transactions compete for the same connections. */
export function poolOf(storage: Storage): object {
  return pools.get(storage.capabilities) ?? storage;
}
