import { isDeepStrictEqual } from "node:util";
import type { Dialect } from "../sql/dialect.ts";
import type { QueryName } from "../sql/backend_queries/all.ts";
import {
  type QueryRunner,
  type ReadRoute,
  type ReadSession,
  type Runner,
  statementsToRun,
  type Steps,
} from "../sql/runner.ts";
import type { StorageTransaction } from "../contract/transaction.ts";
import type { Database } from "./connection/database.ts";
import { sqliteDialect } from "./dialect.ts";
import type { Row, Statement } from "./drivers/client.ts";
import { readSessionOn } from "./reads.ts";
import { IS_FILE_HELD } from "./statements/fragments/leases.ts";
import type { SqliteStatement } from "./statements/statement.ts";
import { SqliteTransaction } from "./transaction.ts";
import type { DatabaseReads } from "../sql/backend_queries/reads.ts";
import type { LockingWrites } from "../sql/backend_queries/writes.ts";
import type { Backend } from "../contract/backend.ts";
import { sqliteReads } from "./database_reads.ts";
import { SqliteWrites } from "./writes.ts";

/** Runs the shared queries on SQLite. Only writes take the lock. */
export class SqliteRunner implements Runner {
  readonly dialect: Dialect;
  readonly reads: DatabaseReads;
  readonly writes: LockingWrites;
  readonly #database: Database<unknown>;

  constructor(database: Database<unknown>, transaction: Backend["transaction"]) {
    this.dialect = sqliteDialect(database.names);
    this.reads = sqliteReads(database);
    this.writes = new SqliteWrites(this, database, transaction);
    this.#database = database;
  }

  on(_what: string, within?: StorageTransaction): QueryRunner {
    return {
      run: (name, args) => this.#run(name, args, within),
    };
  }

  session(_what: string, _route: ReadRoute, within?: StorageTransaction): ReadSession {
    return readSessionOn(this.dialect, async (statement) => {
      if (within === undefined) return await this.#read(statement);
      return (await this.inside(within, (tx) => tx.run([statement]))).flat();
    });
  }

  /** Runs `work` in the caller's transaction and translates driver errors. */
  async inside<R>(tx: StorageTransaction, work: (tx: SqliteTransaction<unknown>) => Promise<R>): Promise<R> {
    try {
      return await work(SqliteTransaction.of(tx));
    } catch (error) {
      throw this.#database.translateError(error);
    }
  }

  async #run<Arguments, Result>(
    name: QueryName,
    args: Arguments,
    within: StorageTransaction | undefined,
  ): Promise<Result[]> {
    // `SqliteQueries` has checked the statements' types against the query's.
    const steps = this.#database.sql[name] as unknown as Steps<Arguments, SqliteStatement<Arguments, Result>>;
    const statements = statementsToRun(steps, args);
    const bound = statements.map((statement) => statement.bind(args));
    let results: Row[][];
    if (within !== undefined) results = await this.inside(within, (tx) => tx.run(bound));
    else if (statements.some(({ isWrite }) => isWrite)) results = await this.#database.write(bound);
    else results = [await this.#read(bound[0]!)];
    return statements.flatMap((statement, index) => statement.decode(results[index]!));
  }

  /**
   * Runs a read outside any transaction. While a long transaction holds the file, no lease can be renewed, so expired
   * leases still count as running. Finding that out is slow. So the read first runs under both assumptions, and the
   * file is examined only if the two results differ.
   */
  async #read(statement: Statement): Promise<Row[]> {
    const database = this.#database;
    const rows = await database.read(statement);
    if (database.location?.kind !== "file" || !statement.sql.includes(IS_FILE_HELD)) return rows;
    if (rows.length > 0 && rows.every(({ expired }) => expired === "0")) return rows;
    const ifHeld = await database.read({ ...statement, sql: statement.sql.replaceAll(IS_FILE_HELD, "true") });
    if (isDeepStrictEqual(rows, ifHeld)) return rows;
    // A transaction that has just ended has extended the leases.
    return await database.isHeldLong() ? ifHeld : await database.read(statement);
  }
}
