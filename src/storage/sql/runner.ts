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
