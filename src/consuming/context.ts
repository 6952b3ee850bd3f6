import { type Core, inside } from "../core.ts";
import type { DeliveryLog, Tx } from "../declaration/context.ts";
import { type Ambient, ambient, type Cause, NO_SCOPE } from "../firing/ambient.ts";
import type { FiringSource, TxScope } from "../firing/transaction.ts";
import { logger } from "../util/log.ts";
import { type Envelope, inexactHeader } from "../messaging/decode_envelope.ts";
import { PermanentFailure } from "../retry/control_errors.ts";
import { bindMethods } from "../util/bind_methods.ts";
import { defineUnloggedFields, loggedFields } from "../util/unlogged_fields.ts";

const log = logger(["consumer"]);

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
  /** When the event occurred. A time without an offset is UTC; a missing or ambiguous one is undefined. */
  readonly occurredAt: Date | undefined;
  /** The id shared by a chain of related events. */
  readonly correlationId: string | undefined;
  /** The event that caused it. */
  readonly causationId: string | undefined;
  /** The trace that the event was fired in: `traceparent`, `tracestate`; empty without one. */
  readonly trace: Readonly<Record<string, string>>;
  /** Message headers, with lower-case names. */
  readonly headers: Readonly<Record<string, string>>;
  /** Number of this attempt, from 1. */
  readonly attempt: number;
}

/**
 * A handler's message metadata and transaction. Writes through `client` commit atomically with the inbox record. If the
 * consumer has an outbox, `fire(ctx, ...)` fires in the same transaction.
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
   * @throws {TypeError} with `site: "outside"`, which has no transaction
   */
  readonly client: Client;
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
  readonly #scope: TxScope | null;
  #abort: AbortController | undefined;
  #aborted: { readonly reason: unknown } | undefined;

  /** `scope` is null for a handler with `site: "outside"`. */
  constructor(consumer: ContextOwner, received: MessageAttempt, scope: TxScope | null) {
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
    bindMethods(this, "savepoint");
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
    return this.#tx("use ctx.client").client;
  }

  savepoint<R>(work: (tx: Tx) => Promise<R> | R): Promise<R> {
    return this.#tx("set a savepoint").savepoint(work);
  }

  get core(): FiringSource["core"] {
    return this.#consumer.core!;
  }

  get cause(): Cause {
    const { messageId, correlationId = messageId, trace } = this.#received.envelope;
    return { eventId: messageId, correlationId, receiverKey: this.consumer, durable: true, trace };
  }

  /** Attributes fired events to this message, ignoring the cause and scope of the code that runs the consumer. */
  get ambient(): Ambient {
    return { cause: this.cause, scope: NO_SCOPE, transaction: ambient()?.transaction };
  }

  get [inside](): FiringSource {
    return this;
  }

  // Not async: TxScope.track must track the same promise that the caller receives.
  fireIn<R>(work: (scope: TxScope) => Promise<R>, callsBack?: boolean): Promise<R> {
    if (this.#consumer.core === undefined) {
      const made =
        `consumer "${this.consumer}" was made with a storage; make it with the outbox that declares the event`;
      return Promise.reject(new TypeError(`Cannot fire: ${made}`));
    }
    try {
      return this.#tx("fire").fireIn(work, callsBack);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  toJSON(): object {
    return loggedFields(this);
  }

  /** Aborts `signal`. */
  abort(reason: unknown): void {
    this.#aborted ??= { reason };
    this.#abort?.abort(reason);
  }

  #tx(what: string): TxScope {
    if (this.#scope !== null) return this.#scope;
    throw new TypeError(
      `Cannot ${what} in consumer "${this.consumer}": its site is "outside", so no transaction surrounds its work`,
    );
  }
}

function rejectInexactKey(): never {
  throw new PermanentFailure(inexactHeader().message);
}
