import { randomUUID } from "node:crypto";
import type { Instant } from "../../util/instant.ts";
import type { NewDelivery, Reopened } from "../contract/records.ts";
import type { Fence } from "../contract/settlement.ts";
import { validIds } from "../contract/keys.ts";
import type { StorageTransaction } from "../contract/transaction.ts";
import type { Connections } from "./connection/connections.ts";
import type { Run } from "./drivers/client.ts";
import { quoted } from "./identifiers.ts";
import { migrationsOf } from "./migrations/migrations.ts";
import { addMissing, reopen } from "./reopen.ts";
import type { Statements } from "./statements/statements.ts";
import { asPostgres } from "./transaction.ts";
import { runWrite, withSettings } from "./run_transaction.ts";
import { prepared, query, runOn } from "./statements/statement.ts";
import { tablesCreatedBy } from "../sql/migrations.ts";
import { cancelInRounds, withoutOwn } from "../sql/cancellation.ts";
import type { DeletedRows, EventDeletion, LockingWrites, RowUpdate } from "../sql/backend_queries/writes.ts";
import { updateRows } from "./statements/update.ts";
import { deleteEvents } from "./statements/prune.ts";
import type { ReadSession } from "../sql/runner.ts";
import { readSessionOn } from "./reads.ts";

/** The parts of `PostgresRunner` that report missing migrations. */
interface TranslatingRunner {
  background(what: string): Run;
  translateError(what: string, error: unknown, own: boolean): Promise<unknown>;
}

/** `LockingWrites` on Postgres. */
export class PostgresWrites implements LockingWrites {
  readonly #runner: TranslatingRunner;
  readonly #connections: Connections<unknown>;
  readonly #statements: Statements;
  readonly #schema: string;

  constructor(runner: TranslatingRunner, connections: Connections<unknown>, statements: Statements, schema: string) {
    this.#runner = runner;
    this.#connections = connections;
    this.#statements = statements;
    this.#schema = schema;
  }

  async update(what: string, update: RowUpdate): Promise<number> {
    const ids = validIds(update.ids);
    if (ids.length === 0) return 0;
    return await this.#byIndexes(what, (tx) => updateRows(tx, quoted(this.#schema), { ...update, ids }));
  }

  deleteEvents(deletion: EventDeletion): Promise<DeletedRows> {
    return this.#byIndexes("prune events", (tx) => deleteEvents(tx, quoted(this.#schema), deletion));
  }

  async reopen(wanted: readonly NewDelivery[], now?: Instant): Promise<Reopened> {
    try {
      return await runWrite(this.#connections, "reopen deliveries", (on) => reopen(on, this.#statements, wanted, now));
    } catch (error) {
      throw await this.#runner.translateError("reopen deliveries", error, true);
    }
  }

  async pruneTargets(now?: Instant): Promise<number> {
    const { pruneTargetLimits, pruneTargetPauses } = this.#statements;
    const run = this.#runner.background("prune the records of targets");
    const limits = await query(run, pruneTargetLimits, { now });
    return limits.length + (await query(run, pruneTargetPauses, { now })).length;
  }

  /** TRUNCATE would be slower on a test's few rows, and would wait for every transaction that has read a table. */
  async deleteAllRows(): Promise<void> {
    await this.#write("reset the outbox", async (run) => {
      for (const table of tablesCreatedBy(migrationsOf(this.#schema))) {
        await run(prepared("delete_all", `delete from ${quoted(this.#schema)}.${table}`), []);
      }
    });
  }

  async cancel(
    deliveryIds: readonly string[],
    reason: string,
    now?: Instant,
    within?: StorageTransaction,
  ): Promise<string[]> {
    const tx = within && asPostgres(within);
    const cancel = (run: Run, mark: string | null): Promise<string[]> =>
      cancelInRounds(withoutOwn(validIds(deliveryIds), tx?.acknowledges), async (ids, requestsSkipped) => {
        const request = { deliveryIds: ids, now, reason, requestId: randomUUID(), requestsSkipped, mark };
        return (await query(run, this.#statements.cancel, request)).map(({ id, action }) => {
          if (id !== null) return { id, action };
          throw new TypeError("Cannot cancel deliveries: the transaction has ended; await the call before it commits");
        });
      });
    return tx === undefined
      ? await this.#write("cancel deliveries", (run) => cancel(run, null))
      : await cancel(runOn(tx.joined, false), tx.mark(this.#connections.prepare));
  }

  /** Checkpoints the latest successes, unless that was done recently. */
  async checkpointSuccesses(now?: Instant): Promise<void> {
    const { byRanges, rememberSuccesses } = this.#statements;
    const what = "record the last successes";
    await this.#connections.standby.admitWrite(what);
    await withSettings(this.#connections, byRanges, what, (run) => query(run, rememberSuccesses, { now }));
  }

  async addMissing(deliveries: readonly NewDelivery[], now?: Instant): Promise<number> {
    return await runWrite(
      this.#connections,
      "add deliveries",
      (on) => addMissing(on, this.#statements, deliveries, now),
    );
  }

  acknowledgedIn(within: StorageTransaction): readonly Fence[] {
    return asPostgres(within).acknowledges;
  }

  async deleteCancellations(deliveryIds: readonly string[], requestIds: readonly string[]): Promise<void> {
    const { deleteCancellations } = this.#statements;
    await this.#write(
      "delete old requests to cancel",
      (run) => query(run, deleteCancellations, { deliveryIds, requestIds }),
    );
  }

  /** Runs a transaction that keeps to indexes, unless a missing standby would leave its commit waiting. */
  async #byIndexes<R>(what: string, work: (tx: ReadSession) => Promise<R>): Promise<R> {
    await this.#connections.standby.admitWrite(what);
    return await withSettings(this.#connections, this.#statements.byIndexes, what, (run) => work(readSessionOn(run)));
  }

  /** Runs unprepared statements in a transaction of their own. */
  #write<R>(what: string, work: (run: Run) => Promise<R>): Promise<R> {
    return runWrite(this.#connections, what, (session) => work(runOn(session, false)));
  }
}
