import { quantile } from "../harness/statistics.ts";

/** What the relay's process reports. */
export interface RelayReport {
  /** Deliveries since it started. */
  readonly delivered: number;
  /** The 99th percentile of the time from a fire to its handler, in the last second. Null if no handler started. */
  readonly latencyP99Ms: number | null;
  /** Resident memory. */
  readonly relayMegabytes: number;
  /** The used part of the JavaScript heap, including garbage that is not yet collected. */
  readonly heapMegabytes: number;
}

/** Measurements for one second. */
export interface Sample extends Omit<RelayReport, "delivered"> {
  /** Seconds since the phase began. */
  readonly at: number;
  /** Events fired in this second. */
  readonly fired: number;
  /** Deliveries run in this second. */
  readonly delivered: number;
  /** The backlog at the end of this second. */
  readonly owed: number;
  /** Dead tuples in all tables of the schema. */
  readonly bloat: number;
  /** Schema size, including indexes. */
  readonly tableMegabytes: number;
}

/** The baseline run, the run with an open transaction, and the vacuum and reindex that follow. */
export type Phase = "plain" | "held" | "reclaimed";

/** Returns the length of the reclaim phase in seconds. */
export function reclaimingFor(seconds: number): number {
  return Math.ceil(seconds / 10);
}

/** A run's results, saved so that it can resume. */
export interface Soak {
  readonly date: string;
  readonly runtime: string;
  readonly minutes: number;
  readonly rate: number;
  readonly phases: Partial<Record<Phase, readonly Sample[]>>;
}

/** The outcome of one acceptance check. */
export interface SoakCheck {
  readonly summary: string;
  readonly passed: boolean;
}

/** The minimum ratio of a period's throughput to that of its baseline. */
const MIN_RATE_RATIO = 0.85;
/** The maximum growth factor of each figure. */
const MAX_GROWTH = { latencyP99Ms: 1.5, relayMegabytes: 1.15, tableMegabytes: 1.5, bloat: 1.5 };
/** A smaller rise in latency is noise. */
const LATENCY_TOLERANCE_MS = 5;
/** About twice what the relay keeps under Deno. */
const MAX_LIVE_HEAP_MEGABYTES = 50;

/** Checks that nothing drifts, and that the tables recover from the held transaction. */
export function checkSoak({ phases: { plain = [], held = [], reclaimed = [] } }: Soak): SoakCheck[] {
  const steady = quarter(plain, 3);
  // The last quarter begins as the transaction ends, and the first prune and vacuum after that can stall commits.
  const recovered = held.slice(Math.ceil(held.length * 7 / 8));
  return [
    ...checkDelivery("plain", quarter(plain, 0), steady),
    // The baseline is the plain run's end, because a run's first quarter has less to prune.
    ...checkDelivery("held", steady, recovered),
    checkRate("held: with the transaction open, the relay", steady, [
      ...quarter(held, 1),
      ...quarter(held, 2),
    ]),
    checkLiveHeap([steady, ...[1, 2, 3].map((index) => quarter(held, index))]),
    checkGrowth("relayMegabytes", "MB of memory, from the plain run to the held one", plain, [...held, ...reclaimed]),
    // In the first quarter, the heap and the tables are still growing to their working size.
    checkGrowth("relayMegabytes", "MB of memory, from the second quarter to the last", quarter(plain, 1), steady),
    checkGrowth("tableMegabytes", "MB of tables, from the second quarter to the last", quarter(plain, 1), steady),
    checkGrowth(
      "bloat",
      "dead rows, from the plain run to the end of the held one",
      steady,
      quarter(quarter(held, 3), 3),
    ),
    checkGrowth("tableMegabytes", "MB of tables, from the plain run to after the reindex", steady, reclaimed.slice(-1)),
  ];
}

function checkDelivery(phase: Phase, baseline: readonly Sample[], last: readonly Sample[]): SoakCheck[] {
  const checkLatency = (which: string, rank: number): SoakCheck => {
    const [before, after] = [latencyOf(baseline, rank), latencyOf(last, rank)];
    return {
      summary: `${phase}: p99 latency of ${which} is ${before} ms in the baseline, ${after} at the end`,
      passed: after <= Math.max(before * MAX_GROWTH.latencyP99Ms, before + LATENCY_TOLERANCE_MS),
    };
  };
  return [
    checkRate(`${phase}: the end`, baseline, last),
    checkLatency("the median second", 0.5),
    // Pruning runs for a few seconds each minute, so it does not move the median.
    checkLatency("the slowest second in twenty", 0.95),
  ];
}

function checkRate(subject: string, baseline: readonly Sample[], later: readonly Sample[]): SoakCheck {
  const share = mean(later.map(({ delivered }) => delivered)) / mean(baseline.map(({ delivered }) => delivered));
  return {
    summary: `${subject} delivers at ${share.toFixed(2)} of the baseline's rate`,
    passed: share >= MIN_RATE_RATIO,
  };
}

/**
 * The heap's lowest reading in a period is closest to what the relay keeps. Resident memory has no fixed limit here,
 * because the runtime decides how much garbage to let accumulate.
 */
function checkLiveHeap(periods: readonly (readonly Sample[])[]): SoakCheck {
  const live = Math.max(...periods.map((samples) => Math.min(...samples.map(({ heapMegabytes }) => heapMegabytes))));
  return {
    summary: `the relay keeps ${live.toFixed(0)} MB of heap after garbage collection`,
    passed: live < MAX_LIVE_HEAP_MEGABYTES,
  };
}

type Size = "relayMegabytes" | "tableMegabytes" | "bloat";

/** Compares the peaks of two periods, because a size rises and falls with pruning, vacuum and garbage collection. */
function checkGrowth(size: Size, what: string, earlier: readonly Sample[], later: readonly Sample[]): SoakCheck {
  const [before, after] = [peakOf(earlier, size), peakOf(later, size)];
  return { summary: `${before.toFixed(0)} to ${after.toFixed(0)} ${what}`, passed: after <= before * MAX_GROWTH[size] };
}

function peakOf(samples: readonly Sample[], size: Size): number {
  return samples.reduce((peak, sample) => Math.max(peak, sample[size]), 0);
}

function quarter(samples: readonly Sample[], index: number): readonly Sample[] {
  const size = Math.ceil(samples.length / 4);
  return samples.slice(index * size, (index + 1) * size);
}

function latencyOf(samples: readonly Sample[], rank: number): number {
  const times = samples.flatMap(({ latencyP99Ms }) => latencyP99Ms === null ? [] : [latencyP99Ms]);
  return times.length === 0 ? 0 : quantile(times, rank);
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);
}
