/** Judges a history: due deliveries start, limits hold, and the number of statements is bounded. */
import { includesQueue, isPausedBy, isSuspect, Moment, type Rule, serves, suspends } from "./rules.ts";
import type { Call, Delivery, History } from "./run.ts";
import { POLL_MS, RATE_PERIOD_MS } from "./scenario.ts";

/** How long a due delivery may wait without a reason, not counting its receiver's `linger`. */
const MAX_WAIT_MS = 3 * POLL_MS;
/** How many turns a delivery may lose after that, plus one for each receiver, target and key that takes turns. */
const MAX_LOST_TURNS = 15;
const SAMPLE_MS = 100;
/** The time of a few statements. */
const SLACK_MS = 50;
/** A rate limit may count a start this much before the handler is called. */
const START_DELAY_MS = 50;
/** Storage calls allowed for each handler call, and for each relay and receiver on each fire and poll. */
const STATEMENT_BUDGET = { call: 12, fire: 6, poll: 8 };

export interface Violation {
  /** The class of fault, which shrinking preserves. */
  readonly kind: string;
  readonly detail: string;
}

/** Returns the first violation of each kind, and adds the rules that explained a wait to `applied`. */
export function judge(history: History, applied: Set<Rule> = new Set()): Violation[] {
  const all = [
    ...history.errors.map((error) => ({ kind: "error", detail: String(error) })),
    ...forbiddenStarts(history),
    ...stalls(history, applied),
    ...starvation(history),
    ...churn(history),
  ];
  return [...Map.groupBy(all, ({ kind }) => kind).values()].map(([first]) => first!);
}

function maxWaitMs({ receiver }: Delivery): number {
  return MAX_WAIT_MS + (receiver.batch?.lingerMs ?? 0);
}

/** Handler calls that a rule should have prevented. */
function* forbiddenStarts(history: History): Generator<Violation> {
  const { calls, pauses, deferrals } = history;
  for (const [index, call] of calls.entries()) {
    const { start, worker, receiver, isEager } = call;
    const moment = new Moment(history, start, calls.slice(0, index + 1));
    const inSlots = isEager ? [] : moment.inSlots(worker);
    for (const delivery of call.deliveries) {
      const deferred = deferrals.filter((one) => one.start + SLACK_MS < start && start < one.end);
      const previous = delivery.calls[delivery.calls.indexOf(call) - 1];
      const wasDeferred = deferrals.some((one) => one.call === previous);
      const broken = Object.entries({
        "due time": start < delivery.dueAt || deferred.some((one) => one.delivery === delivery),
        "single attempt": previous && previous.worker.end > start && !wasDeferred,
        "lane": !isEager && !serves(worker, receiver),
        "relay concurrency": inSlots.length > (worker.relay?.slots ?? 0),
        "batch size": call.deliveries.length > (receiver.batch?.max ?? 1),
        "ordering key": moment.isBehindKey(delivery),
        "crash suspect": inSlots.some(isSuspect) && inSlots.flatMap(({ deliveries }) => deliveries).length > 1,
        "deferral": !isEager && deferred.some((one) => suspends(one, delivery, worker)),
        "pause": pauses.some((one) =>
          one.start + POLL_MS + SLACK_MS < start && start < one.end && isPausedBy(one, delivery)
        ),
      }).flatMap(([rule, isBroken]) => isBroken ? [rule] : []);
      const exceeded = moment.reachedLimits(delivery, worker, 1, RATE_PERIOD_MS - START_DELAY_MS - SLACK_MS);
      for (const rule of [...broken, ...exceeded]) {
        yield { kind: `broken ${rule}`, detail: `${delivery.name} started in ${worker.name} at ${start} ms` };
      }
    }
  }
}

/** Deliveries that no rule held, while nothing started for their receiver and target. */
function* stalls(history: History, applied: Set<Rule>): Generator<Violation> {
  const excusedAt = new Map<Delivery, number>();
  for (let at = 0; at <= history.end; at += SAMPLE_MS) {
    const moment = new Moment(history, at);
    const recent = history.calls.filter(({ start }) => at - SAMPLE_MS < start && start <= at);
    for (const delivery of history.deliveries) {
      const isWaiting = moment.isWaiting(delivery) && !recent.some((call) => includesQueue(call, delivery));
      const rule = isWaiting ? moment.hold(delivery) : undefined;
      if (rule) applied.add(rule);
      if (rule || !isWaiting) excusedAt.set(delivery, at);
      const since = excusedAt.get(delivery) ?? 0;
      if (at - since <= maxWaitMs(delivery)) continue;
      return yield { kind: "stall", detail: `no rule held ${delivery.name} from ${since} to ${at} ms` };
    }
  }
}

/** Deliveries that always found their slots or limits taken, because others kept getting them first. */
function* starvation(history: History): Generator<Violation> {
  const { calls, deliveries } = history;
  const queues = new Set(deliveries.map(({ receiver, target }) => receiver.key + target)).size;
  const keysBeside = ({ receiver }: Delivery): number =>
    receiver.ordered ? new Set(deliveries.filter((one) => one.receiver === receiver).map(({ key }) => key)).size : 0;
  const losses = new Map<Delivery, { since: number; turns: number }>();
  for (const [index, call] of calls.entries()) {
    const before = new Moment(history, call.start, calls.slice(0, index));
    for (const delivery of deliveries) {
      const isYounger = call.deliveries.every((other) => other.dueAt > before.dueAt(delivery));
      if (!before.isWaiting(delivery) || (includesQueue(call, delivery) && !isYounger)) losses.delete(delivery);
      else if (losesTurn(delivery, call, before, isYounger)) {
        const loss = losses.get(delivery) ?? { since: call.start, turns: 0 };
        losses.set(delivery, loss);
        if (call.start - loss.since <= maxWaitMs(delivery)) continue;
        const maxTurns = MAX_LOST_TURNS + queues + keysBeside(delivery);
        if (++loss.turns <= maxTurns) continue;
        const detail = `${delivery.name} lost over ${maxTurns} turns from ${loss.since} to ${call.start} ms`;
        return yield { kind: "starvation", detail: `${detail}, the last to ${call.deliveries[0]!.name}` };
      }
    }
  }
}

/** Whether the call took a slot or an allowance to which the waiting delivery had the better claim. */
function losesTurn(delivery: Delivery, call: Call, before: Moment, isYounger: boolean): boolean {
  const isSameReceiver = call.receiver === delivery.receiver;
  if (before.ownHold(delivery) || (call.isEager && !isSameReceiver)) return false;
  const couldStart = before.relaysFor(delivery).some((relay) =>
    (call.isEager || relay === call.worker) && !before.relayHold(delivery, relay) &&
    before.reachedLimits(delivery, relay).length === 0 && !before.slotHold(delivery, relay)
  );
  if (!couldStart) return false;
  if (includesQueue(call, delivery)) return isYounger;
  const runningFor = (one: Delivery): number =>
    before.running.filter((other) => isSameReceiver ? includesQueue(other, one) : other.receiver === one.receiver)
      .length;
  const [own, rival] = [runningFor(delivery), runningFor(call.deliveries[0]!)];
  return (own === 0 && isYounger) || (call.worker.relay?.slots !== 1 && rival > 2 * own);
}

function* churn({ scenario, statements, calls, end }: History): Generator<Violation> {
  const byMethod = Map.groupBy(statements, ({ method }) => method);
  const { call, fire, poll } = STATEMENT_BUDGET;
  const claims = calls.reduce((sum, one) => sum + Math.ceil(one.deliveries.length / (scenario.batchSize ?? 100)), 0);
  const wakeUps = fire * (byMethod.get("append")?.length ?? 0) + poll * Math.ceil(end / POLL_MS + 2);
  const budget = call * claims + wakeUps * (1 + scenario.relays.length * scenario.receivers.length);
  if (statements.length <= budget) return;
  const top = [...byMethod].sort(([, a], [, b]) => b.length - a.length).slice(0, 4);
  const counts = top.map(([method, { length }]) => `${length} ${method}`).join(", ");
  yield { kind: "churn", detail: `${statements.length} storage calls exceed the budget of ${budget}: ${counts}` };
}
