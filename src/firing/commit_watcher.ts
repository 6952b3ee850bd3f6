import type { Core } from "../core.ts";
import { DatabaseUnreachable } from "../errors.ts";
import { captureContext } from "../util/async_context.ts";
import { trackInBackground } from "../util/background.ts";
import { errorType, logger } from "../util/log.ts";
import { completesWithin } from "../util/timeout.ts";
import { type AfterCommit, findCommitted, inFiringOrder, runAfterCommit } from "./after_commit.ts";
import { backendOf, LOOKUP_TIMEOUT_MS } from "./open_joins.ts";
import { captureScope } from "./scope.ts";

const log = logger(["firing"]);

// Captured at load, so that fake timers do not stall the polls.
const { setTimeout, clearTimeout } = globalThis;
const monotonic = performance.now.bind(performance);

const MIN_POLL_MS = 5;
const MAX_POLL_MS = 500;
/** How long after a fire polling keeps the process alive. Limited, because a transaction may be abandoned. */
const KEEP_ALIVE_MS = 10_000;

/** Receivers must not inherit a request's context, in which the framework would hand them its ended transaction. */
const outsideRequests = captureContext();
const watchers = new WeakMap<Core, CommitWatcher>();

/** Runs post-commit work in the background for those of these events that their joined transactions go on to commit. */
export function runWhenCommitted(core: Core, fired: readonly AfterCommit[]): void {
  if (fired.length === 0) return;
  if (!watchers.has(core)) watchers.set(core, new CommitWatcher(core));
  const inScope = captureScope();
  watchers.get(core)!.add(fired.map((one) => ({
    ...one,
    onCommit: one.onCommit.map(({ receiverKey, call }) => ({ receiverKey, call: () => inScope(call) })),
  })));
}

/** Polls for the end of joined transactions. One poll covers them all, so it uses at most one connection. */
class CommitWatcher {
  readonly #core: Core;
  readonly #pending = new Set<AfterCommit>();
  #addedAt = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #dueAt = Infinity;
  #polling: Promise<void> | undefined;

  constructor(core: Core) {
    this.#core = core;
    core.closing.addEventListener("abort", () => this.#close());
  }

  add(fired: readonly AfterCommit[]): void {
    for (const one of fired) this.#pending.add(one);
    this.#addedAt = monotonic();
    if (this.#core.closing.aborted) this.#close();
    else this.#schedule();
  }

  /** Most transactions end soon after their last fire, so the interval grows from then. */
  #schedule(): void {
    if (this.#pending.size === 0 || this.#polling || this.#core.closing.aborted) return;
    const now = monotonic();
    const quietMs = now - this.#addedAt;
    const delayMs = Math.min(MIN_POLL_MS + quietMs / 2, MAX_POLL_MS);
    if (this.#dueAt <= now + delayMs) return;
    this.#dueAt = now + delayMs;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#poll(), delayMs);
    if (quietMs > KEEP_ALIVE_MS) this.#timer.unref?.();
  }

  #poll(): Promise<void> {
    this.#dueAt = Infinity;
    return this.#polling ??= outsideRequests(() => this.#runEnded()).finally(() => {
      this.#polling = undefined;
      this.#schedule();
    });
  }

  async #runEnded(): Promise<void> {
    const core = this.#core;
    const pending = [...this.#pending];
    if (pending.length === 0) return;
    try {
      const all = [...new Set(pending.map(({ firedIn }) => backendOf(firedIn)))];
      const ended = new Set(await core.storage.operations.endedTransactions?.(all) ?? all.filter((tx) => !tx.isOpen));
      const decided = pending.filter(({ firedIn }) => ended.has(backendOf(firedIn)));
      // Only the rows show what survived savepoints. `close` may have given up on them meanwhile.
      const committed = (await findCommitted(core, decided)).filter((one) => this.#pending.has(one));
      for (const one of decided) this.#pending.delete(one);
      // A slow receiver delays only the later events of its own transaction.
      const groups = Map.groupBy(committed, ({ firedIn }) => backendOf(firedIn).id ?? backendOf(firedIn).client);
      for (const fired of groups.values()) {
        trackInBackground(core.background, runAfterCommit(core, inFiringOrder(fired)));
      }
    } catch (error) {
      if (!(error instanceof DatabaseUnreachable)) this.#giveUp(pending, errorType(error));
    }
  }

  /** Polls a last time. Does not wait for open transactions, since their owner may be waiting for `close`. */
  #close(): void {
    clearTimeout(this.#timer);
    const pending = [...this.#pending];
    const lastPoll = Promise.resolve(this.#polling).then(() => this.#poll());
    trackInBackground(
      this.#core.background,
      completesWithin(lastPoll, LOOKUP_TIMEOUT_MS).then(() => this.#giveUp(pending, "the outbox was closed first")),
    );
  }

  #giveUp(fired: readonly AfterCommit[], reason: string): void {
    const count = fired.filter((one) => this.#pending.delete(one)).length;
    if (count === 0) return;
    log.warn(
      "could not verify whether {count} events were committed ({reason}); skipping their on-commit receivers and " +
        "leaving their deliveries to the relay",
      { count, reason },
    );
  }
}
