/** Judges a history: due deliveries start, limits hold, and the number of statements is bounded. */
import { includesQueue, isPausedBy, isSuspect, Moment, type Rule, serves, suspends } from "./rules.ts";
import type { Call, Delivery, History } from "./run.ts";
import { POLL_MS, RATE_PERIOD_MS, type ReceiverSpec, type Scenario } from "./scenario.ts";

/** How long a due delivery may wait without a reason, not counting its receiver's `linger`. */
const MAX_WAIT_MS = 3 * POLL_MS;
/** How much longer it may take the relay to become the fallback for an eager delivery. */
const FALLBACK_MS = 2 * POLL_MS;
/** How many turns a delivery may lose after that, beyond one full rotation of receivers, targets and keys. */
const MAX_LOST_TURNS = 15;
const SAMPLE_MS = 100;
/** The time of a few statements. */
const SLACK_MS = 50;
/** A rate limit may count a start this much before the handler is called. */
const START_DELAY_MS = 50;
/** No notification says that a global slot is free, so a relay that waits for one checks this often. */
const SLOT_POLL_MS = 100;
/**
 * The storage calls that each step of the design may take. A busy loop exceeds their sum, because it repeats a step
 * with no start, fire or poll to account for it.
 */
const STATEMENT_BUDGET = {
  /**
   * One try to start a handler call. Four calls find and claim the rows within the receiver's and the targets' limits,
   * four read and write those two usages, one settles or releases the rows, and three find that no more may start.
   */
  claim: 12,
  /** A compare-and-set that has lost reads and writes again, for the receiver's usage and for the targets'. */
  lostWrite: 4,
  /**
   * A pass that claims nothing, per relay and receiver. It reads the due rows and both usages, and takes at most as
   * many calls again to decide how long to sleep.
   */
  emptyPass: 6,
  /** A poll interval, per relay and receiver: its own pass, full scans, pauses, renewals and maintenance. */
  poll: 20,
};

export interface Violation {
  /** The class of fault, which shrinking preserves. */
  readonly kind: string;
  readonly detail: string;
  /** When it became apparent. */
  readonly at: number;
}

/** Returns the first violation of each kind, and adds the rules that explained a wait to `applied`. */
export function judge(history: History, applied: Set<Rule> = new Set()): Violation[] {
  if (history.errors.length > 0) return [{ kind: "error", detail: String(history.errors[0]), at: history.end }];
  const { calls } = history;
  const before = memoize((index) => new Moment(history, calls[index]!.start, calls.slice(0, index)));
  const after = memoize((index) => new Moment(history, calls[index]!.start, calls.slice(0, index + 1)));
  const all = [
    ...forbiddenStarts(history, after),
    ...stalls(history, applied),
    ...starvation(history, before),
    ...eagerOvertaking(history, before, after),
    ...disorder(history),
    ...churn(history),
  ];
  return [...Map.groupBy(all, ({ kind }) => kind).values()].map(([first]) => first!);
}

/** The moment just before or after the call with this index. */
type Moments = (index: number) => Moment;

function memoize(create: Moments): Moments {
  const moments: Moment[] = [];
  return (index) => moments[index] ??= create(index);
}

/** A deferral releases a batch that is lingering, and the next claim lingers again. */
function maxWaitMs({ deferrals }: History, { receiver }: Delivery): number {
  const lingers = deferrals.some(({ pauses }) => pauses) ? 2 : 1;
  return MAX_WAIT_MS + lingers * (receiver.batch?.lingerMs ?? 0) + (receiver.eager ? FALLBACK_MS : 0);
}

/** Handler calls that a rule should have prevented. */
function* forbiddenStarts(history: History, after: Moments): Generator<Violation> {
  const { calls, pauses, deferrals } = history;
  for (const [index, call] of calls.entries()) {
    const { start, worker, receiver, isEager } = call;
    const moment = after(index);
    const inSlots = isEager ? [] : moment.inSlots(worker);
    for (const delivery of call.deliveries) {
      // A process that crashes just after a deferral cannot record it.
      const deferred = deferrals.filter((one) =>
        one.start + SLACK_MS < Math.min(start, one.call.worker.end) && start < one.end
      );
      const previous = delivery.calls[delivery.calls.indexOf(call) - 1];
      const wasDeferred = deferrals.some((one) => one.call === previous);
      const broken = Object.entries({
        "due time": start < delivery.dueAt || deferred.some((one) => one.delivery === delivery),
        "single attempt": previous && previous.worker.end > start && !wasDeferred,
        "lane": !isEager && !serves(worker, receiver),
        "relay concurrency": inSlots.length > (worker.relay?.slots ?? 0),
        "batch size": call.deliveries.length > (receiver.batch?.max ?? 1),
        "ordering key": moment.isBehindKey(delivery),
        "crash suspect": inSlots.some(isSuspect) && !isIsolated(inSlots, start),
        "deferral": !isEager && deferred.some((one) => suspends(one, delivery, worker)),
        "pause": pauses.some((one) =>
          one.start + POLL_MS + SLACK_MS < start && start < one.end && isPausedBy(one, delivery)
        ),
      }).flatMap(([rule, isBroken]) => isBroken ? [rule] : []);
      const exceeded = moment.reachedLimits(delivery, worker, 1, RATE_PERIOD_MS - START_DELAY_MS - SLACK_MS);
      for (const rule of [...broken, ...exceeded]) {
        yield {
          kind: `broken ${rule}`,
          detail: `${delivery.name} started in ${worker.name} at ${start} ms`,
          at: start,
        };
      }
    }
  }
}

/** Whether the calls hold one delivery, or at most half a batch of one receiver's suspects. */
function isIsolated(calls: readonly Call[], at: number): boolean {
  const { receiver } = calls[0]!;
  const deliveries = calls.flatMap((call) => call.deliveries);
  return deliveries.length <= Math.ceil((receiver.batch?.max ?? 1) / 2) &&
    deliveries.every((one) => one.receiver === receiver && one.suspectedAt <= at);
}

/**
 * Whether the call brought the waiting delivery closer to its turn. Usually that takes a call for its own target. But a
 * relay with one slot serves all targets in due order, and the row that it has claimed next already counts against
 * `globalConcurrency`. If that limit is 1, no other relay can serve the delivery's target meanwhile.
 */
function advances(call: Call, delivery: Delivery, moment: Moment): boolean {
  if (includesQueue(call, delivery)) return true;
  return delivery.receiver.globalConcurrency === 1 && isInSameLine(call, delivery) &&
    !isYounger(call, delivery, moment);
}

/** Deliveries that no rule held, while nothing ahead of them started. */
function* stalls(history: History, applied: Set<Rule>): Generator<Violation> {
  const sample = memoize((index) => new Moment(history, index * SAMPLE_MS));
  const last = Math.floor(history.end / SAMPLE_MS);
  const isStalled = (delivery: Delivery, index: number): boolean => {
    const moment = sample(index);
    if (!moment.isWaiting(delivery)) return false;
    const rule = moment.hold(delivery);
    if (rule) applied.add(rule);
    const isRecent = ({ start }: Call): boolean => moment.at - SAMPLE_MS < start && start <= moment.at;
    return !rule && !history.calls.some((call) => isRecent(call) && advances(call, delivery, moment));
  };
  // Every stall includes one of these samples, so the rest are needed only around them.
  const step = MAX_WAIT_MS / SAMPLE_MS;
  for (let index = step; index <= last; index += step) {
    for (const delivery of history.deliveries.filter((one) => isStalled(one, index))) {
      let [from, to] = [index - 1, index];
      while (isStalled(delivery, from)) from--;
      const isTooLong = (): boolean => (to - from) * SAMPLE_MS > maxWaitMs(history, delivery);
      while (!isTooLong() && to < last && isStalled(delivery, to + 1)) to++;
      if (!isTooLong()) continue;
      const moment = sample(to);
      const period = `from ${from * SAMPLE_MS} to ${moment.at} ms`;
      const rivals = moment.running.filter(({ receiver }) => receiver === delivery.receiver);
      const inRelays = moment.relaysFor(delivery).map((relay) => rivals.filter(({ worker }) => worker === relay));
      return yield [rivals, ...inRelays].some((calls) => moment.isShutOut(delivery, calls))
        ? { kind: "isolation", detail: `one other target kept ${delivery.name} waiting ${period}`, at: moment.at }
        : { kind: "stall", detail: `no rule held ${delivery.name} ${period}`, at: moment.at };
    }
  }
}

/** The indexes of the calls that started while the delivery was owed. */
function callsWhileOwed({ calls }: History, { dueAt, succeededAt }: Delivery): number[] {
  const indexes: number[] = [];
  for (let index = 0; index < calls.length && calls[index]!.start < succeededAt; index++) {
    if (calls[index]!.start >= dueAt) indexes.push(index);
  }
  return indexes;
}

function isYounger(call: Call, delivery: Delivery, before: Moment): boolean {
  const dueAt = before.dueAt(delivery);
  return call.deliveries.every((other) => other.dueAt > dueAt);
}

/** Limited and ordered receivers are claimed separately, and may overtake the others. */
function mayOvertake({ ordered, concurrency, globalConcurrency, rate, perTarget = {} }: ReceiverSpec): boolean {
  return Boolean(ordered || concurrency || globalConcurrency || rate || Object.keys(perTarget).length > 0);
}

/** Whether the older of the two is meant to start first. With one slot, that holds across targets and receivers. */
function isInSameLine(call: Call, delivery: Delivery): boolean {
  if (includesQueue(call, delivery)) return true;
  if (call.worker.relay?.slots !== 1 || call.isEager) return false;
  if (call.receiver === delivery.receiver) return !call.receiver.ordered;
  return !mayOvertake(call.receiver) && !mayOvertake(delivery.receiver);
}

/** Deliveries that always found their slots or limits taken, because others kept getting them first. */
function* starvation(history: History, before: Moments): Generator<Violation> {
  const { calls, deliveries } = history;
  const queues = new Set(deliveries.map(({ receiver, target }) => receiver.key + target)).size;
  const keys = Map.groupBy(
    new Map(deliveries.map((one) => [one.key + one.target, one])).values(),
    (one) => one.receiver,
  );
  for (const delivery of deliveries) {
    const { receiver, name } = delivery;
    // Targets and keys share their receiver's turns, so every other receiver may start between two of them.
    const own = keys.get(receiver)!;
    const otherTargets = new Set(own.map(({ target }) => target)).size - 1;
    const sharedTurns = receiver.ordered ? own.length * keys.size : otherTargets * (keys.size - 1);
    const maxTurns = MAX_LOST_TURNS + queues + sharedTurns;
    // The calls that started in a row while neither the delivery nor an older one in its line did.
    const streaks: number[][] = [[]];
    for (const index of callsWhileOwed(history, delivery)) {
      const [call, moment] = [calls[index]!, before(index)];
      const isServed = isInSameLine(call, delivery) && !isYounger(call, delivery, moment);
      // A crash loses a batch that is lingering, and the next claim lingers again.
      const lingersAgain = receiver.batch?.lingerMs && moment.ownHold(delivery) === "lease of a crashed process";
      if (!isServed && !lingersAgain && moment.isWaiting(delivery)) streaks.at(-1)!.push(index);
      else if (streaks.at(-1)!.length > 0) streaks.push([]);
    }
    for (const streak of streaks.filter(({ length }) => length > maxTurns)) {
      const lost = streak.filter((index) => losesTurn(delivery, calls[index]!, before(index))).map((i) => calls[i]!);
      const last = lost.filter(({ start }) => start - lost[0]!.start > maxWaitMs(history, delivery))[maxTurns];
      if (last === undefined) continue;
      const detail = `${name} lost over ${maxTurns} turns from ${lost[0]!.start} to ${last.start} ms`;
      return yield { kind: "starvation", detail: `${detail}, the last to ${last.deliveries[0]!.name}`, at: last.start };
    }
  }
}

/** Eager attempts that kept using up a limit for which an older delivery waited, even if others got through. */
function* eagerOvertaking(history: History, before: Moments, after: Moments): Generator<Violation> {
  const { calls, deliveries } = history;
  for (const delivery of deliveries.filter(({ receiver }) => receiver.eager)) {
    const lost = callsWhileOwed(history, delivery).filter((index) => {
      const call = calls[index]!;
      if (!call.isEager || call.receiver !== delivery.receiver) return false;
      const [earlier, later] = [before(index), after(index)];
      return call.start - earlier.dueAt(delivery) > maxWaitMs(history, delivery) && earlier.isWaiting(delivery) &&
        isYounger(call, delivery, earlier) && !earlier.hold(delivery) &&
        later.relaysFor(delivery).every((relay) => later.reachedLimits(delivery, relay).length > 0);
    });
    if (lost.length <= MAX_LOST_TURNS) continue;
    const at = calls[lost[MAX_LOST_TURNS]!]!.start;
    const detail =
      `over ${MAX_LOST_TURNS} eager deliveries took the limit that ${delivery.name} waited for, by ${at} ms`;
    return yield { kind: "eager overtaking", detail, at };
  }
}

/** Deliveries that a single relay with one slot ran before an older one, where no documented exception applies. */
function* disorder({ scenario, calls, deferrals, pauses, workers }: History): Generator<Violation> {
  const { relays, fair } = scenario;
  if (relays.length > 1 || relays[0]?.slots !== 1 || fair) return;
  if (deferrals.length > 0 || pauses.length > 0 || workers.some(({ end }) => end < Infinity)) return;
  const plain = calls.filter(({ receiver }) =>
    !(mayOvertake(receiver) || receiver.eager || receiver.batch || receiver.perTarget)
  );
  for (const [index, { start, deliveries: [delivery] }] of plain.entries()) {
    const previous = plain[index - 1]?.deliveries[0];
    if (previous === undefined || previous.dueAt - delivery!.dueAt <= SLACK_MS) continue;
    return yield { kind: "order", detail: `${previous.name} ran before the older ${delivery!.name}`, at: start };
  }
}

/** Whether the call took a slot or an allowance to which the waiting delivery had the better claim. */
function losesTurn(delivery: Delivery, call: Call, before: Moment): boolean {
  const isSameReceiver = call.receiver === delivery.receiver;
  if (call.isEager && !isSameReceiver) return false;
  const couldStart = before.relaysFor(delivery).some((relay) =>
    (call.isEager || relay === call.worker) && !before.holdIn(relay, delivery)
  );
  if (!couldStart || before.ownHold(delivery)) return false;
  const overtakes = isYounger(call, delivery, before);
  if (includesQueue(call, delivery)) return overtakes;
  const runningFor = (one: Delivery): number =>
    before.running.filter((other) => isSameReceiver ? includesQueue(other, one) : other.receiver === one.receiver)
      .length;
  const [own, rival] = [runningFor(delivery), runningFor(call.deliveries[0]!)];
  return (own === 0 && overtakes) || (call.worker.relay?.slots !== 1 && rival > 2 * own);
}

function hasGlobalSlots({ globalConcurrency, perTarget }: ReceiverSpec): boolean {
  return Boolean(globalConcurrency || perTarget?.globalConcurrency);
}

/**
 * The storage calls allowed for starting a handler call. Relays take no lock on a global limit, so when it frees a
 * start, each may claim a row for it. All but one then release theirs, and of each pair, one may lose a write.
 */
function startBudget({ relays, batchSize = 100 }: Scenario, { receiver, deliveries }: Call): number {
  const isContended = hasGlobalSlots(receiver) || receiver.rate || receiver.perTarget?.rate;
  const rivals = isContended ? Math.max(1, relays.length) : 1;
  const pairs = rivals * (rivals - 1) / 2;
  const { claim, lostWrite } = STATEMENT_BUDGET;
  return Math.ceil(deliveries.length / batchSize) * (claim * rivals + lostWrite * pairs);
}

/** How many of the run's slot polls fell while a delivery that needs a global slot was waiting. */
function slotPolls(history: History): number {
  const limited = history.deliveries.filter(({ receiver }) => hasGlobalSlots(receiver));
  let polls = 0;
  for (let at = 0; limited.length > 0 && at <= history.end; at += SLOT_POLL_MS) {
    const moment = new Moment(history, at);
    if (limited.some((delivery) => moment.isWaiting(delivery))) polls++;
  }
  return polls;
}

/** The most storage calls that the run's starts, fires, polls and waits for global slots account for. */
function statementBudget(history: History): number {
  const { scenario, statements, calls, end } = history;
  const { emptyPass, poll } = STATEMENT_BUDGET;
  const starts = calls.reduce((sum, call) => sum + startBudget(scenario, call), 0);
  const fires = statements.filter(({ method }) => method === "append").length;
  const wakeUps = emptyPass * fires + poll * Math.ceil(end / POLL_MS + 2);
  // A pass serves all of its relay's receivers, whichever one it woke for.
  const served = scenario.relays.length * scenario.receivers.length;
  // The processes that fire count as one more.
  return starts + wakeUps * (served + 1) + emptyPass * slotPolls(history) * served;
}

function* churn(history: History): Generator<Violation> {
  const { statements, end } = history;
  const budget = statementBudget(history);
  if (statements.length <= budget) return;
  const byMethod = Map.groupBy(statements, ({ method }) => method);
  const top = [...byMethod].sort(([, a], [, b]) => b.length - a.length).slice(0, 4);
  const counts = top.map(([method, { length }]) => `${length} ${method}`).join(", ");
  yield {
    kind: "churn",
    detail: `${statements.length} storage calls exceed the budget of ${budget}: ${counts}`,
    at: end,
  };
}
