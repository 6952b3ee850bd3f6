import { shareErrorClasses } from "./util/copies.ts";
import { owedCommand } from "./util/command_line.ts";

/** A validation issue in the Standard Schema format. */
export interface SchemaIssue {
  /** The validator's message. It may quote the value, so the library never logs it. */
  readonly message: string;
  /** The path to the invalid value. */
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** Thrown by `fire` when a payload cannot be stored, before anything is written. Its message never holds the value. */
export class PayloadRefused extends TypeError {
  /** The class, for code that cannot use `instanceof`. */
  override readonly name = "PayloadRefused";
  /** The event's name. */
  readonly eventName: string;
  /** Where in the payload, such as `items[2].price`; empty for the payload itself. */
  readonly path: string;
  /**
   * The schema's validation issues, or empty if no schema ran. Not enumerable, so that loggers omit it: validators may
   * quote the payload.
   */
  declare readonly issues: readonly SchemaIssue[];

  /** Built by the library. */
  constructor(eventName: string, path: string, reason: string, issues: readonly SchemaIssue[] = []) {
    super(`Cannot fire "${eventName}": the payload${path === "" ? "" : ` at ${path}`} ${reason}`);
    this.eventName = eventName;
    this.path = path;
    Object.defineProperty(this, "issues", { value: issues });
  }
}

/** Thrown by `fire` when an event of this name was fired with the same dedupe key already. Nothing is written. */
export class DuplicateEvent extends Error {
  /** The class, for code that cannot use `instanceof`. */
  override readonly name = "DuplicateEvent";
  /** The event's name. */
  readonly eventName: string;
  /** The id of the existing event. */
  readonly existingId: string;

  /** Built by the library. */
  constructor(eventName: string, existingId: string) {
    super(`Cannot fire "${eventName}": its dedupe key was fired already, as event ${existingId}`);
    this.eventName = eventName;
    this.existingId = existingId;
  }
}

/** The reason with which `ctx.signal` aborts when this worker no longer holds the delivery. Nothing is recorded. */
export class LeaseLost extends Error {
  /** The class, for code that cannot use `instanceof`. */
  override readonly name = "LeaseLost";

  /** Built by the library. */
  constructor(receiverKey: string, deliveryId: string) {
    super(
      `Receiver "${receiverKey}" no longer holds delivery ${deliveryId}: its lease lapsed and the row was taken; ` +
        `declare a longer lease if it blocks the event loop`,
    );
  }
}

/** The reason with which `ctx.signal` aborts, and the attempt fails, when a receiver outlives its timeout. */
export class ReceiverTimeout extends Error {
  /** The class, for code that cannot use `instanceof`. */
  override readonly name = "ReceiverTimeout";

  /** Built by the library. */
  constructor(receiverKey: string, timeoutMs: number) {
    super(`Receiver "${receiverKey}" did not finish within its timeout of ${timeoutMs} ms`);
  }
}

/** Thrown when a transaction cannot commit because the work continued after a failed statement. */
export class WorkFailed extends Error {
  /** The class, for code that cannot use `instanceof`. */
  override readonly name = "WorkFailed";

  /** Built by the library; `cause` is the statement's error. */
  constructor(cause: unknown) {
    super("A statement in the transaction failed, and the work went on", { cause });
  }
}

/**
 * Thrown by `deliverTask` for a malformed or unsupported task message, or another outbox's. Retrying cannot help, so
 * the queue should reject the message. The delivery is claimed again when its lease lapses.
 */
export class TaskRefused extends TypeError {
  /** The class, for code that cannot use `instanceof`. */
  override readonly name = "TaskRefused";

  /** Built by the library. Never includes the task message. */
  constructor(found: string, advice?: string) {
    const expected = "expected what a relay enqueued, { v: 1, deliveryId, claimedBy, claimedAt } " +
      "with strings of digits for deliveryId and claimedAt";
    super(`Cannot deliver a task: ${found}; ${advice ?? expected}`);
  }
}

/** Thrown when the database lacks migrations. */
export class MigrationsMissing extends Error {
  /** The class, for code that cannot use `instanceof`. */
  override readonly name = "MigrationsMissing";
  /** The missing migrations, in order. */
  readonly missing: readonly { readonly version: number; readonly name: string }[];

  /** Built by the library. */
  constructor(
    { name, address }: { readonly name: string; readonly address: string },
    missing: readonly { readonly version: number; readonly name: string }[],
  ) {
    const list = missing.map(({ version, name }) => `${version} "${name}"`).join(", ");
    const are = missing.length === 1 ? `migration ${list} is` : `migrations ${list} are`;
    // No command can reach a database in memory, which migrates itself unless a transaction holds its connection.
    const advice = address === ":memory:"
      ? "await storage.migrate() before you open your own first transaction"
      : `run "${owedCommand("migrate")}", or call storage.migrate()`;
    super(`Cannot use the ${name} database at ${address}: ${are} missing; ${advice}`);
    this.missing = missing.map(({ version, name }) => ({ version, name }));
  }
}

/** Thrown when the database has migrations that are unknown to this release or differ from its own. */
export class MigrationsDiffer extends Error {
  /** The class, for code that cannot use `instanceof`. */
  override readonly name = "MigrationsDiffer";
  /**
   * Whether a newer release migrated the database. If so, relays of this release cannot start; running ones continue.
   */
  readonly isNewer: boolean;

  /** Built by the library. */
  constructor(message: string, isNewer = false) {
    super(message);
    this.isNewer = isNewer;
  }
}

/** Thrown when the database cannot be reached, does not respond or cannot accept work. The message names the cause. */
export class DatabaseUnreachable extends Error {
  /** The class, for code that cannot use `instanceof`. */
  override readonly name: string = "DatabaseUnreachable";
  /** The database address, without the password. */
  readonly address: string;

  /** Built by the library; `what` completes "Cannot ...", `cause` is the driver's error, and `found` is the symptom. */
  constructor(what: string, address: string, cause: unknown, found = "no connection to the database") {
    super(
      `Cannot ${what}: ${found} at ${address}; check that it runs and can be reached from here`,
      { cause },
    );
    this.address = address;
  }
}

/**
 * Thrown when the connection was lost during a commit, which may or may not have succeeded. Unlike other {@linkcode
 * DatabaseUnreachable} errors, it is safe to retry only after checking the database, or if the work is idempotent (see
 * `dedupeKey`). If the commit succeeded, a relay delivers its events. On-commit receivers did not run.
 */
export class OutcomeUnknown extends DatabaseUnreachable {
  /** The class, for code that cannot use `instanceof`. */
  override readonly name: string = "OutcomeUnknown";

  /** Built by the library; `what` completes "Cannot ... for certain", and `cause` is the driver's error. */
  constructor(what: string, address: string, cause: unknown) {
    super(what, address, cause);
    this.message =
      `Cannot ${what} for certain: the connection to the database at ${address} was lost while the commit ` +
      `was on its way, so it may have been committed or not; look for what it wrote before doing it again`;
    // Recapture the stack, which still starts with the superclass's message.
    Error.captureStackTrace?.(this, OutcomeUnknown);
  }
}

/**
 * Thrown when a broker is unreachable, disconnects or does not confirm. It does not mean that the message is invalid.
 */
export class BrokerUnavailable extends Error {
  /** The class, for code that cannot use `instanceof`. */
  override readonly name = "BrokerUnavailable";

  /** Built by the adapters; `cause` is the client's error, or only its reason if that error may hold a secret. */
  constructor(broker: string, found: string, cause?: unknown) {
    super(
      `Cannot publish to ${broker}: ${found}; check that it runs, can be reached from here and is set up for this`,
      { cause },
    );
  }
}

/**
 * Thrown when a working broker temporarily rejects one topic, for example because a queue is full. The delivery is
 * deferred without using an attempt, and the publisher suspends only that topic. It is also
 * `instanceof BrokerUnavailable`, so test for this class first.
 */
export class TopicUnavailable extends Error {
  static {
    // `extends BrokerUnavailable` would have to widen the literal type of its `name`, on which callers narrow.
    Object.setPrototypeOf(this.prototype, BrokerUnavailable.prototype);
  }

  /** The class, for code that cannot use `instanceof`. */
  override readonly name = "TopicUnavailable";

  /** Built by the adapters. `reason` is also stored on the topic's other deliveries, so it should name no message. */
  constructor(broker: string, topic: string, reason: string, cause?: unknown) {
    super(`Cannot publish to topic "${topic}" of ${broker}: ${reason}`, { cause });
  }
}

/**
 * Thrown by `outbox.joining`, or by your own statement or commit, when an inner COMMIT or ROLLBACK ended a joined
 * transaction before its owner did. Part of the work may be stored: do not retry without checking.
 */
export class TransactionEndedEarly extends Error {
  /** The class, for code that cannot use `instanceof`. */
  override readonly name = "TransactionEndedEarly";

  /** Built by the library; `cause` is the error that the work threw, if any. */
  constructor(options?: { readonly cause?: unknown }) {
    super(
      "The joined transaction was ended early by an inner COMMIT or ROLLBACK, such as an ORM's own transaction on the " +
        "same client. Its changes and events may be partly stored: check before retrying, and use a savepoint for " +
        "nested work",
      options,
    );
  }
}

/**
 * Throw from a durable receiver to end its delivery as cancelled. Its transaction rolls back, its ordering key moves
 * on, and no failure is reported. The reason is stored, masked and erased like an error's message, and is never logged.
 *
 * A consumer's handler that throws it is rolled back, and its message counts as processed. An on-commit receiver simply
 * ends. An inline receiver has no delivery to cancel, so its `fire` rejects with a `TypeError`.
 *
 * @example A reminder for an order that was paid meanwhile
 * ```ts
 * import { event, NoLongerNeeded, receiver } from "@owed/outbox";
 *
 * const OrderPlaced = event<{ orderId: number }>("orders.placed");
 * const paid = new Set<number>();
 * const remind = receiver(OrderPlaced, "orders.remind", (order) => {
 *   if (paid.has(order.orderId)) throw new NoLongerNeeded("the order is paid");
 *   console.log(`Please pay order ${order.orderId}`);
 * }, { due: { days: 1 } });
 * console.log(remind.key);
 * ```
 */
export class NoLongerNeeded extends Error {
  /** The prefix in `last_error`. */
  override readonly name: string = "NoLongerNeeded";

  /** Cancels the delivery, for a reason that operators see. */
  constructor(reason: string = "cancelled by its receiver", options?: { readonly cause?: unknown }) {
    super(reason, options);
  }
}

shareErrorClasses({
  NoLongerNeeded,
  PayloadRefused,
  DuplicateEvent,
  LeaseLost,
  ReceiverTimeout,
  WorkFailed,
  TaskRefused,
  MigrationsMissing,
  MigrationsDiffer,
  DatabaseUnreachable,
  OutcomeUnknown,
  BrokerUnavailable,
  TopicUnavailable,
  TransactionEndedEarly,
});
