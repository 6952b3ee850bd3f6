import type { Instant } from "../../util/instant.ts";
import { QueryHandle } from "../shared/query_handle.ts";
import { byClaimOrder } from "../shared/claimed.ts";
import { NoAnswer } from "../shared/deadline.ts";
import { isDeliveryId } from "../shared/keys.ts";
import { totalHealth } from "../shared/health.ts";
import type { ClaimedDelivery, DeliveryRecord, EventRecord, HealthRecord, NewDelivery, NewEvent } from "../records.ts";
import type { Answer, Fence, FencedSettlement } from "../settlement.ts";
import { claimKey, latestClaims } from "../shared/settle.ts";
import type {
  Acknowledgement,
  AcknowledgementLimits,
  Announcement,
  Appended,
  Capabilities,
  ClaimOnlyRequest,
  ClaimRequest,
  DeliveryFilter,
  EventFilter,
  Migration,
  Position,
  Renewal,
  Reopened,
  Reopening,
  Storage,
  StorageTransaction,
  TakeRequest,
} from "../storage.ts";
import { openAcknowledgement, openAcknowledgementWithin } from "./acknowledgement.ts";
import { append } from "./append.ts";
import { watchChanges } from "./connection/watch_changes.ts";
import { claimDue, claimNamed, takeOver } from "./claim.ts";
import type { Row, Statement } from "./drivers/client.ts";
import type { Database } from "./connection/database.ts";
import type { StorageSamples } from "../samples.ts";
import { sqliteSamples } from "./samples.ts";
import { SqliteInbox } from "./inbox.ts";
import type { StorageLimits } from "../limits.ts";
import { sqliteLimits } from "./limits.ts";
import type { StorageHeartbeats } from "../heartbeats.ts";
import { sqliteHeartbeats } from "./heartbeats.ts";
import type { StoragePauses } from "../pauses.ts";
import { sqlitePauses } from "./pauses.ts";
import type { StorageTargets } from "../targets.ts";
import { sqliteTargets } from "./targets.ts";
import type { StorageBacklog } from "../backlog.ts";
import { sqliteBacklog } from "./backlog.ts";
import type { ClaimOrderedRequest, Heads, OrderedReceiver } from "../ordered.ts";
import { claimOnlyInOrder, claimOrdered, giveOrder, nextDueInOrder } from "./ordering.ts";
import { reopen } from "./reopen.ts";
import { claimKeysOf, deliveryOf, eventOf, receiverHealthOf } from "./rows.ts";
import { scriptOf } from "./migrations/migrations.ts";
import { SqliteOperations } from "./operations.ts";
import { settleAll, settleAllIn, settleIn } from "./settle.ts";
import { doomed, SqliteTransaction } from "./transaction.ts";
import { idsText, microseconds } from "./values.ts";

/** Implements `Storage` on SQLite. Methods that need more than a statement or two delegate to sibling modules. */
export class SqliteStorage<Tx> implements Storage<Tx> {
  readonly name: string;
  readonly capabilities: Capabilities;
  readonly migrations: readonly Migration[];
  readonly samples: StorageSamples;
  readonly operations: SqliteOperations;
  readonly limits: StorageLimits;
  readonly heartbeats: StorageHeartbeats;
  readonly pauses: StoragePauses;
  readonly targets: StorageTargets;
  readonly backlog: StorageBacklog;
  readonly inbox: SqliteInbox;
  readonly #database: Database<Tx>;
  readonly #ownsClient: boolean;

  constructor(name: string, database: Database<Tx>, ownsClient: boolean) {
    this.name = name;
    this.migrations = database.migrations;
    this.#database = database;
    this.#ownsClient = ownsClient;
    this.samples = sqliteSamples(database);
    this.operations = new SqliteOperations(database as Database<unknown>);
    this.limits = sqliteLimits(database);
    this.heartbeats = sqliteHeartbeats(database);
    this.pauses = sqlitePauses(database);
    this.targets = sqliteTargets(database);
    this.backlog = sqliteBacklog(database);
    this.inbox = new SqliteInbox(database as Database<unknown>);
    this.capabilities = {
      singleWriter: true,
      // An in-memory database has one connection, so one receiver's transaction would block all other receivers.
      get maxConcurrency() {
        return database.location?.kind === "memory" ? 1 : Number.MAX_SAFE_INTEGER;
      },
    };
  }

  get address(): string {
    return this.#database.address;
  }

  async transaction<R>(work: (tx: StorageTransaction<Tx>) => Promise<R>): Promise<R> {
    const own = await this.#database.begin();
    const tx = SqliteTransaction.own(own.open);
    try {
      const result = await own.during(() => work(tx));
      if (tx.isDoomed) throw doomed("transaction");
      await own.commit();
      return result;
    } catch (error) {
      await own.rollback();
      throw error instanceof NoAnswer ? this.#database.translateError(error) : error;
    } finally {
      tx.state.invalidate("Cannot use this transaction: it has ended; await what is done in it");
    }
  }

  join(client: unknown): StorageTransaction<Tx> {
    if (client instanceof QueryHandle) {
      throw new TypeError(`Cannot join this ORM's transaction on ${this.name}: use Drizzle or the driver, or Postgres`);
    }
    const open = this.#database.client.join(client);
    if (open === null) {
      throw new TypeError(`Cannot join this transaction: expected a transaction of the ${this.name} client`);
    }
    if (!open.isOpen) throw new TypeError("Cannot join this transaction: it has been committed or rolled back");
    return SqliteTransaction.foreign(open);
  }

  async yielding<R>(work: () => Promise<R>): Promise<R> {
    return await this.#database.yielding(work);
  }

  async reentering<R>(work: () => Promise<R>): Promise<R> {
    return await (await this.#database.ready()).shared.queue.reentering(work);
  }

  async append(
    tx: StorageTransaction,
    events: readonly NewEvent[],
    deliveries: readonly NewDelivery[],
    now?: Instant,
  ): Promise<Appended> {
    const { sql } = this.#database;
    return await this.#runIn(tx, (within) => append(sql, within, events, deliveries, now ?? null));
  }

  // No key locks are needed: a write transaction locks the whole file, so ids are already in commit order.
  async serialize(_tx: StorageTransaction, _keys: readonly string[]): Promise<void> {}

  async retract(tx: StorageTransaction, eventIds: readonly string[]): Promise<void> {
    const { retractDeliveries, retract } = this.#database.sql;
    const args = [JSON.stringify(eventIds)];
    await this.#runIn(tx, (within) => within.run([{ sql: retractDeliveries, args }, { sql: retract, args }]));
  }

  async claim(request: ClaimRequest, within?: StorageTransaction): Promise<ClaimedDelivery[]> {
    return await claimDue(this.#database, request, within && SqliteTransaction.of(within));
  }

  async claimOnly(request: ClaimOnlyRequest, within?: StorageTransaction): Promise<ClaimedDelivery[]> {
    const { ordered = [] } = request;
    const tx = within && SqliteTransaction.of(within);
    if (ordered.length === 0) return await claimNamed(this.#database, request, tx);
    const receivers = request.receivers.filter(({ key }) => !ordered.some((one) => one.key === key));
    const rows = await claimNamed(this.#database, { ...request, receivers }, tx);
    return [...rows, ...await claimOnlyInOrder(this.#database, request, tx)].sort(byClaimOrder);
  }

  async claimOrdered(request: ClaimOrderedRequest, within?: StorageTransaction): Promise<Heads> {
    return await claimOrdered(this.#database, request, within && SqliteTransaction.of(within));
  }

  async giveOrder(receivers: readonly string[]): Promise<number> {
    return await giveOrder(this.#database, receivers);
  }

  async take(request: TakeRequest): Promise<ClaimedDelivery | null> {
    return await takeOver(this.#database, request);
  }

  async settle(
    settlements: readonly FencedSettlement[],
    now: Instant | null = null,
    within?: StorageTransaction,
  ): Promise<Answer[]> {
    if (within) return await settleAllIn(this.#database, SqliteTransaction.of(within), settlements, now);
    return await settleAll(this.#database, settlements, now);
  }

  acknowledge(
    fence: Fence,
    limits: AcknowledgementLimits,
    within?: StorageTransaction,
  ): Promise<Acknowledgement<Tx> | null> {
    return this.acknowledgeAll([fence], limits, within);
  }

  async acknowledgeAll(
    fences: readonly Fence[],
    limits: AcknowledgementLimits,
    within?: StorageTransaction,
  ): Promise<Acknowledgement<Tx> | null> {
    if (!within) return await openAcknowledgement(this.#database, fences, limits);
    return await openAcknowledgementWithin(
      this.#database,
      fences,
      SqliteTransaction.of(within) as SqliteTransaction<Tx>,
    );
  }

  async settleWithin(tx: StorageTransaction, settlement: FencedSettlement): Promise<Answer> {
    return await settleIn(this.#database, SqliteTransaction.of(tx), settlement);
  }

  async renew(all: readonly Renewal[], now?: Instant): Promise<Set<string>> {
    const renewals = latestClaims(all);
    if (renewals.length === 0) return new Set();
    // The write may queue for a long time. Register it, so that earlier commits renew these leases too.
    const onResult = now === undefined ? this.#database.leases.requested(renewals) : () => {};
    let renewed = new Set<string>();
    try {
      const [rows] = await this.#database.write([this.#database.renewal(renewals, now ?? null)]);
      renewed = claimKeysOf(rows!);
      return new Set(renewals.filter(({ fence }) => renewed.has(claimKey(fence))).map(({ fence }) => fence.id));
    } finally {
      onResult(renewed);
      // A parked row belongs to a task worker now; this process's commits must stop renewing it.
      for (const { fence, parked } of renewals) if (parked) this.#database.leases.ended(fence);
    }
  }

  endStalled(): Promise<number> {
    return Promise.resolve(0);
  }

  async releaseUnknown(worker: string, held: readonly string[]): Promise<number> {
    const args = [worker, idsText(held)];
    const [rows] = await this.#database.write([{ sql: this.#database.sql.releaseUnknown, args }]);
    return rows!.length;
  }

  async nextDue(receivers: readonly string[], now?: Instant): Promise<number | null> {
    const args = [JSON.stringify(receivers), now ?? null];
    const [row] = await this.#database.read({ sql: this.#database.sql.nextDue, args });
    const wait = row?.row ?? null;
    return wait === null ? null : Math.ceil(Number(wait) / 1000);
  }

  async firstDue(receivers: readonly string[], now?: Instant): Promise<ReadonlyMap<string, Position>> {
    const args = [JSON.stringify(receivers), now ?? null];
    const rows = await this.#database.read({ sql: this.#database.sql.firstDue, args });
    return new Map(
      rows.filter(({ row }) => row !== null).map(({ row }) => {
        const [key, availableAt, id] = JSON.parse(String(row));
        return [key, { availableAt: BigInt(availableAt), id }];
      }),
    );
  }

  async nextDueInOrder(receivers: readonly OrderedReceiver[], now?: Instant): Promise<number | null> {
    return await nextDueInOrder(this.#database, receivers, now ?? null);
  }

  async strangers(known: readonly string[], graceMs: number, now?: Instant): Promise<string[]> {
    const args = [JSON.stringify(known), now ?? null, microseconds(graceMs)];
    const rows = await this.#database.read({ sql: this.#database.sql.strangers, args });
    return rows.map((row) => String(row.row));
  }

  async announce({ app, release, receivers, now }: Announcement): Promise<void> {
    if (receivers.length === 0) return;
    const { announce, forget } = this.#database.sql;
    await this.#database.write([
      { sql: announce, args: [JSON.stringify(receivers), now ?? null, app, release] },
      { sql: forget, args: [now ?? null, app, release] },
    ]);
  }

  async reopen(events: readonly Reopening[], now?: Instant): Promise<Reopened> {
    return await reopen(this.#database, events, now ?? null);
  }

  async health(now?: Instant): Promise<HealthRecord> {
    const rows = await this.#database.read({ sql: this.#database.sql.health, args: [now ?? null] });
    return totalHealth(rows.map(receiverHealthOf));
  }

  async findEvents({ name, ids }: EventFilter, within?: StorageTransaction): Promise<EventRecord[]> {
    const args = [name ?? null, ids === undefined ? null : JSON.stringify(ids)];
    const sql = this.#database.sql.findEvents({ name: name !== undefined, ids: ids !== undefined });
    return (await this.#read({ sql, args }, within)).map(eventOf);
  }

  async findDeliveries(
    { eventId, receiverKey, deliveryId }: DeliveryFilter,
    now?: Instant,
    within?: StorageTransaction,
  ): Promise<DeliveryRecord[]> {
    if (deliveryId !== undefined && !isDeliveryId(deliveryId)) return [];
    const args = [eventId ?? null, receiverKey ?? null, deliveryId ?? null, now ?? null];
    const sql = this.#database.sql.findDeliveries({
      eventId: eventId !== undefined,
      receiverKey: receiverKey !== undefined,
      deliveryId: deliveryId !== undefined,
    });
    return (await this.#read({ sql, args }, within)).map(deliveryOf);
  }

  async wake(): Promise<void> {
    // Avoid the `await` if possible, so that the relay claims before the firing code continues.
    const { shared } = this.#database.opened ?? await this.#database.ready();
    for (const listener of shared.listeners) queueMicrotask(listener);
  }

  async listen(onWake: () => void, signal: AbortSignal): Promise<void> {
    const { shared, location } = await this.#database.ready();
    if (signal.aborted) return;
    const listener = () => {
      if (!signal.aborted) onWake();
    };
    shared.listeners.add(listener);
    signal.addEventListener("abort", () => shared.listeners.delete(listener), { once: true });
    if (location.kind === "file") void watchChanges(this.#database, listener, signal);
  }

  migrationScript(after = 0): string {
    return scriptOf(this.#database.names, this.migrations, after);
  }

  rolesScript(): null {
    return null;
  }

  async migrate(): Promise<Migration[]> {
    return await this.#database.migrate();
  }

  async pendingMigrations(): Promise<Migration[]> {
    return await this.#database.pendingMigrations();
  }

  async close(): Promise<void> {
    await this.#database.close(this.#ownsClient);
  }

  async #read(statement: Statement, within: StorageTransaction | undefined): Promise<readonly Row[]> {
    if (!within) return await this.#database.read(statement);
    return await this.#runIn(within, async (tx) => (await tx.run([statement]))[0]!);
  }

  /** Runs `work` in the caller's transaction and translates driver errors. */
  async #runIn<R>(tx: StorageTransaction, work: (tx: SqliteTransaction<unknown>) => Promise<R>): Promise<R> {
    try {
      return await work(SqliteTransaction.of(tx));
    } catch (error) {
      throw this.#database.translateError(error);
    }
  }
}
