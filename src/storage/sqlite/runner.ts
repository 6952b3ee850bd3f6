import { isDeepStrictEqual } from "node:util";
import type { EventRecord } from "../records.ts";
import type { Dialect } from "../sql/dialect.ts";
import type { PositionalName, QueryName } from "../sql/queries/all.ts";
import { eventAt } from "../sql/rows.ts";
import {
  type Columns,
  type QueryRunner,
  type ReadRoute,
  type ReadSession,
  type Runner,
  statementsToRun,
  type Steps,
  stepsOf,
} from "../sql/runner.ts";
import type { StorageTransaction } from "../transaction.ts";
import type { Database } from "./connection/database.ts";
import { sqliteDialect } from "./dialect.ts";
import type { Row, Statement, Value } from "./drivers/client.ts";
import { readSessionOn } from "./reads.ts";
import { columnsOf, instant } from "./rows.ts";
import { IS_FILE_HELD } from "./statements/fragments/leases.ts";
import type { SqliteStatement } from "./statements/statement.ts";
import { SqliteTransaction } from "./transaction.ts";

/** What a statement's text says about how to run it. */
interface Signature {
  /** For each parameter up to the highest, whether the statement names it. */
  readonly isUsed: readonly boolean[];
  readonly isWrite: boolean;
}

/** Runs the shared queries on SQLite. Only writes take the lock. */
export class SqliteRunner implements Runner {
  readonly instant: Runner["instant"] = instant;
  readonly dialect: Dialect;
  readonly #database: Database<unknown>;
  readonly #signatures = new Map<string, Signature>();

  constructor(database: Database<unknown>) {
    this.dialect = sqliteDialect(database.names);
    this.#database = database;
  }

  on(_what: string, within?: StorageTransaction): QueryRunner {
    return {
      run: (name, args) => this.#run(name, args, within),
      rows: async (name, ...args) => (await this.#query(name, args, within)).map(columnsOf),
      values: async (name, ...args) => (await this.#query(name, args, within)).map(({ row }) => row),
    };
  }

  session(_what: string, _route: ReadRoute, within?: StorageTransaction): ReadSession {
    return readSessionOn(this.dialect, async (statement) => {
      if (within === undefined) return await this.#read(statement);
      return (await this.inside(within, (tx) => tx.run([statement]))).flat();
    });
  }

  event(row: Columns): EventRecord {
    return eventAt(row, 0, instant);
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

  async #query(name: PositionalName, args: readonly unknown[], within: StorageTransaction | undefined): Promise<Row[]> {
    const statements = stepsOf<string>(this.#database.sql[name], args).map((sql): Statement => (
      { sql, args: this.#signatureOf(sql).isUsed.map((isUsed, index) => isUsed ? valueOf(args[index]) : null) }
    ));
    if (within !== undefined) return (await this.inside(within, (tx) => tx.run(statements))).flat();
    const isWrite = statements.some(({ sql }) => this.#signatureOf(sql).isWrite);
    return isWrite ? (await this.#database.write(statements)).flat() : await this.#read(statements[0]!);
  }

  /** Asks whether the file is held only if that changes the result, which takes an expired lease. */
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

  #signatureOf(sql: string): Signature {
    let signature = this.#signatures.get(sql);
    if (signature === undefined) {
      const used = Array.from(sql.matchAll(/\?(\d+)/g), ([, position]) => Number(position));
      const isUsed = Array.from({ length: Math.max(0, ...used) }, (_, index) => used.includes(index + 1));
      this.#signatures.set(sql, signature = { isUsed, isWrite: /(^|\s)(insert|update|delete)\s/.test(sql) });
    }
    return signature;
  }
}

function valueOf(argument: unknown): Value {
  if (Array.isArray(argument)) return JSON.stringify(argument);
  // Arithmetic converts a fraction's text back to a number. It would read "Infinity" as 0, so BigInt rejects that.
  if (Number.isFinite(argument) && !Number.isInteger(argument)) return String(argument);
  return typeof argument === "number" || typeof argument === "boolean" ? BigInt(argument) : (argument ?? null) as Value;
}
