import type { Core } from "../core.ts";
import { DatabaseUnreachable } from "../errors.ts";
import { isThrown } from "../retry/control_errors.ts";
import { captureContext } from "../util/async_context.ts";
import { type AfterCommit, runAfterCommit } from "./after_commit.ts";
import { openTransaction, rejectSelfDeadlock, runWithAmbient, withTransaction } from "./ambient.ts";
import { ChainStep } from "./chain.ts";
import { confirmAfterRollback } from "./confirm_duplicate.ts";
import { enclosingTransactions, nestedTransaction } from "./nested_transaction.ts";
import { runScope, TxScope } from "./transaction.ts";

/**
 * Runs work in a transaction that the library opens and commits, then runs post-commit work.
 *
 * @param onEnded Called between the two, also after a rollback.
 */
export function ownTransaction<R, Client>(
  core: Core<Client>,
  work: (tx: TxScope<Client>) => Promise<R> | R,
  signal?: AbortSignal,
  onEnded?: () => void,
): Promise<R> {
  const enclosing = enclosingTransactions(core.storage);
  if (enclosing === undefined) return commitAndFollowUp(core, work, signal, onEnded);
  return nestedTransaction(core.storage, enclosing, (onBegun) => {
    const workOnceBegun = async (tx: TxScope<Client>): Promise<R> => {
      await onBegun(tx as TxScope);
      return await work(tx);
    };
    return commitAndFollowUp(core, workOnceBegun, signal, onEnded);
  });
}

async function commitAndFollowUp<R, Client>(
  core: Core<Client>,
  work: (tx: TxScope<Client>) => Promise<R> | R,
  signal?: AbortSignal,
  onEnded?: () => void,
): Promise<R> {
  signal?.throwIfAborted();
  rejectSelfDeadlock(core.storage, "open a transaction");
  const { result, fired } = await commit(core, work, signal, onEnded);
  await runAfterCommit(core as Core, fired);
  return result;
}

/** Like `ownTransaction`, inside a call of `joining` that has no transaction open. */
export async function transactionInJoining<R>(core: Core, work: (tx: TxScope) => Promise<R>): Promise<R> {
  if (core.storage.reentering === undefined) return await ownTransaction(core, work);
  const { result, fired } = await core.storage.reentering(() => commit(core, work));
  // On SQLite, `joining` holds back the outbox's other writes until it ends. Receivers may need to write, so the
  // post-commit work waits until then.
  const joining = openTransaction(core.storage)?.joining;
  if (joining === undefined) await runAfterCommit(core, fired);
  else joining.deferred.push(() => runAfterCommit(core, fired));
  return result;
}

async function commit<R, Client>(
  core: Core<Client>,
  work: (tx: TxScope<Client>) => Promise<R> | R,
  signal?: AbortSignal,
  onEnded?: () => void,
): Promise<{ result: R; fired: readonly AfterCommit[] }> {
  const current = withTransaction(core as Core);
  // An application's wrapper may send each statement to the transaction in whose async context it is made.
  const outside = core.eager && captureContext();
  const releaseStep = ChainStep.current()?.hold();
  let scope: TxScope<Client> | undefined;
  try {
    return await core.storage.transaction(async (storageTx) => {
      scope = new TxScope(core as Core, storageTx);
      current.transaction.held = storageTx;
      const result = await runWithAmbient(current, runScope, scope, work);
      current.transaction.held = undefined;
      signal?.throwIfAborted();
      if (scope.afterCommit.some(({ eagerKeys }) => eagerKeys.length > 0)) outside?.(core.eager!.prepare);
      return { result, fired: scope.afterCommit };
    });
  } catch (error) {
    // The work may have replaced `DuplicateEvent` with an error of its own. An unknown outcome confirms nothing.
    if (scope?.duplicateOn !== undefined && !isThrown(error, DatabaseUnreachable)) {
      await confirmAfterRollback(core.storage, scope.duplicateOn);
    }
    throw error;
  } finally {
    // Tasks that outlive the transaction still see this object.
    current.transaction.open = false;
    current.transaction.held = undefined;
    releaseStep?.();
    onEnded?.();
  }
}
