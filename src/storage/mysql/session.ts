/** How MySQL's queries reach the database. */
import type { Query } from "../sql/backend_queries/query.ts";
import type { SqlText } from "./escaped_sql.ts";

/** A result row. Every value is text; see `columns`. */
export type TextRow = readonly (string | null)[];

/** Runs statements on a pool, where each commits by itself, or in a transaction at READ COMMITTED. */
export interface MysqlSession {
  /** Runs a statement and returns its undecoded rows. To read their values, use `select`. */
  query(statement: SqlText): Promise<TextRow[]>;
  /** Like `query`, but returns null on the error with this number, which then does not fail the transaction. */
  tryQuery(statement: SqlText, errno: number): Promise<TextRow[] | null>;
  /**
   * Runs a write, and returns the affected rows. For an update, the pool's flags decide whether unchanged rows count.
   */
  execute(statement: SqlText): Promise<number>;
  /**
   * Runs work in this session's transaction, or else in a new one. A new one runs again after a deadlock, so `work`
   * must have no effect outside the database.
   */
  atomically<R>(work: (tx: MysqlSession) => Promise<R>): Promise<R>;
}

/** Implements some of the shared `Queries`. */
export type MysqlQueries<Group extends Record<keyof Group, Query<unknown>>> = {
  readonly [Name in keyof Group]: (
    session: MysqlSession,
    args: Group[Name]["arguments"],
  ) => Promise<Group[Name]["row"][]>;
};

/** How one statement is sent. */
export interface SendOptions {
  readonly isWrite?: boolean;
  /** If the statement fails with this error number, its result is null. */
  readonly toleratedErrno?: number;
}

/** Sends a statement, and resolves to the driver's result. */
export type SendStatement = (text: string, options: SendOptions) => Promise<unknown>;

/** A session whose statements all go to `send`, and which therefore opens no transaction of its own. */
export function sessionOver(send: SendStatement): MysqlSession {
  const session: MysqlSession = {
    query: ({ text }) => send(text, {}) as Promise<TextRow[]>,
    tryQuery: ({ text }, toleratedErrno) => send(text, { toleratedErrno }) as Promise<TextRow[] | null>,
    execute: async ({ text }) =>
      (await send(text, { isWrite: true }) as { readonly affectedRows: number }).affectedRows,
    atomically: (work) => work(session),
  };
  return session;
}
