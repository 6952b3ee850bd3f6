/** What the code in this folder needs from a backend. It never asks which backend it has. */
import type { Instant } from "../../util/instant.ts";
import type { EventRecord } from "../records.ts";
import type { StorageTransaction } from "../transaction.ts";
import type { Queries } from "./queries.ts";

/** The columns of a result row. A number may arrive as text. */
export type Columns = readonly unknown[];

/** Runs queries for one operation. */
export interface QueryRunner {
  /** Runs a query that has several columns. */
  rows<Name extends keyof Queries>(name: Name, ...args: Queries[Name]): Promise<readonly Columns[]>;
  /** Runs a query that has at most one column, and returns its values. */
  values<Name extends keyof Queries>(name: Name, ...args: Queries[Name]): Promise<readonly unknown[]>;
}

/** Binds and runs a backend's queries. It owns their pools, transactions, deadlines and errors. */
export interface Runner {
  /**
   * @param what completes "Cannot ..." in an error
   * @param within runs the queries in this transaction
   */
  on(what: string, within?: StorageTransaction): QueryRunner;
  /** Decodes a time. */
  instant(column: unknown): Instant;
  /** Decodes an event. */
  event(row: Columns): EventRecord;
}

/**
 * The SQL of a backend that keeps one statement for most queries. Those in `Steps` are a list that runs in one
 * transaction, and whose rows are concatenated. Those in `Chosen` are a function of the arguments.
 */
export type QuerySql<Sql, Steps extends keyof Queries, Chosen extends keyof Queries> = {
  readonly [Name in keyof Queries]: Name extends Chosen
    ? (...args: Queries[Name]) => Name extends Steps ? readonly Sql[] : Sql
    : Name extends Steps ? readonly Sql[]
    : Sql;
};

/** The statements that an entry of `QuerySql` runs for these arguments. */
export function stepsOf<Sql>(
  entry: Sql | readonly Sql[] | ((...args: never) => Sql | readonly Sql[]),
  args: readonly unknown[],
): readonly Sql[] {
  const chosen = typeof entry === "function" ? Reflect.apply(entry, undefined, args) : entry;
  return Array.isArray(chosen) ? chosen : [chosen];
}

/** A query's last argument. */
export function lastOf<Last>(args: readonly [...unknown[], Last]): Last {
  return args.at(-1) as Last;
}
