import { MigrationsMissing } from "../../errors.ts";
import type { Instant } from "../../util/instant.ts";
import { isDeliveryId } from "../shared/keys.ts";
import { totalHealth } from "../shared/health.ts";
import { byClaimOrder } from "../shared/claimed.ts";
import type { ClaimedDelivery, DeliveryRecord, EventRecord, HealthRecord, NewDelivery, NewEvent } from "../records.ts";
import type { Answer, Fence, FencedSettlement } from "../settlement.ts";
import { latestClaims } from "../shared/settle.ts";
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
  StorageFailover,
  StorageTransaction,
  TakeRequest,
} from "../storage.ts";
import { DatabaseUnavailable } from "../shared/errors.ts";
import type { ClaimOrderedRequest, Heads, OrderedReceiver } from "../ordered.ts";
import { deliveriesToReopen } from "../shared/reopen.ts";
import { acknowledge, type Backend } from "./acknowledgement.ts";
import { AcknowledgementPlans } from "./acknowledgement_plans.ts";
import { append } from "./append.ts";
import { type BoundStatement, claimedFrom, claimOf, claimOnlyOf, positionsOf, takeOf } from "./claim.ts";
import type { Parameter, Row, Run, Statement } from "./drivers/client.ts";
import { joined } from "./drivers/detect.ts";
import { type Connections, sessionOf } from "./connection/connections.ts";
import type { CommitMode } from "./connection/relay_pools.ts";
import { TransactionChains } from "./connection/transaction_chain.ts";
import { watchEnd } from "./connection/early_end.ts";
import { codeOf, isConnectionLoss, isMissingSchema, isTransient } from "./drivers/errors.ts";
import { channelOf } from "./identifiers.ts";
import type { StorageSamples } from "../samples.ts";
import { postgresSamples } from "./samples.ts";
import { PostgresInbox } from "./inbox.ts";
import type { StorageLimits } from "../limits.ts";
import { postgresLimits } from "./limits.ts";
import type { StorageHeartbeats } from "../heartbeats.ts";
import { postgresHeartbeats } from "./heartbeats.ts";
import type { StoragePauses } from "../pauses.ts";
import { postgresPauses } from "./pauses.ts";
import type { StorageTargets } from "../targets.ts";
import { postgresTargets } from "./targets.ts";
import type { StorageBacklog } from "../backlog.ts";
import { postgresBacklog } from "./backlog.ts";
import { listen } from "./connection/listen.ts";
import { Migrator } from "./migrations/migrator.ts";
import { PostgresOperations, renewOwnClaims } from "./operations.ts";
import { claimOnlyInOrder, claimOrdered, dueParameters, orderParameters } from "./ordering.ts";
import { runTransaction, runWrite } from "./run_transaction.ts";
import { reopen } from "./reopen.ts";
import { rolesScript } from "./roles.ts";
import { deliveryOf, eventOf, instant, receiverHealthOf, stampOrNull } from "./rows.ts";
import { renewalsOf, settle, settleTogether } from "./settle.ts";
import { type Statements, statementsOf } from "./statements/statements.ts";
import { asPostgres, joinedMark, PostgresTransaction } from "./transaction.ts";

/** `Storage` on Postgres. Each method binds parameters, runs a statement on the right pool and decodes the rows. */
export class PostgresStorage<Tx> implements Storage<Tx> {
  readonly name: string;
  readonly reentering?: <R>(work: () => Promise<R>) => Promise<R>;
  readonly capabilities: Capabilities;
  readonly samples: StorageSamples;
  readonly operations: PostgresOperations;
  readonly limits: StorageLimits;
  readonly heartbeats: StorageHeartbeats;
  readonly pauses: StoragePauses;
  readonly targets: StorageTargets;
  readonly backlog: StorageBacklog;
  readonly failover: StorageFailover;
  readonly inbox: PostgresInbox;
  readonly #connections: Connections<Tx>;
  readonly #statements: Statements;
  readonly #migrations: Migrator;
  readonly #channel: string;
  readonly #backend: Backend<Tx>;

  constructor(connections: Connections<Tx>, schema: string) {
    this.name = connections.isSingle ? "PGlite" : "Postgres";
    this.#connections = connections;
    this.#statements = statementsOf(schema);
    this.#migrations = new Migrator(schema, this.#statements);
    this.#channel = channelOf(schema);
    this.samples = postgresSamples(connections, this.#statements);
    this.operations = new PostgresOperations(connections, this.#statements, schema);
    this.limits = postgresLimits(this.#statements, (within) => this.#running("apply limits", within));
    this.heartbeats = postgresHeartbeats(connections, this.#statements);
    this.pauses = postgresPauses(this.#statements, (what, within) => this.#running(what, within));
    this.targets = postgresTargets(this.#statements, {
      reading: (within) => this.#running("find due targets", within),
      claiming: (within, now, commit) => this.#claiming(within, now, commit),
      background: (what) => (sql, values) => this.#cold(what, sql, values, connections.longTimeoutMs),
    });
    this.backlog = postgresBacklog(this.#statements, (sql, values) => this.#cold("read the backlog", sql, values));
    this.failover = connections.failover;
    this.inbox = new PostgresInbox(connections, this.#statements);
    this.#backend = {
      connections,
      chains: new TransactionChains(connections),
      plans: new AcknowledgementPlans(schema, this.#statements),
    };
    // `yielding` holds no lock here, so there is nothing to re-enter.
    if (connections.isSingle) this.reentering = (work) => work();
    this.capabilities = {
      singleWriter: connections.isSingle,
      maxConcurrency: 1_000,
      ...!connections.isSingle && { maxTransactions: connections.maxTransactions },
    };
  }

  get address(): string {
    return this.#connections.address;
  }

  async transaction<R>(work: (tx: StorageTransaction<Tx>) => Promise<R>): Promise<R> {
    const translateError = (what: string, error: unknown, own: boolean) => this.#translateError(what, error, own);
    return await runTransaction(this.#connections, this.#statements, translateError, work);
  }

  join(client: unknown): StorageTransaction<Tx> {
    const open = joined<Tx>(client);
    const watch = open.throughOrm ? undefined : watchEnd(open.handle);
    const tx = new PostgresTransaction(open, this.#statements, null, joinedMark(watch));
    // Mark it now, while it is certainly open and before the caller sets savepoints.
    if (!open.marksEachUse) tx.mark(this.#connections.prepare);
    return tx;
  }

  yielding<R>(work: () => Promise<R>): Promise<R> {
    return this.#connections.yielding(work);
  }

  async append(
    tx: StorageTransaction,
    events: readonly NewEvent[],
    deliveries: readonly NewDelivery[],
    now?: Instant,
  ): Promise<Appended> {
    try {
      return await append(asPostgres(tx), this.#statements, events, deliveries, now, this.#connections.prepare);
    } catch (error) {
      this.failover.onError(error);
      throw await this.#translateError("write the events", error, false);
    }
  }

  async serialize(tx: StorageTransaction, keys: readonly string[]): Promise<void> {
    if (keys.length === 0) return;
    const { joined } = asPostgres(tx);
    const { prepare } = this.#connections;
    const parameters = [JSON.stringify(keys), this.#channel, asPostgres(tx).mark(prepare)];
    try {
      await joined.run(this.#statements.serialize, parameters, prepare);
    } catch (error) {
      throw await this.#translateError("serialize the keys", error, false);
    }
  }

  async retract(tx: StorageTransaction, eventIds: readonly string[]): Promise<void> {
    if (eventIds.length === 0) return;
    await asPostgres(tx).joined.run(this.#statements.retract, [JSON.stringify(eventIds)], this.#connections.prepare);
  }

  async claim(request: ClaimRequest, within?: StorageTransaction): Promise<ClaimedDelivery[]> {
    return await this.#claimed(claimOf(request, this.#statements), request, within);
  }

  async claimOnly(request: ClaimOnlyRequest, within?: StorageTransaction): Promise<ClaimedDelivery[]> {
    const { ordered = [], now } = request;
    if (ordered.length === 0) return await this.#claimed(claimOnlyOf(request, this.#statements), request, within);
    const receivers = request.receivers.filter(({ key }) => !ordered.some((one) => one.key === key));
    const rows = await this.#claimed(claimOnlyOf({ ...request, receivers }, this.#statements), request, within);
    const run = await this.#claiming(within, now, "synchronous");
    return [...rows, ...await claimOnlyInOrder(run, this.#statements, request)].sort(byClaimOrder);
  }

  async claimOrdered(request: ClaimOrderedRequest, within?: StorageTransaction): Promise<Heads> {
    const run = await this.#claiming(within, request.now, "synchronous");
    return await claimOrdered(run, this.#statements, request);
  }

  async giveOrder(receivers: readonly string[]): Promise<number> {
    if (receivers.length === 0) return 0;
    return (await this.#hot("order deliveries", this.#statements.giveOrder, orderParameters(receivers))).length;
  }

  async take(request: TakeRequest): Promise<ClaimedDelivery | null> {
    const [taken] = await this.#claimed(takeOf(request, this.#statements), request, undefined);
    return taken ?? null;
  }

  async settle(
    settlements: readonly FencedSettlement[],
    now?: Instant,
    within?: StorageTransaction,
  ): Promise<Answer[]> {
    if (within === undefined) return await settle(this.#running("settle", within), this.#statements, settlements, now);
    // No retries inside a transaction: a failed statement aborts it.
    const statements = this.#statements;
    return await settleTogether(this.#running("settle", within), statements, statements.settle, settlements, now);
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
    const outer = within === undefined ? null : asPostgres<Tx>(within);
    try {
      return await acknowledge(this.#backend, fences, limits, outer);
    } catch (error) {
      if (within === undefined && isTransient(error) && !isConnectionLoss(error)) {
        this.failover.onError(error);
        // The receiver has not run, so the attempt must not count.
        const { address } = this.#connections;
        throw new DatabaseUnavailable(
          `Cannot open a receiver's transaction: the database at ${address} is temporarily unavailable (${
            codeOf(error)
          })`,
          address,
          error,
        );
      }
      throw await this.#translateError("open a receiver's transaction", error, within === undefined);
    }
  }

  async settleWithin(tx: StorageTransaction, settlement: FencedSettlement): Promise<Answer> {
    const statements = this.#statements;
    const run = this.#running("settle", tx);
    const [answer] = await settleTogether(run, statements, statements.settleWithin, [settlement], undefined);
    return answer!;
  }

  async renew(renewals: readonly Renewal[], now?: Instant): Promise<Set<string>> {
    if (renewals.length === 0) return new Set();
    const parameters = [renewalsOf(latestClaims(renewals)), stampOrNull(now)];
    const rows = await this.#hot("renew leases", this.#statements.renew, parameters);
    return new Set(rows.map(([id]) => String(id)));
  }

  async releaseUnknown(worker: string, held: readonly string[]): Promise<number> {
    const rows = await this.#hot("release claims", this.#statements.releaseUnknown, [worker, JSON.stringify(held)]);
    return rows.length;
  }

  async endStalled(afterMs: Readonly<Record<string, number>>): Promise<number> {
    const parameters = [JSON.stringify(afterMs)];
    return (await this.#hot("find stalled sessions", this.#statements.endStalled, parameters)).length;
  }

  async nextDue(
    receivers: readonly string[],
    now?: Instant,
    from?: ReadonlyMap<string, Position>,
  ): Promise<number | null> {
    if (receivers.length === 0) return null;
    const parameters = [positionsOf(receivers.map((key) => ({ key, from: from?.get(key) }))), stampOrNull(now)];
    const [row] = await this.#hot("find the next due delivery", this.#statements.nextDue, parameters);
    return row?.[0] == null ? null : Math.max(0, Number(row[0]));
  }

  async firstDue(
    receivers: readonly string[],
    now?: Instant,
    isForClaim = false,
  ): Promise<ReadonlyMap<string, Position>> {
    if (receivers.length === 0) return new Map();
    const parameters = [positionsOf(receivers.map((key) => ({ key }))), stampOrNull(now)];
    const what = "find the first due delivery";
    // A background scan avoids the relay pools, whose statement timeout is 30 seconds.
    const rows = isForClaim ? await this.#hot(what, this.#statements.firstDue, parameters) : await this.#cold(
      what,
      this.#statements.firstDue,
      parameters,
      this.#connections.longTimeoutMs,
    );
    return new Map(
      rows.map(([key, availableAt, id]) => [String(key), { availableAt: instant(availableAt), id: String(id) }]),
    );
  }

  async nextDueInOrder(receivers: readonly OrderedReceiver[], now?: Instant): Promise<number | null> {
    if (receivers.length === 0) return null;
    const parameters = dueParameters(receivers, stampOrNull(now));
    const [row] = await this.#hot("find the next due delivery", this.#statements.nextDueInOrder, parameters);
    return row?.[0] == null ? null : Math.max(0, Number(row[0]));
  }

  async strangers(known: readonly string[], graceMs: number, now?: Instant): Promise<string[]> {
    const parameters = [JSON.stringify(known), graceMs, stampOrNull(now)];
    const rows = await this.#hot("find unknown receivers", this.#statements.strangers, parameters);
    return rows.map(([key]) => String(key));
  }

  async announce({ app, release, receivers, now }: Announcement): Promise<void> {
    if (receivers.length === 0) return;
    const parameters = [JSON.stringify(receivers), app, release, stampOrNull(now)];
    await this.#cold("announce the receivers", this.#statements.announce, parameters);
  }

  async reopen(events: readonly Reopening[], now?: Instant): Promise<Reopened> {
    const wanted = deliveriesToReopen(events);
    if (wanted.length === 0) return { reopened: 0, added: 0 };
    try {
      return await runWrite(this.#connections, "reopen deliveries", (on) => reopen(on, this.#statements, wanted, now));
    } catch (error) {
      throw await this.#translateError("reopen deliveries", error, true);
    }
  }

  async health(now?: Instant): Promise<HealthRecord> {
    const rows = await this.#cold("read the health", this.#statements.health, [stampOrNull(now)]);
    return totalHealth(rows.map(receiverHealthOf));
  }

  async findEvents({ name, ids }: EventFilter, within?: StorageTransaction): Promise<EventRecord[]> {
    const parameters = [name ?? null, ids === undefined ? null : JSON.stringify(ids)];
    const statement = this.#statements.findEvents({ ids: ids !== undefined });
    const rows = await this.#running("find events", within)(statement, parameters);
    return rows.map((row) => eventOf(row));
  }

  async findDeliveries(filter: DeliveryFilter, now?: Instant, within?: StorageTransaction): Promise<DeliveryRecord[]> {
    const { eventId = null, receiverKey = null, deliveryId = null } = filter;
    if (deliveryId !== null && !isDeliveryId(deliveryId)) return [];
    const parameters = [eventId, receiverKey, deliveryId, stampOrNull(now)];
    const statement = this.#statements.findDeliveries({ eventId: eventId !== null, deliveryId: deliveryId !== null });
    const rows = await this.#running("find deliveries", within)(statement, parameters);
    return rows.map(deliveryOf);
  }

  async wake(): Promise<void> {
    // A lost notification is harmless: the next poll finds the work.
    await this.#connections.hot("wake the relay", this.#statements.wake, []).catch(() => {});
  }

  async listen(onWake: () => void, signal: AbortSignal): Promise<void> {
    await listen(this.#connections, this.#statements, this.#channel, onWake, signal);
  }

  migrationScript(after = 0): string {
    return this.#migrations.script(after);
  }

  rolesScript(): string {
    return rolesScript(this.#migrations.schema);
  }

  get migrations(): readonly Migration[] {
    return this.#migrations.steps;
  }

  async migrate(): Promise<Migration[]> {
    try {
      return await this.#migrations.apply(this.#connections);
    } catch (error) {
      throw this.#connections.translateError("migrate", error);
    }
  }

  async pendingMigrations(): Promise<Migration[]> {
    return await this.#migrations.pending(sessionOf(this.#connections, "read the migrations"));
  }

  async close(): Promise<void> {
    await this.#connections.close();
  }

  async #claimed(
    bound: BoundStatement | null,
    { worker, now }: Pick<ClaimRequest, "worker" | "now">,
    within: StorageTransaction | undefined,
  ): Promise<ClaimedDelivery[]> {
    if (bound === null) return [];
    const run = await this.#claiming(within, now, "asynchronous");
    return claimedFrom(await run(bound.statement, bound.parameters), worker);
  }

  /**
   * Returns the runner for a claim, first protecting the rows that `within` acknowledges. Ordered claims need a
   * synchronous commit: if a server crash undid one, a second worker could run the same key concurrently.
   */
  async #claiming(
    within: StorageTransaction | undefined,
    now: Instant | undefined,
    commit: CommitMode,
  ): Promise<Run> {
    if (within !== undefined) await renewOwnClaims(asPostgres(within), this.#statements, now);
    return this.#running("claim deliveries", within, commit);
  }

  /** Returns a runner on `within`, or else on the relay pools. */
  #running(what: string, within: StorageTransaction | undefined, commit?: CommitMode): Run {
    if (within === undefined) return (statement, parameters) => this.#hot(what, statement, parameters, commit);
    const on = asPostgres(within).joined;
    if (on.throughOrm && what !== "settle") {
      throw new TypeError(`Cannot ${what} in a joined ORM transaction: commit it first, or use outbox.transaction`);
    }
    return (statement, parameters) => on.run(statement, parameters, false);
  }

  async #hot(
    what: string,
    statement: Statement,
    parameters: readonly Parameter[],
    commit?: CommitMode,
  ): Promise<readonly Row[]> {
    try {
      return await this.#connections.hot(what, statement, parameters, commit);
    } catch (error) {
      throw await this.#translateError(what, error, true);
    }
  }

  async #cold(
    what: string,
    statement: Statement,
    parameters: readonly Parameter[],
    deadlineMs: number = this.#connections.deadlineMs,
  ): Promise<readonly Row[]> {
    try {
      return await this.#connections.cold(what, statement, parameters, deadlineMs);
    } catch (error) {
      throw await this.#translateError(what, error, true);
    }
  }

  /** Translates errors caused by an unreachable server or missing migrations. */
  async #translateError(what: string, error: unknown, own: boolean): Promise<unknown> {
    if (isMissingSchema(error)) {
      const missing = await this.pendingMigrations().catch(() => []);
      if (missing.length > 0) {
        return new MigrationsMissing(this, missing);
      }
    }
    return own ? this.#connections.translateError(what, error) : error;
  }
}
