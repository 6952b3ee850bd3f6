import { type Core, inside } from "../core.ts";
import type { DeliveryLog, Tx } from "../declaration/context.ts";
import { type Ambient, ambient, type AmbientTransaction, type Cause, NO_SCOPE } from "../firing/ambient.ts";
import { type FiringSource, TxScope } from "../firing/transaction.ts";
import { contextLogger } from "../util/log.ts";
import { type Envelope, inexactHeader } from "../messaging/decode_envelope.ts";
import { PermanentFailure } from "../retry/control_errors.ts";
import { rejectTransactionCallback } from "../retry/handler_mistakes.ts";
import { bindMethods } from "../util/bind_methods.ts";
import { defineUnloggedFields, loggedFields } from "../util/unlogged_fields.ts";

const log = contextLogger(["consumer"]);

/** A message's metadata. */
export interface ConsumedMessage {
  /** The id used for deduplication: the id of the published event, shortened if it exceeds 255 characters. */
  readonly messageId: string;
  /** The topic it arrived on. */
  readonly topic: string;
  /** The version under which it was published. */
  readonly version: number;
  /** The aggregate id used for ordering and partitioning, if any. */
  readonly key: string | undefined;
  /** When the event occurred. A time without an offset is UTC; a missing or unreadable one is undefined. */
  readonly occurredAt: Date | undefined;
  /** The id shared by a chain of related events. */
  readonly correlationId: string | undefined;
  /** The event that caused it. */
  readonly causationId: string | undefined;
  /** The trace that the event was fired in: `traceparent`, `tracestate`; empty without one. */
  readonly trace: Readonly<Record<string, string>>;
  /** Message headers, with lower-case names. List the custom ones that you read in `keepHeaders`, or a retry may throw. */
  readonly headers: Readonly<Record<string, string>>;
  /** Number of this attempt, from 1. */
  readonly attempt: number;
}

/**
 * A handler's message metadata and transaction. Writes through `client` commit atomically with the inbox record. If the
 * consumer has an outbox, `fire(ctx, ...)` and `cancelDeliveries(ctx, ...)` work in the same transaction.
 *
 * A copy such as `{ ...ctx }` has the strings and numbers. Use the original for `fire`, and for all other members.
 * JSON and console output of the original leave out `key`; those of a copy do not.
 */
export interface ConsumerContext<Client = unknown> extends ConsumedMessage, Tx<Client> {
  /** The consumer's name. */
  readonly consumer: string;
  /** The `name` of the consumer's outbox, if it has one. */
  readonly outboxName?: string | undefined;
  /** The maximum number of attempts for this message. */
  readonly maxAttempts: number;
  /**
   * Aborts on timeout, when the shutdown grace period ends or, with `site: "outside"`, when the claim is lost. The
   * reason's message identifies the cause.
   */
  readonly signal: AbortSignal;
  /** A logger that names consumer and message on each line. */
  readonly log: DeliveryLog;
  /**
   * The driver's transaction handle.
   *
   * @throws {TypeError} with `site: "outside"`, whose handlers get it from `transaction()`
   */
  readonly client: Client;
  /**
   * Returns the transaction whose writes commit if and only if the message is recorded as processed. With
   * `site: "outside"`, the first call opens it.
   *
   * @throws {TypeError} if given a callback, or after the handler has ended
   */
  transaction(): Promise<Tx<Client>>;
}

/** A transaction that opens on first use, for a handler with `site: "outside"`. */
export interface LazyTransaction {
  readonly ambient: AmbientTransaction;
  /** Runs `work` in it. If the caller does not await the result, a failure fails the attempt. */
  use<R>(work: (scope: TxScope) => Promise<R>): Promise<R>;
  /** Waits for the work that the handler has started. */
  quiet(): Promise<void>;
  /** Stops waiting for the work of a handler that may never finish. */
  abandon(): void;
}

/** One attempt to process a message. */
export interface MessageAttempt {
  readonly envelope: Envelope;
  readonly headers: Readonly<Record<string, string>>;
  /** Number of this attempt, from 1. */
  readonly attempt: number;
  readonly maxAttempts: number;
}

/** The parts of a consumer that its contexts need. */
interface ContextOwner {
  readonly name: string;
  readonly core: Core | undefined;
}

/** The context passed to handlers and to `current`. */
export class HandlerContext implements ConsumerContext, FiringSource {
  // Fields, so that `{ ...ctx }` copies them. Headers may hold credentials, so they stay a getter, which loggers skip.
  readonly consumer: string;
  readonly outboxName: string | undefined;
  readonly messageId: string;
  readonly topic: string;
  readonly version: number;
  declare readonly key: string | undefined;
  readonly occurredAt: Date | undefined;
  readonly correlationId: string | undefined;
  readonly causationId: string | undefined;
  readonly attempt: number;
  readonly maxAttempts: number;
  readonly #consumer: ContextOwner;
  readonly #received: MessageAttempt;
  readonly #scope: TxScope | LazyTransaction;
  #abort: AbortController | undefined;
  #aborted: { readonly reason: unknown } | undefined;

  constructor(consumer: ContextOwner, received: MessageAttempt, scope: TxScope | LazyTransaction) {
    this.#consumer = consumer;
    this.#received = received;
    this.#scope = scope;
    const { envelope } = received;
    this.consumer = consumer.name;
    this.outboxName = consumer.core?.name;
    this.messageId = envelope.messageId;
    this.topic = envelope.topic;
    this.version = envelope.version;
    defineUnloggedFields(this, { key: envelope.key ?? undefined });
    this.occurredAt = envelope.occurredAt;
    this.correlationId = envelope.correlationId;
    this.causationId = envelope.causationId;
    this.attempt = received.attempt;
    this.maxAttempts = received.maxAttempts;
    // Not enumerable, so that only a handler that reads the key fails, and not one that logs its context.
    if (envelope.isKeyInexact) Object.defineProperty(this, "key", { get: rejectInexactKey, enumerable: false });
    bindMethods(this, "savepoint", "transaction");
  }

  get trace(): Readonly<Record<string, string>> {
    return this.#received.envelope.trace;
  }
  get headers(): Readonly<Record<string, string>> {
    return this.#received.headers;
  }
  /** Created lazily, because most handlers never read it. */
  get signal(): AbortSignal {
    this.#abort ??= new AbortController();
    if (this.#aborted) this.#abort.abort(this.#aborted.reason);
    return this.#abort.signal;
  }
  get log(): DeliveryLog {
    return log.with({ consumer: this.consumer, messageId: this.messageId, attempt: this.attempt });
  }

  get client(): unknown {
    if (this.#scope instanceof TxScope) return this.#scope.client;
    throw new TypeError(
      `Cannot use ctx.client in consumer "${this.consumer}": its site is "outside", so no transaction surrounds its ` +
        "work. Write const { client } = await ctx.transaction()",
    );
  }

  transaction(...args: unknown[]): Promise<Tx> {
    rejectTransactionCallback(args, this.consumer, "consumer");
    return this.#use((scope) => Promise.resolve(scope));
  }

  savepoint<R>(work: (tx: Tx) => Promise<R> | R): Promise<R> {
    return this.#use((scope) => scope.savepoint(work));
  }

  /** @throws {TypeError} if the consumer has no outbox */
  get core(): FiringSource["core"] {
    if (this.#consumer.core !== undefined) return this.#consumer.core;
    throw new TypeError(
      `Cannot use an outbox through the context of consumer "${this.consumer}": it was made with a storage; ` +
        "list it in the consumers of createOutbox instead",
    );
  }

  get openScope(): TxScope | undefined {
    return this.#scope instanceof TxScope ? this.#scope : undefined;
  }

  get cause(): Cause {
    const { messageId, correlationId = messageId, trace } = this.#received.envelope;
    return { eventId: messageId, correlationId, receiverKey: this.consumer, durable: true, trace };
  }

  /** Attributes fired events to this message, ignoring the cause and scope of the code that runs the consumer. */
  get ambient(): Ambient {
    const transaction = this.#scope instanceof TxScope ? ambient()?.transaction : this.#scope.ambient;
    return { cause: this.cause, scope: NO_SCOPE, transaction };
  }

  get [inside](): FiringSource {
    return this;
  }

  // Not async: TxScope.track must track the same promise that the caller receives.
  fireIn<R>(work: (scope: TxScope) => Promise<R>, callsBack?: boolean): Promise<R> {
    return this.#use((scope) => scope.fireIn(work, callsBack));
  }

  toJSON(): object {
    return loggedFields(this);
  }

  /** Aborts `signal`. */
  abort(reason: unknown): void {
    this.#aborted ??= { reason };
    this.#abort?.abort(reason);
  }

  #use<R>(work: (scope: TxScope) => Promise<R>): Promise<R> {
    return this.#scope instanceof TxScope ? work(this.#scope) : this.#scope.use(work);
  }
}

function rejectInexactKey(): never {
  throw new PermanentFailure(inexactHeader().message);
}
