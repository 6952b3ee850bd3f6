import { contextLogger, type Logger } from "../util/log.ts";
import { type Core, inside } from "../core.ts";
import type { DeliveryContext, Tx } from "../declaration/context.ts";
import type { Receiver } from "../declaration/receiver.ts";
import { NoLongerNeeded } from "../errors.ts";
import { isolate } from "../util/async_context.ts";
import { dateOf } from "../util/instant.ts";
import type { NewEvent } from "../storage/contract/records.ts";
import { type Ambient, ambient, ambientTransaction, type Cause, NO_SCOPE, runWithAmbient } from "./ambient.ts";
import { isThrown } from "../retry/control_errors.ts";
import { rejectTransactionCallback } from "../retry/handler_mistakes.ts";
import { checkReturned } from "../retry/returned_value.ts";
import { ownTransaction } from "./own_transaction.ts";
import type { FiringSource, TxScope } from "./transaction.ts";
import { explainFrozenPayload } from "../retry/frozen_payload.ts";
import { bindMethods } from "../util/bind_methods.ts";
import { defineUnloggedFields, loggedFields } from "../util/unlogged_fields.ts";

/** The context for inline and on-commit receivers, which have no delivery row. */
export class InlineContext implements DeliveryContext {
  readonly deliveryId = "";
  readonly target = "";
  readonly attempt = 1;
  readonly maxAttempts = 1;
  readonly occurredAt: Date;
  readonly dueAt: Date;
  readonly receiverKey: string;
  readonly outboxName: string | undefined;
  readonly eventId: string;
  readonly eventName: string;
  readonly version: number;
  declare readonly key: string | undefined;
  declare readonly actor: string | undefined;
  readonly correlationId: string | undefined;
  readonly causationId: string | undefined;
  readonly #core: Core;
  readonly #event: NewEvent;
  readonly #scope: TxScope | undefined;
  #signal: AbortSignal | undefined;

  constructor(core: Core, event: NewEvent, receiverKey: string, scope: TxScope | undefined) {
    this.#core = core;
    this.#event = event;
    this.#scope = scope;
    this.outboxName = core.name;
    this.eventId = event.id;
    this.eventName = event.name;
    this.version = event.version;
    defineUnloggedFields(this, { key: event.key ?? undefined, actor: event.actor ?? undefined });
    this.correlationId = event.correlationId ?? undefined;
    this.causationId = event.causationId ?? undefined;
    this.receiverKey = receiverKey;
    const occurredAt = event.occurredAt ?? core.clock.now();
    this.occurredAt = occurredAt === undefined ? new Date() : dateOf(occurredAt);
    this.dueAt = this.occurredAt;
    bindMethods(this, "transaction", "acknowledge");
  }

  /** Never aborts. Created lazily, because an AbortController is expensive relative to a fire. */
  get signal(): AbortSignal {
    return this.#signal ??= new AbortController().signal;
  }

  get scope(): Readonly<Record<string, unknown>> {
    return this.#event.scope === null ? {} : JSON.parse(this.#event.scope);
  }

  get trace(): Readonly<Record<string, string>> {
    return this.#event.trace === null ? {} : JSON.parse(this.#event.trace);
  }

  get log(): Logger {
    return contextLogger(["receiver"]).with({ receiver: this.receiverKey, eventId: this.eventId });
  }

  /** Runs the receiver with this event as the cause of any event it fires. */
  async run(receiver: Receiver, payload: unknown): Promise<void> {
    const context: Ambient = {
      cause: this.#cause(),
      scope: ambient()?.scope ?? NO_SCOPE,
      transaction: this.#scope ? ambientTransaction(this.#core, true) : ambient()?.transaction,
    };
    try {
      const returned = await isolate(() => runWithAmbient(context, () => receiver.handler(payload as never, this)));
      // There is no delivery to cancel, so returning that error is as good as returning nothing.
      if (returned === undefined || isThrown(returned, NoLongerNeeded)) return;
      await checkReturned(returned, `receiver "${this.receiverKey}"`);
    } catch (error) {
      if (!(error instanceof NoLongerNeeded)) throw explainFrozenPayload(error, payload);
      if (!this.#scope) return;
      // If a durable receiver fired this event, a rethrown `NoLongerNeeded` would reach it and cancel its delivery.
      throw new TypeError(
        `Cannot cancel inline receiver "${this.receiverKey}": it has no delivery. Return instead of throwing NoLongerNeeded`,
        { cause: error },
      );
    }
  }

  transaction(...args: unknown[]): Promise<Tx> {
    rejectTransactionCallback(args, this.receiverKey);
    if (this.#scope) return Promise.resolve(this.#scope);
    return Promise.reject(
      new TypeError(
        `Cannot open the transaction of receiver "${this.receiverKey}": an on-commit receiver has no delivery to acknowledge`,
      ),
    );
  }

  acknowledge(): Promise<void> {
    return Promise.reject(
      new TypeError(`Cannot acknowledge for receiver "${this.receiverKey}": only a durable receiver has a delivery`),
    );
  }

  toJSON(): object {
    return loggedFields(this);
  }

  get [inside](): FiringSource {
    const scope = this.#scope;
    return {
      core: this.#core,
      outside: scope === undefined,
      cause: this.#cause(),
      fireIn: (work, callsBack) => scope ? scope.fireIn(work, callsBack) : ownTransaction(this.#core, work),
    };
  }

  #cause(): Cause {
    return {
      eventId: this.#event.id,
      correlationId: this.#event.correlationId ?? this.#event.id,
      receiverKey: this.receiverKey,
      durable: false,
      trace: this.#event.trace === null ? undefined : this.trace,
    };
  }
}
