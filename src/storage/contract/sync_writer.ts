/** What `fireSync` needs from a storage. Only those on a synchronous driver have it. */
import type { Instant } from "../../util/instant.ts";
import type { NewDelivery, NewEvent } from "./records.ts";
import type { Appended, Storage, StorageTransaction } from "./storage.ts";

/** The synchronous forms of `Storage.join` and `Storage.append`. */
export interface SyncWriter {
  /** @throws {TypeError} unless `client` has a transaction open on the storage's database */
  join(client: unknown): StorageTransaction;
  /** If it throws, the event cannot commit. */
  append(tx: StorageTransaction, event: NewEvent, deliveries: readonly NewDelivery[], now?: Instant): Appended;
}

// Not a member of the storage. A user's proxy would forward that, and the proxy's own `append` would be bypassed.
const writers = new WeakMap<Storage, SyncWriter>();

/** Registers a built-in storage's writer. */
export function registerSyncWriter(storage: Storage, writer: SyncWriter): void {
  writers.set(storage, writer);
}

/** Undefined for a storage on an asynchronous driver, and for any wrapper. */
export function syncWriterOf(storage: Storage): SyncWriter | undefined {
  return writers.get(storage);
}
