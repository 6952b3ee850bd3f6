import { versions } from "node:process";
import type { Core, OutboxSetup } from "../core.ts";
import { ROUTER_KEY } from "../storage/contract/routing.ts";
import type { AttemptOutcome, AttemptReport } from "../util/observers.ts";
import { currentTime, type GaugeSnapshot } from "../operations/monitor/monitoring.ts";
import { VERSION } from "../version.ts";
import { createInstruments, type Instruments } from "./instruments.ts";
import type { HistogramSeries, MetricFamily } from "./prometheus.ts";
import type { CachedQuery } from "./cached_query.ts";

/** The shared label of receivers that this process does not list. It bounds label cardinality. */
export const UNLISTED = "(unlisted)";

/** One receiver's attempts. Outcomes are plain numbers, copied to counters on scrape, to keep the hot path cheap. */
interface Tally {
  readonly outcomes: { [outcome in AttemptOutcome]?: number };
  readonly duration: HistogramSeries;
  readonly lag: HistogramSeries;
}

/**
 * One outbox's metrics, in a dedicated registry. Labels come only from declared events, receivers and consumers, so
 * stored data cannot create unbounded series.
 */
export class Metrics {
  readonly registry: MetricFamily[] = [];
  readonly #core: Pick<Core, "registry" | "clock" | "liveness">;
  readonly #instruments: Instruments;
  readonly #tallies = new Map<string, Tally>();

  constructor(core: OutboxSetup & Pick<Core, "observers" | "liveness">) {
    this.#core = core;
    this.#instruments = createInstruments(this.registry);
    const { app, release } = core.identity;
    const runtime = versions.bun ? "bun" : versions.deno ? "deno" : "node";
    this.#instruments.buildInfo.set({ version: VERSION, app, release, storage: core.storage.name, runtime }, 1);
    this.#initializeSeries();
    core.observers.add({
      fired: (names) => names.forEach((event) => this.#instruments.fired.inc({ event })),
      attempted: (report) => this.#count(report),
      consumed: ({ consumer, topic, outcome }) =>
        this.#instruments.messages.inc({ consumer, topic: topic ?? UNLISTED, outcome }),
    });
  }

  /**
   * Updates the metrics for a scrape. If the query is slow, `owed_up` is 0 and the previous result is served with its
   * age, so that a large backlog cannot silence its own alerts. If the query fails, its gauges are omitted.
   */
  async collect(gauges: CachedQuery<GaugeSnapshot>): Promise<readonly MetricFamily[]> {
    const { up, gaugesAge } = this.#instruments;
    const current = await gauges.get().catch(() => undefined);
    const snapshot = current ?? gauges.latest;
    this.#flushCounters();
    this.#resetGauges();
    up.set({}, current ? 1 : 0);
    if (snapshot) {
      this.#setRelayGauge(snapshot);
      this.#setBacklogGauges(snapshot);
      this.#setMissedGauge(snapshot);
      this.#setInboxGauges(snapshot);
      gaugesAge.set({}, Math.max(0, Number(currentTime(this.#core.clock) - snapshot.takenAt) / 1e6));
    }
    return this.registry;
  }

  // Start each series at zero, so Prometheus sees its first increase.
  #initializeSeries(): void {
    const { fired } = this.#instruments;
    const { events, durableKeys } = this.#core.registry;
    for (const event of events.keys()) fired.inc({ event }, 0);
    for (const receiver of durableKeys) this.#tallyOf(receiver);
  }

  #count({ receiverKey, outcome, lagSeconds, durationSeconds }: AttemptReport): void {
    const { outcomes, lag, duration } = this.#tallyOf(this.#label(receiverKey));
    outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
    if (lagSeconds !== null) lag.observe(lagSeconds);
    if (durationSeconds !== null) duration.observe(durationSeconds);
  }

  #tallyOf(receiver: string): Tally {
    let tally = this.#tallies.get(receiver);
    if (tally === undefined) {
      const { duration, lag } = this.#instruments;
      tally = {
        outcomes: { succeeded: 0, failed: 0, dead: 0 },
        duration: duration.add({ receiver }),
        lag: lag.add({ receiver }),
      };
      this.#tallies.set(receiver, tally);
    }
    return tally;
  }

  #flushCounters(): void {
    const { deliveries, leasesLost, ticks, lastSuccess, stalled } = this.#instruments;
    const { liveness } = this.#core;
    for (const counter of [deliveries, leasesLost, ticks]) counter.reset();
    for (const [receiver, { outcomes }] of this.#tallies) {
      for (const [outcome, count] of Object.entries(outcomes)) deliveries.inc({ receiver, outcome }, count);
      leasesLost.inc({ receiver }, outcomes.lost ?? 0);
    }
    for (const [loop, count] of liveness.ticks) ticks.inc({ loop }, count);
    const loops = liveness.relays.flatMap((relay) => relay.loops);
    for (const receiver of this.#core.registry.durableKeys) {
      stalled.set({ receiver }, loops.some((loop) => loop.stalled.has(receiver)) ? 1 : 0);
    }
    lastSuccess.set({}, (liveness.lastSuccess?.getTime() ?? 0) / 1000);
  }

  #setRelayGauge({ servingRelays }: GaugeSnapshot): void {
    for (const { receiverKey: receiver, lane, count } of servingRelays) {
      this.#instruments.relays.set({ receiver, lane }, count);
    }
  }

  #setBacklogGauges({ takenAt, backlog: { receivers }, blockedKeys: blocked, pauses }: GaugeSnapshot): void {
    const { backlog, oldestOwed, blockedKeys, paused } = this.#instruments;
    for (const receiver of this.#core.registry.durableKeys) {
      paused.set(
        { receiver },
        pauses.some((pause) => pause.receivers.includes(receiver)) ? 1 : 0,
      );
    }
    for (const receiver of this.#core.registry.orderedKeys) {
      blockedKeys.set({ receiver }, blocked.get(receiver)?.keys ?? 0);
    }
    for (const receiver of this.#core.registry.durableKeys) oldestOwed.set({ receiver }, 0);
    for (const [state, gauge] of Object.entries(backlog)) {
      for (const receiver of this.#core.registry.durableKeys) gauge.set({ receiver }, 0);
      // Increment, because unlisted receivers share a label.
      for (const one of receivers) {
        gauge.inc({ receiver: this.#label(one.receiverKey) }, one[state as keyof typeof backlog]);
      }
    }
    const oldest = receivers.filter((one) => one.oldestOwedSince !== null)
      .sort((one, other) => Number(other.oldestOwedSince! - one.oldestOwedSince!));
    for (const { receiverKey, oldestOwedSince } of oldest) {
      oldestOwed.set({ receiver: this.#label(receiverKey) }, Math.max(0, Number(takenAt - oldestOwedSince!) / 1e6));
    }
  }

  #setMissedGauge({ gaps }: GaugeSnapshot): void {
    const { missed } = this.#instruments;
    for (const receiver of this.#core.registry.durableKeys) missed.set({ receiver }, 0);
    for (const { listing, count } of gaps) missed.inc({ receiver: listing.receiverKey }, count);
  }

  #setInboxGauges({ inboxes: counts, consumersSeen: seen }: GaugeSnapshot): void {
    const { inboxes, consumerSeen } = this.#instruments;
    for (const { consumer, parked, waiting, dead, gap } of counts) {
      inboxes.parked.set({ consumer }, parked + waiting);
      inboxes.dead.set({ consumer }, dead);
      inboxes.gaps.set({ consumer }, gap);
    }
    for (const { consumer, topic, version, lastSeen } of seen) {
      consumerSeen.set({ consumer, topic, version }, Number(lastSeen / 1_000_000n));
    }
  }

  #resetGauges(): void {
    const { relays, backlog, oldestOwed, blockedKeys, paused, missed, inboxes, consumerSeen, gaugesAge } =
      this.#instruments;
    const gauges = [
      relays,
      ...Object.values(backlog),
      ...Object.values(inboxes),
      oldestOwed,
      blockedKeys,
      paused,
      missed,
      consumerSeen,
      gaugesAge,
    ];
    for (const gauge of gauges) gauge.reset();
  }

  #label(receiverKey: string): string {
    return this.#core.registry.receivers.has(receiverKey) || receiverKey === ROUTER_KEY ? receiverKey : UNLISTED;
  }
}

const metricsByCore = new WeakMap<OutboxSetup, Metrics>();

/**
 * Returns the metrics shared by all health apps of an outbox. They are not stored on `Core`, which must not depend on
 * this optional module.
 */
export function metricsOf(core: OutboxSetup & Pick<Core, "observers" | "liveness">): Metrics {
  let metrics = metricsByCore.get(core);
  if (metrics === undefined) {
    metricsByCore.set(core, metrics = new Metrics(core));
  }
  return metrics;
}
