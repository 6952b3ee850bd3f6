import type { Receiver } from "../../declaration/receiver.ts";
import type { Capacity } from "../fetcher/fetcher.ts";
import type { CircuitBreaker, Probe } from "./circuit_breaker.ts";
import type { Hold } from "./hold.ts";
import { ReceiverState } from "./receiver_state.ts";
import { SlotPool } from "./slot_pool.ts";
import type { Target } from "./target_shares.ts";

/** How long a relay's claimed rows wait for a slot before they are released to other relays. */
export const SLOT_WAIT_TIMEOUT_MS = 250;
/** The largest `batchSize`. A prefetch beyond it limits nothing. */
const MAX_CLAIM = 1_000;
/** How many backlogged receivers get a query of their own in one claim. */
const MAX_SEPARATE = 8;

/** Options of {@linkcode Admission}. */
export interface AdmissionOptions {
  /** The number of shared slots. */
  readonly concurrency: number;
  /** Whether all deliveries, including publishers', run strictly one after another. */
  readonly serial: boolean;
  /** Whether receivers and targets get equal shares of contended slots. Default false: the oldest delivery is next. */
  readonly isFair?: boolean;
  /** The most slots kept free for idle receivers, one for each. Default 0, which also reserves none for targets. */
  readonly reservedSlots?: number;
  /** The receivers that `capacity` considers. Default: none. */
  readonly receivers?: readonly string[];
  /** Without a breaker, deferrals are recorded but suspend nothing. */
  readonly breaker?: CircuitBreaker;
  /** Whether an attempt of the receiver is likely to end before the caller's deadline. Default: always. */
  readonly fitsDeadline?: ((receiverKey: string) => boolean) | undefined;
}

/** What admission reads from the rest of the pipeline. */
export interface AdmissionInputs {
  readonly receivers: ReadonlyMap<string, Receiver>;
  /** Monotonic milliseconds. */
  now(): number;
  isPaused(receiverKey: string, target?: string): boolean;
  /** How many more rows the receiver's open batches take. */
  batchRoom(receiverKey: string): number;
}

/** A {@linkcode Capacity} described by its exceptions, so that idle receivers cost nothing. */
interface Plan extends Omit<Capacity, "receivers"> {
  /** The receivers that are not in the common claim. */
  readonly omitted: ReadonlySet<string> | "all";
}

/**
 * Decides what may be claimed and what may start, and names the rule otherwise. Does no I/O and sets no timers.
 *
 * Receivers share `concurrency` slots. A publisher only waits for broker confirms, so it has a pool of its own.
 */
export class Admission {
  readonly slots: SlotPool;
  /** How many attempts have started. */
  started = 0;
  /** Whether a crash suspect is running alone, or waiting to. */
  hasSuspect = false;
  /** Caps the next claim after lapsed rows. They come in runs, and surplus rows would only be released again. */
  recoveryLimit = Infinity;
  readonly #options: AdmissionOptions;
  readonly #inputs: AdmissionInputs;
  readonly #served: readonly string[];
  readonly #publishers: readonly string[];
  readonly #states = new Map<string, ReceiverState>();
  /** Receivers that have had rows recently. The others can take a whole claim. */
  readonly #active = new Set<ReceiverState>();
  #isTargetWaiting = false;
  #claimedAt = -Infinity;

  constructor(options: AdmissionOptions, inputs: AdmissionInputs) {
    const { concurrency, reservedSlots = 0, receivers = [], serial } = options;
    this.#options = options;
    this.#inputs = inputs;
    this.#served = receivers;
    this.#publishers = serial ? [] : receivers.filter((key) => inputs.receivers.get(key)?.policy.publishes);
    this.slots = new SlotPool(concurrency, reservedSlots, receivers.length - this.#publishers.length);
  }

  stateOf(key: string): ReceiverState {
    let state = this.#states.get(key);
    if (state !== undefined) return state;
    const listed = this.#inputs.receivers.get(key);
    const receiver = listed?.policy.mode === "durable" ? listed : undefined;
    const atOnce = this.#options.serial ? undefined : receiver?.policy.publishes?.atOnce;
    const pool = atOnce === undefined ? this.slots : new SlotPool(atOnce, this.slots.reserved, 1);
    this.#states.set(key, state = new ReceiverState(key, receiver, pool, this.#inputs.now));
    return state;
  }

  // Starting

  /** The rule that keeps a delivery from starting now, if any. */
  holdOf(state: ReceiverState, target?: string): Hold | undefined {
    return this.refusalOf(state, target ?? "") ?? (this.hasSuspect ? "crashSuspect" : undefined) ??
      this.slotHoldOf(state, target === undefined ? undefined : state.targets?.peek(target)) ??
      (target === undefined && state.hasTargets && state.pool.backlogged.has(state) ? "reserved" : undefined);
  }

  /** The holds for which a claimed row is released. */
  refusalOf({ key, circuit, targetBreaker, hasTargets }: ReceiverState, target: string): Hold | undefined {
    const { breaker, fitsDeadline } = this.#options;
    if (this.#inputs.isPaused(key, target)) return "paused";
    if (circuit !== undefined && breaker?.isSuspended(circuit, key)) return "suspended";
    if (targetBreaker?.isSuspended(hasTargets ? target : "")) return "suspended";
    return fitsDeadline?.(key) === false ? "deadline" : undefined;
  }

  /** The holds for which a claimed row waits in the queue. */
  slotHoldOf(state: ReceiverState, target: Target | undefined): Hold | undefined {
    if (target ? state.targets!.mayStart(target) : state.available > 0) return undefined;
    if (state.running >= state.cap || (target && state.targets!.isAtCap(target))) return "concurrency";
    return state.pool.free === 0 ? "slots" : "reserved";
  }

  /** The lowest rank starts first: the receiver with the fewest slots, then its target with the fewest. */
  rankOf(state: ReceiverState, target: Target | undefined): number {
    if (!this.#options.isFair) return 0;
    // Batches are filled in the order of the claim.
    if (target === undefined || state.rowsPerSlot > 1) return state.running;
    return state.targets!.rankOf(target);
  }

  /** Counts a start. Returns the probes that the attempt carries, if it is the first after a suspension. */
  onStarted(state: ReceiverState, target: string): readonly Probe[] | undefined {
    state.lastStart = ++this.started;
    const shared = state.circuit === undefined
      ? undefined
      : this.#options.breaker?.startProbe(state.circuit, state.key, state.hasTargets);
    const own = state.targetBreaker?.startProbe(target);
    return (shared || own) && [shared, own].filter((probe) => probe !== undefined);
  }

  /** Counts claimed rows that enter or leave the queue. */
  onQueued(state: ReceiverState, target: Target | undefined, change: number): void {
    if (state.queued === 0 && state.receiver) this.#active.add(state);
    state.queued += change;
    if (target) target.queued += change;
  }

  /** Called when a queued row has to wait for a slot. */
  onWaiting(state: ReceiverState, target: Target | undefined): void {
    if (target) state.targets!.onWaiting(target);
    // Among fast receivers, slots change hands too quickly to be worth keeping.
    if (state.pool.backlogged.size > 0) this.#markBacklogged(state);
  }

  /** Called when rows are released because they waited too long. `ended` attempts of their receiver ended meanwhile. */
  onExpired(state: ReceiverState, target: Target | undefined, ended: number): void {
    if (target && this.#options.isFair) state.targets!.onExpired(target);
    else state.prefetch = ended;
    state.releasedAtExpiry = state.pool.released;
    this.#markBacklogged(state);
  }

  #markBacklogged(state: ReceiverState): void {
    if (!this.#options.isFair || !state.receiver) return;
    state.pool.backlogged.add(state);
    this.#active.add(state);
  }

  // Claiming for receivers

  /** Whose rows the next claim may take, and how many, up to `batchSize`. */
  capacity(batchSize: number): Capacity {
    const { omitted, limit, separate } = this.#plan(batchSize);
    if (omitted === "all") return { receivers: [], limit, separate };
    const receivers = omitted.size === 0 ? this.#served : this.#served.filter((key) => !omitted.has(key));
    return { receivers, limit, separate };
  }

  /** Whether the next claim would include one of the receivers. */
  wouldClaim(keys: readonly string[], batchSize: number): boolean {
    const { omitted, separate } = this.#plan(batchSize);
    return keys.some((key) =>
      (omitted !== "all" && !omitted.has(key)) || separate.some(({ receivers }) => receivers.includes(key))
    );
  }

  /** Whether every receiver is too busy to take more rows. */
  isSaturated(batchSize: number): boolean {
    const keys = this.#isSharedFull(batchSize) ? this.#publishers : this.#served;
    return this.#served.length > 0 && !keys.some((key) => this.#roomOf(this.stateOf(key)) > 0);
  }

  /** How many of the receiver's rows could start now. */
  startable(state: ReceiverState): number {
    // At least one slot, or it would starve while others fill the queue.
    const slots = state.running >= state.cap ? 0 : Math.max(1, state.available);
    return slots * state.rowsPerSlot + this.#inputs.batchRoom(state.key);
  }

  /** Raises the prefetch of the claim's receivers, and stops keeping slots for those that had no rows. */
  onClaimed({ receivers, separate }: Capacity, rows: readonly { readonly receiverKey: string }[]): void {
    const now = this.#inputs.now();
    // Rows claimed ahead of such slow handlers would only be released, and their receiver would lose its turn each time.
    const isSlow = rows.length > 0 && now - this.#claimedAt >= SLOT_WAIT_TIMEOUT_MS;
    this.#claimedAt = now;
    for (const state of this.#active) {
      const { key, pool, hasRefusedTarget } = state;
      state.hasRefusedTarget = false;
      if (state.prefetch === Infinity && !pool.backlogged.has(state)) continue;
      if (!separate.some((group) => group.receivers.includes(key)) && !receivers.includes(key)) continue;
      if (!isSlow) {
        state.prefetch += state.prefetch >= MAX_CLAIM ? Infinity : Math.max(1, Math.floor(state.prefetch / 4));
      }
      if (hasRefusedTarget || state.queued > 0 || rows.some(({ receiverKey }) => receiverKey === key)) continue;
      pool.backlogged.delete(state);
    }
  }

  #plan(batchSize: number): Plan {
    const { breaker, fitsDeadline } = this.#options;
    const most = Math.min(batchSize, this.recoveryLimit);
    const isSharedFull = this.#isSharedFull(batchSize);
    if (isSharedFull && this.#publishers.length === 0) return { omitted: "all", limit: most, separate: [] };
    const concernsAll = isSharedFull || fitsDeadline !== undefined || (breaker?.size ?? 0) > 0;
    const omitted = new Set<string>();
    const probes = new Map<unknown, string[]>();
    const backlogged: ReceiverState[] = [];
    let limit = most;
    for (const state of concernsAll ? this.#served.map((key) => this.stateOf(key)) : this.#active) {
      const { key, pool, circuit } = state;
      const shared = fitsDeadline?.(key) === false ? 0 : breaker?.allowance(circuit!, key) ?? Infinity;
      const allowance = Math.min(shared, state.hasTargets ? Infinity : state.targetBreaker?.allowance("") ?? Infinity);
      const room = (isSharedFull && pool === this.slots) || this.startable(state) === 0 ? 0 : this.#roomOf(state);
      if (allowance === 0) pool.backlogged.delete(state);
      if (allowance === Infinity && room > 0 && (room >= most || !pool.backlogged.has(state))) {
        limit = Math.min(limit, room);
        const isAtRest = state.running + state.queued === 0 && state.prefetch === Infinity;
        if (isAtRest && !pool.backlogged.has(state) && !state.targetBreaker?.size) this.#active.delete(state);
        continue;
      }
      omitted.add(key);
      if (allowance === 0 || room === 0) continue;
      const group = shared === 1 ? circuit : state;
      if (allowance === 1) probes.set(group, [...probes.get(group) ?? [], key]);
      else backlogged.push(state);
    }
    const probing = [...probes.values()].map((receivers) => ({ receivers, limit: 1 }));
    return { omitted, limit, separate: [...probing, ...this.#inTurn(backlogged)] };
  }

  /** Slow receivers are claimed one by one, because the oldest backlog would fill a common claim. */
  #inTurn(states: ReceiverState[]): Capacity["separate"] {
    let unclaimed = Math.max(1, this.slots.free);
    states.sort((a, b) => a.running - b.running || a.lastStart - b.lastStart);
    return states.slice(0, MAX_SEPARATE).flatMap((state) => {
      if (state.pool === this.slots) {
        if (unclaimed <= 0 && state.prefetch <= 1) return [];
        unclaimed -= Math.max(1, state.available);
      }
      return [{ receivers: [state.key], limit: this.#roomOf(state) }];
    });
  }

  /** How many of the receiver's rows may be claimed, as far as slots are concerned. */
  #roomOf(state: ReceiverState): number {
    const { key, pool, targets, rowsPerSlot } = state;
    const batchRoom = this.#inputs.batchRoom(key);
    if (targets && this.#options.isFair) {
      // Its quotas size the claim.
      const hasRoom = pool.free > 0 || targets.hasRoom || batchRoom > 0 || this.#mayQueue(state);
      return hasRoom || !pool.backlogged.has(state) ? Infinity : 0;
    }
    if (state.queued > 0) return 0;
    const slots = state.available + Math.ceil(state.prefetch / rowsPerSlot);
    return Math.max(slots, this.#mayQueue(state) ? 1 : 0) * rowsPerSlot + batchRoom;
  }

  /** Slots that pass straight to queued rows are never seen free, so a receiver without one has to queue too. */
  #mayQueue({ running, queued, pool, releasedAtExpiry }: ReceiverState): boolean {
    return this.#options.isFair === true && running + queued === 0 && pool.released > releasedAtExpiry;
  }

  /** Whether nothing may be claimed for the shared slots. */
  #isSharedFull(batchSize: number): boolean {
    if (this.slots.free > 0) return false;
    const sharing = [...this.#active].filter(({ pool }) => pool === this.slots);
    // Prefetching for only some receivers would let their rows overtake older ones.
    if (!this.#options.isFair) return sharing.some((state) => this.#roomOf(state) === 0);
    const isStuck = sharing.some((state) =>
      this.slots.backlogged.has(state) && state.releasedAtExpiry === this.slots.released && this.#roomOf(state) === 0
    );
    return isStuck || sharing.reduce((sum, { queued }) => sum + queued, 0) >= 2 * batchSize;
  }

  // Claiming for targets

  /** Deals out up to `limit` rows, one at a time. Idle targets go first, and none gets more than `capOf` allows. */
  quotas(
    state: ReceiverState,
    candidates: readonly string[],
    limit: number,
    capOf: (target: string) => number = () => Infinity,
  ): Map<string, number> {
    const targets = state.targets!;
    const quotas = new Map<string, number>();
    const take = this.#budgetOf(state);
    if (this.#options.isFair) targets.discover(candidates);
    let left = limit;
    let round = candidates.map((name) => ({ name, target: targets.peek(name) }))
      .sort((a, b) => a.target.running - b.target.running);
    while (round.length > 0) {
      round = round.filter(({ name, target }) => {
        if (left <= 0) return false;
        const granted = quotas.get(name) ?? 0;
        if (granted >= Math.min(capOf(name), state.targetBreaker?.allowance(name) ?? Infinity)) return false;
        if (!take(target, granted)) return false;
        quotas.set(name, granted + 1);
        return --left > 0;
      });
    }
    return quotas;
  }

  /** Milliseconds until the target may be claimed: 0 if it may now, Infinity if an attempt must end first. */
  waitMs(state: ReceiverState, name: string): number {
    const suspendedMs = state.targetBreaker?.remainingMs(name) ?? 0;
    if (suspendedMs > 0 || state.targets === undefined) return suspendedMs;
    const target = state.targets.peek(name);
    if (this.#budgetOf(state)(target, 0)) return 0;
    this.#isTargetWaiting = true;
    if (!state.targets.isAtCap(target)) {
      state.hasRefusedTarget = true;
      state.targets.onWaiting(target);
      this.#markBacklogged(state);
    }
    return Infinity;
  }

  /** Whether a target has had to wait for a slot since the last call. If so, a freed slot calls for a claim. */
  takeTargetWaiting(): boolean {
    const wasWaiting = this.#isTargetWaiting;
    this.#isTargetWaiting = false;
    return wasWaiting;
  }

  #budgetOf(state: ReceiverState): (target: Target, granted: number) => boolean {
    if (!this.#options.isFair) return () => true;
    if (state.available === 0 && !state.targets!.hasRoom && this.#mayQueue(state)) {
      let left = state.rowsPerSlot;
      return () => left-- > 0;
    }
    return state.targets!.budget(state.queued, state.rowsPerSlot, this.#inputs.batchRoom(state.key));
  }

  // Suspensions

  /** The targets that are suspended now. */
  *suspendedTargets(): Iterable<{ readonly receiverKey: string; readonly target: string }> {
    for (const { key, targetBreaker } of this.#active) {
      for (const target of targetBreaker?.suspended() ?? []) yield { receiverKey: key, target };
    }
  }

  /** Milliseconds until the next suspension of a lane or a whole receiver ends; Infinity if there is none. */
  get nextResumeMs(): number {
    let ms = this.#options.breaker?.nextEndMs ?? Infinity;
    for (const { hasTargets, targetBreaker } of this.#active) {
      if (!hasTargets) ms = Math.min(ms, targetBreaker?.nextEndMs ?? Infinity);
    }
    return ms;
  }

  /** The breaker and circuit that a deferral or outage suspends. A publisher's targets are separate destinations. */
  circuitFor(state: ReceiverState, target: string, pausesTarget: boolean): readonly [CircuitBreaker, string] {
    const breaker = this.#options.breaker!;
    this.#active.add(state);
    if (!pausesTarget && !(state.hasTargets && state.receiver!.policy.publishes)) return [breaker, state.circuit!];
    return [state.targetBreaker ??= breaker.sibling(), target];
  }
}
