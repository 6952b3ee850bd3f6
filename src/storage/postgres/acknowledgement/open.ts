/**
 * Opens an acknowledgement: the transaction in which a handler's writes commit together with its delivery's success.
 *
 * It uses `SuccessFirst`, the faster strategy, if the caller supplies the success in advance, as it does for a single
 * unordered delivery. It uses `LockFirst` for the rest, for an expired lease, and inside the application's transaction.
 */
import { sharedTimers } from "../../../util/shared_timer.ts";
import { completesWithin } from "../../../util/timeout.ts";
import type { Fence } from "../../contract/settlement.ts";
import { NoAnswer } from "../../connection/deadline.ts";
import { isForgotten } from "../../sql/settle.ts";
import type { Acknowledgement, AcknowledgementLimits } from "../../contract/backend.ts";
import type { Begun, Client, FirstStatement, Joined } from "../drivers/client.ts";
import { type Held, hold } from "../drivers/hold.ts";
import type { LockResult, ServerSession } from "../statements/acknowledge.ts";
import { query, runOn } from "../statements/statement.ts";
import type { PostgresTransaction } from "../transaction.ts";
import { PostgresAcknowledgement } from "./acknowledgement.ts";
import { HandlerWork } from "./handler_work.ts";
import { LockFirst } from "./lock_first.ts";
import type { AcknowledgementContext, AcknowledgementHost } from "./strategy.ts";
import { SuccessFirst } from "./success_first.ts";

/** Opens a transaction for the fences' deliveries, or a savepoint in `within`. Returns null if any claim was lost. */
export async function acknowledge<Tx>(
  host: AcknowledgementHost<Tx>,
  fences: readonly Fence[],
  limits: AcknowledgementLimits,
  within: PostgresTransaction<Tx> | null,
): Promise<Acknowledgement<Tx> | null> {
  const { connections } = host;
  let isWaitingForConnection = within === null;
  const opening = within === null
    ? openTransaction(host, fences, limits, () => isWaitingForConnection = false)
    : openSavepoint(host, fences, within);
  opening.catch(() => {});
  // Waiting for a connection that another transaction holds is not an outage.
  do {
    if (await completesWithin(opening, connections.deadlineMs, sharedTimers)) return await opening;
  } while (isWaitingForConnection && connections.isFull);
  if (within === null) connections.lost(connections.work);
  opening.then((late) => late?.abandon()).catch(() => {});
  throw new NoAnswer();
}

async function openTransaction<Tx>(
  host: AcknowledgementHost<Tx>,
  fences: readonly Fence[],
  limits: AcknowledgementLimits,
  onBegun: () => void,
): Promise<Acknowledgement<Tx> | null> {
  const { connections, plans } = host;
  const { prepare } = connections;
  const { statements } = plans;
  const { success } = limits;
  // A timeout of 0 would let a hung relay keep its locks forever.
  const timeoutMs = Math.max(1, limits.timeoutMs);
  const single = fences.length === 1 ? { timeoutMs, ...fences[0]! } : undefined;
  const isInHistory = success !== undefined && !isForgotten({ settlement: success });
  const writeSuccess = isInHistory ? statements.succeedAhead : statements.forgetAhead;
  // Some drivers send this together with BEGIN.
  const first: FirstStatement | undefined = single && success && [writeSuccess, writeSuccess.bind(single), prepare];

  if (connections.standby.isGuarding) await connections.standby.admitWrite("open a transaction");
  const requestedAt = performance.now();
  let pool: Client<Tx>;
  const scope = await hold<Begun<Tx>>((body) =>
    connections.transaction((tx, usedPool) => {
      pool = usedPool;
      return body(tx);
    }, { isBoundedByCaller: true, first })
  );
  onBegun();
  const begun = scope.handle;
  const contextWith = (session: ServerSession): AcknowledgementContext<Tx> => ({
    host,
    fences,
    scope,
    transaction: { owner: "library", begun, pool, session, requestedAt },
    work: new HandlerWork(fences, { hadForeignSavepoints: false }),
  });

  if (first !== undefined) {
    const rows = begun.firstRows ?? await begun.run(...first).catch(async (error) => {
      await scope.leave(false).catch(() => {});
      throw error;
    });
    const [result] = writeSuccess.decode(rows);
    if (result?.areAllLocked) {
      plans.observe(result);
      return new PostgresAcknowledgement(new SuccessFirst(contextWith(result), { isInHistory }));
    }
    // Nothing was written. The claim may still hold the row, with a lease that has expired or lapsed before.
  }
  const run = runOn(begun, prepare);
  const locking = single
    ? query(run, statements.openAcknowledgement, single)
    : query(run, statements.openBatch, { fences, count: fences.length, timeoutMs });
  const locked = await savepointAfterLock(scope, locking);
  if (locked === null) return null;
  plans.observe(locked.result);
  return new PostgresAcknowledgement(new LockFirst(contextWith(locked.result), locked.savepoint));
}

async function openSavepoint<Tx>(
  host: AcknowledgementHost<Tx>,
  fences: readonly Fence[],
  within: PostgresTransaction<Tx>,
): Promise<Acknowledgement<Tx> | null> {
  const { connections: { prepare }, plans } = host;
  const { statements } = plans;
  const scope = await hold<Joined<Tx>>((body) => within.joined.savepoint(body));
  const run = runOn(scope.handle, prepare);
  const locking = fences.length === 1
    ? query(run, statements.lockFence, fences[0]!)
    : query(run, statements.lockBatch, { fences, count: fences.length });
  const locked = await savepointAfterLock(scope, locking);
  if (locked === null) return null;
  plans.observe(locked.result);
  const context: AcknowledgementContext<Tx> = {
    host,
    fences,
    scope,
    transaction: { owner: "application", within },
    work: new HandlerWork(fences, within),
  };
  return new PostgresAcknowledgement(new LockFirst(context, locked.savepoint));
}

/**
 * Sets the handler's savepoint without waiting for the statement that locks the rows, which saves a round trip. Rolls
 * `scope` back if either fails, or if a claim was lost, and in that case returns null.
 */
async function savepointAfterLock<Tx, Result extends LockResult>(
  scope: Held<Joined<Tx>>,
  locking: Promise<readonly Result[]>,
): Promise<{ readonly result: Result; readonly savepoint: Held<Joined<Tx>> } | null> {
  const [lock, savepoint] = await Promise.allSettled([
    locking,
    hold<Joined<Tx>>((body) => scope.handle.savepoint(body)),
  ]);
  if (lock.status === "fulfilled" && savepoint.status === "fulfilled") {
    const [result] = lock.value;
    if (result?.areAllLocked) return { result, savepoint: savepoint.value };
    await savepoint.value.leave(false);
    await scope.leave(false);
    return null;
  }
  if (savepoint.status === "fulfilled") await savepoint.value.leave(false).catch(() => {});
  await scope.leave(false).catch(() => {});
  throw lock.status === "rejected" ? lock.reason : (savepoint as PromiseRejectedResult).reason;
}
