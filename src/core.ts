import type { TaskBackend } from "./declaration/task.ts";
import type { Clock } from "./util/clock.ts";
import type { AroundDelivery } from "./declaration/around.ts";
import type { ConsumerList } from "./declaration/consumer_list.ts";
import type { Tx } from "./declaration/context.ts";
import { hasGlobalLimits } from "./declaration/receiver_limits.ts";
import type { Registry } from "./declaration/registry.ts";
import type { ResolvedSettings } from "./declaration/settings.ts";
import type { Observers } from "./util/observers.ts";
import type { Backend } from "./storage/contract/backend.ts";
import type { DatabaseCheck } from "./storage/connection/database_check.ts";
import type { RelayNeeds } from "./storage/contract/access.ts";
import type { Storage } from "./storage/contract/storage.ts";
import type { Liveness } from "./util/liveness.ts";
import { otherCopyHint, thisCopy } from "./util/copies.ts";

/** The `app` of an outbox that sets none. Unrelated applications may all have it. */
export const DEFAULT_APP = "app";

/** What a process does with an outbox. A web process and its worker may differ in their settings. */
export type Role = "fires" | "delivers";

/** How a commit starts the deliveries of eager receivers. Firing cannot import the code that delivers. */
export interface EagerDelivery {
  /** Starts the reads that `claim` needs, so that they overlap the commit. */
  readonly prepare: () => void;
  /**
   * Claims eager deliveries after their commit and returns a function that runs them. Relays are woken between the two
   * steps, when they can no longer claim these rows.
   */
  readonly claim: (eventIds: readonly string[], receiverKeys: readonly string[]) => Promise<() => Promise<void>>;
}

/** What an application has declared. */
export interface AppSetup {
  readonly registry: Registry;
  readonly consumers: ConsumerList;
  readonly settings: ResolvedSettings;
  /** The application and release under which receivers are announced. */
  readonly identity: { readonly app: string; readonly release: string };
}

/** An application with its database: enough to read and change rows, but not to run receivers. */
export interface OutboxSetup<Client = unknown> extends AppSetup {
  readonly storage: Backend<Client>;
  readonly clock: Clock;
}

/**
 * The internal state of an outbox. Only code that fires or runs receivers needs all of it. Other code takes an
 * `OutboxSetup`, an `AppSetup` or the members that it uses. Pass the same object on, never a copy, because `stateOf`
 * keeps caches by its identity.
 */
export interface Core<Client = unknown> extends OutboxSetup<Client> {
  /** Tells it from the application's other outboxes. */
  readonly name: string | undefined;
  /** Lanes whose receivers are served round-robin. */
  readonly fairLanes: ReadonlySet<string>;
  readonly observers: Observers;
  readonly databaseCheck: DatabaseCheck;
  /** Relay state for health probes. */
  readonly liveness: Liveness;
  /** Notifies relays of new work after a commit. Coalesced, and never fails. */
  readonly wake: () => void;
  /** Undefined if no receiver is eager. */
  readonly eager: EagerDelivery | undefined;
  /** JSON text of the trace that a fire belongs to, or null. Undefined if the outbox stores no traces. */
  readonly traceContext: (() => string | null) | undefined;
  /** Wraps each durable attempt, see `CreateOutboxOptions.aroundDelivery`. */
  readonly aroundDelivery: AroundDelivery | undefined;
  /** The queue for receivers with `site: "task"`. */
  readonly tasks: TaskBackend | undefined;
  /** Post-commit work and running relays, which `close` waits for. */
  readonly background: Set<Promise<void>>;
  /** Short writes that no caller awaits, such as wake-ups and announcements. A serverless host is asked to wait. */
  readonly housekeeping: Set<Promise<void>>;
  /** Aborts when the outbox is being closed: its relays stop. */
  readonly closing: AbortSignal;
}

/**
 * The key to the internals of an outbox, transaction or delivery context. The package does not export it, so users
 * cannot depend on them.
 */
export const inside: typeof thisCopy = thisCopy;

/** The internals of a consumer, as `createOutbox` sees them. */
export interface Listable {
  /** Binds the consumer to the outbox, and adds it to the outbox's `consumers`. */
  listIn(outbox: Outbox): void;
}

/** Wraps a driver's or ORM's open transaction for use with `fire`. */
export type Join<Client> = (client: unknown) => Tx<Client>;

/** Options of an outbox's `transaction` and `joining`. */
export interface TransactionOptions {
  /** Once aborted, the outbox starts and commits nothing, and the call rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** Events and receivers bound to a database. Created by {@linkcode createOutbox}. */
export interface Outbox<Client = unknown> extends AsyncDisposable {
  /** The database. */
  readonly storage: Storage<Client>;
  /**
   * Runs work in a transaction: commits when it resolves, rolls back when it throws. Resolves after the on-commit
   * receivers and eager attempts, unless the setting `afterCommit` leaves them in the background.
   *
   * Inside another transaction, it takes a second connection and commits separately. Pass `tx` on instead. Such a call
   * is rejected after 10 seconds if it waits for a lock of the outer transaction, and after 15 if such calls exhaust
   * the pool. To find it among the waiting sessions, owed sets its `application_name` on Postgres. On MySQL it reads
   * `performance_schema`; without that privilege, the call fails after `innodb_lock_wait_timeout`.
   *
   * @throws whatever the work throws, or the veto of an inline receiver even if the work caught it
   * @throws {Error} inside another transaction, if the database has one writer or such calls have exhausted the pool
   * @throws {OutcomeUnknown} when the connection was lost during the commit, which may have succeeded
   * @throws {DatabaseUnreachable} when the database cannot be reached or does not respond; nothing was committed
   */
  transaction<R>(work: (tx: Tx<Client>) => Promise<R> | R, options?: TransactionOptions): Promise<R>;
  /**
   * Fires in transactions that the caller's own code (an ORM) opens and commits: `join` turns one into a `Tx`.
   * Resolves as `transaction` does, after looking up which of the fired events were really committed.
   *
   * Most applications need only `joinTransaction(outbox, trx)`. Use this to await on-commit receivers and eager
   * deliveries.
   *
   * @throws whatever the work throws, or the veto of an inline receiver
   * @throws {TransactionEndedEarly} when an inner COMMIT or ROLLBACK ended a joined transaction; part of it may be
   *   stored
   */
  joining<R>(work: (join: Join<Client>) => Promise<R>, options?: TransactionOptions): Promise<R>;
  /**
   * Stops the outbox's relays, waits for background work, and closes the connections that the storage opened. Safe to
   * call twice.
   *
   * @throws {TypeError} when called from a receiver that one of its relays is running
   */
  close(): Promise<void>;
}

/**
 * Returns an outbox's internal state.
 *
 * @throws {TypeError} when the value is not an outbox
 */
export function coreOf(outbox: Outbox, what: string): Core {
  const source = (outbox as { [inside]?: { readonly core: Core; readonly outside?: boolean } } | null | undefined)
    ?.[inside];
  if (source?.outside) return source.core;
  throw new TypeError(`Cannot ${what}: the first argument must be an outbox${otherCopyHint(outbox)}`);
}

/** Whether a value is meant as a record of outboxes by name, rather than as one outbox. */
export function isOutboxRecord(value: unknown): value is Readonly<Record<string, Outbox>> {
  if (typeof value !== "object" || value === null || Array.isArray(value) || inside in value) return false;
  return Object.values(value).some((member) => inside in Object(member));
}

/**
 * Lists the outboxes of a record. Any other value is a list of one.
 *
 * @throws {TypeError} if a member is not an outbox, or its key is not its name
 */
export function listOutboxes(given: Outbox | Readonly<Record<string, Outbox>>, what: string): Outbox[] {
  if (Array.isArray(given)) {
    throw new TypeError(`Cannot ${what}: give several outboxes as an object by name, such as { eu, us }, not an array`);
  }
  if (!isOutboxRecord(given)) return [given];
  return Object.entries(given).map(([key, outbox]) => {
    if (!(inside in Object(outbox))) {
      throw new TypeError(`Cannot ${what}: "${key}" is not an outbox${otherCopyHint(outbox)}`);
    }
    const { name } = coreOf(outbox, what);
    if (name === key) return outbox;
    const found = name === undefined ? "has no name" : `is named "${name}"`;
    throw new TypeError(
      `Cannot ${what}: the outbox under the key "${key}" ${found}; give createOutbox a name that equals its key`,
    );
  });
}

/** The relay features that need extra database privileges. */
export function needsOf({ settings, registry }: Pick<Core, "settings" | "registry">): RelayNeeds {
  const limited = registry.receivers.values().some(({ policy }) => hasGlobalLimits(policy.limits));
  return { limited, prunes: settings.prune, ordered: registry.orderedKeys.length > 0 };
}
