import type { Backend } from "../../../src/storage/contract/backend.ts";

/** A row as the driver gives it. */
export type Row = Readonly<Record<string, unknown>>;

/** A new, unmigrated database, with direct SQL access for assertions. */
export interface OpenDatabase extends AsyncDisposable {
  readonly storage: Backend;
  /** A second storage with separate connections, simulating another process. Absent if the database allows only one. */
  readonly second?: Backend;
  /** The client passed to `storage`; not a transaction. */
  readonly client: unknown;
  /** The name of a table, qualified and quoted. */
  table(name: string): string;
  /** Runs SQL directly, bypassing the storage. */
  query(sql: string): Promise<Row[]>;
  /** Runs SQL on a transaction of the driver. */
  execute(client: unknown, sql: string): Promise<Row[]>;
  /** SQL that runs for a minute; absent where a statement cannot be left running. */
  readonly sleep?: string;
  /** Opens a transaction as users' code does, with the driver alone: commits, or rolls back when the work throws. */
  begin<R>(work: (client: unknown) => Promise<R>): Promise<R>;
  /** Makes the next delivery have this id. */
  nextDeliveryId(id: bigint): Promise<void>;
  /** Deletes the rows of all tables but those of the migrations. */
  clear(): Promise<void>;
  /** Whether a known driver fault may have damaged a pool, so that the next case needs a new one. */
  mayBeDamaged?(): boolean;
}

/** Cases to skip, as `"method: title"`, with the reason. */
export interface Skip {
  readonly reason: string;
  readonly tests: readonly string[];
}

/** The tables that consumers have rows in. */
export const ofConsumers: readonly string[] = ["inbox", "ranks", "dead_messages", "consumers_seen"];

/** What the suite runs on. */
export interface StorageHarness {
  readonly name: string;
  open(): Promise<OpenDatabase>;
  readonly skip?: readonly Skip[];
  /** Whether a receiver's transaction can record its success before the work, as it does on Postgres. */
  readonly writesSuccessAhead?: boolean;
  /** Whether it runs only the driver-sensitive topics, unless the runner is given `--all`. */
  readonly isSecondary?: boolean;
  /** Whether the database runs in this process and reads its time from `Date.now`, so that cases can use virtual time. */
  readonly followsVirtualTime?: boolean;
}
