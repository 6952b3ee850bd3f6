import { AsyncLocalStorage } from "node:async_hooks";
import type { StorageTransaction } from "../storage/storage.ts";
import { completesWithin } from "../util/timeout.ts";

/** How long to wait for a lookup that may be queued behind the caller's own use of a connection. */
export const LOOKUP_TIMEOUT_MS = 5000;

/** The id of a task's latest join in each enclosing call of `joining`. The value can outlive those calls. */
const latestOfTask = new AsyncLocalStorage<ReadonlyMap<OpenJoins, symbol>>();

interface Joined {
  readonly tx: StorageTransaction;
  /** The same task's earlier join, until that is known to have ended. */
  previous: Joined | undefined;
}

/** Tracks which task joined which transactions, since one call of `joining` may run several concurrently. */
export class OpenJoins {
  readonly #singleWriter: boolean;
  readonly #joins = new Map<symbol | undefined, Joined>();
  #latestId: symbol | undefined;

  constructor(singleWriter: boolean) {
    this.#singleWriter = singleWriter;
  }

  add(tx: StorageTransaction): void {
    const last = this.#ofCaller();
    const id = this.#latestId = Symbol();
    // A client has one transaction at a time.
    this.#joins.set(id, { tx, previous: last?.tx.client === tx.client ? last?.previous : last });
    const running = [...latestOfTask.getStore() ?? []].filter(([call]) => call.#joins.size > 0);
    latestOfTask.enterWith(new Map(running).set(this, id));
  }

  /** Forgets the transactions when the call ends. */
  clear(): void {
    this.#joins.clear();
  }

  /** Whether the calling task has joined a transaction that is still open. */
  async includesCaller(): Promise<boolean> {
    const last = this.#ofCaller();
    for (let joined = last; joined !== undefined; joined = joined.previous) {
      if (await isOpen(joined.tx)) return true;
    }
    if (last !== undefined) last.previous = undefined;
    return false;
  }

  /** With a single writer, any task's transaction blocks the caller. */
  #ofCaller(): Joined | undefined {
    return this.#joins.get(this.#singleWriter ? this.#latestId : latestOfTask.getStore()?.get(this));
  }
}

/** False if that cannot be established, so that a correct fire is never rejected. */
async function isOpen(tx: StorageTransaction): Promise<boolean> {
  try {
    const answer = (tx.wrapped ?? tx).isStillOpen?.();
    return answer !== undefined && await completesWithin(answer.then(() => {}), LOOKUP_TIMEOUT_MS) && await answer;
  } catch {
    // It is aborted, or the driver or ORM knows that it has ended.
    return false;
  }
}
