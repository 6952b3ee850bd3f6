import { contextLogger, type Logger } from "../../util/log.ts";
import { type Core, inside } from "../../core.ts";
import type { Tx } from "../../declaration/context.ts";
import { LeaseLost } from "../../errors.ts";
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
import { defineUnloggedFields, loggedFields } from "../../util/unlogged_fields.ts";
import type { ClaimedDelivery, EventRecord } from "../../storage/contract/records.ts";
import type { IntakeDelivery } from "../../storage/contract/intake.ts";
import type { Attempt, AttemptContext, AttemptTransaction } from "../attempt/attempt.ts";
import { successSettlement } from "../../retry/decide_settlement.ts";
import { rejectTransactionCallback } from "../../retry/handler_mistakes.ts";
import { ReceiverTransaction, type ReceiverTransactionOptions } from "./receiver_transaction.ts";
import { followAcknowledgement } from "../attempt/blocked_acknowledgements.ts";

const log = contextLogger(["receiver"]);

/**
 * The `ctx` that a durable receiver's handler gets; `DeliveryContext` documents its public members. It exposes the
 * delivery's fields, and offers two ways to commit work together with the delivery's success: `transaction` opens a
 * transaction on first use, and `acknowledge` writes the success into one that the application owns.
 *
 * Both are tracked, so that the commit can wait for calls that the handler did not await. Once the attempt has an
 * outcome, further calls are rejected.
 */
export class DurableContext implements AttemptContext, FiringSource {
  // Fields, so that `{ ...ctx }` copies them. Objects stay getters on the prototype: they are costly to build or unsafe
  // to log, and each getter that is defined on the instance, as for `key` and `actor`, slows every delivery.
  readonly outboxName: string | undefined;
  readonly eventId: string;
  readonly eventName: string;
  readonly version: number;
  readonly deliveryId: string;
  readonly receiverKey: string;
  readonly target: string;
  readonly attempt: number;
  readonly maxAttempts: number;
  declare readonly key: string | undefined;
  declare readonly actor: string | undefined;
  readonly correlationId: string | undefined;
  readonly causationId: string | undefined;
  readonly #core: Core;
  readonly #ambient: ReceiverAmbient;
  readonly #attempt: Attempt;
  readonly #options: ReceiverTransactionOptions;
  #tracker: Tracker | undefined;
  #hasAcknowledged = false;
  /** The driver's handle of the transaction passed to `acknowledge`. */
  #acknowledgedIn: unknown;
  #abort: AbortController | undefined;

  constructor(core: Core, attempt: Attempt, options: ReceiverTransactionOptions) {
    this.#core = core;
    this.#attempt = attempt;
    this.#options = options;
    this.#ambient = new ReceiverAmbient(core, attempt.delivery, options.within !== undefined);
    const { delivery } = attempt;
    const { event } = delivery;
    this.outboxName = core.name;
    this.eventId = event.id;
    this.eventName = event.name;
    this.version = event.version;
    this.deliveryId = delivery.fence.id;
    this.receiverKey = delivery.receiverKey;
    this.target = delivery.target;
    this.attempt = attempt.number;
    this.maxAttempts = delivery.maxAttempts;
    defineUnloggedFields(this, { key: event.key ?? undefined, actor: event.actor ?? undefined });
    this.correlationId = event.correlationId ?? undefined;
    this.causationId = event.causationId ?? undefined;
    // Handlers may destructure these. Assigning is cheaper than `bindMethods`, and this runs for every delivery.
    this.transaction = this.transaction.bind(this);
    this.acknowledge = this.acknowledge.bind(this);
  }

  get core(): Core {
    return this.#core;
  }
  get ambient(): ReceiverAmbient {
    return this.#ambient;
  }
  /** The event as it was stored, for a publisher. */
  get event(): EventRecord {
    return this.#attempt.delivery.event;
  }
  /** For the SQL intake and the router; see {@linkcode IntakeDelivery}. */
  get predecessorId(): string | undefined {
    return (this.#attempt.delivery as IntakeDelivery).predecessorId;
  }
  get dueAt(): Date {
    const { dueAt, owedSince } = this.#attempt.delivery;
    return dateOf(dueAt ?? owedSince);
  }
  get occurredAt(): Date {
    return dateOf(this.#attempt.delivery.event.occurredAt);
  }
  get scope(): Readonly<Record<string, unknown>> {
    const { scope } = this.#attempt.delivery.event;
    return scope === null ? {} : JSON.parse(scope);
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

  /** How `fire(ctx, ...)` reaches this object's internals. */
  get [inside](): FiringSource {
    return this;
  }

  transaction(...args: unknown[]): Promise<Tx> {
    rejectTransactionCallback(args, this.receiverKey);
    return this.#track(async () => await this.#transaction().opened);
  }

  /** Runs the work of `fire(ctx, ...)` in the receiver's transaction, and opens that first if needed. */
  fireIn<R>(work: (scope: TxScope) => Promise<R>, callsBack?: boolean): Promise<R> {
    return this.#track(async () => {
      const transaction = this.#transaction();
      // Avoid awaiting an open transaction: a savepoint may follow immediately, and must see this fire to wait for it.
      const scope = transaction.scope ?? await transaction.opened;
      return await scope.fireIn(work, callsBack);
    });
  }

  acknowledge(client: unknown): Promise<void> {
    if (this.#attempt.outcome) return Promise.reject(this.#tooLate());
    if (this.#attempt.transaction) {
      return Promise.reject(
        new TypeError(
          `Cannot acknowledge delivery ${this.deliveryId} in another transaction: ctx.transaction() carries it already`,
        ),
      );
    }
    this.#hasAcknowledged = true;
    // Not cached: the caller may have rolled back and be retrying its transaction.
    return this.#track(() => this.#acknowledge(client));
  }

  toJSON(): object {
    return loggedFields(this);
  }

  /** Aborts `ctx.signal`. */
  abort(reason: unknown): void {
    this.#abort?.abort(reason);
  }

  /** Whether the receiver has acknowledged in a transaction of its own. */
  get acknowledgedElsewhere(): boolean {
    return this.#hasAcknowledged;
  }

  /** Whether an operation started through this context is pending or has failed. */
  get isBusy(): boolean {
    return this.#tracker?.open ?? false;
  }

  /**
   * Waits for pending operations.
   *
   * @throws the error of one that was not awaited
   */
  async finish(): Promise<void> {
    await this.#tracker?.finish();
  }

  #track<R>(work: () => Promise<R>): Promise<R> {
    return (this.#tracker ??= new Tracker()).track(work);
  }

  /** Starts to open the transaction on the first call, for all members if the attempt is in a batch. */
  #transaction(): AttemptTransaction {
    const { outcome, batch, transaction } = this.#attempt;
    if (outcome) throw this.#tooLate();
    if (transaction) return transaction;
    if (batch?.isForming) throw this.#tooEarly();
    if (!this.#options.within) rejectSelfDeadlock(this.core.storage, "open the receiver's transaction");
    const opening = new ReceiverTransaction(this.core, batch?.running ?? [this.#attempt], this.#options);
    for (const attempt of opening.attempts) attempt.transaction = opening;
    return opening;
  }

  async #acknowledge(client: unknown): Promise<void> {
    const settlement = { fence: this.#attempt.delivery.fence, settlement: successSettlement(this.core.settings) };
    const source = (client as { [inside]?: unknown } | null | undefined)?.[inside];
    const scope = source instanceof TxScope ? source : TxScope.join(this.core, client);
    const answer = await followAcknowledgement(
      this.#attempt,
      this.core.storage.settleWithin(scope.storageTx, settlement),
    );
    // Without `keepSettled`, an earlier acknowledgement in this transaction has deleted the row.
    const isOurs = answer === "gone" && this.#acknowledgedIn === scope.storageTx.client;
    if (answer === "applied") this.#acknowledgedIn = scope.storageTx.client;
    // If the attempt was interrupted while this write waited, the outcome that is already recorded may be its failure.
    const isRepeated = answer === "already" && !this.#attempt.interruption;
    if (answer === "applied" || isRepeated || isOurs) return;
    const reason = new LeaseLost(this.receiverKey, this.deliveryId);
    this.#attempt.interrupt({ kind: "lost", reason });
    // Force a rollback even if the receiver catches the error; otherwise the row's new owner would repeat the work.
    await scope.markRollbackOnly(reason);
    throw reason;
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
  deliveryIds: readonly string[];
  readonly outer: AmbientTransaction | undefined;
  readonly #eventId: string;
  readonly #correlationId: string | null;
  readonly #receiverKey: string;

  constructor(core: Pick<Core, "storage">, { fence, event, receiverKey }: ClaimedDelivery, open: boolean) {
    this.of = core.storage;
    this.open = open;
    this.deliveryIds = [fence.id];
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
