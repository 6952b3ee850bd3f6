/** The documented reasons for which a due delivery may wait, computed from a history without the scheduler's code. */
import type { Call, Deferral, Delivery, History, Pause, Period, Worker } from "./run.ts";
import { LEASE_MS, type Limits, RATE_PERIOD_MS, type ReceiverSpec } from "./scenario.ts";

/** A target counts as slow once an attempt has run this long. */
const SLOW_MS = 1_000;
/** How long it takes to record a start against a rate limit. */
const RECORD_MS = 10;

export const RULES = [
  "pause",
  "ordering key",
  "lease of a crashed process",
  "no relay",
  "deferral",
  "trial delivery",
  "crash suspect",
  "concurrency",
  "globalConcurrency",
  "rateLimit",
  "perTarget.concurrency",
  "perTarget.globalConcurrency",
  "perTarget.rateLimit",
  "no free slot",
  "reserved slots",
  "target's share",
  "last slot",
] as const;

export type Rule = typeof RULES[number];

export function contains({ start, end }: Period, at: number): boolean {
  return start <= at && at < end;
}

export function serves({ relay }: Worker, { lane }: ReceiverSpec): boolean {
  return relay !== undefined && !(relay.defaultLaneOnly && lane);
}

/** Whether both have the same receiver and target. */
export function sameQueue(a: Delivery, b: Delivery): boolean {
  return a.receiver === b.receiver && a.target === b.target;
}

export function includesQueue(call: Call, delivery: Delivery): boolean {
  return call.deliveries.some((other) => sameQueue(other, delivery));
}

export function isPausedBy({ subject }: Pause, { receiver, target }: Delivery): boolean {
  if (subject.lane) return subject.lane === (receiver.lane ?? "default");
  return subject.receiver === receiver.key && (subject.target ?? target) === target;
}

/** Whether the deferral suspends the delivery in this relay. */
export function suspends(deferral: Deferral, delivery: Delivery, worker: Worker): boolean {
  const { call, pauses } = deferral;
  if (call.worker !== worker || call.isEager) return false;
  if (pauses === "target") return sameQueue(deferral.delivery, delivery);
  return pauses && call.receiver.lane === delivery.receiver.lane;
}

export function isSuspect({ deliveries, start }: Call): boolean {
  return deliveries.some(({ suspectedAt }) => suspectedAt <= start);
}

function capOf({ concurrency = Infinity, globalConcurrency = Infinity }: Limits): number {
  return Math.min(concurrency, globalConcurrency);
}

/** The state of a run at one instant. */
export class Moment {
  readonly at: number;
  readonly #history: History;
  readonly #started: readonly Call[];
  readonly running: readonly Call[];
  /** The results of `holdIn` by relay, receiver and target. */
  readonly #holds = new Map<string, Rule | undefined>();

  /** @param started the calls so far, to tell apart those of one millisecond */
  constructor(history: History, at: number, started = history.calls.filter(({ start }) => start <= at)) {
    this.at = at;
    this.#history = history;
    this.#started = started;
    this.running = started.filter(({ end }) => end > at);
  }

  /** Whether the delivery is due and not running. */
  isWaiting(delivery: Delivery): boolean {
    return this.at < delivery.succeededAt && delivery.dueAt <= this.at && this.dueAt(delivery) <= this.at &&
      !delivery.calls.some((call) => contains(call, this.at));
  }

  /** When the delivery is due at the latest. Jitter can double a deferral. */
  dueAt(delivery: Delivery): number {
    const deferral = this.#history.deferrals.find((one) => one.delivery === delivery && one.start <= this.at);
    return deferral ? deferral.start + 2 * (deferral.end - deferral.start) : delivery.dueAt;
  }

  /** The calls that occupy the relay's slots. */
  inSlots(worker: Worker): Call[] {
    return this.running.filter((call) => call.worker === worker && !call.isEager);
  }

  relaysFor({ receiver }: Delivery): Worker[] {
    return this.#history.workers.filter((worker) => contains(worker, this.at) && serves(worker, receiver));
  }

  /** The rule that keeps every relay from starting the delivery, if any. */
  hold(delivery: Delivery): Rule | undefined {
    const own = this.ownHold(delivery);
    if (own) return own;
    const holds = this.relaysFor(delivery).map((relay) => this.holdIn(relay, delivery));
    return holds.includes(undefined) ? undefined : holds[0] ?? "no relay";
  }

  /** The rule that keeps this relay from starting anything for the delivery's receiver and target, if any. */
  holdIn(relay: Worker, delivery: Delivery): Rule | undefined {
    const key = `${relay.name} ${delivery.receiver.key} ${delivery.target}`;
    if (!this.#holds.has(key)) {
      this.#holds.set(
        key,
        this.relayHold(delivery, relay) ?? this.#limitHold(delivery, relay) ?? this.#slotHold(delivery, relay),
      );
    }
    return this.#holds.get(key);
  }

  /** Rules that apply in every relay. */
  ownHold(delivery: Delivery): Rule | undefined {
    const { deliveries, pauses, workers } = this.#history;
    if (pauses.some((pause) => contains(pause, this.at) && isPausedBy(pause, delivery))) return "pause";
    if (this.isBehindKey(delivery)) return "ordering key";
    // A relay keeps its claim on a suspect, and the suspect's global slot, while its other handlers end.
    const isDraining = (relay: Worker): boolean => this.relayHold(delivery, relay) === "crash suspect";
    const { globalConcurrency, perTarget } = delivery.receiver;
    const needsGlobalSlot = globalConcurrency || perTarget?.globalConcurrency;
    const isSuspected = (one: Delivery): boolean =>
      one.suspectedAt <= this.at && this.at < one.succeededAt && one.receiver === delivery.receiver;
    const hasSuspect = needsGlobalSlot ? deliveries.some(isSuspected) : isSuspected(delivery);
    if (hasSuspect && this.relaysFor(delivery).some(isDraining)) return "crash suspect";
    // The process may have held this delivery, an earlier one of its key, or a global slot that it needs.
    const isOfKey = (one: Delivery): boolean => one.key === delivery.key && sameQueue(one, delivery);
    const first = delivery.receiver.ordered ? deliveries.find(isOfKey)! : delivery;
    const since = needsGlobalSlot ? 0 : first.dueAt;
    if (workers.some(({ end }) => since <= end && contains({ start: end, end: end + LEASE_MS }, this.at))) {
      return "lease of a crashed process";
    }
  }

  isBehindKey(delivery: Delivery): boolean {
    if (!delivery.receiver.ordered) return false;
    const head = this.#history.deliveries.find((other) =>
      other.key === delivery.key && sameQueue(other, delivery) && other.succeededAt > this.at
    );
    return head !== delivery;
  }

  /** Rules that stop one relay even if it has free slots. */
  relayHold(delivery: Delivery, relay: Worker): Rule | undefined {
    const { calls, deferrals, deliveries } = this.#history;
    const running = this.inSlots(relay);
    const isHere = (call: Call): boolean => call.worker === relay && !call.isEager;
    for (const deferral of deferrals.filter((one) => suspends(one, delivery, relay))) {
      if (contains(deferral, this.at)) return "deferral";
      if (deferral.delivery.receiver !== delivery.receiver) continue;
      const trial = calls.find((call) =>
        isHere(call) && call.start >= deferral.end && call.receiver === delivery.receiver &&
        call.deliveries.some((one) => suspends(deferral, one, relay))
      );
      if (trial && running.includes(trial)) return "trial delivery";
    }
    if (running.some(isSuspect) || this.#isBetweenSuspects(delivery, relay)) return "crash suspect";
    if (running.length > 0 && deliveries.some((one) => one.suspectedAt <= this.at && this.isWaiting(one))) {
      // A relay may stop for a suspect only if that is what it runs next, or would have but for a deferral.
      const next = calls.find((call) => isHere(call) && call.start > this.at);
      const isDeferredFirst = deferrals.some(({ call, pauses }) => pauses && running.includes(call));
      if (next === undefined || isSuspect(next) || isDeferredFirst) return "crash suspect";
    }
  }

  /** Whether a suspect in the delivery's queue lets other work go first, after an earlier one has held the relay. */
  #isBetweenSuspects(delivery: Delivery, relay: Worker): boolean {
    const { calls, deliveries } = this.#history;
    const isNext = (one: Delivery): boolean =>
      one.suspectedAt <= this.at && sameQueue(one, delivery) && this.isWaiting(one);
    if (!deliveries.some(isNext)) return false;
    const earlier = calls.filter((call) => call.worker === relay && call.end <= this.at && isSuspect(call));
    const own = earlier.findLast(({ receiver }) => receiver === delivery.receiver);
    // The relay was held for at most the time since the suspect's first claim. Other suspects extend the break.
    return own !== undefined && this.at < earlier.at(-1)!.end + own.end - own.deliveries[0]!.suspectedAt;
  }

  /** The limits that the delivery's receiver or target has reached, or exceeded by `excess`. */
  reachedLimits(delivery: Delivery, worker: Worker, excess = 0, periodMs = RATE_PERIOD_MS): Rule[] {
    const { receiver } = delivery;
    const reached: Rule[] = [];
    const check = (prefix: "" | "perTarget.", limits: Limits, counts: (other: Delivery) => boolean): void => {
      const { concurrency = Infinity, globalConcurrency = Infinity, rate } = limits;
      const running = this.running.filter(({ deliveries }) => deliveries.some(counts));
      const local = running.filter((call) => call.worker === worker);
      if (local.length >= concurrency + excess) reached.push(`${prefix}concurrency`);
      if (running.length >= globalConcurrency + excess) reached.push(`${prefix}globalConcurrency`);
      if (rate === undefined) return;
      // A process that crashes as a call starts cannot record that the start was late.
      const isCounted = (call: Call): boolean => excess === 0 || call.worker.end - call.start > RECORD_MS;
      const recent = this.#started.filter((call) => call.start > this.at - periodMs && isCounted(call))
        .flatMap((call) => call.deliveries);
      if (recent.filter(counts).length >= rate + excess) reached.push(`${prefix}rateLimit`);
    };
    check("", receiver, (other) => other.receiver === receiver);
    if (receiver.perTarget) check("perTarget.", receiver.perTarget, (other) => sameQueue(other, delivery));
    return reached;
  }

  /** Rules about a receiver's limits. They do not excuse one target that has taken all of the receiver's slots. */
  #limitHold(delivery: Delivery, worker: Worker): Rule | undefined {
    const { receiver } = delivery;
    const all = this.running.filter((call) => call.receiver === receiver);
    const local = all.filter((call) => call.worker === worker);
    const isExcused = (rule: Rule): boolean =>
      !(rule === "concurrency" && this.isShutOut(delivery, local)) &&
      !(rule === "globalConcurrency" && this.isShutOut(delivery, all));
    return this.reachedLimits(delivery, worker).find(isExcused) ??
      this.#targetHold(delivery, worker, local, receiver.concurrency ?? Infinity) ??
      this.#targetHold(delivery, worker, all, receiver.globalConcurrency ?? Infinity);
  }

  /** Whether these calls of the delivery's receiver are all for one other target, and so use its reserve. */
  isShutOut(delivery: Delivery, calls: readonly Call[]): boolean {
    const targets = new Set(calls.flatMap(({ deliveries }) => deliveries.map(({ target }) => target)));
    return calls.length > 1 && targets.size === 1 && !targets.has(delivery.target) && !this.#wasSlow(delivery) &&
      calls.every(({ worker }) => this.#reservedSlots(worker) > 0);
  }

  /** Rules about a relay's slots. They do not excuse one receiver or target that has taken them all. */
  #slotHold(delivery: Delivery, worker: Worker): Rule | undefined {
    const { slots } = worker.relay!;
    const reservedSlots = this.#reservedSlots(worker);
    const running = this.inSlots(worker);
    const byReceiver = Map.groupBy(running, ({ receiver }) => receiver);
    const own = byReceiver.get(delivery.receiver) ?? [];
    const free = slots - running.length;
    const isAlone = slots > 1 && reservedSlots > 0 && byReceiver.size === 1;
    if (own.length === 0) return free === 0 && !isAlone ? "no free slot" : undefined;
    if (isAlone && this.isShutOut(delivery, own)) return undefined;
    if (free === 0) return isAlone && this.#isBehindCrowd(delivery, own) ? undefined : "no free slot";

    const others = this.#history.scenario.receivers.filter((one) => one !== delivery.receiver && serves(worker, one));
    const hasBacklog = (other: ReceiverSpec): boolean =>
      this.#history.deliveries.some((one) => one.receiver === other && this.isWaiting(one));
    // A busy fan-out receiver may have an idle target.
    const idle = others.filter((other) => !byReceiver.has(other) || other.perTarget);
    // While it has a backlog and its limits let it grow, it also keeps its share, of which a fifth stays free.
    let keptForTargets = 0;
    for (const other of idle) {
      const held = byReceiver.get(other)?.length ?? 0;
      if (hasBacklog(other) && held < capOf(other) - 1) keptForTargets += Math.ceil(held / 4);
    }
    const unreserved = free - Math.min(reservedSlots, idle.length) - keptForTargets;
    if (unreserved <= 0) return "reserved slots";
    // The others leave one slot free for a fan-out receiver's idle targets. Once several of its targets hold more slots
    // than a receiver with a backlog does, it may not take that one too, or hung targets would take one after another.
    const isBehind = (other: ReceiverSpec): boolean =>
      hasBacklog(other) && (byReceiver.get(other)?.length ?? Infinity) < Math.min(own.length, capOf(other));
    const targets = new Set(own.flatMap(({ deliveries }) => deliveries.map(({ target }) => target)));
    if (unreserved === 1 && targets.size > 1 && others.some(isBehind)) return "reserved slots";
    const available = unreserved - this.#lingering(worker, delivery.receiver);
    if (available <= 0) return "no free slot";
    return this.#targetHold(delivery, worker, own, Math.min(own.length + available, capOf(delivery.receiver)));
  }

  /** Rules about how targets share some slots of their receiver, of which `calls` use a part. */
  #targetHold(delivery: Delivery, worker: Worker, calls: readonly Call[], slots: number): Rule | undefined {
    if (!delivery.receiver.perTarget || calls.length === 0 || calls.length >= slots) return undefined;
    if (calls.length >= Math.floor(slots / 2)) {
      if (calls.some((call) => includesQueue(call, delivery)) || this.#wasSlow(delivery)) return "target's share";
    }
    if (slots - calls.length === 1 && this.#isInCrowd(delivery, worker)) return "last slot";
  }

  #reservedSlots({ relay }: Worker): number {
    if (relay?.slots === 1) return 0;
    return this.#history.scenario.reservedSlots ?? Math.min(3, Math.floor((relay?.slots ?? Infinity) / 2));
  }

  #wasSlow(delivery: Delivery): boolean {
    return this.#started.some((call) => call.end - call.start >= SLOW_MS && includesQueue(call, delivery));
  }

  /** How many of the relay's slots may be held by other receivers' batches that are still filling. */
  #lingering(worker: Worker, except: ReceiverSpec): number {
    return this.#history.calls.filter((call) =>
      call.worker === worker && call.receiver !== except && call.start > this.at &&
      call.start - (call.receiver.batch?.lingerMs ?? 0) <= this.at && this.isWaiting(call.deliveries[0]!)
    ).length;
  }

  /** Whether the calls are the only ones so far, all for other targets that appeared together and far outnumber them. */
  #isBehindCrowd(delivery: Delivery, calls: readonly Call[]): boolean {
    const { load } = calls[0]!.deliveries[0]!;
    const isCrowd = !load.everyMs && !load.backToBack && Math.min(load.count, load.targets ?? 1) >= 2 * calls.length;
    return isCrowd && calls.length > 2 && load !== delivery.load && !delivery.receiver.batch &&
      this.#started.every((call) => calls.includes(call) && call.deliveries[0]!.load === load);
  }

  /** Whether the delivery's target is new to the relay, and several others have started while it waited. */
  #isInCrowd(delivery: Delivery, worker: Worker): boolean {
    const calls = this.#started.filter((call) => call.receiver === delivery.receiver);
    if (calls.some((call) => call.worker === worker && call.end <= this.at && includesQueue(call, delivery))) {
      return false;
    }
    const { dueAt } = this.#history.deliveries.find((other) => sameQueue(other, delivery))!;
    const chosen = calls.filter(({ start }) => start >= dueAt).flatMap(({ deliveries }) => deliveries);
    return new Set(chosen.map(({ target }) => target)).size >= 2;
  }
}
