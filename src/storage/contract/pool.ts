/**
 * Tells which storages share a connection pool. Their receivers must also share one limit on open transactions, or
 * together they could take every connection and leave none for claims. Their nested transactions can exhaust it too.
 */
import type { StorageTransaction } from "./transaction.ts";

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

/** An object that is the same for all storages whose transactions compete for the same connections. */
export function poolOf(storage: { readonly pool?: TransactionPool }): object {
  return storage.pool?.identity ?? storage;
}
