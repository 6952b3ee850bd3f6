/** An open transaction. Pass it to `fire`, and run queries on its `client`. */
export interface Tx<Client = unknown> {
  /**
   * The driver's transaction handle, or the ORM's if the storage is wrapped in `withOrm`. In a receiver it is `unknown`
   * unless you declare the receiver with `withTransactionType<YourTransaction>().receiver`.
   */
  readonly client: Client;
  /**
   * Runs `work` in a savepoint. If it throws, its writes and fired events are rolled back, and those events trigger no
   * eager attempt, on-commit receiver or relay notification.
   *
   * @throws whatever the work throws
   */
  savepoint<R>(work: (tx: Tx<Client>) => Promise<R> | R): Promise<R>;
}

/**
 * A receiver's LogTape logger, with category `["owed", "receiver"]`. Declared structurally to keep LogTape out of the
 * public types. `properties` fill the message's `{placeholders}`.
 */
export interface DeliveryLog {
  /** Logs at debug level. */
  debug(message: string, properties?: Record<string, unknown>): void;
  /** Logs at info level. */
  info(message: string, properties?: Record<string, unknown>): void;
  /** Logs at warning level. */
  warn(message: string, properties?: Record<string, unknown>): void;
  /** Logs at error level. */
  error(message: string, properties?: Record<string, unknown>): void;
}

/**
 * A handler's second argument: metadata of the event and delivery, and access to the delivery's transaction.
 *
 * A copy such as `{ ...ctx }` has the strings and numbers. Use the original for `fire`, and for all other members.
 * JSON and console output of the original leave out `key` and `actor`; those of a copy do not.
 */
export interface DeliveryContext<Client = unknown> {
  /** The outbox's `name`, if it has one. */
  readonly outboxName?: string | undefined;
  /** The event's UUID v7, also used as its message id. */
  readonly eventId: string;
  /** The event's name. */
  readonly eventName: string;
  /** The payload version the event was fired with. */
  readonly version: number;
  /** The delivery's id; empty for inline and on-commit receivers, which have no row. */
  readonly deliveryId: string;
  /** The receiver's key. */
  readonly receiverKey: string;
  /** The target of a fan-out; empty without one. */
  readonly target: string;
  /** Number of this attempt, from 1. */
  readonly attempt: number;
  /** The attempt limit, fixed when the event was fired. */
  readonly maxAttempts: number;
  /** When the delivery was due. Compare business deadlines with this, not with the clock. */
  readonly dueAt: Date;
  /** When the event occurred. */
  readonly occurredAt: Date;
  /** The aggregate id, if the event has one. */
  readonly key: string | undefined;
  /** Who caused it, such as `"user:42"`. */
  readonly actor: string | undefined;
  /** Attribution data stored with the event, such as a tenant id. */
  readonly scope: Readonly<Record<string, unknown>>;
  /** The id shared by related events. */
  readonly correlationId: string | undefined;
  /** The event that caused this one. */
  readonly causationId: string | undefined;
  /** The trace that the event was fired in: `traceparent`, `tracestate`; empty without one. */
  readonly trace: Readonly<Record<string, string>>;
  /**
   * Aborts when the receiver times out, the lease is lost, or the relay's shutdown grace period ends. `signal.reason`
   * identifies the cause.
   */
  readonly signal: AbortSignal;
  /** A logger that adds the delivery to each record. Without a LogTape sink, only warnings and errors are printed. */
  readonly log: DeliveryLog;
  /**
   * Returns the transaction that acknowledges this delivery, opening it on the first call. Its writes commit if and
   * only if the delivery is recorded as succeeded. An inline receiver gets the firing transaction.
   *
   * To give its `client` a type, declare the receiver with `withTransactionType<YourTransaction>().receiver`.
   *
   * @throws {LeaseLost} if another worker has claimed the delivery; the attempt ends and nothing is recorded
   * @throws {TypeError} for an on-commit receiver, which has nothing to acknowledge, after the receiver returned, or
   * if given a callback
   */
  transaction(): Promise<Tx<Client>>;
  /**
   * Records this delivery's success in a transaction that the receiver's own code opened with an ORM; it takes effect
   * when that transaction commits.
   *
   * @param client the driver's or ORM's open transaction, or the result of `join`
   * @throws {LeaseLost} if another worker has claimed the delivery; let the error roll the transaction back
   */
  acknowledge(client: unknown): Promise<void>;
}
