import type { Core } from "../../core.ts";
import type { Receiver } from "../../declaration/receiver.ts";
import { hasGlobalLimits, isGlobal, type ReceiverLimits } from "../../declaration/receiver_limits.ts";
import type { LimitUsage } from "../../storage/limits.ts";
import type { ClaimedDelivery } from "../../storage/records.ts";
import { targetKey } from "../../storage/shared/keys.ts";
import type { StorageTransaction } from "../../storage/storage.ts";
import type { Instant } from "../../util/instant.ts";
import { errorType, logger } from "../../util/log.ts";
import type { Hold } from "../admission/hold.ts";
import { MAX_TARGETS } from "../admission/target_shares.ts";
import { freeSlots, freeStarts, reachedLimit } from "./allowance.ts";
import { IdleReceivers } from "./idle_receivers.ts";
import { Ledger } from "./ledger.ts";
import { readUsage } from "./reached_limits.ts";
import { deliveryStateOf } from "../state.ts";

const log = logger(["delivery"]);

/** How often a target at its `globalConcurrency` is checked for a slot that another worker has freed. */
const SLOT_POLL_MS = 100;

/** What the limiter needs from the scheduler. */
export interface LimiterHooks {
  /** How many of the receiver's rows could start now. */
  startable(receiverKey: string): number;
  /** Gives up claims without spending an attempt. */
  release(rows: readonly ClaimedDelivery[]): Promise<unknown>;
}

/** Options of {@linkcode Limiter}. */
export interface LimiterOptions extends LimiterHooks {
  readonly within: StorageTransaction | undefined;
  readonly ignoresRate: boolean;
  /** Whether receivers with `site: "task"` run here. Enqueuing one takes no local slot. */
  readonly runsTasks: boolean;
  now(): Instant | undefined;
  claimDue(receiverKey: string, limit: number): Promise<ClaimedDelivery[]>;
  claimByIds(receiverKey: string, deliveryIds: readonly string[]): Promise<ClaimedDelivery[]>;
}

/**
 * Claims for receivers with limits. It reads the usage, makes an ordinary claim for what the limits leave, and then
 * admits the rows by adding them to the usage with a compare-and-set. Rows that lose a race are released. No lock is
 * held between statements, so a frozen worker blocks no other.
 *
 * A delivery holds its global slot as long as it has a lease, even a lapsed one: its worker could still renew it, or be
 * inside a transaction. Claiming the row again fences that worker out and takes over the slot, so a crash leaks none.
 */
export class Limiter {
  readonly #core: Core;
  readonly #options: LimiterOptions;
  /** Rows that hold a local slot. */
  readonly #local = new Set<ClaimedDelivery>();
  readonly #receiverLedger: Ledger;
  readonly #targetLedger: Ledger;
  /** For each receiver, the monotonic time until which targets are known to be at a global limit. */
  readonly #heldUntil = new Map<string, Map<string, number>>();
  /** Lapsed holders of targets' global slots, found during the current claim. */
  readonly #lapsedOfTargets = new Set<string>();
  readonly #idle: IdleReceivers | undefined;

  constructor(core: Core, options: LimiterOptions) {
    this.#core = core;
    this.#options = options;
    this.#receiverLedger = new Ledger(core, "receiver", options.now, options.within);
    this.#targetLedger = new Ledger(core, "target", options.now, options.within);
    // The lookup sees neither a caller's transaction nor the rows in backoff that `drainOutbox` claims.
    if (!options.within && !options.ignoresRate) {
      this.#idle = new IdleReceivers(
        (keys) => core.storage.firstDue(keys, options.now(), true),
        () => core.clock.monotonic(),
      );
    }
    if (core.storage.limits) return;
    for (const { key, policy } of core.registry.receivers.values()) {
      if (!hasGlobalLimits(policy.limits)) continue;
      throw new TypeError(
        `Cannot limit receiver "${key}": the storage has no limits member; forward it in your wrapper`,
      );
    }
  }

  /** Whether the receiver's rows must be claimed or admitted here. */
  applies(key: string): boolean {
    return this.#core.registry.receivers.get(key)?.policy.limits !== undefined;
  }

  /** Claims up to `limit` due rows, which must then pass `admit`. Rows of limited receivers come first. */
  async claim(
    keys: readonly string[],
    limit: number,
    claimUnlimited: (keys: readonly string[], limit: number) => Promise<ClaimedDelivery[]>,
  ): Promise<ClaimedDelivery[]> {
    const { limited = [], others = [] } = Object.groupBy(keys, (key) => this.applies(key) ? "limited" : "others");
    if (limited.length === 0) return await claimUnlimited(others, limit);
    if (others.length === 0) return await this.claimLimited(limited, limit);
    const state = deliveryStateOf(this.#core);
    if (state.limitedFilledClaim) {
      state.limitedFilledClaim = false;
      const rows = await claimUnlimited(others, limit);
      return [...await this.claimLimited(limited, limit - rows.length), ...rows];
    }
    const rows = await this.claimLimited(limited, limit);
    state.limitedFilledClaim = rows.length === limit;
    return rows.length === limit ? rows : [...rows, ...await claimUnlimited(others, limit - rows.length)];
  }

  /** `claim` for receivers that all have limits. */
  async claimLimited(receivers: readonly string[], limit: number): Promise<ClaimedDelivery[]> {
    const keys = await this.#idle?.worthClaiming(receivers) ?? receivers;
    const usages = await readUsage(this.#core, keys, this.#options.now(), this.#options.within);
    const { limitedClaimAt } = deliveryStateOf(this.#core);
    const rows: ClaimedDelivery[] = [];
    // The receiver that was served longest ago goes first.
    for (const key of keys.toSorted((a, b) => (limitedClaimAt.get(a) ?? 0) - (limitedClaimAt.get(b) ?? 0))) {
      const usage = usages.get(key);
      const room = Math.min(limit, this.#startable(key)) - rows.length;
      const claimed = await this.#claimAllowed(this.#receiver(key), room, usage);
      if (claimed.length > 0) limitedClaimAt.set(key, performance.now());
      rows.push(...claimed);
    }
    return rows;
  }

  async #claimAllowed(receiver: Receiver, room: number, usage: LimitUsage | undefined): Promise<ClaimedDelivery[]> {
    const { claimByIds } = this.#options;
    const limits = this.#limitsOf(receiver);
    const local = this.#runsHere(receiver) ? deliveryStateOf(this.#core).localSlots.free(receiver) : Infinity;
    const allowed = Math.min(room, local, usage ? freeStarts(limits, usage) : Infinity);
    if (allowed <= 0) return [];
    const rows: ClaimedDelivery[] = [];
    // A lapsed row that its transaction still locks is skipped, and must not hide the others.
    const lapsed = [...usage?.lapsed ?? []];
    while (lapsed.length > 0 && rows.length < allowed) {
      rows.push(...await claimByIds(receiver.key, lapsed.splice(0, allowed - rows.length)));
    }
    const more = Math.min(allowed - rows.length, freeSlots(limits, usage?.holders ?? []));
    if (more <= 0) return rows;
    rows.push(...await this.#claimDue(receiver.key, more));
    this.#idle?.onClaimed(receiver.key, rows.length);
    return rows;
  }

  /** Claims lapsed rows that hold a target's slot first, so that other targets' backlogs cannot keep it occupied. */
  async #claimDue(key: string, limit: number): Promise<ClaimedDelivery[]> {
    const { claimDue, claimByIds, release } = this.#options;
    this.#lapsedOfTargets.clear();
    const due = await claimDue(key, limit);
    if (this.#lapsedOfTargets.size === 0) return due;
    const rows = [...await claimByIds(key, [...this.#lapsedOfTargets].slice(0, limit)), ...due];
    if (rows.length > limit) await release(rows.splice(limit));
    return rows;
  }

  /** Calls `deal` for the targets' quotas, and lowers those to what their limits leave. */
  async targetQuotas(
    key: string,
    deal: (capOf?: (target: string) => number) => Map<string, number>,
  ): Promise<Map<string, number>> {
    const receiver = this.#receiver(key);
    const limits = this.#targetLimitsOf(receiver);
    if (limits === undefined) return deal();
    const left = new Map<string, number>();
    while (true) {
      const quotas = deal((target) => Math.min(this.#localRoom(receiver, target), left.get(target) ?? Infinity));
      const unread = isGlobal(limits) ? [...quotas.keys()].filter((target) => !left.has(target)) : [];
      if (unread.length === 0) return quotas;
      const targets = new Map(unread.map((target) => [targetKey(key, target), target]));
      const usages = await this.#core.storage.limits!.read(
        [...targets.keys()],
        this.#options.now(),
        this.#options.within,
      );
      for (const usage of usages) {
        const target = targets.get(usage.receiverKey)!;
        const starts = freeStarts(limits, usage);
        const room = Math.min(starts, freeSlots(limits, usage.holders));
        left.set(target, room);
        if (room > 0) continue;
        for (const id of usage.lapsed.slice(0, starts)) this.#lapsedOfTargets.add(id);
        const reached = reachedLimit(limits, usage);
        this.#hold(key, target, reached?.limit === "rateLimit" ? reached.waitMs : SLOT_POLL_MS);
      }
    }
  }

  /** Milliseconds until the target's limits may allow a claim; Infinity if an attempt in this process must end. */
  targetWaitMs(key: string, target: string): number {
    if (this.#localRoom(this.#receiver(key), target) <= 0) return Infinity;
    const until = this.#heldUntil.get(key)?.get(target);
    return until === undefined ? 0 : Math.max(0, until - this.#core.clock.monotonic());
  }

  /** The targets that were at a limit when last checked. */
  *heldTargets(): Iterable<{ readonly receiverKey: string; readonly target: string; readonly hold: Hold }> {
    const { clock, settings } = this.#core;
    const delivery = deliveryStateOf(this.#core);
    for (const full of delivery.localSlots.fullTargets()) yield { ...full, hold: "concurrency" };
    for (const [receiverKey, held] of this.#heldUntil) {
      for (const [target, until] of held) {
        if (until + settings.pollMs > clock.monotonic()) yield { receiverKey, target, hold: "targetLimit" };
      }
    }
  }

  #hold(key: string, target: string, ms: number): void {
    const held = this.#heldUntil.get(key) ?? new Map<string, number>();
    held.delete(target);
    this.#heldUntil.set(key, held.set(target, this.#core.clock.monotonic() + ms));
    if (held.size > MAX_TARGETS) held.delete(held.keys().next().value!);
  }

  #localRoom(receiver: Receiver, target: string): number {
    return this.#runsHere(receiver) ? deliveryStateOf(this.#core).localSlots.freeForTarget(receiver, target) : Infinity;
  }

  /** Returns the claimed rows that may start, and releases the rest. Each returned row must reach `onFinished`. */
  async admit(rows: readonly ClaimedDelivery[]): Promise<readonly ClaimedDelivery[]> {
    const limited = rows.filter(({ receiverKey }) => this.applies(receiverKey));
    if (limited.length === 0) return rows;
    const surplus = new Set(limited);
    const overLimit: ClaimedDelivery[] = [];
    try {
      for (const [key, own] of Map.groupBy(limited, ({ receiverKey }) => receiverKey)) {
        const receiver = this.#receiver(key);
        const local = own.slice(0, this.#startable(key)).filter((row) => this.#acquireLocal(row));
        const fitting = await this.#targetLedger.charge(this.#targetLimitsOf(receiver), local);
        if (fitting.length < local.length) overLimit.push(...local.filter((row) => !fitting.includes(row)));
        for (const row of await this.#receiverLedger.charge(this.#limitsOf(receiver), fitting)) surplus.delete(row);
      }
    } catch (error) {
      for (const row of limited) this.onFinished(row);
      await this.#tryRelease(rows);
      throw error;
    }
    if (surplus.size > 0) await this.#options.release([...surplus]);
    // An ordinary claim does not read the targets' usage, and would take these rows again at once.
    for (const { receiverKey, target } of overLimit) this.#hold(receiverKey, target, SLOT_POLL_MS);
    return rows.filter((row) => !surplus.has(row));
  }

  /** Refunds the rate limit for a row that was admitted but did not start. Never rejects. */
  async onReleased(row: ClaimedDelivery): Promise<void> {
    this.#receiverLedger.correct(row, false);
    this.#targetLedger.correct(row, false);
    await this.flushed;
  }

  /** Called when the row's handler is about to run. */
  onStarted(row: ClaimedDelivery): void {
    this.#receiverLedger.correct(row, true);
    this.#targetLedger.correct(row, true);
  }

  /** Resolves when refunds and late starts are recorded. */
  get flushed(): Promise<unknown> {
    return Promise.all([this.#receiverLedger.flushed, this.#targetLedger.flushed]);
  }

  /** Frees the row's local slot. Returns whether it had one. */
  onFinished(row: ClaimedDelivery): boolean {
    if (!this.#local.delete(row)) return false;
    deliveryStateOf(this.#core).localSlots.release(this.#receiver(row.receiverKey), row.target);
    this.#heldUntil.get(row.receiverKey)?.delete(row.target);
    return true;
  }

  /** Frees the local slots of rows that were abandoned. */
  close(): void {
    for (const row of this.#local) this.onFinished(row);
  }

  /** Without this, an error that persists would let the rows lapse until they are dead. One try: it may be an outage. */
  async #tryRelease(rows: readonly ClaimedDelivery[]): Promise<void> {
    const { now, within } = this.#options;
    const releases = rows.map(({ fence }) => ({ fence, settlement: { kind: "released" } as const }));
    await this.#core.storage.settle(releases, now(), within).catch((error) =>
      log.debug("could not release claims ({error})", { error: errorType(error) })
    );
  }

  #acquireLocal(row: ClaimedDelivery): boolean {
    const receiver = this.#receiver(row.receiverKey);
    if (!this.#runsHere(receiver)) return true;
    if (!deliveryStateOf(this.#core).localSlots.tryAcquire(receiver, row.target)) return false;
    this.#local.add(row);
    return true;
  }

  /** Prefetched rows would use up a global limit while they wait, and then start in a burst. */
  #startable(key: string): number {
    return hasGlobalLimits(this.#receiver(key).policy.limits) ? this.#options.startable(key) : Infinity;
  }

  #limitsOf({ policy: { limits } }: Receiver): ReceiverLimits {
    return this.#options.ignoresRate ? { ...limits!, rate: undefined } : limits!;
  }

  #targetLimitsOf({ policy: { limits } }: Receiver): ReceiverLimits | undefined {
    return limits?.perTarget && this.#options.ignoresRate
      ? { ...limits.perTarget, rate: undefined }
      : limits?.perTarget;
  }

  #runsHere({ policy }: Receiver): boolean {
    return policy.site === "relay" || this.#options.runsTasks;
  }

  #receiver(key: string): Receiver {
    return this.#core.registry.receivers.get(key)!;
  }
}
