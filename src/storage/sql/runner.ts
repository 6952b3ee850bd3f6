/** What the code in this folder needs from a backend. It never asks which backend it has. */
import type { Instant } from "../../util/instant.ts";
import type { EventRecord } from "../records.ts";
import type { StorageTransaction } from "../transaction.ts";
import type { ColumnsOf } from "./columns.ts";
import type { Dialect } from "./dialect.ts";
import type { PositionalName, Queries, QueryName } from "./queries/all.ts";
import type { Now } from "./queries/query.ts";
import type { Sql } from "./template.ts";

/** The columns of a result row. A number may arrive as text. */
export type Columns = readonly unknown[];

/** Runs queries for one operation. */
export interface QueryRunner {
  run<Name extends QueryName>(name: Name, args: Queries[Name]["arguments"]): Promise<Queries[Name]["row"][]>;
  /** Runs a query that has several columns. */
  rows<Name extends PositionalName>(name: Name, ...args: Queries[Name]): Promise<readonly Columns[]>;
  /** Runs a query that has at most one column, and returns its values. */
  values<Name extends PositionalName>(name: Name, ...args: Queries[Name]): Promise<readonly unknown[]>;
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
  /** Decodes a time. */
  instant(column: unknown): Instant;
  /** Decodes an event. */
  event(row: Columns): EventRecord;
}

/** One statement, or a list that runs in one transaction and whose rows are concatenated. */
type PositionalSteps<Statement> = Statement | readonly Statement[];

type StepsOfQueries<Statement> = {
  readonly [Name in PositionalName]:
    | PositionalSteps<Statement>
    | ((...args: Queries[Name]) => PositionalSteps<Statement>);
};

/** Checks that a backend's statements include all `Queries`. A function chooses the steps for its arguments. */
export type QuerySql<Statement> = StepsOfQueries<Statement> & Record<string, unknown>;

/** Gives the functions among some of a backend's statements the types of their arguments. */
export type SomeQuerySql<Statement> = Partial<StepsOfQueries<Statement>> & Record<string, unknown>;

/** The statements that an entry of `QuerySql` runs for these arguments. */
export function stepsOf<Statement>(
  entry: PositionalSteps<Statement> | ((...args: never) => PositionalSteps<Statement>),
  args: readonly unknown[],
): readonly Statement[] {
  const chosen = typeof entry === "function" ? Reflect.apply(entry, undefined, args) : entry;
  return Array.isArray(chosen) ? chosen : [chosen];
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
