/** What a set of queries needs from a backend; see `Backend.queries`. It never asks which backend it has. */

import type { StorageTransaction } from "../contract/transaction.ts";
import type { ColumnsOf } from "./columns.ts";
import type { Dialect } from "./dialect.ts";
import type { Queries, QueryName } from "./backend_queries/all.ts";
import type { Now } from "./backend_queries/query.ts";
import type { Sql } from "./template.ts";
import type { DatabaseReads } from "./backend_queries/reads.ts";
import type { LockingWrites } from "./backend_queries/writes.ts";

/** Runs queries for one operation. */
export interface QueryRunner {
  run<Name extends QueryName>(name: Name, args: Queries[Name]["arguments"]): Promise<Queries[Name]["row"][]>;
}

/** Who waits for a read. Each backend chooses the pool, deadline and planner settings from this. */
export type ReadRoute =
  /** A relay, between its claims. */
  | "relay"
  /** A relay or an application, which need a row or two at once. */
  | "lookup"
  /** A command that pages through rows while receivers may fill the work pool. */
  | "poll"
  /** A health check. */
  | "status"
  /** A relay, for a read that may be slow. */
  | "background"
  /** A consumer, for a lookup that it repeats for each message. Its plan must be safe to cache. */
  | "inbox"
  /** An operator, for a read that must keep to its indexes even with stale statistics. */
  | "byIndexes"
  /** An operator, for any other. */
  | "work";

/** A select that is written once for all backends. */
export interface Read<Row> {
  /** Gets the select list for `columns`. The text must start with `select`, and have no `--` comments. */
  readonly sql: (columns: Sql) => Sql;
  readonly columns: ColumnsOf<Row>;
}

/** Runs reads for `Reader`. */
export interface ReadSession {
  select<Row>(read: Read<Row>): Promise<Row[]>;
  /** Has the database send all rows as one value, in any order, because drivers have a high overhead per row. */
  selectPacked?<Row>(read: Read<Row>): Promise<Row[]>;
  /**
   * Returns the condition that a `delivery` of the row source is running, even if its lease has expired. Absent if
   * `Dialect.isRunning` already tells that; see `Reader.withRunning`.
   */
  readonly examineLeases?: (source: Sql, now: Now) => Promise<Sql>;
}

/** Binds and runs a backend's queries. It owns their pools, transactions, deadlines and errors. */
export interface Runner {
  readonly dialect: Dialect;
  /**
   * @param what completes "Cannot ..." in an error
   * @param within runs the queries in this transaction
   */
  on(what: string, within?: StorageTransaction): QueryRunner;
  /** Like `on`, for the reads that are written once. */
  session(what: string, route: ReadRoute, within?: StorageTransaction): ReadSession;
  readonly reads: DatabaseReads;
  readonly writes: LockingWrites;
}

/**
 * How a backend implements a query: one statement, or a list that runs in one transaction, or a function that chooses
 * either for the arguments. The rows of a list are concatenated, so its `Write`s must return none.
 */
export type Steps<Arguments, Statement, Write = never> =
  | Statement
  | readonly (Statement | Write)[]
  | ((args: Arguments) => Statement | readonly (Statement | Write)[]);

/** The statements that a query runs for these arguments. */
export function statementsToRun<Arguments, Statement extends { readonly text: string }>(
  steps: Steps<Arguments, Statement>,
  args: Arguments,
): readonly Statement[] {
  const chosen = typeof steps === "function" ? steps(args) : steps;
  return "text" in chosen ? [chosen] : chosen;
}
