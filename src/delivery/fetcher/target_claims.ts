import type { Core } from "../../core.ts";
import type { ClaimedDelivery } from "../../storage/records.ts";
import { byClaimOrder, type ClaimSize, isFilled, remainingAfter, shareOf } from "../../storage/shared/claimed.ts";
import { orderKeyOf } from "../../storage/shared/keys.ts";
import type { StorageTransaction } from "../../storage/transaction.ts";
import type { Instant } from "../../util/instant.ts";
import type { TargetGate } from "../admission/target_gate.ts";
import { leaseOf } from "../attempt.ts";
import type { PauseCache } from "../pauses/pause_cache.ts";
import { type FinderContext, TargetFinder } from "./target_finder.ts";
import { MAX_CANDIDATES } from "./target_set.ts";
import { deliveryStateOf } from "../state.ts";

/** While claims find rows, one read of the recent rows serves this many of them, for at most this long. */
const MAX_READ_USES = 4;
const MAX_READ_AGE_MS = 20;
/** How many empty claims a relay makes for one receiver before it serves the others. */
const MAX_ROUNDS = 16;
/** The order keys that a claim may scan, shared among its targets. */
const SCANNED_KEYS = 256;
/** A search at this time counts rows in backoff as due. */
const END_OF_TIME: Instant = BigInt(Date.UTC(9999, 0)) * 1000n;

/** Options of {@linkcode TargetClaims}; see `FetcherOptions`. */
export interface TargetClaimsOptions {
  readonly worker: string;
  readonly within?: StorageTransaction | undefined;
  readonly ignoreBackoff?: boolean;
  readonly thorough?: boolean;
  readonly gate: TargetGate;
  readonly pauses: PauseCache;
  now(): Instant | undefined;
}

/** Receivers, by how their rows are claimed. */
export interface Partition {
  readonly byTarget: readonly string[];
  readonly whole: readonly string[];
}

/** Claims for receivers with targets: finders supply the candidates, admission sets quotas, and storage fills them. */
export class TargetClaims {
  readonly #core: Core;
  readonly #options: TargetClaimsOptions;
  readonly #context: FinderContext;
  /** The receiver that was served longest ago is first. */
  readonly #finders = new Map<string, TargetFinder>();
  #isIndexed: boolean | undefined;

  constructor(core: Core, options: TargetClaimsOptions) {
    const { within, thorough = false, ignoreBackoff, now } = options;
    this.#core = core;
    this.#options = options;
    this.#context = { core, within, thorough, now: ignoreBackoff ? () => END_OF_TIME : now };
  }

  /** Whether any receiver may need claims by target. */
  get isInUse(): boolean {
    return deliveryStateOf(this.#core).hasTargets || this.#options.pauses.hasTargets;
  }

  /** If the storage cannot claim by target, a held target holds its whole receiver, which is then in neither list. */
  async partition(keys: readonly string[]): Promise<Partition> {
    const { gate, pauses, within } = this.#options;
    const isByTarget = (key: string): boolean =>
      (this.#hasTargets(key) && !gate.isStrict && !this.#isSpread(key)) || this.#mayHold(key);
    const { byTarget = [], whole = [] } = Object.groupBy(keys, (key) => isByTarget(key) ? "byTarget" : "whole");
    if (byTarget.length === 0) return { byTarget, whole };
    this.#isIndexed ??= await this.#core.storage.targets?.isIndexed(within) ?? false;
    if (this.#isIndexed) return { byTarget, whole };
    const isHeld = (key: string): boolean => {
      const { candidates } = this.#finderOf(key).set;
      for (const target of candidates.keys()) if (gate.waitMs(key, target) === 0) candidates.delete(target);
      return pauses.hasPausedTarget(key) || (candidates.size > 0 && gate.holdsAny(key));
    };
    return { byTarget: [], whole: [...whole, ...byTarget.filter((key) => !isHeld(key))] };
  }

  /** Returns the receivers that may have claimable rows, in the order of their turns. */
  async find(keys: readonly string[]): Promise<string[]> {
    const now = this.#core.clock.monotonic();
    const finders = keys.map((key) => this.#finderOf(key));
    const outdated = finders.filter((one) => ++one.uses >= MAX_READ_USES || now - one.readAt >= MAX_READ_AGE_MS);
    await TargetFinder.readRecent(this.#context, outdated);
    return this.#withWork(finders);
  }

  /** Repeats `find` after an empty claim, for the receivers for which it relied on an earlier read. */
  async findAgain(keys: readonly string[]): Promise<string[]> {
    const finders = keys.map((key) => this.#finderOf(key)).filter(({ uses }) => uses > 0);
    await TargetFinder.readRecent(this.#context, finders);
    return this.#withWork(finders);
  }

  #withWork(finders: readonly TargetFinder[]): string[] {
    const now = this.#core.clock.monotonic();
    const busy = new Set(finders.filter((finder) => {
      this.#trim(finder);
      return finder.stepAt <= now || (this.#context.thorough && finder.hasBacklog) || this.#nextTurnMs(finder) === 0;
    }));
    return [...this.#finders].filter(([, finder]) => busy.has(finder)).map(([key]) => key);
  }

  /** Claims an equal share for each receiver. An unused share passes to the later ones. */
  async claim(keys: readonly string[], size: ClaimSize): Promise<ClaimedDelivery[]> {
    const rows: ClaimedDelivery[] = [];
    for (const [i, key] of keys.entries()) {
      if (isFilled(size, rows)) break;
      const finder = this.#finderOf(key);
      this.#finders.delete(key);
      this.#finders.set(key, finder);
      rows.push(...await this.#claimFor(finder, shareOf(remainingAfter(size, rows), keys.length - i)));
    }
    return rows;
  }

  async #claimFor(finder: TargetFinder, size: ClaimSize): Promise<ClaimedDelivery[]> {
    const { thorough } = this.#context;
    // Admission does not know of rows until they are submitted, so a second round could exceed a target's limit.
    const fills = thorough && !this.#options.gate.holdsAny(finder.receiver.key);
    const rows: ClaimedDelivery[] = [];
    let mayRestart = thorough;
    for (let round = 0; thorough || round < MAX_ROUNDS; round++) {
      const left = remainingAfter(size, rows);
      const quotas = await this.#nextQuotas(finder, left.limit);
      if (quotas.size > 0) rows.push(...await this.#claimQuotas(finder, quotas, left));
      else if (mayRestart && rows.length === 0) {
        mayRestart = false;
        await finder.restart();
      } else break;
      if (fills ? isFilled(size, rows) : rows.length > 0) break;
    }
    const isUnheld = (): boolean =>
      [...finder.set.candidates.keys()].every((target) => this.#waitMs(finder, target) === 0);
    if (finder.hasBacklog && !this.#mayHold(finder.receiver.key) && isUnheld()) {
      finder.spread.onClaimedByTarget(rows, this.#core.clock.monotonic());
    }
    return rows.sort(byClaimOrder);
  }

  /** Advances the sweep once the targets of its last step have had their turn, and asks admission for quotas. */
  async #nextQuotas(finder: TargetFinder, limit: number): Promise<Map<string, number>> {
    const { receiver: { key }, set: { candidates } } = finder;
    const isHeld = (target: string): boolean => this.#waitMs(finder, target) > 0;
    const unheld = (): string[] => finder.set.inTurn().filter((target) => !isHeld(target));
    for (let round = 1;; round++) {
      let targets = unheld();
      const mayStep = finder.stepAt <= this.#core.clock.monotonic();
      const unserved = targets.filter((target) => candidates.get(target)!.origin === "sweep");
      if (mayStep && (round > 1 || unserved.length < limit)) {
        await finder.step(isHeld);
        this.#trim(finder);
        targets = unheld();
      }
      const quotas = this.#hasTargets(key)
        ? await this.#options.gate.quotas(key, targets, limit)
        : evenQuotas(targets, limit);
      if (quotas.size > 0 || !mayStep || (!this.#context.thorough && round >= MAX_ROUNDS)) return quotas;
    }
  }

  async #claimQuotas(
    { receiver, set }: TargetFinder,
    limits: Map<string, number>,
    size: ClaimSize,
  ): Promise<ClaimedDelivery[]> {
    const { storage, registry, clock, settings } = this.#core;
    const { worker, ignoreBackoff = false, thorough, now, within } = this.#options;
    const { revision } = set;
    const quotas = [...limits].map(([target, limit]) => set.takeQuota(target, limit));
    const claimed = await storage.targets!.claim({
      worker,
      receiver,
      leaseMs: leaseOf(this.#core, registry.receivers.get(receiver.key)),
      quotas,
      maxBytes: size.maxBytes,
      window: Math.max(...limits.values()) + Math.ceil(SCANNED_KEYS / quotas.length),
      ignoreBackoff,
      now: now(),
    }, within);
    set.onClaimed(quotas, claimed, revision, remainingAfter(size, claimed.rows).maxBytes <= 0);
    for (const target of thorough ? [] : claimed.next.keys()) {
      const candidate = set.candidates.get(target);
      if (candidate === undefined || candidate.emptyScans < MAX_ROUNDS) continue;
      candidate.emptyScans = 0;
      candidate.restsUntil = clock.monotonic() + settings.pollMs;
    }
    return claimed.rows;
  }

  /** Milliseconds until a target that is not held has a due row, or a search may find one; null if that is unknown. */
  async nextDue(keys: readonly string[]): Promise<number | null> {
    const { pauses, now, thorough } = this.#options;
    const finders = keys.map((key) => this.#finderOf(key));
    await TargetFinder.readRecent(this.#context, finders.filter(({ uses }) => uses > 0));
    let nearest = Infinity;
    for (const finder of finders) {
      finder.uses = Infinity;
      this.#trim(finder);
      if (thorough && (await this.#nextQuotas(finder, 1)).size > 0) return 0;
      const time = this.#core.clock.monotonic();
      nearest = Math.min(nearest, this.#nextTurnMs(finder), Math.max(1, finder.searchAt - time));
      for (const { receiverKey, target, waitMs } of finder.upcoming) {
        const heldMs = finder.set.candidates.has(target)
          ? this.#waitMs(finder, target)
          : pauses.remainingMs(receiverKey, now(), target);
        nearest = Math.min(nearest, Math.max(finder.readAt + waitMs! - time, heldMs));
      }
      nearest = Math.min(nearest, Math.max(1, finder.unreadFrom - time));
    }
    return nearest === Infinity ? null : Math.ceil(nearest);
  }

  /** Called after an ordinary claim for these receivers. */
  onClaimedWhole(keys: readonly string[], rows: readonly ClaimedDelivery[]): void {
    for (const key of keys) {
      const finder = this.#finders.get(key);
      if (finder === undefined) continue;
      finder.spread.onClaimed(rows.filter(({ receiverKey }) => receiverKey === key), this.#core.clock.monotonic());
      finder.uses = Infinity;
      finder.requestSweep();
    }
  }

  /** Called when a claimed row did not start. */
  onReleased(row: ClaimedDelivery): void {
    const finder = this.#finders.get(row.receiverKey);
    finder?.spread.stop(this.#core.clock.monotonic());
    this.#remember(row);
    const candidate = finder?.set.candidates.get(row.target);
    if (candidate) candidate.hasLostTurn = true;
  }

  /** Called when an ordered row has been settled. */
  onKeyFreed(row: ClaimedDelivery): void {
    if (!this.#isSpread(row.receiverKey)) this.#remember(row);
  }

  #mayHold(key: string): boolean {
    // A receiver that has lost its targets may still owe rows to a paused one.
    return this.#options.pauses.hasPausedTarget(key) || (this.#hasTargets(key) && this.#options.gate.holdsAny(key));
  }

  #isSpread(key: string): boolean {
    return this.#finders.get(key)?.spread.isActive(this.#core.clock.monotonic()) ?? false;
  }

  #remember({ receiverKey, target, availableAt, event }: ClaimedDelivery): void {
    const finder = this.#finders.get(receiverKey);
    // Only claims by target trim the set, and the receiver may no longer need them.
    if (finder === undefined || finder.set.candidates.size >= 2 * MAX_CANDIDATES) return;
    finder.set.add(target, { availableAt, orderKey: finder.receiver.isOrdered ? orderKeyOf(event, target) : null });
  }

  #trim(finder: TargetFinder): void {
    if (finder.set.trim((target) => this.#waitMs(finder, target) > 0)) finder.requestSweep();
  }

  /** Milliseconds until any candidate may be claimed. */
  #nextTurnMs(finder: TargetFinder): number {
    let nearest = Infinity;
    for (const target of finder.set.candidates.keys()) {
      nearest = Math.min(nearest, this.#waitMs(finder, target));
      if (nearest === 0) break;
    }
    return nearest;
  }

  #waitMs({ receiver: { key }, set }: TargetFinder, target: string): number {
    const { pauses, gate, now } = this.#options;
    const candidate = set.candidates.get(target);
    const mayRest = candidate !== undefined && candidate.restsUntil > -Infinity && candidate.hints.length === 0;
    const restMs = mayRest ? candidate.restsUntil - this.#core.clock.monotonic() : 0;
    return Math.max(pauses.remainingMs(key, now(), target), restMs) || gate.waitMs(key, target);
  }

  #hasTargets(key: string): boolean {
    return this.#core.registry.receivers.get(key)?.policy.targets !== undefined;
  }

  #finderOf(key: string): TargetFinder {
    let finder = this.#finders.get(key);
    if (finder === undefined) this.#finders.set(key, finder = new TargetFinder(this.#context, key));
    return finder;
  }
}

function evenQuotas(targets: readonly string[], limit: number): Map<string, number> {
  const served = targets.slice(0, limit);
  return new Map(served.map((target) => [target, Math.floor(limit / served.length)]));
}
