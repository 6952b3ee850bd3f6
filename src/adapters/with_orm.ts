import { hasMethods, joinable } from "../firing/join_orm.ts";
import type { Answer, Settlement } from "../storage/contract/settlement.ts";
import type { Storage } from "../storage/contract/storage.ts";
import { type Acknowledgement, type Backend, backendOf } from "../storage/contract/backend.ts";
import type { StorageTransaction } from "../storage/contract/transaction.ts";
import type { OrmAdapter } from "./adapter.ts";
import { BorrowedConnection } from "./borrowed_connection.ts";
import { afterSetup } from "./setup.ts";
import { recordOrigin } from "../util/copies.ts";

/**
 * Returns a storage whose `tx.client` is the ORM's own transaction: in `outbox.transaction`, receivers and consumers.
 * Its `join` accepts only that ORM's transactions. Storages without an adapter can join the built-in ORMs too.
 *
 * @throws {TypeError} if an argument is not a storage or an adapter
 *
 * @example Typed transactions for an outbox
 * ```ts no-run
 * import type { Pool } from "pg";
 * import { createOutbox } from "@owed/outbox";
 * import { kyselyAdapter, type KyselyDatabase, withOrm } from "@owed/outbox/orm";
 * import { postgresStorage } from "@owed/outbox/postgres";
 *
 * export function outboxFor<Trx>(db: KyselyDatabase<Trx>, pool: Pool) {
 *   return createOutbox({ storage: withOrm(postgresStorage(pool), kyselyAdapter(db, pool)), receivers: [] });
 * }
 * ```
 */
export function withOrm<Trx, Client>(
  storage: Storage<Client>,
  adapter: OrmAdapter<Trx, NoInfer<Client>>,
): Storage<Trx> {
  if (!hasMethods(adapter, "join", "transaction") || typeof adapter !== "object") {
    throw new TypeError("Cannot use this ORM: pass a storage and an adapter, as in withOrm(storage, knexAdapter(db))");
  }
  const backend = backendOf(storage, "use this ORM");
  const orm = adapter as OrmAdapter<Trx, unknown>;
  const connect = afterSetup(orm, backend);
  const overrides: Partial<Backend<Trx>> = {
    orm: orm.name,
    // Its transactions would not be the ORM's.
    syncWriter: undefined,
    async transaction(work) {
      let tx: OrmTransaction<Trx> | undefined;
      try {
        const result = await connect(() =>
          backend.transaction(async (inner) => await work(tx = await lend(orm, inner)))
        );
        await tx?.end(true);
        return result;
      } catch (error) {
        await tx?.end(false);
        throw error;
      }
    },
    join(trx) {
      const access = orm.join(trx);
      if (access === undefined) {
        throw new TypeError(`Cannot join this value: it is not an open transaction of ${orm.name}`);
      }
      return new OrmTransaction(orm, backend.join(joinable(trx, access)), orm.normalize?.(trx) ?? trx as Trx);
    },
    acknowledge: async (...args) => await lendAcknowledgement(orm, await connect(() => backend.acknowledge(...args))),
    acknowledgeAll: async (...args) =>
      await lendAcknowledgement(orm, await connect(() => backend.acknowledgeAll(...args))),
  };
  return recordOrigin(
    new Proxy(backend as Backend as Backend<Trx>, {
      get(target, property) {
        const value: unknown = Reflect.get(Object.hasOwn(overrides, property) ? overrides : target, property);
        return typeof value === "function" ? value.bind(target) : value;
      },
    }),
  );
}

async function lend<Trx>(orm: OrmAdapter<Trx, unknown>, inner: StorageTransaction): Promise<OrmTransaction<Trx>> {
  const borrowed = new BorrowedConnection(orm);
  const { trx } = await borrowed.open(inner.client);
  return new OrmTransaction(orm, inner, trx, borrowed);
}

async function lendAcknowledgement<Trx>(
  orm: OrmAdapter<Trx, unknown>,
  inner: Acknowledgement | null,
): Promise<Acknowledgement<Trx> | null> {
  if (inner === null) return null;
  const tx = await lend(orm, inner.tx).catch(async (error) => {
    await inner.abandon();
    throw error;
  });
  const end = async (settlements: readonly Settlement[], finishing: Promise<Answer[]>): Promise<Answer[]> => {
    let answers: Answer[] = [];
    try {
      return answers = await finishing;
    } finally {
      // Not awaited: the receiver's timeout no longer applies, so a hung ORM hook would hold its slot.
      void tx.end(answers.some((answer, index) => answer === "applied" && settlements[index]?.kind === "succeeded"));
    }
  };
  return {
    tx,
    finish: async (settlement) => (await end([settlement], Promise.all([inner.finish(settlement)])))[0]!,
    finishAll: (settlements) => end(settlements, inner.finishAll(settlements)),
    abandon: () => inner.abandon().finally(() => tx.end(false)),
  };
}

/** A storage transaction whose `client` is the ORM's transaction. */
class OrmTransaction<Trx> implements StorageTransaction<Trx> {
  readonly wrapped: StorageTransaction;
  readonly client: Trx;
  readonly #orm: OrmAdapter<Trx, unknown>;
  /** Undefined if the application opened the transaction. */
  readonly #borrowed: BorrowedConnection<Trx> | undefined;
  /** Savepoints that succeeded. They share this transaction's outcome. */
  readonly #released: OrmTransaction<Trx>[] = [];

  constructor(
    orm: OrmAdapter<Trx, unknown>,
    wrapped: StorageTransaction,
    client: Trx,
    borrowed?: BorrowedConnection<Trx>,
  ) {
    this.#orm = orm;
    this.wrapped = wrapped;
    this.client = client;
    this.#borrowed = borrowed;
  }

  // A backend that cannot detect savepoints must assume that the ORM set some.
  get hadForeignSavepoints(): boolean {
    return this.wrapped.hadForeignSavepoints ?? true;
  }

  get endedEarly(): boolean {
    return this.wrapped.endedEarly ?? false;
  }

  /** Marks the transaction as rollback-only. */
  markRollbackOnly(): Promise<void> {
    return this.wrapped.markRollbackOnly();
  }

  async flush(): Promise<void> {
    if (this.#borrowed === undefined) return;
    this.#borrowed.requireOpen();
    await this.#orm.flush?.(this.client);
  }

  async savepoint<R>(work: (tx: StorageTransaction<Trx>) => Promise<R>): Promise<R> {
    await this.#orm.flush?.(this.client);
    let tx: OrmTransaction<Trx> | undefined;
    try {
      const result = await this.wrapped.savepoint(async (inner) => {
        const isSameHandle = inner.client === this.wrapped.client;
        tx = isSameHandle ? new OrmTransaction(this.#orm, inner, this.client) : await lend(this.#orm, inner);
        return await work(tx);
      });
      this.#released.push(tx!);
      return result;
    } catch (error) {
      await tx?.end(false);
      throw error;
    }
  }

  async end(committed: boolean): Promise<void> {
    for (const savepoint of this.#released) await savepoint.end(committed);
    await this.#borrowed?.end(committed);
  }
}
