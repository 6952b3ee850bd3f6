// Implements `outbox.joining`. In this file, a "lookup" is the query that checks which fired events were committed. It
// needs a connection from the pool, so it can be blocked by a caller that still holds the last one.

import type { Core, Join } from "../core.ts";
import { TransactionEndedEarly } from "../errors.ts";
import type { StorageTransaction } from "../storage/contract/transaction.ts";
import { trackInBackground } from "../util/background.ts";
import { completesWithin } from "../util/timeout.ts";
import { type AfterCommit, dependsOnCommit, filterCommitted, inFiringOrder, runAfterCommit } from "./after_commit.ts";
import { rejectSelfDeadlock, runWithAmbient, withTransaction } from "./ambient.ts";
import { commitWatcherOf } from "./commit_watcher.ts";
import { keptAlive, requestKeepAlive } from "./keep_alive.ts";
import { LOOKUP_TIMEOUT_MS, OpenJoins, probe, unwrapped } from "./open_joins.ts";
import { TxScope } from "./transaction.ts";

// How long to wait for an unawaited fire after the caller's work returns.
const UNAWAITED_FIRE_TIMEOUT_MS = 1000;
// After this long, a lookup may be waiting for the connection that the caller holds.
const STALLED_LOOKUP_MS = 1000;

/**
 * Runs work that opens and commits its own transactions, then runs post-commit work. The library sees neither those
 * commits nor their savepoints, so it first checks which events were stored, if anything depends on that. If the
 * work leaves a transaction open, its post-commit work runs in the background instead.
 */
export async function joinTransactions<R, Client>(
  core: Core<Client>,
  work: (join: Join<Client>) => Promise<R>,
  signal?: AbortSignal,
): Promise<R> {
  signal?.throwIfAborted();
  rejectSelfDeadlock(core.storage, "join a transaction");
  const scopes: TxScope<Client>[] = [];
  const open = new OpenJoins(core.storage.capabilities.singleWriter);
  const deferred: (() => Promise<void>)[] = [];
  const current = withTransaction(core as Core, {
    hasOpenTransaction: () => open.includesCaller(),
    joinedByCaller: () => open.joinedByCaller(),
    deferred,
  });
  const join: Join<Client> = (client) => {
    signal?.throwIfAborted();
    const scope = TxScope.join(core, client);
    scopes.push(scope);
    open.add(scope.storageTx);
    return scope;
  };
  const endedEarly = (): boolean => scopes.some((scope) => scope.storageTx.endedEarly);
  const state: JoinedState = { isOpen: false, holdsFullPool: false, predating: [], unknown: [] };
  const run = async (): Promise<R> => {
    try {
      const working = work(join);
      state.predating = scopes.map(({ storageTx }) => storageTx).filter(isUnknown);
      return await working;
    } finally {
      // Read now, before the next writer can begin on the same SQLite connection.
      state.isOpen = scopes.some(({ storageTx }) => unwrapped(storageTx).isOpen);
      state.holdsFullPool = scopes.some(({ storageTx }) => unwrapped(storageTx).holdsFullPool);
      state.unknown = scopes.map(({ storageTx }) => storageTx).filter(isUnknown);
    }
  };
  let hasReturned = false;
  try {
    const result = await core.storage.yielding(() => runWithAmbient(current, run)).finally(async () => {
      current.transaction.open = false;
      open.clear();
      for (const task of deferred) await task();
    });
    hasReturned = true;
    // If the caller has committed or rolled back, any fire still running fails.
    const late = await failures(scopes);
    const all = firedIn(scopes);
    const mustVerify = late.length > 0 || dependsOnCommit(core.observers, all);
    const lookup = committedSoFar(core as Core, all, state, mustVerify);
    await (mustVerify ? runWhenFound(core as Core, lookup, state) : runAfterCommit(core as Core, await lookup));
    if (late.length > 0) {
      const committed = new Set((await lookup).map((one) => one.eventId));
      const failure = late.find(({ scope }) => !wasConfinedToSavepoint(scope, scopes, committed));
      if (failure) throw failure.error;
    }
    if (endedEarly()) throw new TransactionEndedEarly();
    return result;
  } catch (error) {
    // The caller's own statement may be the first to meet a read-only server.
    core.storage.failover.onError(error);
    for (const scope of scopes) void scope.fail();
    // Prefer the veto to the driver's error about the transaction that it aborted.
    const vetoed = scopes.find((scope) => scope.veto !== undefined);
    const cause = vetoed ? vetoed.veto!.reason : error;
    if (!hasReturned) await runAfterFailure(core as Core, firedIn(scopes), state);
    if (error instanceof TransactionEndedEarly) throw error;
    // Any other error would suggest that everything was rolled back.
    const hasNestedCommit = scopes.some(({ storageTx }) => unwrapped(storageTx).hasNestedCommit);
    throw endedEarly() || hasNestedCommit ? new TransactionEndedEarly({ cause }) : cause;
  }
}

function firedIn<Client>(scopes: readonly TxScope<Client>[]): AfterCommit[] {
  return inFiringOrder(scopes.flatMap((scope) => scope.afterCommit));
}

/** What is known about the joined transactions when the work ends. */
interface JoinedState {
  /** Whether a driver reports an open one. */
  isOpen: boolean;
  /** Whether the caller still holds a joined transaction's connection, and its pool has no free one. */
  holdsFullPool: boolean;
  /** The transactions whose driver cannot tell whether they are open. */
  unknown: readonly StorageTransaction[];
  /**
   * The unknown transactions that were joined before the work's first `await`. They began before `joining` was called,
   * so they are probably still open when it ends.
   */
  predating: readonly StorageTransaction[];
}

function isUnknown(tx: StorageTransaction): boolean {
  return unwrapped(tx).isOpen === undefined;
}

/**
 * Returns the events whose post-commit work can run now, and watches those that may still commit. Probes only
 * transactions that are probably open, because the connection of an ended one may already serve another request.
 */
async function committedSoFar(
  core: Core,
  fired: readonly AfterCommit[],
  { isOpen, predating, unknown }: JoinedState,
  mustVerify: boolean,
): Promise<readonly AfterCommit[]> {
  if (fired.length === 0) return [];
  if (!isOpen && !await isLastOpen(predating)) {
    if (!mustVerify) return fired;
    const lookup = filterCommitted(core.storage, fired);
    if (await completesWithin(lookup.then(() => {}), STALLED_LOOKUP_MS) || !await isLastOpen(unknown)) {
      const committed = new Set(await lookup);
      if (unknown.length > 0) commitWatcherOf(core).watch(fired.filter((one) => !committed.has(one)));
      return [...committed];
    }
  }
  commitWatcherOf(core).watch(fired);
  return [];
}

async function isLastOpen(joined: readonly StorageTransaction[]): Promise<boolean> {
  return joined.length > 0 && await probe(joined.at(-1)!) !== "ended";
}

/** Runs post-commit work after the caller's work threw, since it may have committed some transactions first. */
async function runAfterFailure(core: Core, fired: readonly AfterCommit[], state: JoinedState): Promise<void> {
  if (dependsOnCommit(core.observers, fired)) await runWhenFound(core, committedSoFar(core, fired, state, true), state);
}

/** Runs post-commit work after the lookup: in the background if that may need a connection that the caller holds. */
async function runWhenFound(
  core: Core,
  lookup: Promise<readonly AfterCommit[]>,
  { holdsFullPool }: JoinedState,
): Promise<void> {
  const running = keptAlive(requestKeepAlive(core), () => lookup.then((committed) => runAfterCommit(core, committed)));
  if (!holdsFullPool && await completesWithin(lookup.then(() => {}), LOOKUP_TIMEOUT_MS)) await running;
  else trackInBackground(core.background, running);
}

interface Failure<Client> {
  readonly scope: TxScope<Client>;
  readonly error: unknown;
}

async function failures<Client>(scopes: readonly TxScope<Client>[]): Promise<Failure<Client>[]> {
  const failed: Failure<Client>[] = [];
  for (const scope of scopes) {
    try {
      // A driver may never settle a statement that was sent after its transaction ended.
      if (!await completesWithin(scope.finish(), UNAWAITED_FIRE_TIMEOUT_MS)) {
        throw new TypeError("Cannot fire: the joined transaction ended first; await each fire before it commits");
      }
    } catch (error) {
      failed.push({ scope, error });
    }
  }
  return failed;
}

// Whether an inline receiver's veto rolled back only one of the caller's savepoints, not the whole transaction. The
// evidence is that other events were committed. Without that evidence, `joining` rethrows the veto.
function wasConfinedToSavepoint<Client>(
  vetoed: TxScope<Client>,
  scopes: readonly TxScope<Client>[],
  committed: ReadonlySet<string>,
): boolean {
  if (vetoed.veto === undefined) return false;
  const hasCommittedEvent = (scope: TxScope<Client>) => scope.afterCommit.some((one) => committed.has(one.eventId));
  const sameClient = scopes.filter((scope) => scope.client === vetoed.client);
  // A driver may have a handle of its own for each savepoint.
  return (sameClient.some((scope) => scope.afterCommit.length > 0) ? sameClient : scopes).some(hasCommittedEvent);
}
