/**
 * Tells which storages share a connection pool. Their receivers must also share one limit on open transactions, or
 * together they could take every connection and leave none for claims. Their nested transactions can exhaust it too.
 */
import type { Capabilities, Storage, StorageTransaction } from "../contract/storage.ts";

/** Where a storage's transactions get their connections. */
export interface TransactionPool {
  /** The same for all storages that share the pool. */
  readonly identity: object;
  /** Whether no connection can become free until the code in one of these open transactions continues. */
  isExhaustedBy(transactions: readonly StorageTransaction[]): boolean | Promise<boolean>;
  /** Whether the pool is full, and a joined transaction may be on one of its connections without that being known. */
  mayBeFilledBy?(joined: StorageTransaction): boolean;
  /** Identifies a transaction that has just begun inside another. */
  nestedSession(nested: StorageTransaction): NestedSession | Promise<NestedSession>;
}

/** The server's session of a transaction that was opened inside another. */
export interface NestedSession {
  /** Whether it waits for a lock of `outer`, which runs no statement. */
  waitsFor(outer: StorageTransaction): Promise<boolean>;
  /** Fails the statement that waits for `outer`, if possible. Absent if the server ends such waits by default. */
  cancelWait?(outer: StorageTransaction): Promise<void>;
}

/**
 * Keyed by the `capabilities` object, so that a wrapper around a storage is found too. A wrapper forwards that object
 * unless it sets limits of its own.
 */
const pools = new WeakMap<Capabilities, TransactionPool>();

/** Records the pool of the storage with these capabilities. */
export function registerPool(capabilities: Capabilities, pool: TransactionPool): void {
  pools.set(capabilities, pool);
}

/** An object that is the same for all storages whose transactions compete for the same connections. */
export function poolOf(storage: Storage): object {
  return pools.get(storage.capabilities)?.identity ?? storage;
}

/** See {@linkcode TransactionPool.isExhaustedBy}. False for a storage whose pool is unknown. */
export async function isPoolExhaustedBy(
  storage: Storage,
  transactions: readonly StorageTransaction[],
): Promise<boolean> {
  return await pools.get(storage.capabilities)?.isExhaustedBy(transactions) ?? false;
}

/** See {@linkcode TransactionPool.mayBeFilledBy}. */
export function mayFillPool(storage: Storage, joined: StorageTransaction): boolean {
  return pools.get(storage.capabilities)?.mayBeFilledBy?.(joined) ?? false;
}

/** See {@linkcode TransactionPool.nestedSession}. Undefined for a storage whose pool is unknown. */
export async function nestedSessionOf(
  storage: Storage,
  nested: StorageTransaction,
): Promise<NestedSession | undefined> {
  return await pools.get(storage.capabilities)?.nestedSession(nested);
}
