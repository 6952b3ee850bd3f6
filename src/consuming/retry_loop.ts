import { describeDuration } from "../util/duration.ts";
import { logger } from "../util/log.ts";
import { isCrashSuspect, SUSPECT_HINT, SUSPECT_WARNING } from "../retry/crash_suspect.ts";
import type { ClaimedMessage } from "../storage/contract/inbox.ts";
import type { BoundConsumer } from "./bound_consumer.ts";
import { DUE_NOW } from "./settle.ts";
import { KeyTurns } from "./key_turns.ts";
import type { ConsumeOutcome } from "./report.ts";
import { retry } from "./retry.ts";
import type { Slots } from "./slots.ts";
import { inboxUpkeepOf } from "./maintenance.ts";
import { logStorageFailure } from "./storage_failure.ts";
import { claimParked, InboxClaims, type Worker } from "./worker.ts";

const log = logger(["consuming"]);
const MAX_BACKOFF_MS = 15_000;
/** The minimum poll delay, which avoids spinning on a due row that another session has locked. */
const LOCKED_WAIT_MS = 100;

/** Options of {@linkcode RetryLoop}. */
export interface RetryLoopOptions {
  /** The worker's name. */
  readonly name: string;
  readonly slots: Slots;
  /** Stops claiming. */
  readonly signal: AbortSignal;
  /** Interrupts running handlers. */
  readonly interrupt: AbortSignal;
  /** Whether the caller has just announced the consumer's topics. */
  readonly hasAnnounced: boolean;
  readonly onOutcome?: (outcome: ConsumeOutcome) => void;
}

/**
 * Retries due messages parked by any worker, and maintains the inbox. Runs alongside a subscription or in a relay, and
 * backs off during database outages.
 */
export class RetryLoop implements Disposable {
  readonly worker: Worker;
  readonly #consumer: BoundConsumer;
  readonly #options: RetryLoopOptions;
  readonly #slots: Slots;
  /** Why the latest claim failed, until one succeeds. */
  claimError: unknown;
  /** Retries that are running or waiting for a slot. */
  readonly #held = new Set<Promise<void>>();
  readonly #waiting = new Map<ClaimedMessage, "for its key" | "for a slot">();
  /** Aborts when another claim may find a message, and on shutdown. */
  #wake = new AbortController();
  /** The topics that the latest claim skipped. */
  #skippedTopics: readonly string[] = [];
  /** After a crash suspect, other messages go first for as long as it held the consumer. A monotonic time. */
  #nextSuspectAt = -Infinity;

  constructor(consumer: BoundConsumer, options: RetryLoopOptions) {
    const { name, slots, signal, interrupt } = options;
    this.#consumer = consumer;
    this.#options = options;
    this.#slots = slots;
    this.worker = { name, claims: new InboxClaims(consumer, signal), stop: interrupt, onDue: () => this.#wake.abort() };
  }

  /** Stops renewing the worker's claims. */
  [Symbol.dispose](): void {
    this.worker.claims.close();
  }

  /** Resolves after the signal has aborted and every claimed message is settled or released. */
  async run(): Promise<void> {
    const { settings, clock, name } = this.#consumer;
    const { signal, hasAnnounced } = this.#options;
    await using upkeep = inboxUpkeepOf(this.#consumer, signal, hasAnnounced);
    signal.addEventListener("abort", () => this.#wake.abort(), { once: true });
    let waitMs = 0;
    while (!signal.aborted) {
      this.#wake = new AbortController();
      const limit = this.#claimLimit();
      if (limit <= 0) {
        await Promise.race(this.#held);
        continue;
      }
      const { outage } = this.worker.claims;
      if (outage.over) {
        await outage.over;
        continue;
      }
      try {
        const busyTopics = this.#skippedTopics = this.#busyTopics();
        const claimed = await claimParked(this.#consumer, this.worker, limit, busyTopics);
        if (waitMs > 0) log.info("consumer {consumer} can claim messages again", { consumer: name });
        waitMs = 0;
        this.claimError = undefined;
        await this.#dispatch(claimed, signal);
        // Not awaited: maintenance statements may run for a long time, and must not delay retries.
        void upkeep.runDue();
        // A claim that is not full has normally taken every due message. The next poll finds any that it left.
        if (claimed.length === limit || this.#wake.signal.aborted) continue;
        // The next due message may belong to a skipped topic, so its due time is used only if none was skipped.
        await clock.sleep(busyTopics.length > 0 ? settings.pollMs : await this.#pollDelayMs(), this.#wake.signal);
      } catch (error) {
        this.claimError = error;
        waitMs = Math.min(Math.max(settings.pollMs, waitMs * 2), MAX_BACKOFF_MS);
        logStorageFailure("consumer {consumer} could not claim messages ({error}); trying again in {duration}", {
          consumer: name,
          error,
          wait: waitMs,
          duration: describeDuration(waitMs),
        });
        await clock.sleep(waitMs, signal);
      }
    }
    await Promise.all(this.#held);
  }

  /** The topics to skip in a claim, or the backlog of one slow topic or key would fill every claim. */
  #busyTopics(): string[] {
    return Map.groupBy(this.#waiting, ([{ topic }]) => topic).entries()
      .filter(([, own]) => own.length >= this.#slots.size || own.some(([, waits]) => waits === "for a slot"))
      .map(([topic]) => topic).toArray();
  }

  #claimLimit(): number {
    const { storage, policy, topics } = this.#consumer;
    // With a single writer, an open transaction blocks lease renewal, so claim one message at a time.
    if (this.#slots.size === 1 || (storage.capabilities.singleWriter && !policy.isOutside)) return 1 - this.#held.size;
    const { size } = this.#slots;
    // Messages that wait for a slot do not count against the limit, so that other topics can still be claimed. One claim
    // can return any number of a topic, so bound the total as well.
    return Math.min(size + this.#waiting.size, size * topics.length) - this.#held.size;
  }

  async #pollDelayMs(): Promise<number> {
    const { storage, settings, clock, name } = this.#consumer;
    const dueMs = await storage.inbox.nextDue(name, clock.now());
    return Math.min(Math.max(dueMs ?? Infinity, LOCKED_WAIT_MS), settings.pollMs);
  }

  async #dispatch(claimed: readonly ClaimedMessage[], signal: AbortSignal): Promise<void> {
    const { settings, clock } = this.#consumer;
    const { suspects = [], others = [] } = Object.groupBy(
      claimed,
      ({ lapses }) => isCrashSuspect(lapses, settings.maxLapses) ? "suspects" : "others",
    );
    const [suspect] = suspects;
    if (suspect !== undefined) {
      const breakMs = others.length > 0 || this.#slots.busy > 0 ? this.#nextSuspectAt - clock.monotonic() : 0;
      if (breakMs <= 0) return await this.#retryAlone(suspect, claimed, signal);
      await Promise.all(suspects.map((message) => this.#release(message, Math.min(breakMs, settings.pollMs))));
    }
    for (const message of others) {
      const attempt: Promise<void> = this.#retry(message, "shared", signal).finally(() => {
        this.#held.delete(attempt);
        this.#wake.abort();
      });
      this.#held.add(attempt);
    }
  }

  /**
   * Runs a message whose claims keep lapsing, and which may therefore be crashing its workers. Releases the rest of its
   * claim, because another crash would count as a lapse for them too.
   */
  async #retryAlone(suspect: ClaimedMessage, claimed: readonly ClaimedMessage[], signal: AbortSignal): Promise<void> {
    const { clock, name } = this.#consumer;
    const heldSince = clock.monotonic();
    await Promise.all(claimed.filter((message) => message !== suspect).map((message) => this.#release(message)));
    log.warn(`consumer {consumer} ${SUSPECT_WARNING}`, {
      consumer: name,
      what: `message ${suspect.messageId}`,
      lapses: suspect.lapses,
      hint: SUSPECT_HINT,
    });
    await this.#retry(suspect, "exclusive", signal);
    const now = clock.monotonic();
    this.#nextSuspectAt = now + (now - heldSince);
    this.#wake.abort();
  }

  async #retry(message: ClaimedMessage, access: "shared" | "exclusive", signal: AbortSignal): Promise<void> {
    const work = async (): Promise<void> => {
      await this.worker.claims.outage.over;
      this.#waiting.delete(message);
      if (this.#skippedTopics.includes(message.topic)) this.#wake.abort();
      if (signal.aborted) await this.#release(message);
      else {
        // The end of this retry wakes the loop, so a second wake-up would only add an empty claim.
        const outcome = await retry(this.#consumer, message, { ...this.worker, onDue() {} });
        this.#options.onOutcome?.(outcome);
      }
    };
    using _claim = this.worker.claims.hold(message.fence);
    this.#waiting.set(message, "for its key");
    try {
      const inSlot = (): Promise<void> => {
        this.#waiting.set(message, "for a slot");
        return access === "shared" ? this.#slots.shared(message.topic, work) : this.#slots.exclusive(work);
      };
      await KeyTurns.of(this.#consumer).run(message, inSlot);
    } catch (error) {
      logStorageFailure("consumer {consumer} could not record message {message} ({error}); it runs again later", {
        consumer: this.#consumer.name,
        message: message.messageId,
        error,
      });
    }
  }

  async #release({ fence }: ClaimedMessage, delayMs: number = 0): Promise<void> {
    await this.worker.claims.settle(fence, { ...DUE_NOW, wait: { ms: Math.ceil(delayMs) } });
  }
}
