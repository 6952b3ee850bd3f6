/** How MySQL's queries reach the database. */
import type { SqlText } from "./sql.ts";

/** A result row. Every value is text; see `columns`. */
export type TextRow = readonly (string | null)[];

/** Runs statements on a pool, where each commits by itself, or in a transaction at READ COMMITTED. */
export interface MysqlSession {
  /** Runs a select. */
  query(statement: SqlText): Promise<TextRow[]>;
  /** Like `query`, but returns null on the error with this number, which then does not fail the transaction. */
  tryQuery(statement: SqlText, errno: number): Promise<TextRow[] | null>;
  /** Runs a write, and returns the affected rows. For an update, the pool's flags decide whether unchanged rows count. */
  execute(statement: SqlText): Promise<number>;
  /**
   * Runs work in this session's transaction, or else in a new one. A new one runs again after a deadlock, so `work` must
   * have no effect outside the database.
   */
  atomically<R>(work: (tx: MysqlSession) => Promise<R>): Promise<R>;
}

/** Implements some of the shared `Queries`. */
export type MysqlQueries<Group> = {
  readonly [Name in keyof Group]: Group[Name] extends readonly unknown[]
    ? (session: MysqlSession, ...args: Group[Name]) => Promise<readonly (readonly unknown[])[]>
    : Group[Name] extends { arguments: infer Arguments; row: infer Row }
      ? (session: MysqlSession, args: Arguments) => Promise<Row[]>
    : never;
};

/** Sends a statement. Resolves to null if it fails with the error number `tolerated`. */
export type SendStatement = (text: string, options: { isWrite?: boolean; tolerated?: number }) => Promise<unknown>;

/** A session whose statements all go to `send`, and which therefore opens no transaction of its own. */
export function sessionOver(send: SendStatement): MysqlSession {
  const session: MysqlSession = {
    query: ({ text }) => send(text, {}) as Promise<TextRow[]>,
    tryQuery: ({ text }, tolerated) => send(text, { tolerated }) as Promise<TextRow[] | null>,
    execute: async ({ text }) =>
      (await send(text, { isWrite: true }) as { readonly affectedRows: number }).affectedRows,
    atomically: (work) => work(session),
  };
  return session;
}
