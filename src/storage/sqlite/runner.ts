import type { EventRecord, NewDelivery } from "../records.ts";
import type { Queries } from "../sql/queries.ts";
import { eventAt } from "../sql/rows.ts";
import { type Columns, type QueryRunner, type Runner, stepsOf } from "../sql/runner.ts";
import type { StorageTransaction } from "../transaction.ts";
import type { Database } from "./connection/database.ts";
import type { Row, Statement, Value } from "./drivers/client.ts";
import { columnsOf, instant } from "./rows.ts";
import { SqliteTransaction } from "./transaction.ts";
import { deliveriesText } from "./values.ts";

/** What a statement's text says about how to run it. */
interface Signature {
  /** For each parameter up to the highest, whether the statement names it. */
  readonly isUsed: readonly boolean[];
  readonly isWrite: boolean;
}

/** Runs the shared queries on SQLite. Only writes take the lock. */
export class SqliteRunner implements Runner {
  readonly instant: Runner["instant"] = instant;
  readonly #database: Database<unknown>;
  readonly #signatures = new Map<string, Signature>();

  constructor(database: Database<unknown>) {
    this.#database = database;
  }

  on(_what: string, within?: StorageTransaction): QueryRunner {
    return {
      rows: async (name, ...args) => (await this.#query(name, args, within)).map(columnsOf),
      values: async (name, ...args) => (await this.#query(name, args, within)).map(({ row }) => row),
    };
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

  async #query(name: keyof Queries, args: readonly unknown[], within: StorageTransaction | undefined): Promise<Row[]> {
    const statements = stepsOf<string>(this.#database.sql[name], args).map((sql): Statement => (
      { sql, args: this.#signatureOf(sql).isUsed.map((isUsed, index) => isUsed ? valueOf(args[index]) : null) }
    ));
    if (within !== undefined) return (await this.inside(within, (tx) => tx.run(statements))).flat();
    const isWrite = statements.some(({ sql }) => this.#signatureOf(sql).isWrite);
    return isWrite ? (await this.#database.write(statements)).flat() : await this.#database.read(statements[0]!);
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
  if (Array.isArray(argument)) {
    return typeof argument[0] === "object" ? deliveriesText(argument as NewDelivery[]) : JSON.stringify(argument);
  }
  // Arithmetic converts a fraction's text back to a number. It would read "Infinity" as 0, so BigInt rejects that.
  if (Number.isFinite(argument) && !Number.isInteger(argument)) return String(argument);
  return typeof argument === "number" || typeof argument === "boolean" ? BigInt(argument) : (argument ?? null) as Value;
}
