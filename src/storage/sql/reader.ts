import type { StorageTransaction } from "../contract/transaction.ts";
import type { Dialect } from "./dialect.ts";
import type { Now } from "./backend_queries/query.ts";
import type { Read, ReadRoute, ReadSession, Runner } from "./runner.ts";
import type { Sql } from "./template.ts";

/** A read whose result depends on which deliveries are running. */
interface ReadWithRunning<Row> {
  /** A row source of `delivery` that includes every leased row that the read looks at. */
  readonly source: Sql;
  readonly now: Now;
  /** Gets the condition that the owed row `delivery` is running. May be called twice. */
  readonly read: (isRunning: Sql) => Promise<Row[]>;
  /**
   * Whether a result row involves an expired lease. If this is given, the read first runs without examining expired
   * leases, and runs again only if it met one.
   */
  readonly hasExpiredLease?: ((row: Row) => boolean) | undefined;
}

/** Runs the selects that are written once for all backends, from the parts in `Dialect`. None waits for a row lock. */
export class Reader {
  readonly #dialect: Dialect;
  readonly #session: ReadSession;

  /**
   * @param what completes "Cannot ..." in an error
   * @param within runs the reads in this transaction
   */
  constructor(
    runner: Pick<Runner, "dialect" | "session">,
    what: string,
    route: ReadRoute = "work",
    within?: StorageTransaction,
  ) {
    this.#dialect = runner.dialect;
    this.#session = runner.session(what, route, within);
  }

  /** Returns each row as an object with the names of the read's `columns`. */
  rows<Row>(read: Read<Row>): Promise<Row[]> {
    return this.#session.select(read);
  }

  /** Like `rows`, but faster for thousands of rows, which it may return in any order. */
  manyRows<Row>(read: Read<Row>): Promise<Row[]> {
    return this.#session.selectPacked?.(read) ?? this.rows(read);
  }

  /**
   * Runs a read that tells running deliveries from those whose worker has gone.
   *
   * A live lease means running. But an expired one can too: a receiver's open transaction locks its delivery, which
   * blocks lease renewals and other workers' claims alike. Postgres sees that lock within the read. MySQL and SQLite
   * need further statements, which `ReadSession.examineLeases` arranges. MySQL's briefly lock the expired rows.
   */
  async withRunning<Row>({ source, now, read, hasExpiredLease }: ReadWithRunning<Row>): Promise<Row[]> {
    const { examineLeases } = this.#session;
    const isKnownToRun = this.#dialect.isRunning("delivery", now);
    if (examineLeases === undefined) return await read(isKnownToRun);
    if (hasExpiredLease !== undefined) {
      const rows = await read(isKnownToRun);
      if (!rows.some(hasExpiredLease)) return rows;
    }
    return await read(await examineLeases(source, now));
  }
}
