import { randomUUID } from "node:crypto";
import type { Instant } from "../../util/instant.ts";
import type { NewDelivery, Reopened } from "../contract/records.ts";
import type { Fence } from "../contract/settlement.ts";
import { tablesCreatedBy } from "../sql/migrations.ts";
import type { Backend } from "../contract/backend.ts";
import type { StorageTransaction } from "../contract/transaction.ts";
import type { Database } from "./connection/database.ts";
import type { Row } from "./drivers/client.ts";
import { SqliteTransaction } from "./transaction.ts";
import { cancelInRounds, withoutOwn } from "../sql/cancellation.ts";
import type { DeletedRows, EventDeletion, LockingWrites, RowUpdate } from "../sql/backend_queries/writes.ts";
import { type Tables, tablesOf } from "./statements/tables.ts";
import { updateRows } from "./statements/update.ts";
import { markPartlyPruned, pruneDeliveries, pruneEmptiedEvents, rememberPruned } from "./statements/prune.ts";

/** The part of `SqliteRunner` that runs work in a caller's transaction. */
interface TransactionRunner {
  inside<R>(tx: StorageTransaction, work: (tx: SqliteTransaction<unknown>) => Promise<R>): Promise<R>;
}

/** `LockingWrites` on SQLite. Each is one batch under the write lock, unless it cancels a claimed delivery. */
export class SqliteWrites implements LockingWrites {
  readonly #runner: TransactionRunner;
  readonly #database: Database<unknown>;
  readonly #tables: Tables;
  readonly #transaction: Backend["transaction"];

  constructor(runner: TransactionRunner, database: Database<unknown>, transaction: Backend["transaction"]) {
    this.#runner = runner;
    this.#database = database;
    this.#tables = tablesOf(database.names);
    this.#transaction = transaction;
  }

  async update(_what: string, update: RowUpdate): Promise<number> {
    if (update.ids.length === 0) return 0;
    const [changed] = await this.#database.write([updateRows(this.#tables, update)]);
    return changed!.length;
  }

  async deleteEvents(deletion: EventDeletion): Promise<DeletedRows> {
    const tables = this.#tables;
    const { changes } = this.#database.sql;
    const isWhole = deletion.part === null;
    const [_remembered, _deliveries, deliveryCount, _events, eventCount] = await this.#database.write([
      rememberPruned(tables, deletion),
      pruneDeliveries(tables, deletion),
      changes.bind({}),
      ...isWhole ? [pruneEmptiedEvents(tables, deletion), changes.bind({})] : [markPartlyPruned(tables, deletion)],
    ]);
    const countIn = (rows: readonly Row[]): number => changes.decode(rows)[0]!.count;
    return { events: isWhole ? countIn(eventCount!) : 0, deliveries: countIn(deliveryCount!) };
  }

  async reopen(wanted: readonly NewDelivery[], now: Instant | null = null): Promise<Reopened> {
    const { rememberReopened, reopen, appendMissing } = this.#database.sql;
    const [, reopened, added] = await this.#database.write([
      rememberReopened.bind({ deliveries: wanted }),
      reopen.bind({ deliveries: wanted, now }),
      appendMissing.bind({ deliveries: wanted, now }),
    ]);
    return { reopened: reopened!.length, added: added!.length };
  }

  async pruneTargets(now?: Instant): Promise<number> {
    const { pruneTargetLimits, pruneTargetPauses } = this.#database.sql;
    const statements = [pruneTargetLimits.bind({ now }), pruneTargetPauses.bind({ now })];
    return (await this.#database.write(statements)).flat().length;
  }

  async deleteAllRows(): Promise<void> {
    const tables = tablesCreatedBy(this.#database.migrations);
    await this.#database.write(tables.map((table) => ({ sql: `delete from "${table}"`, args: [] })));
  }

  async cancel(
    deliveryIds: readonly string[],
    reason: string,
    now?: Instant,
    within?: StorageTransaction,
  ): Promise<string[]> {
    if (within !== undefined) return await this.#cancelIn(within, deliveryIds, reason, now);
    // One batch is cheaper than a transaction, and only a claimed delivery needs more.
    const { cancelIdle, heldDeliveries } = this.#database.sql;
    const [cancelled, held] = await this.#database.write([
      cancelIdle.bind({ deliveryIds, now, reason }),
      heldDeliveries.bind({ deliveryIds }),
    ]);
    const heldIds = heldDeliveries.decode(held!).filter((row) => row.cancelReason === null).map(({ id }) => id);
    const requestedIds = heldIds.length === 0
      ? []
      : await this.#transaction((tx) => this.#cancelIn(tx, heldIds, reason, now));
    return [...cancelIdle.decode(cancelled!).map(({ id }) => id), ...requestedIds];
  }

  /** The transaction has the write lock, so no row is skipped. */
  #cancelIn(within: StorageTransaction, ids: readonly string[], reason: string, now?: Instant): Promise<string[]> {
    const { cancelIdle, requestCancellation } = this.#database.sql;
    return this.#runner.inside(within, (tx) =>
      cancelInRounds(withoutOwn(ids, tx.acknowledges), async (deliveryIds) => {
        const [cancelled, requested] = await tx.run([
          cancelIdle.bind({ deliveryIds, now, reason }),
          requestCancellation.bind({ deliveryIds, requestId: randomUUID(), reason }),
        ]);
        return [
          ...cancelIdle.decode(cancelled!).map(({ id }) => ({ id, action: "cancelled" as const })),
          ...requestCancellation.decode(requested!).map(({ id }) => ({ id, action: "requested" as const })),
        ];
      }));
  }

  /** Nothing to do: the last success is read from an index. */
  async checkpointSuccesses(_now?: Instant): Promise<void> {}

  async addMissing(deliveries: readonly NewDelivery[], now?: Instant): Promise<number> {
    const [added] = await this.#database.write([this.#database.sql.appendMissing.bind({ deliveries, now })]);
    return added!.length;
  }

  acknowledgedIn(within: StorageTransaction): readonly Fence[] {
    return SqliteTransaction.of(within).acknowledges;
  }

  async deleteCancellations(deliveryIds: readonly string[], requestIds: readonly string[]): Promise<void> {
    await this.#database.write([this.#database.sql.deleteCancellations.bind({ deliveryIds, requestIds })]);
  }
}
