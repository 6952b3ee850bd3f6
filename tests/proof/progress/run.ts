/** Runs a scenario on real relays through the public API, and records what the application observes. */
import { AsyncLocalStorage } from "node:async_hooks";
import * as owed from "../../../mod.ts";
import type { ClaimedDelivery } from "../../../src/storage/contract/records.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { testOutbox } from "../../../src/testing/mod.ts";
import { realSleep } from "../../../src/util/clock.ts";
import {
  eventCount,
  HORIZON_MS,
  LEASE_MS,
  type Limits,
  type Load,
  POLL_MS,
  RATE_PERIOD_MS,
  type ReceiverSpec,
  type RelaySpec,
  type Scenario,
} from "./scenario.ts";
import { Process, Simulation, sleep } from "./simulation.ts";
import { heartbeatQueries } from "../../../src/storage/sql/queries/heartbeats.ts";

const RESTART_MS = 100;

/** From `start` up to `end`, which is Infinity if the run ended first. */
export interface Period {
  readonly start: number;
  end: number;
}

/** The life of a process. */
export interface Worker extends Period {
  readonly name: string;
  readonly relay: RelaySpec | undefined;
}

export interface Delivery {
  readonly name: string;
  readonly receiver: ReceiverSpec;
  readonly load: Load;
  readonly isFirst: boolean;
  readonly target: string;
  readonly key: string;
  readonly dueAt: number;
  readonly calls: Call[];
  succeededAt: number;
  /** When it was first claimed with two lapses, which makes it a crash suspect. */
  suspectedAt: number;
}

/** A handler call, with one delivery or a batch. */
export interface Call extends Period {
  readonly worker: Worker;
  readonly isEager: boolean;
  readonly receiver: ReceiverSpec;
  readonly deliveries: readonly Delivery[];
}

export interface Deferral extends Period {
  readonly call: Call;
  readonly delivery: Delivery;
  readonly pauses: boolean | "target";
}

export interface Pause extends Period {
  readonly subject: { readonly lane?: string; readonly receiver?: string; readonly target?: string };
}

/** What happened in a run. Each list is in order of time. */
export class History {
  readonly scenario: Scenario;
  readonly workers: Worker[] = [];
  readonly deliveries: Delivery[] = [];
  readonly calls: Call[] = [];
  readonly deferrals: Deferral[] = [];
  readonly pauses: Pause[] = [];
  readonly statements: { at: number; worker: Worker; method: string; rows: number | undefined }[] = [];
  readonly errors: unknown[] = [];
  end = 0;

  constructor(scenario: Scenario) {
    this.scenario = scenario;
  }
}

type Payload = { name: string; target: string; key: string };

const inRelay = new AsyncLocalStorage<true>();
const ms = (milliseconds: number): owed.Duration => ({ milliseconds });

function limitOptions({ concurrency, globalConcurrency, rate }: Limits): object {
  return {
    ...concurrency && { concurrency },
    ...globalConcurrency && { globalConcurrency },
    ...rate && { rateLimit: { max: rate, per: ms(RATE_PERIOD_MS) } },
  };
}

function receiverOptions(spec: ReceiverSpec, mayBeEager: boolean): object {
  const { lane = "default", ordered = false, eager = false, dueMs, perTarget } = spec;
  return {
    lane,
    ordered,
    eager: eager && mayBeEager,
    giveUpAfter: { days: 1 },
    ...limitOptions(spec),
    ...dueMs && { due: ms(dueMs) },
    ...perTarget && { targets: ({ target }: Payload) => [target] },
    ...perTarget && Object.keys(perTarget).length > 0 && { perTarget: limitOptions(perTarget) },
  };
}

/** Runs the scenario on an empty, migrated storage. */
export async function run(storage: Backend, scenario: Scenario): Promise<History> {
  const simulation = new Simulation(realSleep);
  const history = new History(scenario);
  // Eager delivery yields only to relays with a recent heartbeat, and later heartbeats run in real time.
  const report = JSON.stringify({ kind: "relay", receivers: scenario.receivers.map(({ key }) => key) });
  await storage.queries(heartbeatQueries).write("previous relay", report, HORIZON_MS, simulation.clock.now());
  const byName = new Map<string, Delivery>();
  const events = new Map(
    scenario.receivers.map((spec) => [spec, owed.event<Payload>(`${spec.key}.fired`, { key: ({ key }) => key })]),
  );
  const onError = (error: unknown): void => void history.errors.push(error);
  const spawn = (process: Process, work: () => Promise<unknown>): Promise<unknown> => process.run(work).catch(onError);
  /** Fired deliveries that have yet to start their last attempt. */
  const unstarted = new Set<Delivery>();
  const total = eventCount(scenario);
  const ended = new AbortController();
  const operator = start(undefined);
  let producer = scenario.firesInRelay ? operator : start(undefined, true);

  function start(relay: RelaySpec | undefined, isProducer = false): { process: Process; outbox: owed.Outbox } {
    const process = new Process(simulation);
    const name = `${relay ? "relay" : "app"}${history.workers.length}`;
    const worker: Worker = { name, relay, start: simulation.now, end: Infinity };
    history.workers.push(worker);

    function crash(): Promise<never> {
      process.hasCrashed = true;
      worker.end = simulation.now;
      for (const call of history.calls.filter((one) => one.worker === worker && one.end === Infinity)) {
        call.end = worker.end;
        for (const delivery of call.deliveries) unstarted.add(delivery);
      }
      inRelay.exit(() =>
        spawn(operator.process, async () => {
          await sleep(RESTART_MS);
          const restarted = start(relay, isProducer);
          if (isProducer) producer = restarted;
        })
      );
      return new Promise(() => {});
    }

    async function handle(payloads: readonly Payload[], fail: (index: number, error: Error) => void): Promise<void> {
      const deliveries = payloads.map(({ name }) => byName.get(name)!);
      const { receiver } = deliveries[0]!;
      const call = { worker, receiver, deliveries, isEager: !inRelay.getStore(), start: simulation.now, end: Infinity };
      for (const { calls } of [history, ...deliveries]) calls.push(call);
      // A crash may have lost an earlier success.
      for (const delivery of deliveries) delivery.succeededAt = Infinity;
      if (deliveries.some(({ isFirst, calls, load }) => isFirst && calls.length <= (load.crashes ?? 0))) {
        await sleep(1).then(crash);
      }
      for (const delivery of deliveries) if (!delivery.isFirst || !delivery.load.defers) unstarted.delete(delivery);
      await sleep(Math.max(...deliveries.map(({ load }) => load.takesMs ?? 5)));
      call.end = simulation.now;
      for (const [index, delivery] of deliveries.entries()) {
        const { isFirst, calls, load: { defers } } = delivery;
        if (defers && isFirst && calls.length === 1) {
          const { pauses, forMs } = defers;
          history.deferrals.push({ call, delivery, pauses, start: call.end, end: call.end + forMs });
          fail(index, new owed.RetryAfter(ms(forMs), { counts: false, pauses }));
        } else {
          delivery.succeededAt = call.end;
          unstarted.delete(delivery);
        }
      }
    }

    const receivers = [...events].map(([spec, event]) => {
      const { key, batch } = spec;
      const options = receiverOptions(spec, isProducer || relay !== undefined);
      if (!batch) return owed.receiver(event, key, (payload) => handle([payload], rethrow), options);
      return owed.receiver(event, key, (payloads, ctx) => handle(payloads, (i, error) => ctx.fail(i, error)), {
        ...options,
        batch: { max: batch.max, ...batch.lingerMs && { linger: ms(batch.lingerMs) } },
      });
    });
    const { reservedSlots, batchSize = 100, fair } = scenario;
    const outbox = process.run(() =>
      testOutbox({
        storage: process.connect(storage, (method, result) => onStatement(worker, method, result), onError),
        clock: simulation.clock,
        receivers,
        lanes: fair ? { default: { order: "fair" } } : {},
        settings: {
          poll: ms(POLL_MS),
          lease: ms(LEASE_MS),
          maxLapses: 100,
          logErrorDetails: false,
          batchSize,
          ...reservedSlots !== undefined && { reservedSlots },
        },
      })
    );
    if (relay) {
      const options = { concurrency: relay.slots, lane: relay.defaultLaneOnly ? "default" : null, workerId: name };
      spawn(process, () => inRelay.run(true, () => owed.runRelay(outbox, { ...options, signal: ended.signal })));
    }
    return { process, outbox };
  }

  function onStatement(worker: Worker, method: string, result: unknown): void {
    const rows: ClaimedDelivery[] | undefined = Array.isArray(result) ? result : Object(result).rows;
    history.statements.push({ at: simulation.now, worker, method, rows: rows?.length });
    // Handlers cannot see lapses, which a delivery also collects while it is only prefetched.
    for (const row of rows ?? []) {
      if (!row?.fence || row.lapses < 2) continue;
      const delivery = byName.get(JSON.parse(row.event.payload).name)!;
      delivery.suspectedAt = Math.min(delivery.suspectedAt, simulation.now);
    }
  }

  async function fireLoad(receiver: ReceiverSpec, load: Load, prefix: string): Promise<void> {
    const payloads = Array.from({ length: load.count }, (_, i) => ({
      name: `${prefix}#${i}`,
      target: receiver.perTarget ? `${prefix}.${i % (load.targets ?? 1)}` : "",
      key: `${prefix}/${i % (load.keys ?? Infinity)}`,
    }));
    await sleep(load.at ?? 0);
    for (const group of load.everyMs || load.backToBack ? payloads.map((payload) => [payload]) : [payloads]) {
      while (producer.process.hasCrashed) await sleep(RESTART_MS);
      const { process, outbox } = load.notEager ? operator : producer;
      const firing = spawn(process, () =>
        outbox.transaction(async (tx) => {
          await owed.fireAll(tx, group.map((payload) => events.get(receiver)!(payload)));
          for (const payload of group) {
            const times = {
              dueAt: simulation.now + (receiver.dueMs ?? 0),
              succeededAt: Infinity,
              suspectedAt: Infinity,
            };
            const delivery = { ...payload, ...times, receiver, load, isFirst: payload === payloads[0], calls: [] };
            history.deliveries.push(delivery);
            byName.set(payload.name, delivery);
            unstarted.add(delivery);
          }
        }));
      await (load.backToBack ? firing : sleep(load.everyMs ?? 0));
    }
  }

  async function pauseLoad(receiver: ReceiverSpec, { pause }: Load, prefix: string): Promise<void> {
    if (!pause) return;
    const subject = pause.of === "lane"
      ? { lane: receiver.lane ?? "default" }
      : { receiver: receiver.key, ...pause.of === "target" && receiver.perTarget && { target: `${prefix}.0` } };
    await sleep(pause.at ?? 0);
    // A second pause of the same subject would replace the first.
    if (history.pauses.some((other) => JSON.stringify(other.subject) === JSON.stringify(subject))) return;
    history.pauses.push({ subject, start: simulation.now, end: simulation.now + pause.forMs });
    // Pauses take turns to expire and to be resumed.
    if (history.pauses.length % 2 === 0) {
      return void await owed.pause(operator.outbox, subject, { for: ms(pause.forMs) });
    }
    await Promise.all([owed.pause(operator.outbox, subject), sleep(pause.forMs)]);
    await owed.resume(operator.outbox, subject);
  }

  for (const [i, relay] of scenario.relays.entries()) {
    if (i === 0 && scenario.firesInRelay) producer = start(relay, true);
    else start(relay);
  }
  for (const receiver of scenario.receivers) {
    for (const [i, load] of receiver.loads.entries()) {
      for (const script of [fireLoad, pauseLoad]) {
        spawn(operator.process, () => script(receiver, load, receiver.key + i));
      }
    }
  }
  const isDone = (): boolean => (byName.size === total && unstarted.size === 0) || history.errors.length > 0;
  await simulation.runUntil(scenario.endMs ?? HORIZON_MS, isDone);
  history.end = simulation.now;
  // Time has stopped, so nothing more happens. Bun would keep a relay whose signal has not aborted in memory.
  operator.process.run(() => ended.abort());
  return history;
}

function rethrow(_index: number, error: Error): never {
  throw error;
}
