import type { Core, OutboxSetup } from "../../core.ts";
import { byId } from "../../storage/sql/claimed.ts";
import { UPCOMING_ROWS } from "../../storage/sql/targets.ts";
import type { RecentDelivery, TargetedReceiver } from "../../storage/contract/targets.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import { trackInBackground } from "../../util/background.ts";
import type { Instant } from "../../util/instant.ts";
import { errorType, logger } from "../../util/log.ts";
import { completesWithin } from "../../util/timeout.ts";
import { TargetSet } from "./target_set.ts";
import type { Registry } from "../../declaration/registry.ts";
import type { ResolvedSettings } from "../../declaration/settings.ts";

const log = logger(["delivery"]);

/** How many of a receiver's due rows one read returns. */
export const RECENT_ROWS = 100;
/** A search at this time counts rows in backoff as due. */
export const END_OF_TIME: Instant = BigInt(Date.UTC(9999, 0)) * 1000n;
/** Targets per step of a sweep. */
export const SWEEP_WINDOW = 1_000;
/** How far a partial read looks back beyond the previous read, because rows may commit late. */
const LOOKBACK_MS = 1_000;
/** After a slower query, the next one waits `COOLDOWN_RATIO` times its duration, but at most one poll interval. */
const SLOW_MS = 2;
const COOLDOWN_RATIO = 10;
/** The same threshold for full reads. It is higher, because putting one off costs an extra pass of the claim loop. */
const SLOW_READ_MS = 5;
/** The search for rows without a target may read a whole backlog, so it may take only 1% of the time. */
const UNTARGETED_COOLDOWN_RATIO = 100;
/** How long a claim waits for that search, which then continues in the background. */
const UNTARGETED_WAIT_MS = 20;

/** What the finders of one pipeline share. */
export interface FinderContext {
  readonly core: OutboxSetup & Pick<Core, "background">;
  readonly within: StorageTransaction | undefined;
  /** Whether searches run to their end without cooldowns, as `deliverPending` needs. */
  readonly exhaustive: boolean;
  now(): Instant | undefined;
}

/** Describes a listed receiver for the storage. */
export function targetedOf(registry: Registry, key: string): TargetedReceiver {
  const { ordered, onDead } = registry.receivers.get(key)!.policy;
  return { key, isOrdered: ordered, blocksOnDead: onDead === "block" };
}

/** How far ahead a relay reads scheduled rows. It reads again after a poll at the latest; the rest is a margin. */
export function lookaheadMsOf(settings: ResolvedSettings): number {
  return 2 * settings.pollMs;
}

/**
 * Finds which of a receiver's fan-out targets have due rows, and adds them to `set`, from which `TargetClaims` claims.
 * It has two searches:
 *
 * - `readRecent` reads the 100 rows that became due last. Without a backlog, those are all the due rows. A full read
 *   looks back without limit; while that is slow, partial reads look back only a little beyond the previous read.
 * - With a backlog, one target's rows can hide all others from that read. A sweep then visits every target in the
 *   index, one `step` at a time between claims.
 *
 * All times in milliseconds are monotonic.
 */
export class TargetFinder {
  readonly receiver: TargetedReceiver;
  readonly set: TargetSet = new TargetSet();
  /** When the recent rows were last read. */
  readAt = -Infinity;
  /** Whether the relay has not slept since that read, so that it can still compute its sleep from it. */
  isFresh = false;
  /** The rows of that read that are leased or not due yet. */
  upcoming: readonly RecentDelivery[] = [];
  /**
   * If `upcoming` was truncated, when the rows beyond it may become due. The relay must wake then even if all the rows
   * that it knows of belong to paused or suspended targets.
   */
  unreadFrom = Infinity;
  /** Whether more rows are due than one read returns. */
  hasBacklog = false;
  readonly #context: FinderContext;
  #newestId: string | undefined;
  #wasPartial = false;
  /** A full read passes all settled rows that Postgres has not vacuumed, so slow ones are spaced out. */
  #nextFullReadAt = -Infinity;
  /** Where the sweep's next step begins. Null between sweeps. */
  #sweepCursor: string | null = null;
  #nextSweepAt = -Infinity;
  #nextStepAt = -Infinity;
  #nextUntargetedAt = -Infinity;

  constructor(context: FinderContext, key: string) {
    this.#context = context;
    this.receiver = targetedOf(context.core.registry, key);
  }

  /** Reads the recent rows of several receivers in one query. */
  static async readRecent(
    { core, now, within, exhaustive }: FinderContext,
    finders: readonly TargetFinder[],
  ): Promise<void> {
    if (finders.length === 0) return;
    const began = core.clock.monotonic();
    const revisions = finders.map(({ set }) => set.revision);
    const receivers = finders.map((finder) => ({
      ...finder.receiver,
      lookbackMs: began < finder.#nextFullReadAt ? Math.ceil(began - finder.readAt) + LOOKBACK_MS : undefined,
      lookaheadMs: exhaustive ? undefined : lookaheadMsOf(core.settings),
    }));
    const rows = await core.storage.targets.recent(receivers, RECENT_ROWS, now(), within);
    const byReceiver = Map.groupBy(rows, ({ receiverKey }) => receiverKey);
    finders.forEach((finder, i) => finder.#onRead(byReceiver.get(finder.receiver.key) ?? [], began, revisions[i]!));
  }

  #onRead(rows: RecentDelivery[], began: number, revision: number): void {
    const due = rows.filter(({ isDue }) => isDue).sort((a, b) =>
      Number(a.availableAt - b.availableAt) || byId(a.id, b.id)
    );
    this.#wasPartial = began < this.#nextFullReadAt;
    this.hasBacklog = due.length >= RECENT_ROWS || (this.#wasPartial && this.hasBacklog);
    for (const [target, own] of Map.groupBy(due.filter(({ waitMs }) => waitMs === 0), ({ target }) => target)) {
      for (const row of own) this.set.add(target, { ...row, isFirst: !this.hasBacklog, isOnly: own.length === 1 });
    }
    this.readAt = this.#monotonic;
    this.isFresh = true;
    this.upcoming = rows.filter(({ waitMs }) => waitMs !== null && waitMs > 0);
    const futureMs = this.upcoming.filter(({ isDue }) => !isDue).map(({ waitMs }) => waitMs!);
    const isCut = futureMs.length > 0 && rows.length - due.length >= UPCOMING_ROWS;
    this.unreadFrom = isCut ? this.readAt + Math.max(...futureMs) : Infinity;
    // New rows may have pushed others out of the read.
    const newestId = due.at(-1)?.id ?? this.#newestId;
    if (newestId !== this.#newestId || !this.hasBacklog) this.requestSweep();
    this.#newestId = newestId;
    if (this.#wasPartial) return;
    this.#nextFullReadAt = this.#cooldownEnd(began, SLOW_READ_MS);
    if (this.hasBacklog) return;
    // This read saw every due row, so any candidate that it did not see has none, and no sweep is needed.
    this.set.retainSince(revision);
    this.#sweepCursor = null;
  }

  /** Starts the next sweep without waiting for a poll. */
  requestSweep(): void {
    this.#nextSweepAt = -Infinity;
  }

  /** Starts all searches again from the beginning. */
  async restart(): Promise<void> {
    this.#sweepCursor = null;
    this.#nextSweepAt = this.#nextUntargetedAt = -Infinity;
    await TargetFinder.readRecent(this.#context, [this]);
  }

  /** When the sweep should take its next step; Infinity if none is needed. */
  get stepAt(): number {
    if (!this.hasBacklog) return Infinity;
    return this.#sweepCursor === null ? Math.max(this.#nextSweepAt, this.#nextStepAt) : this.#nextStepAt;
  }

  /** When a search may find rows that are due already. */
  get searchAt(): number {
    return Math.min(this.stepAt, this.#wasPartial ? this.#nextFullReadAt : Infinity);
  }

  /** Takes one step of the sweep. */
  async step(isHeld: (target: string) => boolean): Promise<void> {
    const { core: { storage, settings }, now, within, exhaustive } = this.#context;
    if (this.#sweepCursor === null) {
      this.#nextSweepAt = exhaustive ? Infinity : this.#monotonic + settings.pollMs;
      if (this.#monotonic >= this.#nextUntargetedAt) await this.#findUntargeted();
    }
    const began = this.#monotonic;
    const { targets, next } = await storage.targets.sweep(
      this.receiver,
      this.#sweepCursor ?? "",
      SWEEP_WINDOW,
      now(),
      within,
    );
    const found = targets.filter(({ target }) => !this.set.candidates.has(target) && !isHeld(target));
    this.#sweepCursor = next;
    // A step that finds many new targets is worth its cost, so no cooldown follows it.
    this.#nextStepAt = found.length >= SWEEP_WINDOW / COOLDOWN_RATIO ? -Infinity : this.#cooldownEnd(began);
    for (const { target, availableAt, hasMore } of targets.toSorted((a, b) => Number(a.availableAt - b.availableAt))) {
      this.set.add(target, { availableAt, isFirst: true, isOnly: !hasMore, isSwept: true });
    }
  }

  /** Looks for rows that were fired before the receiver had targets. They are not in the index that the sweep reads. */
  async #findUntargeted(): Promise<void> {
    const { core: { storage, settings, background }, now, within, exhaustive } = this.#context;
    const began = this.#monotonic;
    this.#nextUntargetedAt = Infinity;
    const finding = storage.targets.firstUntargeted(this.receiver.key, now(), within).then((availableAt) => {
      if (availableAt !== null) this.set.add("", { availableAt, isFirst: true, isSwept: true });
    }).finally(() => {
      this.#nextUntargetedAt = began + Math.max(settings.pollMs, UNTARGETED_COOLDOWN_RATIO * (this.#monotonic - began));
    });
    if (exhaustive) return await finding;
    const logged = finding.catch((error) => {
      this.#nextUntargetedAt = this.#monotonic + settings.pollMs;
      log.warn("could not look for deliveries without a target ({error}); trying again", { error: errorType(error) });
    });
    trackInBackground(background, logged);
    await completesWithin(logged, UNTARGETED_WAIT_MS);
  }

  /** When a query that ran from `began` until now may be repeated. */
  #cooldownEnd(began: number, slowMs: number = SLOW_MS): number {
    const { core: { settings }, exhaustive } = this.#context;
    const tookMs = this.#monotonic - began;
    return exhaustive || tookMs < slowMs
      ? -Infinity
      : this.#monotonic + Math.min(COOLDOWN_RATIO * tookMs, settings.pollMs);
  }

  get #monotonic(): number {
    return this.#context.core.clock.monotonic();
  }
}
