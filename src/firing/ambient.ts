// The "ambient" context: values that follow async calls through `AsyncLocalStorage`. They tell `fire` which event is
// being handled, which `attributed` and `suppressed` blocks surround it, and which transactions are open.

import { AsyncLocalStorage } from "node:async_hooks";
import type { Core } from "../core.ts";
import type { StorageTransaction } from "../storage/contract/transaction.ts";
import { sharedByCopies } from "../util/copies.ts";
import type { Backend } from "../storage/contract/backend.ts";

/** The event that a receiver is handling, recorded as the cause of any event it fires. */
export interface Cause {
  readonly eventId: string;
  /** The event's correlation id, or its own id if it has none. */
  readonly correlationId: string;
  readonly receiverKey: string;
  /** Whether the receiver can be retried, which would repeat a fire outside its transaction. */
  readonly durable: boolean;
  /** The trace that `openTelemetry()` continues if no span is active. A durable attempt has a span, so it sets none. */
  readonly trace?: Readonly<Record<string, string>> | undefined;
}

/** The options of one `suppressed` block. */
export interface Suppressed {
  /** Names of events, or undefined for all. */
  readonly names: ReadonlySet<string> | undefined;
  readonly reason: string;
  readonly record: boolean;
}

/** The values set by enclosing `attributed` and `suppressed` blocks. */
export interface ScopeValues {
  readonly actor: string | undefined;
  readonly actorLabel: string | undefined;
  readonly correlationId: string | undefined;
  readonly facts: Readonly<Record<string, unknown>>;
  /** From the outermost to the innermost. */
  readonly suppressions: readonly Suppressed[];
}

/** The scope outside of any block. */
export const NO_SCOPE: ScopeValues = Object.freeze({
  actor: undefined,
  actorLabel: undefined,
  correlationId: undefined,
  facts: Object.freeze({}),
  suppressions: [],
});

/** What `fire(outbox, ...)` and a nested transaction need from the enclosing call of `joining`. */
export interface JoiningCall {
  /** Whether the calling task has joined a transaction that is still open. */
  hasOpenTransaction(): Promise<boolean>;
  /** The transactions that the calling task has joined, unless they are known to have ended. */
  joinedByCaller(): StorageTransaction[];
  /** Post-commit work that must wait until the call ends. */
  readonly deferred: (() => Promise<void>)[];
}

/** An enclosing transaction. Nested contexts share this object, so they all see when it ends. */
export interface AmbientTransaction {
  /** The database, since a process may have several. */
  readonly of: Core["storage"];
  open: boolean;
  /** Set while user code runs in a transaction for which the library took a connection from the pool. */
  held?: StorageTransaction | undefined;
  /** Set inside `joining`, where user code begins and ends transactions, so none may be open at the moment. */
  readonly joining?: JoiningCall | undefined;
  /** Set if this stands for a receiver's transaction: the deliveries that the receiver is running. */
  deliveryIds?: readonly string[];
  /** Set while the router or the SQL intake runs an event's callbacks: that event's delivery to it. */
  routingId?: string | undefined;
  /** The next enclosing transaction. */
  readonly outer: AmbientTransaction | undefined;
}

/** The async context that `fire` reads. */
export interface Ambient {
  readonly cause: Cause | undefined;
  readonly scope: ScopeValues;
  readonly transaction: AmbientTransaction | undefined;
}

const ambientStorage = sharedByCopies("ambient", () => new AsyncLocalStorage<Ambient>());

/**
 * The correlation id for a new event. Inside a receiver, the handled event's correlation id overrides any `attributed`
 * block.
 */
export function correlationOf(cause: Cause | undefined, scope: ScopeValues): string | undefined {
  return cause?.correlationId ?? scope.correlationId;
}

/** Returns the current async context, if any. */
export function ambient(): Ambient | undefined {
  return ambientStorage.getStore();
}

/** Runs `work` in the given async context. */
export function runWithAmbient<R, Arguments extends unknown[]>(
  by: Ambient,
  work: (...args: Arguments) => R,
  ...args: Arguments
): R {
  return ambientStorage.run(by, work, ...args);
}

/** Runs `work` in the current async context, with another cause. */
export function runWithCause<R>(cause: Cause, work: () => R): R {
  const outer = ambientStorage.getStore();
  return ambientStorage.run({ cause, scope: outer?.scope ?? NO_SCOPE, transaction: outer?.transaction }, work);
}

/** Creates a transaction marker nested in the current one. */
export function ambientTransaction(
  core: Pick<Core, "storage">,
  open: boolean,
  joining?: JoiningCall,
): AmbientTransaction {
  return { of: core.storage, open, held: undefined, joining, outer: ambientStorage.getStore()?.transaction };
}

/** Returns the current context with a new open transaction. */
export function withTransaction(
  core: Pick<Core, "storage">,
  joining?: JoiningCall,
): Ambient & { readonly transaction: AmbientTransaction } {
  const outer = ambientStorage.getStore();
  return {
    cause: outer?.cause,
    scope: outer?.scope ?? NO_SCOPE,
    transaction: ambientTransaction(core, true, joining),
  };
}

/** Returns the innermost known open transaction on this outbox's database, or the next one around `inner`. */
export function openTransaction(storage: Backend, inner?: AmbientTransaction): AmbientTransaction | undefined {
  let current = inner ? inner.outer : ambientStorage.getStore()?.transaction;
  while (current !== undefined && !(current.open && current.of === storage)) current = current.outer;
  return current;
}

/** The transaction marker of the innermost durable receiver that is running on this outbox's database, if any. */
export function runningReceiver(storage: Backend): AmbientTransaction | undefined {
  let current = ambientStorage.getStore()?.transaction;
  while (current !== undefined && !(current.deliveryIds && current.of === storage)) current = current.outer;
  return current;
}

/** Whether this transaction or one around it is open, on any database. */
export function isAnyOpen(transaction: AmbientTransaction | undefined): boolean {
  while (transaction?.open === false) transaction = transaction.outer;
  return transaction !== undefined;
}

/**
 * Rejects a nested transaction on a single-writer database, where it would deadlock.
 *
 * @throws {Error} saying which transaction to use instead
 */
export function rejectSelfDeadlock(storage: Backend, what: string): void {
  if (!storage.capabilities.singleWriter || openTransaction(storage) === undefined) return;
  throw new Error(
    `Cannot ${what}: this task already holds a transaction, and ${storage.name} has one writer, so it would wait ` +
      `for itself; use the open transaction (tx, or ctx inside a receiver) instead`,
  );
}

/** The combined effect of the `suppressed` blocks that match an event. */
export interface Suppression {
  readonly reason: string;
  /** False discards the event. */
  readonly record: boolean;
}

/** Returns an event's suppression, if any. The innermost reason applies, and any block that discards wins. */
export function suppressionOf(scope: ScopeValues, eventName: string): Suppression | undefined {
  if (scope.suppressions.length === 0) return undefined;
  const matching = scope.suppressions.filter(({ names }) => names === undefined || names.has(eventName));
  const innermost = matching.at(-1);
  if (innermost === undefined) return undefined;
  return { reason: innermost.reason, record: matching.every(({ record }) => record) };
}
