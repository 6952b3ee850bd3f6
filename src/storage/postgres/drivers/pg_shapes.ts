/** The parts of `pg` (node-postgres) that this library uses, and how its objects are recognised. */

/** The subset of `pg`'s `ClientBase` that this library uses. */
export interface PgConnection {
  /** Runs a statement. */
  // deno-lint-ignore no-explicit-any
  query(config: any): any;
  /** Listens to the connection's events. */
  // deno-lint-ignore no-explicit-any
  on(event: any, listener: any): unknown;
}

/** A connection taken from a pool of `pg`. */
export interface PgPoolConnection extends PgConnection {
  /** Gives the connection back to the pool; with an error or true it is destroyed. */
  release(error?: Error | boolean): void;
}

/** The subset of `pg`'s `Pool` that this library uses. `Tx` is the result of `connect`. */
export interface PgPool<Tx> extends PgConnection {
  /** Takes a connection. */
  connect(): Promise<Tx>;
  /** The callback overload, declared so that `Tx` is inferred from the promise overload. */
  // deno-lint-ignore no-explicit-any
  connect(callback: (error: any, client: any, done: any) => void): void;
  /** Closes all connections. */
  end(): Promise<void>;
  /** How many connections are open. */
  readonly totalCount: number;
  /** The options that the pool was made with. */
  // deno-lint-ignore no-explicit-any
  readonly options: any;
}

/** The options of a pool that matter here. */
export interface PgOptions {
  readonly max?: number;
  readonly host?: string;
  readonly port?: string | number;
  readonly user?: string;
  readonly database?: string;
  readonly connectionString?: string;
  readonly query_timeout?: number;
  options?: string;
}

/** The protocol handler and the socket below a connection. */
export interface WithSocket {
  readonly connection?: {
    readonly stream?: { destroy?(): unknown };
    on?(event: string, listener: (error: unknown) => void): unknown;
    off?(event: string, listener: (error: unknown) => void): unknown;
  };
}

/** Whether a value is a `Pool`. */
export function isPgPool(value: unknown): value is PgPool<PgPoolConnection> {
  const pool = value as Partial<Record<string, unknown>> | null;
  return typeof value === "object" && pool !== null && typeof pool.connect === "function" &&
    typeof pool.query === "function" && typeof pool.totalCount === "number";
}

/** Whether a value is a `Client` or a `PoolClient`. */
export function isPgConnection(value: unknown): value is PgConnection {
  const client = value as Partial<Record<string, unknown>> | null;
  return typeof value === "object" && client !== null && typeof client.query === "function" &&
    typeof client.connect === "function" && typeof client.on === "function" && client.totalCount === undefined;
}

/** Whether the connection reports no open transaction. Always false before `pg` 8.18. */
export function isIdlePgConnection(client: PgConnection): boolean {
  const { getTransactionStatus } = client as { getTransactionStatus?: () => unknown };
  return typeof getTransactionStatus === "function" && getTransactionStatus.call(client) === "I";
}
