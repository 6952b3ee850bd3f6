import { AsyncLocalStorage } from "node:async_hooks";
import { yieldIfDue } from "../../../util/event_loop.ts";
import { LockRests } from "./lock_rests.ts";

/** Releases the queue. Idempotent. */
export type Leave = () => void;

/** The async context of a task that holds the queue. */
interface Holder {
  /** False once the work has ended, although background tasks may still have this context. */
  isHolding: boolean;
  /** Whether the next `enter` returns at once, because an enclosing call holds the queue; see `reentering`. */
  mayReenter?: boolean;
  /** Makes the task's concurrent calls of `reentering` run one at a time. */
  reentries?: WriteQueue;
}

interface Waiter {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
  readonly mayHaveLock: boolean;
}

/**
 * A FIFO mutex for this process's writes to one database.
 *
 * libSQL runs on the JavaScript thread. Waiting inside SQLite for a lock held by this process would block the event
 * loop, and with it the lock's holder. Writers wait here instead.
 */
export class WriteQueue {
  readonly #waiting: Waiter[] = [];
  readonly #holder = new AsyncLocalStorage<Holder>();
  #held = false;
  #holderMayHaveLock = false;
  /** Returns the queue to the holder that has lent it. */
  #giveBack: (() => void) | undefined;
  /** Set for a file, whose lock other processes may be waiting for. */
  readonly rests: LockRests | undefined;

  constructor(rests?: LockRests) {
    this.rests = rests;
  }

  /** Whether the current async context holds the queue. */
  get isHeldByCaller(): boolean {
    return this.#holder.getStore()?.isHolding ?? false;
  }

  /** Whether any task holds the queue. */
  get isHeld(): boolean {
    return this.#held;
  }

  /**
   * Acquires the queue.
   *
   * @param mayHaveLock whether the caller may be inside the application's own transaction; see `lend`
   * @throws {Error} when the calling task already holds it, which would deadlock
   */
  async enter(mayHaveLock = false): Promise<Leave> {
    const holder = this.#holder.getStore();
    if (holder?.mayReenter) {
      holder.mayReenter = false;
      return () => {};
    }
    if (holder?.isHolding) {
      throw new Error(
        "Cannot use the database beside the transaction that this task holds: SQLite has one writer, so it would wait " +
          "for itself; pass the open transaction on instead",
      );
    }
    if (this.#held) await new Promise<void>((resolve, reject) => this.#waiting.push({ resolve, reject, mayHaveLock }));
    this.#held = true;
    this.#holderMayHaveLock = mayHaveLock;
    // Local writes resolve in microtasks, so a steady stream of them would starve timers and I/O.
    const turn = yieldIfDue();
    if (turn) await turn;
    let hasLeft = false;
    return () => {
      if (hasLeft) return;
      hasLeft = true;
      this.rests?.onUnlocked();
      // The queue stays held during the handoff, so that a new caller cannot overtake.
      const next = this.#giveBack ?? this.#waiting.shift()?.resolve;
      if (next) next();
      else this.#held = false;
    };
  }

  /**
   * Lets the waiters that may have the lock go first. The holder calls this while it cannot get the lock, because it
   * would otherwise wait for a transaction that waits for it.
   */
  async lend(): Promise<void> {
    if (this.#holderMayHaveLock) return;
    for (const waiter of this.#waiting.filter(({ mayHaveLock }) => mayHaveLock)) {
      if (!this.#waiting.includes(waiter)) continue;
      this.#waiting.splice(this.#waiting.indexOf(waiter), 1);
      await new Promise<void>((resolve) => {
        this.#giveBack = resolve;
        waiter.resolve();
      });
      this.#giveBack = undefined;
      this.#holderMayHaveLock = false;
    }
  }

  /** Rejects all waiters, each with its own error. */
  rejectWaiters(makeError: () => unknown): void {
    for (const { reject } of this.#waiting.splice(0)) reject(makeError());
  }

  /** Runs `work` in an async context marked as the holder, so that re-entry can be detected. */
  async holding<R>(work: () => Promise<R>): Promise<R> {
    const holder: Holder = { isHolding: true };
    try {
      return await this.#holder.run(holder, work);
    } finally {
      // Background tasks started by `work` inherit the context, and must be able to queue later.
      holder.isHolding = false;
      // An unawaited re-entry must end before the next writer starts.
      if (holder.reentries) await holder.reentries.run(() => Promise.resolve());
    }
  }

  /** Runs `work`, which may enter the queue once even if the calling task holds it. */
  async reentering<R>(work: () => Promise<R>): Promise<R> {
    const holder = this.#holder.getStore();
    if (!holder?.isHolding) return await work();
    holder.reentries ??= new WriteQueue();
    return await holder.reentries.run(() => this.#holder.run({ isHolding: false, mayReenter: true }, work));
  }

  /** Acquires the queue, runs `work` and releases the queue. */
  async run<R>(work: () => Promise<R>, mayHaveLock = false): Promise<R> {
    const leave = await this.enter(mayHaveLock);
    try {
      return await work();
    } finally {
      leave();
    }
  }
}

/** Process-wide state of one database. Kept at module level because independently created storages must share it. */
export interface SharedState {
  readonly queue: WriteQueue;
  /** Called by `Backend.wake`, to tell this process's relays that there may be new deliveries. */
  readonly listeners: Set<() => void>;
  /** When a writer last gave up waiting for another connection's lock, by `realTimers`. */
  lockTimedOutAt?: number;
}

const byFile = new Map<string, { readonly shared: SharedState; users: number }>();
const byClient = new WeakMap<object, SharedState>();

/** Shared by every storage over the same file. `release` is called when a storage closes. */
export function sharedByFile(path: string): { readonly shared: SharedState; readonly release: () => void } {
  const entry = byFile.get(path) ?? { shared: newShared(new LockRests()), users: 0 };
  byFile.set(path, entry);
  entry.users += 1;
  let released = false;
  const release = () => {
    if (released) return;
    released = true;
    entry.users -= 1;
    if (entry.users === 0) byFile.delete(path);
  };
  return { shared: entry.shared, release };
}

/** Shared by every storage over the same client: a database in memory, or a remote one. */
export function sharedByClient(client: object): SharedState {
  const shared = byClient.get(client) ?? newShared();
  byClient.set(client, shared);
  return shared;
}

function newShared(rests?: LockRests): SharedState {
  return { queue: new WriteQueue(rests), listeners: new Set() };
}
