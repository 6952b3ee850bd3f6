import type { Instant } from "../../util/instant.ts";
import type { NewDelivery, Reopened } from "../contract/records.ts";
import type { Fence } from "../contract/settlement.ts";
import { cancelInRounds, withoutOwn } from "../sql/cancellation.ts";
import type { StorageTransaction } from "../contract/transaction.ts";
import type { Connections } from "./connection/connections.ts";
import { deleteEvents } from "./statements/prune.ts";
import { cancelRound, deleteCancellations } from "./statements/cancellation.ts";
import { addMissing, reopen } from "./statements/reopen.ts";
import type { MysqlSession } from "./session.ts";
import { escapedSql } from "./escaped_sql.ts";
import type { MysqlTables } from "./identifiers.ts";
import { MysqlTransaction } from "./transaction.ts";
import type { DeletedRows, EventDeletion, LockingWrites, RowUpdate } from "../sql/backend_queries/writes.ts";
import { updateListed } from "./statements/update.ts";
import { pruneTargets } from "./statements/prune_targets.ts";

/** `LockingWrites` on MySQL. */
export class MysqlWrites implements LockingWrites {
  readonly #connections: Connections;
  readonly #tables: MysqlTables;

  constructor(connections: Connections) {
    this.#connections = connections;
    this.#tables = connections.tables;
  }

  update(what: string, update: RowUpdate): Promise<number> {
    return updateListed(this.#session(what), this.#tables, update);
  }

  deleteEvents(deletion: EventDeletion): Promise<DeletedRows> {
    return deleteEvents(this.#session("prune events"), this.#tables, deletion);
  }

  reopen(wanted: readonly NewDelivery[], now?: Instant): Promise<Reopened> {
    return reopen(this.#session("reopen deliveries"), this.#tables, wanted, now);
  }

  pruneTargets(now?: Instant): Promise<number> {
    return pruneTargets(this.#session("prune the records of targets"), this.#tables, now);
  }

  /** TRUNCATE would commit each table separately, and restart its ids. */
  async deleteAllRows(): Promise<void> {
    const { prefix: _prefix, migrations: _migrations, additiveMigrations: _additive, ...tables } = this.#tables;
    await this.#session("reset the outbox").atomically(async (tx) => {
      for (const table of Object.values(tables)) {
        // `sql_safe_updates` refuses a delete that has neither a key nor a limit.
        await tx.execute(escapedSql`delete from ${table} limit ${Number.MAX_SAFE_INTEGER}`);
      }
    });
  }

  async cancel(
    deliveryIds: readonly string[],
    reason: string,
    now?: Instant,
    within?: StorageTransaction,
  ): Promise<string[]> {
    const what = "cancel deliveries";
    const caller = within && MysqlTransaction.of(within);
    const isCurrent = caller?.isCurrent ?? escapedSql`true`;
    const cancelledIds = await this.#connections.sessionOf(what, within, "work").atomically((tx) =>
      cancelInRounds(
        withoutOwn(deliveryIds, caller?.acknowledges),
        (ids, requestsSkipped) =>
          cancelRound(tx, this.#tables, { deliveryIds: ids, reason, now, requestsSkipped, isCurrent }),
      )
    );
    await caller?.requireCurrent(what);
    return cancelledIds;
  }

  /** Nothing to do: the last success is read from an index. */
  async checkpointSuccesses(_now?: Instant): Promise<void> {}

  async addMissing(deliveries: readonly NewDelivery[], now?: Instant): Promise<number> {
    return await addMissing(this.#session("add deliveries"), this.#tables, deliveries, now);
  }

  acknowledgedIn(within: StorageTransaction): readonly Fence[] {
    return MysqlTransaction.of(within).acknowledges;
  }

  async deleteCancellations(deliveryIds: readonly string[], requestIds: readonly string[]): Promise<void> {
    await deleteCancellations(this.#session("delete old requests to cancel"), this.#tables, {
      deliveryIds,
      requestIds,
    });
  }

  #session(what: string): MysqlSession {
    return this.#connections.session(what, "work");
  }
}
