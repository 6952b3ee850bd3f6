import type { Instant } from "../../../util/instant.ts";
import type { FailureRecord } from "../../contract/failures.ts";

/** The reads that need more than a statement, or the database's own catalogue. Each backend implements them. */
export interface DatabaseReads {
  /** Read-only, never waits for a lock, and requires all migrations. */
  inspect(now?: Instant): Promise<DatabaseFacts>;
  /** Lists the locked tables without waiting for them. Works before migrating. SQLite has no such locks. */
  tableLocks(): Promise<TableLock[]>;
  /** The schemas on Postgres, or else the prefixes, under which the database has an outbox. Works before migrating. */
  namespaces(): Promise<string[]>;
  /** Whether a test notification arrives in time. Null if the backend does not notify through the database. */
  receivesNotifications(withinMs: number): Promise<boolean | null>;
  /** The attempt histories of an event's deliveries, by delivery id. With `deliveryId`, may omit all others. */
  failuresOfEvent(eventId: string, deliveryId?: string): Promise<Map<string, FailureRecord[]>>;
  /** Runs `read`, or returns null if the table of heartbeats is missing or may not be read. */
  ifHeartbeatsReadable<R>(read: () => Promise<R>): Promise<R | null>;
  /** How many errors a search reads at once. */
  maxErrors(): Promise<number>;
}

/** The default of `DatabaseReads.maxErrors`. */
export const MAX_ERRORS = 25_000;

/** Database facts that `checkOutbox` evaluates. A field is null if the backend cannot provide it. */
export interface DatabaseFacts {
  /** The database's clock. */
  readonly now: Instant;
  /** Missing tables, columns and indexes, such as `index deliveries_owed`. */
  readonly missing: readonly string[];
  /** Indexes left unusable by a failed build. */
  readonly invalidIndexes: readonly string[];
  /** Postgres only: tables without a replica identity, and whether a publication covers their updates or deletes. */
  readonly withoutReplicaIdentity?: readonly { readonly table: string; readonly isPublished: boolean }[];
  /** MySQL only: whether a binary log records the application's work as XA transactions. */
  readonly logsXa?: boolean;
  /** Open snapshots and transactions visible to this role. */
  readonly heldSnapshots: readonly HeldSnapshot[] | null;
  /** The tables that have dead rows. */
  readonly bloat: readonly TableBloat[] | null;
  /** How full the notification queue is, from 0 to 1. */
  readonly notifyQueueUsage: number | null;
  /** False if something is missing that a read of the deliveries, events or receivers needs. */
  readonly canReadQueues: boolean;
}

/** A snapshot that prevents vacuum from removing dead tuples. */
export interface HeldSnapshot {
  /** The kind of holder. */
  readonly by: "transaction" | "prepared transaction" | "replication slot";
  /** The session's application and process, the transaction's id, or the slot's name. */
  readonly name: string;
  /** How long it has been held, in milliseconds, or null if unknown. */
  readonly heldMs: number | null;
  /** How many transactions have begun since. */
  readonly transactions: number;
}

/** A table's dead and live tuple counts, from the database's statistics. */
export interface TableBloat {
  /** The table, without the schema. */
  readonly table: string;
  /** Row versions that await vacuum. Unrelated to dead deliveries. */
  readonly dead: number;
  /** Live rows. */
  readonly live: number;
}

/** A lock that keeps writers out of one of the outbox's tables. */
export interface TableLock {
  /** Without the schema or prefix. */
  readonly table: string;
  /** Whether the statements of `checkOutbox` would wait for it too. */
  readonly blocksCheck: boolean;
  /** The session that holds or has requested it; null if unknown. */
  readonly holder: string | null;
}
