import { AsyncLocalStorage } from "node:async_hooks";
import type { StorageTransaction } from "../storage/contract/transaction.ts";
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

/**
 * Tracks the transactions joined in one call of `joining`, so that `fire(outbox, ...)` can be refused inside one: its
 * event would survive a rollback. The call may run several transactions concurrently, so they are tracked per task,
 * meaning per chain of async calls.
 */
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
    // A client has one transaction at a time, so this join replaces the task's last one if that used the same client.
    this.#joins.set(id, { tx, previous: last?.tx.client === tx.client ? last?.previous : last });
    const running = [...latestOfTask.getStore() ?? []].filter(([call]) => call.#joins.size > 0);
    try {
      latestOfTask.enterWith(new Map(running).set(this, id));
    } catch {
      // workerd has no `enterWith`, so `fire(outbox, ...)` cannot see the join there.
    }
  }

  /** Forgets the transactions when the call ends. */
  clear(): void {
    this.#joins.clear();
  }

  /** Whether the calling task has joined a transaction that is still open. */
  async includesCaller(): Promise<boolean> {
    const last = this.#ofCaller();
    for (let joined = last; joined !== undefined; joined = joined.previous) {
      if (await probe(joined.tx) === "open") return true;
    }
    if (last !== undefined) last.previous = undefined;
    return false;
  }

  /** The transactions that the calling task has joined, unless they are known to have ended. */
  joinedByCaller(): StorageTransaction[] {
    const found: StorageTransaction[] = [];
    for (let joined = this.#ofCaller(); joined !== undefined; joined = joined.previous) found.push(joined.tx);
    return found.filter((tx) => unwrapped(tx).isOpen !== false);
  }

  /**
   * The calling task's latest join. With a single writer it is any task's, because any transaction blocks the caller.
   */
  #ofCaller(): Joined | undefined {
    return this.#joins.get(this.#singleWriter ? this.#latestId : latestOfTask.getStore()?.get(this));
  }
}

/** The backend's own transaction, beneath any ORM wrapper. */
export function unwrapped(tx: StorageTransaction): StorageTransaction {
  return tx.wrapped ?? tx;
}

/** Asks a transaction's own connection for its state. "ended" if unknown, so that a correct fire is never rejected. */
export async function probe(tx: StorageTransaction): Promise<"open" | "aborted" | "ended"> {
  try {
    const answer = unwrapped(tx).isStillOpen?.();
    const isOpen = answer && await completesWithin(answer.then(() => {}), LOOKUP_TIMEOUT_MS) && await answer;
    return isOpen ? "open" : "ended";
  } catch (error) {
    const { code, errno, sqlState, message } = Object(error);
    // Prisma 8 refuses a transaction's statements while a nested one is open.
    if (code === "RUNTIME.TRANSACTION_SUSPENDED") return "open";
    // SQLSTATE 25P02 means an aborted Postgres transaction. Bun.sql has it in `errno`, Prisma 8 in `sqlState`, and
    // Prisma 7 in its message.
    return `${code} ${errno} ${sqlState} ${message}`.includes("25P02") ? "aborted" : "ended";
  }
}
