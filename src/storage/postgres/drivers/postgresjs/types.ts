/** The parts of postgres.js that the adapter uses, and what it does differently for versions 3 and 4. */
import type { Client, Parameter, Row, Setup, Statement } from "../client.ts";

/** A postgres.js query, which runs when awaited. */
export interface PostgresJsQuery extends PromiseLike<unknown> {
  /** Gives each row as an array of its columns. */
  values(): PromiseLike<unknown>;
}

/** The subset of postgres.js's `TransactionSql` that this library uses. */
export interface PostgresJsTransaction {
  /** Runs a statement that is given as text. */
  // deno-lint-ignore no-explicit-any
  unsafe(query: string, parameters?: any[], options?: { prepare?: boolean }): PostgresJsQuery;
  /** Runs work under a savepoint. */
  // deno-lint-ignore no-explicit-any
  savepoint(work: (sql: any) => any): Promise<any>;
}

/** The subset of postgres.js's `Sql` that this library uses. `Tx` is the argument of `begin`'s callback. */
export interface PostgresJsClient<Tx> {
  /** Runs work in a transaction. */
  // deno-lint-ignore no-explicit-any
  begin(options: string, work: (sql: Tx) => any): Promise<any>;
  /** Runs a statement that is given as text. */
  // deno-lint-ignore no-explicit-any
  unsafe(query: string, parameters?: any[], options?: { prepare?: boolean }): PostgresJsQuery;
  /** Subscribes to a notification channel. */
  // deno-lint-ignore no-explicit-any
  listen(channel: string, onNotification: (payload: string) => void, listening?: () => void): PromiseLike<any>;
  /** Closes all connections. */
  end(options?: { timeout?: number }): Promise<void>;
  /** The options that the client was made with. */
  // deno-lint-ignore no-explicit-any
  readonly options: any;
}

/** The fields of a client's `options` that the adapter reads or changes. */
export interface ParsedOptions {
  readonly max?: number;
  readonly host?: readonly string[];
  readonly port?: readonly (string | number)[];
  readonly path?: string | false;
  readonly user?: string;
  readonly database?: string;
  readonly parameters?: Record<string, string>;
  connection?: Record<string, unknown>;
  backoff?: (retries: number) => number;
  prepare?: boolean;
  fetch_types?: boolean;
  target_session_attrs?: string | undefined;
  connect_timeout?: number | undefined;
  /** Only version 4 has it. */
  readonly query_timeout?: number;
}

/** A client whose transaction type does not matter. */
export type AnyClient = PostgresJsClient<unknown>;

/** Sees a query after it is created and before it is sent. */
export type BeforeSend = (query: PromiseLike<unknown>) => void;

/** The operations that differ between the major versions. A version omits the optional hooks that it does not need. */
export interface DriverVersion {
  /** Called when a storage starts to use a client. */
  patchClient?(sql: AnyClient): void;
  /** Returns the client to use in place of the adapted one. */
  wrapClient?<Tx>(client: Client<Tx>, options: ParsedOptions): Client<Tx>;
  /** Changes the options of a client that a factory made, after the changes that both versions get. */
  configure(options: ParsedOptions, setup: Setup): void;
  /**
   * Runs an unprepared statement outside a transaction, and pipelines nothing behind it. A pooler in transaction mode
   * reassigns the session after each result, so a next statement that was already half sent would hang.
   */
  runUnpipelined(sql: AnyClient, statement: Statement, parameters: readonly Parameter[]): Promise<readonly Row[]>;
  /** Runs the work inside the callback of a transaction or savepoint. */
  runCallback<R>(work: () => Promise<R>): Promise<R>;
  /** Patches a transaction that this library opened, so that a rollback cannot pass for a commit. */
  protectTransaction(handle: PostgresJsTransaction): void;
  /** Patches a savepoint that this library opened, so that a rollback cannot pass for success. */
  protectSavepoint?(handle: PostgresJsTransaction): void;
  /** The hook for this library's statements in a transaction or savepoint that it opened. */
  readonly beforeSend?: BeforeSend;
  /** Creates the hook for this library's statements in a transaction that the application opened. */
  beforeSendInJoined?(handle: PostgresJsTransaction): BeforeSend;
  /** Runs `listen`, a function that calls the client's method of that name. */
  subscribe<R>(options: ParsedOptions, listen: () => Promise<R>): Promise<R>;
  /** Implements `Client.evict`. */
  evict(sql: AnyClient, test: Statement): Promise<boolean>;
  /** Called just before the client's `end`. */
  beforeEnd?(sql: AnyClient): void;
}
