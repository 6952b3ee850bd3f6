import type { Core } from "../../core.ts";
import { type ClaimSize, isFilled, remainingAfter, shareOf } from "../../storage/shared/claimed.ts";
import { orderKeyOf } from "../../storage/shared/keys.ts";
import type { ClaimedDelivery } from "../../storage/records.ts";
import type { Fence } from "../../storage/settlement.ts";
import { columnsOf } from "../../storage/shared/settle.ts";
import type { ClaimedReceiver, ClaimOnlyRequest, Position, StorageTransaction } from "../../storage/storage.ts";
import type { Instant } from "../../util/instant.ts";
import type { TargetGate } from "../admission/target_gate.ts";
import { type Attempt, leaseOf } from "../attempt.ts";
import { laneOf } from "../lanes.ts";
import { Limiter, type LimiterHooks } from "../limits/limiter.ts";
import { PauseCache } from "../pauses/pause_cache.ts";
import type { ClaimCursors } from "./claim_cursors.ts";
import { LeaseRenewer } from "../lease_renewer.ts";
import { nextDue } from "./next_due.ts";
import { claimHeads, orderedOf, partitionOrdered } from "./ordered_claims.ts";
import { type Partition, TargetClaims } from "./target_claims.ts";
import { deliveryStateOf } from "../state.ts";

/** Bounds the memory that one claim takes when payloads are large. */
const MAX_CLAIM_BYTES = 4 * 1024 * 1024;

/** Rows leased to this worker. */
export interface ClaimResult {
  readonly rows: readonly ClaimedDelivery[];
  /** Monotonic time just before the query was sent; the leases began no earlier. */
  readonly sentAt: number;
}

/** Whose rows may be claimed, and how many. */
export interface Capacity {
  readonly receivers: readonly string[];
  /** The maximum number of rows across `receivers`. */
  readonly limit: number;
  /** Groups that are claimed by themselves: slow receivers, and those whose suspension has just ended. */
  readonly separate: readonly Omit<Capacity, "separate">[];
}

/** Options of {@linkcode Fetcher}. */
export interface FetcherOptions {
  /** The name under which rows are leased. */
  readonly worker: string;
  readonly within?: StorageTransaction | undefined;
  /** The time that decides what is due, for tests. Default: the outbox's clock. */
  readonly claimNow?: Instant | undefined;
  /** How long a row may wait for a process that can run it, in milliseconds. Default: the setting `orphanAfter`. */
  readonly graceMs?: number;
  /** Claims failed rows before their retry time, and ignores rate limits. */
  readonly ignoreBackoff?: boolean;
  /** Scans every ordering key and target before returning an empty claim, however long that takes. */
  readonly thorough?: boolean;
  /** The payload bytes at which a claim stops. Default: 4 MiB. */
  readonly maxBytes?: number;
  /** Runs receivers with `site: "task"` in this process instead of enqueuing them. */
  readonly runsTasks?: boolean;
  /** Where scans resume. Default: at the start of each queue. */
  readonly cursors?: ClaimCursors;
}

/** Claims deliveries and keeps their leases alive. */
export class Fetcher {
  readonly leases: LeaseRenewer;
  /** Undefined if no receiver has limits. */
  readonly limiter: Limiter | undefined;
  readonly pauses: PauseCache;
  readonly #core: Core;
  readonly #options: FetcherOptions;
  readonly #targets: TargetClaims;

  constructor(core: Core, options: FetcherOptions, hooks: LimiterHooks & { readonly targets: TargetGate }) {
    this.#core = core;
    this.#options = options;
    // A transaction may see outdated pauses, which must not reach other pipelines.
    this.pauses = options.within ? new PauseCache(core, options.within) : deliveryStateOf(core).pauses;
    this.#targets = new TargetClaims(core, {
      ...options,
      gate: hooks.targets,
      pauses: this.pauses,
      now: () => this.#now,
    });
    this.leases = new LeaseRenewer((renewals) => core.storage.renew(renewals, core.clock.now()));
    this.limiter = !core.registry.hasLimits ? undefined : new Limiter(core, {
      ...hooks,
      within: options.within,
      ignoresRate: options.ignoreBackoff ?? false,
      runsTasks: options.runsTasks ?? false,
      now: () => this.#now,
      claimDue: (key, limit) => this.#claim([key], this.#sizeOf(limit)),
      claimByIds: (key, deliveryIds) => this.#claimOnly([key], { deliveryIds }),
    });
  }

  /** Claims due rows, oldest first; receivers of fair lanes get equal shares. */
  async fetch({ receivers, limit, separate }: Capacity): Promise<ClaimResult> {
    const { clock } = this.#core;
    const refreshing = this.pauses.refreshForClaim();
    if (refreshing) await refreshing;
    const sentAt = performance.now();
    const began = clock.monotonic();
    this.#options.cursors?.begin(began);
    try {
      const rows = await this.#claimWithinLimits(receivers, limit);
      for (const group of separate) rows.push(...await this.#claimWithinLimits(group.receivers, group.limit));
      return { rows: this.limiter ? await this.limiter.admit(rows) : rows, sentAt };
    } finally {
      this.#options.cursors?.end(began, clock.monotonic());
    }
  }

  /** Claims ahead of need. Omits limited receivers and separate groups, which are claimed when the result is used. */
  prefetch(capacity: Capacity): Promise<ClaimResult> {
    const receivers = capacity.receivers.filter((key) => !this.limiter?.applies(key));
    return this.fetch({ ...capacity, receivers, separate: [] });
  }

  /** Adds the rows that `prefetch` omits. */
  async completePrefetch(claim: ClaimResult, { receivers, limit, separate }: Capacity): Promise<ClaimResult> {
    const { limiter } = this;
    if (!limiter && separate.length === 0) return claim;
    const limited = this.#unpaused(receivers).filter((key) => limiter?.applies(key));
    const rows = await limiter?.claimLimited(limited, limit) ?? [];
    for (const group of separate) rows.push(...await this.#claimWithinLimits(group.receivers, group.limit));
    return { ...claim, rows: [...await limiter?.admit(rows) ?? rows, ...claim.rows] };
  }

  /** Claims specific deliveries, or those of specific events, regardless of their position in the queue. */
  async fetchOnly(keys: readonly string[], only: ClaimOnlyRequest["only"]): Promise<ClaimResult> {
    await this.pauses.refreshForClaim();
    const unpaused = this.#unpaused(keys);
    const sentAt = performance.now();
    const rows = unpaused.length === 0 ? [] : await this.#claimOnly(unpaused, only);
    return { rows: this.limiter ? await this.limiter.admit(rows) : rows, sentAt };
  }

  /** Takes over the claim under which a relay enqueued a task. The result is empty if that claim has ended. */
  async takeOver(fence: Fence, receiverKey: string): Promise<ClaimResult> {
    const { storage, registry } = this.#core;
    const leaseMs = leaseOf(this.#core, registry.receivers.get(receiverKey));
    // A paused row is taken too: the scheduler releases it, so that it need not wait for its lease to lapse.
    await this.pauses.refreshForClaim();
    const sentAt = performance.now();
    const row = await storage.take({ fence, worker: this.#options.worker, leaseMs, now: this.#now });
    return { rows: row ? [row] : [], sentAt };
  }

  /**
   * Claims rows of receivers that no process has listed for the grace period. Younger rows are left alone, so that an
   * old relay in a rolling deploy, or a second application on the schema, does not orphan them.
   */
  async fetchOrphans(limit: number): Promise<ClaimResult> {
    const { storage, registry, settings } = this.#core;
    const { worker, graceMs = settings.orphanAfterMs } = this.#options;
    const sentAt = performance.now();
    // After an outage no process has announced. Only one that has announced throughout knows the others could have.
    if (this.#core.announcingForMs() < graceMs) return { rows: [], sentAt };
    await this.pauses.refreshForClaim();
    const keys = this.#unpaused(await storage.strangers(registry.durableKeys, graceMs, this.#now))
      .filter((key) => !this.pauses.hasPausedTarget(key));
    if (keys.length === 0) return { rows: [], sentAt };
    const receivers = keys.map((key) => ({ key, leaseMs: settings.leaseMs }));
    const request = { worker, receivers, ...this.#sizeOf(limit), dueForMs: graceMs, now: this.#now };
    return { rows: await storage.claim(request), sentAt };
  }

  /** Milliseconds until a row within the capacity is due; null when none is owed. */
  nextDue({ receivers, separate }: Capacity): Promise<number | null> {
    return nextDue(
      this.#core,
      this.#targets,
      [...receivers, ...separate.flatMap((group) => group.receivers)],
      this.#now,
      this.#options.cursors?.positions,
    );
  }

  /** Returns whether the attempt's settlement may have made a row claimable sooner than expected. */
  onSettled({ settlement, receiver, delivery }: Attempt): boolean {
    if (settlement && settlement.kind !== "succeeded" && !columnsOf(settlement).completes) return true;
    if (!receiver?.policy.ordered) return false;
    deliveryStateOf(this.#core).keyCursor.hint(delivery.receiverKey, orderKeyOf(delivery.event, delivery.target));
    this.#targets.onKeyFreed(delivery);
    return true;
  }

  /** Rewinds the receiver's cursor to a row that is claimable again. */
  onReleased(row: ClaimedDelivery): void {
    this.#options.cursors?.rewind(row.receiverKey, row.availableAt);
    this.#targets.onReleased(row);
  }

  /** Whether the receiver or its target was paused when the pauses were last read. */
  isPaused(key: string, target?: string): boolean {
    return this.pauses.remainingMs(key, this.#now, target) > 0;
  }

  #unpaused(keys: readonly string[]): readonly string[] {
    return this.pauses.unpaused(keys, this.#now);
  }

  #claimOnly(keys: readonly string[], only: ClaimOnlyRequest["only"]): Promise<ClaimedDelivery[]> {
    const { worker, within } = this.#options;
    const request = { worker, receivers: this.#receivers(keys), ordered: orderedOf(this.#core, keys), only };
    return this.#core.storage.claimOnly({ ...request, now: this.#now }, within);
  }

  #claimWithinLimits(receivers: readonly string[], limit: number): Promise<ClaimedDelivery[]> {
    const keys = this.#unpaused(receivers);
    if (keys.length === 0) return Promise.resolve([]);
    if (!this.limiter) return this.#claimFairly(keys, this.#sizeOf(limit));
    return this.limiter.claim(keys, limit, (others, rest) => this.#claimFairly(others, this.#sizeOf(rest)));
  }

  #sizeOf(limit: number): ClaimSize {
    return { limit, maxBytes: this.#options.maxBytes ?? MAX_CLAIM_BYTES };
  }

  #claimFairly(keys: readonly string[], size: ClaimSize): Promise<ClaimedDelivery[]> {
    const core = this.#core;
    if (core.fairLanes.size === 0) return this.#claim(keys, size);
    const isFair = (key: string): boolean => core.fairLanes.has(laneOf(core, key));
    return deliveryStateOf(core).fairShare.claim(keys, size, isFair, (group, share) => this.#claim(group, share));
  }

  async #claim(keys: readonly string[], size: ClaimSize): Promise<ClaimedDelivery[]> {
    const targets = this.#targets;
    if (!targets.isInUse) return await this.#claimKinds({ whole: keys, byTarget: [] }, size);
    const { whole, byTarget } = await targets.partition(keys);
    const rows = await this.#claimKinds({ whole, byTarget: await targets.find(byTarget) }, size);
    targets.onClaimedWhole(whole, rows);
    return rows.length > 0 ? rows : await targets.claim(await targets.findAgain(byTarget), size);
  }

  /** The kinds of claim take turns in getting the first share, so none waits behind another's backlog. */
  async #claimKinds({ whole, byTarget }: Partition, size: ClaimSize): Promise<ClaimedDelivery[]> {
    const { ordered, others: unordered } = partitionOrdered(this.#core, whole);
    const keysOf = { ordered, unordered, byTarget };
    const turns = deliveryStateOf(this.#core).claimKinds;
    const kinds = turns.filter((kind) => keysOf[kind].length > 0);
    if (kinds.length > 1) turns.push(...turns.splice(turns.indexOf(kinds[0]!), 1));
    const rows: ClaimedDelivery[] = [];
    for (const [i, kind] of kinds.entries()) {
      if (isFilled(size, rows)) break;
      const share = shareOf(remainingAfter(size, rows), kinds.length - i);
      if (kind === "byTarget") rows.push(...await this.#targets.claim(byTarget, share));
      else if (kind === "ordered") rows.push(...await this.#claimOrdered(ordered, share));
      else rows.push(...await this.#claimUnordered(unordered, share));
    }
    return rows;
  }

  async #claimUnordered(keys: readonly string[], size: ClaimSize): Promise<ClaimedDelivery[]> {
    const { worker, ignoreBackoff = false, cursors, within } = this.#options;
    const receivers = this.#receivers(keys, cursors?.positions);
    const rows = await this.#core.storage.claim({ worker, receivers, ...size, ignoreBackoff, now: this.#now }, within);
    cursors?.advance(keys, isFilled(size, rows), rows);
    return rows;
  }

  #claimOrdered(keys: readonly string[], size: ClaimSize): Promise<ClaimedDelivery[]> {
    const { worker, ignoreBackoff = false, thorough = false, within } = this.#options;
    return claimHeads(this.#core, keys, { worker, ...size, ignoreBackoff, thorough, now: this.#now }, within);
  }

  #receivers(keys: readonly string[], positions?: ReadonlyMap<string, Position>): ClaimedReceiver[] {
    return keys.map((key) => {
      const from = positions?.get(key);
      return { key, leaseMs: leaseOf(this.#core, this.#core.registry.receivers.get(key)), ...from && { from } };
    });
  }

  get #now(): Instant | undefined {
    return this.#options.claimNow ?? this.#core.clock.now();
  }
}
