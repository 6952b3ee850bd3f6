import { AsyncLocalStorage } from "node:async_hooks";
import { hasMethods } from "../firing/join_orm.ts";
import { boundaryIn } from "../storage/shared/boundaries.ts";
import { errorType, logger } from "../util/log.ts";
import type { LentConnection, OrmAdapter } from "./adapter.ts";

const log = logger(["firing"]);
const PLAIN_BEGIN = /^\s*(?:begin|start transaction)[\s;]*$/i;

/** Yields the connection for the ORM transaction that is starting. Application code never runs in this context. */
const offers = new AsyncLocalStorage<() => LentConnection | undefined>();
const lendingPools = new WeakSet<object>();

interface PgHandle {
  query(...args: unknown[]): Promise<unknown>;
}

/**
 * An ORM transaction that runs inside one of the outbox's. The outbox keeps the connection, so fencing and timeouts work
 * as without an ORM. The ORM's transaction ends last, so that its after-commit hooks see the real outcome.
 */
export class Loan<Trx> {
  readonly #adapter: OrmAdapter<Trx, unknown>;
  readonly #outcome = Promise.withResolvers<boolean>();
  #phase: "starting" | "begun" | "open" | "ended" = "starting";
  #endedByUser = false;
  #finished: Promise<unknown> | undefined;

  constructor(adapter: OrmAdapter<Trx, unknown>) {
    this.#adapter = adapter;
  }

  /** Starts the ORM's transaction on a driver's handle. */
  open(client: unknown): Promise<{ readonly trx: Trx }> {
    const { name, anyDriver } = this.#adapter;
    const lent = hasMethods<PgHandle>(client, "query", "on") ? this.#lend(client) : undefined;
    if (lent === undefined && !anyDriver) {
      throw new TypeError(`Cannot use ${name} on this storage: create the storage from a pg Pool`);
    }
    const opened = Promise.withResolvers<{ trx: Trx }>();
    const work = async (trx: Trx): Promise<void> => {
      // On another connection, the work would commit separately from its events and acknowledgement.
      if (lent !== undefined && this.#phase !== "begun") {
        throw new TypeError(
          `Cannot use ${name}: it began its transaction on another connection; give ${name} and its adapter the same pool`,
        );
      }
      this.#phase = "open";
      opened.resolve({ trx });
      if (!await this.#outcome.promise) throw new Error("The outbox did not commit the transaction");
    };
    const offer = () => this.#phase === "starting" ? lent : undefined;
    this.#finished = offers.run(offer, async () => await this.#adapter.transaction(lent ?? client, work));
    this.#finished.then(
      () => opened.reject(new TypeError(`Cannot use ${name}: its adapter's transaction() must await the work`)),
      opened.reject,
    );
    return opened.promise;
  }

  /** Throws if application code tried to end the transaction. Some ORMs hide the error of that attempt. */
  requireOpen(): void {
    if (!this.#endedByUser) return;
    throw new TypeError(
      `Cannot commit: ${this.#adapter.name}'s commit or rollback was called; the outbox ends this transaction, so ` +
        `return to commit or throw to roll back`,
    );
  }

  /** Ends the ORM's transaction. Never rejects, because the outcome is already final. */
  async end(committed: boolean): Promise<void> {
    this.#phase = "ended";
    this.#outcome.resolve(committed);
    // After a rollback the ORM may still be waiting for a hung statement.
    if (!committed) return;
    await this.#finished?.catch((error) => {
      log.error("{orm} failed with {error} after the commit; check its transaction hooks", {
        orm: this.#adapter.name,
        error: errorType(error),
      });
    });
  }

  #lend(client: PgHandle): LentConnection {
    const run = (args: unknown[]): Promise<unknown> => {
      const text = String((args[0] as { text?: unknown } | undefined)?.text ?? args[0]);
      const command = boundaryIn(text)?.toUpperCase();
      if (command === undefined) return client.query(...args);
      if (this.#phase === "starting" && PLAIN_BEGIN.test(text)) this.#phase = "begun";
      else if (this.#phase !== "ended") {
        this.#endedByUser = true;
        // The guarded handle refuses it.
        return client.query(...args);
      }
      return Promise.resolve({ command, rowCount: null, rows: [], fields: [] });
    };
    const query = (...args: unknown[]): unknown => {
      const callback = args.at(-1);
      if (typeof callback !== "function") return run(args);
      // The guard tracks failed statements by their promises.
      run(args.slice(0, -1)).then((result) => callback(null, result), (error) => callback(error));
    };
    // The storage handles the connection's errors and releases it.
    const ignore = (): void => {};
    const connection = { query, release: ignore, on: ignore, once: ignore, off: ignore, removeListener: ignore };
    return connection;
  }
}

/**
 * For adapters of ORMs that take connections only from their `pg` pool. Wraps this pool's `connect`, so that it returns
 * the outbox's connection while an adapter's `transaction` is starting. All other calls are unchanged.
 *
 * @throws {TypeError} if `pool` is not a `pg` pool
 */
export function lendThrough(pool: { connect(): unknown }): void {
  if (!hasMethods(pool, "connect", "query")) {
    throw new TypeError("Cannot make an ORM adapter: pass the pg Pool that the ORM was created with");
  }
  if (lendingPools.has(pool)) return;
  lendingPools.add(pool);
  const { connect } = pool;
  pool.connect = (...args: unknown[]) => {
    // The callback form serves `pool.query`, which is never part of a transaction.
    const lent = args.length === 0 ? offers.getStore()?.() : undefined;
    return lent === undefined ? Reflect.apply(connect, pool, args) : Promise.resolve(lent);
  };
}
