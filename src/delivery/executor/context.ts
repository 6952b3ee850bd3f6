import { type Logger, logger } from "../../util/log.ts";
import { type Core, inside } from "../../core.ts";
import type { Tx } from "../../declaration/context.ts";
import { UNLIMITED_MS } from "../../util/duration.ts";
import { DatabaseUnreachable, LeaseLost } from "../../errors.ts";
import {
  type Ambient,
  ambient,
  type AmbientTransaction,
  type Cause,
  NO_SCOPE,
  rejectSelfDeadlock,
  type ScopeValues,
} from "../../firing/ambient.ts";
import { Tracker } from "../../firing/tracker.ts";
import { type FiringSource, TxScope } from "../../firing/transaction.ts";
import { dateOf } from "../../util/instant.ts";
import type { ClaimedDelivery, EventRecord } from "../../storage/records.ts";
import type { AcknowledgementLimits, StorageTransaction } from "../../storage/storage.ts";
import type { Attempt, AttemptContext, ReceiverTransaction } from "../attempt.ts";
import { successSettlement } from "../../retry/decide_settlement.ts";
import { openTransaction } from "./open_transaction.ts";
import { deliveryStateOf } from "../state.ts";

const log = logger(["receiver"]);

/** The `ctx` of a durable receiver. Owns the transaction that commits its work and acknowledgement together. */
export class DurableContext implements AttemptContext, FiringSource {
  readonly core: Core;
  readonly ambient: ReceiverAmbient;
  readonly #attempt: Attempt;
  readonly #within: StorageTransaction | undefined;
  #tracker: Tracker | undefined;
  #opening: Promise<ReceiverTransaction> | undefined;
  #held: ReceiverTransaction | undefined;
  #isOpening = false;
  #isShared = false;
  #acknowledging: Promise<void> | undefined;
  /** The driver's handle of the transaction passed to `acknowledge`. */
  #acknowledgedIn: unknown;
  #abort: AbortController | undefined;
  #returned = false;
  #unreachable = false;

  constructor(core: Core, attempt: Attempt, within: StorageTransaction | undefined) {
    this.core = core;
    this.#attempt = attempt;
    this.#within = within;
    this.ambient = new ReceiverAmbient(core, attempt.delivery, within !== undefined);
  }

  /** The event as it was stored, for a publisher. */
  get event(): EventRecord {
    return this.#attempt.delivery.event;
  }
  get eventId(): string {
    return this.#attempt.delivery.event.id;
  }
  get eventName(): string {
    return this.#attempt.delivery.event.name;
  }
  get version(): number {
    return this.#attempt.delivery.event.version;
  }
  get deliveryId(): string {
    return this.#attempt.delivery.fence.id;
  }
  get receiverKey(): string {
    return this.#attempt.delivery.receiverKey;
  }
  get target(): string {
    return this.#attempt.delivery.target;
  }
  get attempt(): number {
    return this.#attempt.number;
  }
  get maxAttempts(): number {
    return this.#attempt.delivery.maxAttempts;
  }
  get dueAt(): Date {
    const { dueAt, owedSince } = this.#attempt.delivery;
    return dateOf(dueAt ?? owedSince);
  }
  get occurredAt(): Date {
    return dateOf(this.#attempt.delivery.event.occurredAt);
  }
  get key(): string | undefined {
    return this.#attempt.delivery.event.key ?? undefined;
  }
  get actor(): string | undefined {
    return this.#attempt.delivery.event.actor ?? undefined;
  }
  get scope(): Readonly<Record<string, unknown>> {
    const { scope } = this.#attempt.delivery.event;
    return scope === null ? {} : JSON.parse(scope);
  }
  get correlationId(): string | undefined {
    return this.#attempt.delivery.event.correlationId ?? undefined;
  }
  get causationId(): string | undefined {
    return this.#attempt.delivery.event.causationId ?? undefined;
  }
  get trace(): Readonly<Record<string, string>> {
    const { trace } = this.#attempt.delivery.event;
    return trace === null ? {} : JSON.parse(trace);
  }
  get log(): Logger {
    return log.with({
      receiver: this.receiverKey,
      delivery: this.deliveryId,
      eventId: this.eventId,
      attempt: this.attempt,
    });
  }

  /** Created lazily, because most receivers never read it. */
  get signal(): AbortSignal {
    this.#abort ??= new AbortController();
    if (this.#attempt.interruption) this.#abort.abort(this.#attempt.interruption.reason);
    return this.#abort.signal;
  }

  get cause(): Cause {
    return this.ambient.cause;
  }

  get [inside](): FiringSource {
    return this;
  }

  transaction(): Promise<Tx> {
    return this.#track(async () => (await this.#open()).scope);
  }

  fireIn<R>(work: (scope: TxScope) => Promise<R>, callsBack?: boolean): Promise<R> {
    return this.#track(async () => {
      // Avoid awaiting an open transaction: a savepoint may follow immediately, and must see this fire to wait for it.
      const held = this.#returned ? undefined : this.#held;
      const { scope } = held ?? await this.#open();
      return await scope.fireIn(work, callsBack);
    });
  }

  acknowledge(client: unknown): Promise<void> {
    if (this.#returned) return Promise.reject(this.#tooLate());
    if (this.#opening) {
      return Promise.reject(
        new TypeError(
          `Cannot acknowledge delivery ${this.deliveryId} in another transaction: ctx.transaction() carries it already`,
        ),
      );
    }
    // Not cached: the caller may have rolled back and be retrying its transaction.
    return this.#track(() => this.#acknowledging = this.#acknowledge(client));
  }

  /** Aborts `ctx.signal`. */
  abort(reason: unknown): void {
    this.#abort?.abort(reason);
  }

  /** Whether the delivery has a transaction, whose row lock then protects the claim. */
  get hasTransaction(): boolean {
    return this.#opening !== undefined || this.#acknowledging !== undefined;
  }

  /** Whether the receiver has acknowledged in a transaction of its own. */
  get acknowledgedElsewhere(): boolean {
    return this.#acknowledging !== undefined;
  }

  /** Whether opening the transaction failed because the database was unreachable. */
  get unreachable(): boolean {
    return this.#unreachable;
  }

  /** Whether the transaction is still being opened. */
  get isOpening(): boolean {
    return this.#attempt.batch?.isOpening ?? this.#isOpening;
  }

  /** Whether an operation started through this context is pending or has failed. */
  get busy(): boolean {
    return this.#tracker?.open ?? false;
  }

  /** Whether the context needs `close` rather than `end`. */
  get used(): boolean {
    return this.#opening !== undefined || this.#acknowledging !== undefined || this.busy;
  }

  /** Adopts the transaction of another batch member, which remains responsible for abandoning it. */
  share(opening: Promise<ReceiverTransaction>): void {
    this.#opening = opening;
    this.#isShared = true;
  }

  /** Closes a context that was not used. */
  end(): void {
    this.#returned = true;
  }

  /**
   * Rejects further use and waits for pending operations.
   *
   * @returns the receiver's transaction, if any
   * @throws the error of a `transaction()` or `fire()` call that was not awaited
   */
  async close(): Promise<ReceiverTransaction | undefined> {
    this.#returned = true;
    await this.#tracker?.finish();
    return await this.#opening?.catch(() => undefined);
  }

  /** Like `close`, but ignores errors of pending operations. */
  async closeAfterFailure(): Promise<ReceiverTransaction | undefined> {
    this.#returned = true;
    await this.#tracker?.quiet();
    return await this.#opening?.catch(() => undefined);
  }

  /** Abandons an open or opening transaction without waiting, because an interrupted handler may still be using it. */
  abandon(): void {
    this.#returned = true;
    if (this.#isShared) return;
    void this.#opening?.then(async (held) => {
      void held.scope.fail();
      await held.acknowledgement.abandon();
      this.ambient.transaction.open = false;
    }).catch(() => {});
  }

  #track<R>(work: () => Promise<R>): Promise<R> {
    return (this.#tracker ??= new Tracker()).track(work);
  }

  #open(): Promise<ReceiverTransaction> {
    if (this.#returned) return Promise.reject(this.#tooLate());
    if (this.#attempt.batch?.isForming) return Promise.reject(this.#tooEarly());
    this.#opening ??= this.#begin();
    return this.#opening;
  }

  async #begin(): Promise<ReceiverTransaction> {
    if (!this.#within) rejectSelfDeadlock(this.core, "open the receiver's transaction");
    const { timeoutMs, batch } = this.#attempt;
    const limits = { timeoutMs: timeoutMs ?? UNLIMITED_MS };
    this.#isOpening = true;
    const held = await (batch?.openTransaction(this, limits, this.#within) ?? this.#hold(limits))
      .catch((error) => {
        this.#unreachable = error instanceof DatabaseUnreachable;
        throw error;
      })
      .finally(() => this.#isOpening = false);
    if (held === null) throw this.#attempt.interruption?.reason ?? this.#lost();
    this.ambient.transaction.open = true;
    return this.#held = held;
  }

  async #hold({ timeoutMs }: AcknowledgementLimits): Promise<ReceiverTransaction | null> {
    const { receiver, delivery: { fence } } = this.#attempt;
    // Ordered receivers cannot write the success first: within the transaction it would unblock the key's next row.
    const writesSuccessFirst = !receiver?.policy.ordered &&
      !deliveryStateOf(this.core).longTransactions.has(this.receiverKey);
    const limits = { timeoutMs, ...writesSuccessFirst && { success: successSettlement(this.core.settings) } };
    const acknowledge = () => this.core.storage.acknowledge(fence, limits, this.#within);
    return await openTransaction([this.#attempt], this.#within, acknowledge);
  }

  async #acknowledge(client: unknown): Promise<void> {
    const settlement = { fence: this.#attempt.delivery.fence, settlement: successSettlement(this.core.settings) };
    const source = (client as { [inside]?: unknown } | null | undefined)?.[inside];
    const scope = source instanceof TxScope ? source : TxScope.join(this.core, client);
    const answer = await this.core.storage.settleWithin(scope.storageTx, settlement);
    // Without `keepSettled`, an earlier acknowledgement in this transaction has deleted the row.
    const isOurs = answer === "gone" && this.#acknowledgedIn === scope.storageTx.client;
    if (answer === "applied") this.#acknowledgedIn = scope.storageTx.client;
    if (answer === "applied" || answer === "already" || isOurs) return;
    const reason = this.#lost();
    // Force a rollback even if the receiver catches the error; otherwise the row's new owner would repeat the work.
    await scope.doom(reason);
    throw reason;
  }

  #lost(): LeaseLost {
    const reason = new LeaseLost(this.receiverKey, this.deliveryId);
    this.#attempt.interrupt({ kind: "lost", reason });
    return reason;
  }

  #tooEarly(): TypeError {
    return new TypeError(
      `Cannot open the transaction of a batch for delivery ${this.deliveryId}: its receiver opens it for all`,
    );
  }

  #tooLate(): TypeError {
    return new TypeError(`Cannot use the context of receiver "${this.receiverKey}": the receiver has returned`);
  }
}

/**
 * A receiver's async context and transaction state, in one object to save an allocation per delivery. Holds only
 * identifiers, because any timer or promise that the receiver leaves behind retains it.
 */
class ReceiverAmbient implements Ambient, AmbientTransaction {
  readonly of: Core["storage"];
  open: boolean;
  readonly outer: AmbientTransaction | undefined;
  readonly #eventId: string;
  readonly #correlationId: string | null;
  readonly #receiverKey: string;

  constructor(core: Core, { event, receiverKey }: ClaimedDelivery, open: boolean) {
    this.of = core.storage;
    this.open = open;
    this.outer = ambient()?.transaction;
    this.#eventId = event.id;
    this.#correlationId = event.correlationId;
    this.#receiverKey = receiverKey;
  }

  get cause(): Cause {
    const eventId = this.#eventId;
    return { eventId, correlationId: this.#correlationId ?? eventId, receiverKey: this.#receiverKey, durable: true };
  }

  /** Receivers do not inherit the relay's scope; they read actor and scope from the event. */
  get scope(): ScopeValues {
    return NO_SCOPE;
  }

  get transaction(): this {
    return this;
  }
}
