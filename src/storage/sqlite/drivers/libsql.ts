// `@libsql/client` is typed structurally, so that it is not a dependency.
import { MISSING_DRIZZLE_CLIENT } from "../../connection/orm_advice.ts";

/** The members of a `@libsql/client` result that the storage uses. */
export interface LibsqlResult {
  /** The rows, by column name. */
  // deno-lint-ignore no-explicit-any -- rows of @libsql/client have an index signature of their own value type
  rows: any[];
  /** How many rows the statement changed. */
  rowsAffected: number;
}

/** A statement with its parameters, as `@libsql/client` takes it. */
export interface LibsqlStatement {
  /** The text, with `?1`, `?2` ... */
  sql: string;
  /** The values of the parameters. */
  args: (string | bigint | null)[];
}

/** The members of a `@libsql/client` transaction that the storage uses. */
export interface LibsqlTransaction {
  /** Runs one statement. */
  execute(statement: LibsqlStatement): Promise<LibsqlResult>;
  /** Runs statements in order. */
  batch(statements: LibsqlStatement[]): Promise<LibsqlResult[]>;
  /** Runs a script. */
  executeMultiple(sql: string): Promise<void>;
  /** Commits. */
  commit(): Promise<void>;
  /** Rolls back. */
  rollback(): Promise<void>;
  /** Rolls back unless it has ended. */
  close(): void;
  /** Whether it has ended. */
  closed: boolean;
}

/** The members of a `@libsql/client` client that the storage uses. `Tx` is its transaction type. */
export interface LibsqlClient<Tx extends LibsqlTransaction = LibsqlTransaction> {
  /** Runs one statement. */
  execute(statement: LibsqlStatement): Promise<LibsqlResult>;
  /** Runs statements in one transaction. */
  batch(statements: LibsqlStatement[], mode?: "write" | "read" | "deferred"): Promise<LibsqlResult[]>;
  /** Opens a transaction. */
  transaction(mode?: "write" | "read" | "deferred"): Promise<Tx>;
  /** Runs a script. */
  executeMultiple(sql: string): Promise<void>;
  /** Opens new connections in place of the old ones. */
  reconnect(): void;
  /** Closes the connections. */
  close(): void;
  /** Whether it was closed. */
  closed: boolean;
  /** `"file"`, `"http"` or `"ws"`. */
  protocol: string;
}

/** Checks that a value has the shape of a client. */
export function clientOf<Tx extends LibsqlTransaction>(value: unknown): LibsqlClient<Tx> {
  const client = (typeof value === "object" ? value : null) as Record<string, unknown> | null;
  const isClient = ["execute", "batch", "transaction", "executeMultiple"].every((name) =>
    typeof client?.[name] === "function"
  );
  if (isClient) return value as LibsqlClient<Tx>;
  const advice = value === undefined
    ? `got undefined. ${MISSING_DRIZZLE_CLIENT}`
    : "import createClient from @libsql/client or @tursodatabase/serverless/compat, because Turso's connect() is not " +
      "supported. For bun:sqlite, node:sqlite or better-sqlite3, use sqliteStorage of @owed/outbox/sqlite";
  throw new TypeError(
    `Cannot use this as a libSQL client: expected what createClient() returns, or a function that returns one; ${advice}`,
  );
}
