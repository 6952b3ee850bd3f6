import process from "node:process";
import type { Core } from "../core.ts";
import { DatabaseUnreachable } from "../errors.ts";
import type { StorageTransaction } from "../storage/contract/transaction.ts";
import { captureContext } from "../util/async_context.ts";
import { trackInBackground } from "../util/background.ts";
import { errorType, logger } from "../util/log.ts";
import { completesWithin } from "../util/timeout.ts";
import { type AfterCommit, dependsOnCommit, findCommitted, inFiringOrder, startAfterCommit } from "./after_commit.ts";
import { type KeepAlive, keptAlive, requestKeepAlive } from "./keep_alive.ts";
import { LOOKUP_TIMEOUT_MS, unwrapped } from "./open_joins.ts";
import { captureScope } from "./scope.ts";
import { withOutboxName } from "../util/outbox_name.ts";
import { realTimers } from "../util/clock.ts";

const log = logger(["firing"]);

const MIN_POLL_MS = 5;
const MAX_POLL_MS = 500;
/** How long after a fire polling keeps the process alive. Limited, because a transaction may be abandoned. */
const KEEP_ALIVE_MS = 10_000;
/** After this many failed polls in a row, an error other than an outage is taken to be permanent. */
const MAX_FAILURES = 10;
/**
 * The most polls in one flush. A flush polls again because the receivers that it runs may fire more events. Without a
 * limit, it would never end while the application keeps firing.
 */
const MAX_FLUSH_POLLS = 10;

/**
 * Runs a function outside any request's async context. Inside one, a framework would give on-commit receivers that
 * request's transaction, which has ended.
 */
const outsideRequests = captureContext();
const watchers = new WeakMap<Core, CommitWatcher>();

/** An event whose transaction may still be open. */
interface Watched extends AfterCommit {
  /** Requested during the fire, because the response may have left by the time that the commit is seen. */
  readonly keepAlive: KeepAlive | undefined;
  /** Tells the keep-alive that the event is no longer watched. */
  readonly release: () => void;
}

/** Returns the outbox's watcher, which is idle until it is given events. */
export function commitWatcherOf(core: Core): CommitWatcher {
  if (!watchers.has(core)) watchers.set(core, new CommitWatcher(core));
  return watchers.get(core)!;
}

/**
 * Runs post-commit work for joined transactions. The application commits those without telling the outbox, so this
 * polls the database until they have ended, then looks up which of their events exist, unless it has only to wake the
 * relays. One poll covers all transactions, so it uses at most one connection.
 */
export class CommitWatcher {
  readonly #core: Core;
  readonly #pending = new Set<Watched>();
  readonly #running = new Set<Promise<void>>();
  #addedAt = 0;
  #failures = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #dueAt = Infinity;
  #polling: Promise<void> | undefined;
  #state: "open" | "closing" | "closed" = "open";

  constructor(core: Core) {
    this.#core = core;
  }

  /** Whether any event's transaction was still open at the last poll, or has not been polled. */
  get isWatching(): boolean {
    return this.#pending.size > 0;
  }

  /** Runs post-commit work in the background for those of these events that their transactions go on to commit. */
  watch(fired: readonly AfterCommit[]): void {
    if (fired.length === 0) return;
    const inScope = captureScope();
    const keepAlive = requestKeepAlive(this.#core);
    for (const one of fired) {
      const onCommit = one.onCommit.map((receiver) => ({ ...receiver, call: () => inScope(receiver.call) }));
      const watching = Promise.withResolvers<void>();
      keepAlive?.until(watching.promise);
      this.#pending.add({ ...one, onCommit, keepAlive, release: watching.resolve });
    }
    this.#addedAt = realTimers.now();
    if (this.#state === "closed") this.#giveUp("the outbox was closed first");
    else this.#schedule();
  }

  /** Finishes the work of ended transactions. Does not wait for open ones, since their owner may be the caller. */
  async flush(): Promise<void> {
    for (let polls = 0; polls < MAX_FLUSH_POLLS; polls++) {
      const addedAt = this.#addedAt;
      // A poll in progress may have started before the commit.
      const polled = this.#pending.size === 0 ||
        await completesWithin(Promise.resolve(this.#polling).then(() => this.#poll()), LOOKUP_TIMEOUT_MS);
      await Promise.all(this.#running);
      if (!polled || this.#addedAt === addedAt) return;
    }
  }

  /** Flushes, and gives up on the remaining events. */
  async close(): Promise<void> {
    this.#state = "closing";
    this.#cancelTimer();
    await this.flush();
    this.#state = "closed";
    this.#giveUp("the outbox was closed first");
  }

  /**
   * Schedules the next poll. Most transactions end soon after their last fire, so the delay grows with the time since
   * then: 5 ms right after a fire, 105 ms once 200 ms have passed, and at most 500 ms.
   */
  #schedule(): void {
    if (this.#pending.size === 0 || this.#polling || this.#state !== "open") return;
    const now = realTimers.now();
    const quietMs = now - this.#addedAt;
    const delayMs = Math.min(MIN_POLL_MS * 2 ** this.#failures + quietMs / 2, MAX_POLL_MS);
    if (this.#dueAt <= now + delayMs) return;
    this.#cancelTimer();
    this.#dueAt = now + delayMs;
    this.#timer = realTimers.setTimeout(() => this.#poll(), delayMs);
    // After a failed poll, the timer no longer keeps the process alive: the application may have closed its pool in
    // order to exit, which looks like an outage from here.
    if (quietMs <= KEEP_ALIVE_MS && this.#failures === 0) return;
    this.#timer.unref?.();
    process.once("beforeExit", this.#beforeExit);
  }

  #cancelTimer(): void {
    realTimers.clearTimeout(this.#timer);
    this.#dueAt = Infinity;
    process.off("beforeExit", this.#beforeExit);
  }

  readonly #beforeExit = async (): Promise<void> => {
    await this.flush();
    this.#giveUp("the process is exiting; call outbox.close() before you close the database client");
  };

  #poll(): Promise<void> {
    this.#cancelTimer();
    return this.#polling ??= outsideRequests(withOutboxName<Promise<void>>, this.#core.name, () => this.#runEnded())
      .finally(() => {
        this.#polling = undefined;
        this.#schedule();
      });
  }

  async #runEnded(): Promise<void> {
    if (this.#pending.size === 0) return;
    try {
      const { decided, committed } = await this.#findDecided();
      this.#failures = 0;
      // Skip events that `close` gave up on during the lookup.
      const due = committed.filter((one) => this.#pending.has(one));
      this.#stopWatching(decided);
      // A slow receiver delays only the later events of its group: a transaction or, without ids, a connection.
      const groups = Map.groupBy(due, ({ firedIn }) => unwrapped(firedIn).id ?? unwrapped(firedIn).client);
      for (const fired of groups.values()) {
        const running = keptAlive(fired[0]!.keepAlive, () => startAfterCommit(this.#core, inFiringOrder(fired)));
        if (running === undefined) continue;
        // Without ids, the transactions of several requests on one connection form one group.
        for (const { keepAlive } of fired) keepAlive?.until(running);
        trackInBackground(this.#running, running);
        trackInBackground(this.#core.background, running);
      }
    } catch (error) {
      if (++this.#failures >= MAX_FAILURES && !(error instanceof DatabaseUnreachable)) this.#giveUp(errorType(error));
    }
  }

  /** Finds the events of ended transactions, and those among them that were committed, if that matters. */
  async #findDecided(): Promise<{ decided: readonly Watched[]; committed: readonly Watched[] }> {
    const all = [...new Set([...this.#pending].map(({ firedIn }) => unwrapped(firedIn)))];
    const ended = await this.#core.storage.endedTransactions(all);
    // Includes what these transactions fired during the query, so that their receivers run in order.
    const identities = new Set(ended.map(identityOf));
    const decided = [...this.#pending].filter(({ firedIn }) => identities.has(identityOf(unwrapped(firedIn))));
    if (!dependsOnCommit(this.#core.observers, decided)) return { decided, committed: decided };
    // An event was committed only if its row exists, since a savepoint may have rolled it back.
    return { decided, committed: await findCommitted(this.#core.storage, decided) };
  }

  /** Their keep-alives end, unless they are given more work before the next `await`. */
  #stopWatching(events: Iterable<Watched>): void {
    for (const one of events) {
      this.#pending.delete(one);
      one.release();
    }
  }

  #giveUp(reason: string): void {
    // Warn only about on-commit and eager receivers. Other events miss just a wake-up, and relays find them by polling.
    const count = [...this.#pending].filter(({ onCommit, eagerKeys }) => onCommit.length + eagerKeys.length > 0).length;
    this.#stopWatching(this.#pending);
    this.#failures = 0;
    this.#cancelTimer();
    if (count === 0) return;
    log.warn(
      "could not verify whether {count} events were committed ({reason}); skipping their on-commit receivers and " +
        "leaving their deliveries to the relay",
      { count, reason },
    );
  }
}

/** Equal for all joins of one transaction, if the server gives it an id. */
function identityOf(tx: StorageTransaction): unknown {
  return tx.id ?? tx;
}
