import type { StorageTransaction } from "../transaction.ts";
import type { Column, ColumnsOf } from "./columns.ts";
import type { Now } from "./queries/query.ts";
import type { ReadRoute, ReadSession, Runner } from "./runner.ts";
import type { Sql } from "./template.ts";

/** Runs the reads that are written once for all backends. In each method, `rest` is the SQL after the select list. */
export class Reader {
  readonly #runner: Runner;
  readonly #session: ReadSession;

  /** @param what completes "Cannot ..." in an error */
  constructor(runner: Runner, what: string, route: ReadRoute = "work", within?: StorageTransaction) {
    this.#runner = runner;
    this.#session = runner.session(what, route, within);
  }

  /** Returns each row in the shape of `columns`. */
  rows<Row extends object | []>(columns: ColumnsOf<Row>, rest: Sql): Promise<Row[]> {
    return this.#select(columns, rest, false);
  }

  /** Like `rows`, for very many in any order. They are sent as one, because drivers have a high overhead per row. */
  manyRows<Row extends object | []>(columns: ColumnsOf<Row>, rest: Sql): Promise<Row[]> {
    return this.#select(columns, rest, true);
  }

  /** Returns one column. */
  async values<T>(column: Column<T>, rest: Sql): Promise<T[]> {
    return (await this.rows([column], rest)).map(([value]) => value);
  }

  /**
   * Runs `read` with the condition that owed row `d` is running: its lease is live, or a transaction holds it.
   *
   * @param leases a row source that includes the leased rows, and the time
   * @param hasExpired whether a result that counts only live leases could be wrong. Saves examining the others.
   */
  async withRunning<Row>(
    { among, now }: { readonly among: Sql; readonly now: Now },
    read: (isRunning: Sql) => Promise<Row[]>,
    hasExpired?: (rows: readonly Row[]) => boolean,
  ): Promise<Row[]> {
    const { examineLeases } = this.#session;
    if (examineLeases === undefined || hasExpired !== undefined) {
      const rows = await read(this.#runner.dialect.isRunning(now));
      if (examineLeases === undefined || !hasExpired?.(rows)) return rows;
    }
    return await read(await examineLeases(among, now));
  }

  async #select<Row>(shape: ColumnsOf<Row>, rest: Sql, isPacked: boolean): Promise<Row[]> {
    const columns = Object.values<Column<unknown>>(shape);
    const decoded = (await this.#session.select(columns, rest, isPacked)).map((row) =>
      columns.map(({ isTime, decode }, i) => decode(isTime && row[i] !== null ? this.#runner.instant(row[i]) : row[i]))
    );
    if (Array.isArray(shape)) return decoded as Row[];
    const fields = Object.keys(shape);
    return decoded.map((row) => Object.fromEntries(fields.map((field, i) => [field, row[i]]))) as Row[];
  }
}
