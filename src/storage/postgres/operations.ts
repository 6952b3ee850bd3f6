import { randomUUID } from "node:crypto";
import type { Instant } from "../../util/instant.ts";
import type {
  DatabaseFault,
  Inspection,
  MissingPrivilege,
  Prunable,
  PruneRequest,
  RelayNeeds,
  RetryableRecord,
  StorageOperations,
  Workload,
} from "../contract/operations.ts";
import type { NewDelivery } from "../contract/records.ts";
import type { Fence } from "../contract/settlement.ts";
import { validIds } from "../contract/keys.ts";
import type { StoredColumn } from "../sql/foreign_data.ts";
import { SqlOperations } from "../sql/operations.ts";
import { type Choice, pruneSettingsOf } from "../sql/prune.ts";
import type { StorageTransaction } from "../contract/transaction.ts";
import type { Connections } from "./connection/connections.ts";
import type { Run } from "./drivers/client.ts";
import { channelOf, quoted } from "./identifiers.ts";
import { inspect, receivesNotifications, storedColumns } from "./inspect.ts";
import { migrationsOf } from "./migrations/migrations.ts";
import { missingPrivileges } from "./privileges.ts";
import { addMissing } from "./reopen.ts";
import { rowSecurity } from "./row_security.ts";
import type { PostgresRunner } from "./runner.ts";
import { laggingSequences } from "./sequences.ts";
import type { Statements } from "./statements/statements.ts";
import { asPostgres, type PostgresTransaction } from "./transaction.ts";
import { runWrite, withSettings } from "./run_transaction.ts";
import { ownClaims } from "../sql/claimed.ts";
import { prepared, query, runOn } from "./statements/statement.ts";
import type { FailureRecord } from "../contract/failures.ts";
import type { TableLock } from "../contract/waits.ts";
import { tableLocks } from "./table_locks.ts";
import { tablesCreatedBy } from "../sql/migrations.ts";
import { cancelInRounds, type HeldDelivery, withoutOwn } from "../sql/cancellation.ts";

/** Administrative queries and commands on Postgres. */
export class PostgresOperations extends SqlOperations implements StorageOperations {
  readonly #runner: PostgresRunner;
  readonly #connections: Connections<unknown>;
  readonly #statements: Statements;
  readonly #schema: string;

  constructor(runner: PostgresRunner, schema: string) {
    super(runner);
    const { connections, statements } = runner;
    this.#runner = runner;
    this.#connections = connections;
    this.#statements = statements;
    this.#schema = schema;
    this.erasure.mayHideEvents = async () => {
      const [events] = await query(this.#onWorkPool("erase or clean up rows"), statements.mayHideEvents, {});
      return events!.mayHide;
    };
  }

  override async endedTransactions(joined: readonly StorageTransaction[]): Promise<StorageTransaction[]> {
    const transactionIds = joined.flatMap(({ id }) => id ?? []);
    const run: Run = (...args) => this.#connections.onRelayPool("find ended transactions", ...args);
    const ended = new Set(
      (await query(run, this.#statements.endedTransactions, { transactionIds })).map(({ id }) => id),
    );
    return joined.filter(({ id }) => id === undefined || ended.has(id));
  }

  async databaseId(within?: StorageTransaction): Promise<string | undefined> {
    if (within !== undefined) {
      const tx = asPostgres(within);
      return this.#connections.hasLent(tx.joined) ? undefined : await tx.databaseId(this.#connections.prepare);
    }
    const run: Run = (...args) => this.#connections.onRelayPool("identify the database", ...args);
    const [database] = await query(run, this.#statements.databaseId, {});
    return database?.id ?? undefined;
  }

  /** TRUNCATE would be slower on a test's few rows, and would wait for every transaction that has read a table. */
  async deleteAllRows(): Promise<void> {
    await this.#write("reset the outbox", async (run) => {
      for (const table of tablesCreatedBy(migrationsOf(this.#schema))) {
        await run(prepared("delete_all", `delete from ${quoted(this.#schema)}.${table}`), []);
      }
    });
  }

  async tableLocks(): Promise<TableLock[]> {
    return await tableLocks(this.#runner, this.#schema, migrationsOf(this.#schema));
  }

  async requeue(deliveryIds: readonly string[], now?: Instant): Promise<number> {
    const { lockDead, requeue } = this.#statements;
    const ids = validIds(deliveryIds);
    return await this.#write("requeue deliveries", async (run) => {
      const lockedEventIds = (await query(run, lockDead, { deliveryIds: ids })).map(({ eventId }) => eventId);
      if (lockedEventIds.length === 0) return 0;
      return (await query(run, requeue, { deliveryIds: ids, now, lockedEventIds })).length;
    });
  }

  async retry(rows: readonly Pick<RetryableRecord, "id" | "availableAt">[], now?: Instant): Promise<number> {
    const { retry } = this.#statements;
    const retried = await this.#write("retry deliveries", (run) => query(run, retry, { deliveries: rows, now }));
    return retried.length;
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

  async dismiss(deliveryIds: readonly string[], note: string, now?: Instant): Promise<number> {
    const request = { deliveryIds: validIds(deliveryIds), now, note };
    const dismissed = await this.#write("dismiss deliveries", (run) => query(run, this.#statements.dismiss, request));
    return dismissed.length;
  }

  /** Checkpoints the latest successes, unless that was done recently. */
  async rememberSuccesses(now?: Instant): Promise<void> {
    const { byRanges, rememberSuccesses } = this.#statements;
    const what = "record the last successes";
    await this.#connections.standby.admitWrite(what);
    await withSettings(this.#connections, byRanges, what, (run) => query(run, rememberSuccesses, { now }));
  }

  async failuresOfEvent(eventId: string, deliveryId?: string): Promise<Map<string, FailureRecord[]>> {
    const run = this.#onWorkPool("read failed attempts");
    const rows = deliveryId === undefined
      ? await query(run, this.#statements.failuresOfEvent, { eventId })
      : await query(run, this.#statements.failuresOfDelivery, { eventId, deliveryId });
    return new Map(rows.map((row) => [row.deliveryId, row.failures]));
  }

  async inspect(now?: Instant): Promise<Inspection> {
    const facts = await inspect(this.#connections, this.#statements, this.#schema, migrationsOf(this.#schema), now);
    const isReadable = !facts.missing.some((part) => /^(table|column) (deliveries|events|receivers)\b/.test(part));
    return { ...facts, ...isReadable ? await this.inspectReceivers() : { owed: [], announced: [] } };
  }

  async missingPrivileges(needs: RelayNeeds): Promise<MissingPrivilege[]> {
    return await missingPrivileges(this.#connections, this.#statements, this.#schema, needs);
  }

  override async laggingSequences(workload: Workload): Promise<DatabaseFault[]> {
    return await laggingSequences(this.#connections, this.#statements, this.#schema, workload);
  }

  override async rowSecurity(workload: Workload): Promise<DatabaseFault[]> {
    return await rowSecurity(this.#connections, this.#statements, this.#schema, workload);
  }

  async receivesNotifications(withinMs: number): Promise<boolean | null> {
    return await receivesNotifications(this.#connections, this.#statements, channelOf(this.#schema), withinMs);
  }

  protected async storedColumns(): Promise<StoredColumn[]> {
    return await storedColumns(this.#runner, this.#schema, migrationsOf(this.#schema));
  }

  protected async addMissing(deliveries: readonly NewDelivery[], now?: Instant): Promise<number> {
    return await runWrite(
      this.#connections,
      "add deliveries",
      (on) => addMissing(on, this.#statements, deliveries, now),
    );
  }

  protected async deleteChosen(request: PruneRequest, { ids, part }: Choice, now?: Instant): Promise<Prunable> {
    const { rule, maxRows } = request;
    const settings = pruneSettingsOf(request, now);
    const { byIndexes, lockPrunable, prune, prunePart } = this.#statements;
    const what = "prune events";
    await this.#connections.standby.admitWrite(what);
    return await withSettings(this.#connections, byIndexes, what, async (run) => {
      const lockedEventIds = (await query(run, lockPrunable, { eventIds: ids })).map(({ id }) => id);
      if (lockedEventIds.length === 0) return { events: 0, deliveries: 0 };
      const [deleted] = part === null
        ? await query(run, prune[rule], { lockedEventIds, maxRows, ...settings })
        : await query(run, prunePart[rule], { lockedEventId: lockedEventIds[0]!, maxRows: part, ...settings });
      return deleted!;
    });
  }

  protected acknowledgedIn(within: StorageTransaction): readonly Fence[] {
    return asPostgres(within).acknowledges;
  }

  protected async heldDeliveries(deliveryIds: readonly string[], within?: StorageTransaction): Promise<HeldDelivery[]> {
    const run = this.#runner.relay("check for cancellations", within);
    const held = await query(run, this.#statements.heldDeliveries, { deliveryIds });
    // A transaction that has claimed rows holds their locks itself.
    return within === undefined ? held : held.map((row) => ({ ...row, isLocked: false }));
  }

  protected async deleteCancellations(deliveryIds: readonly string[], requestIds: readonly string[]): Promise<void> {
    const { deleteCancellations } = this.#statements;
    await this.#write(
      "delete old requests to cancel",
      (run) => query(run, deleteCancellations, { deliveryIds, requestIds }),
    );
  }

  #onWorkPool(what: string): Run {
    return (statement, parameters) => this.#connections.onWorkPool(what, statement, parameters);
  }

  /** Runs unprepared statements in a transaction of their own. */
  #write<R>(what: string, work: (run: Run) => Promise<R>): Promise<R> {
    return runWrite(this.#connections, what, (session) => work(runOn(session, false)));
  }
}

/**
 * Renews the leases of the deliveries that a transaction is running. Its row locks keep others away, but its own
 * statements would take a delivery with an expired lease for idle, and could claim it.
 */
export async function renewOwnClaims(
  tx: PostgresTransaction<unknown>,
  { renew }: Statements,
  now: Instant | undefined,
): Promise<void> {
  const own = ownClaims(tx.acknowledges);
  if (own.length > 0) await query(runOn(tx.joined, false), renew, { renewals: own, now });
}
