/**
 * Counters, gauges and histograms in Prometheus's text format. Prometheus's own client is CommonJS and requires Node's
 * modules, so an application that esbuild bundles as an ES module would fail to load with it.
 * @module
 */

import { escapeEachLine } from "../util/escape.ts";

/** Label values by name. */
export type MetricLabels = Readonly<Record<string, string | number>>;

/** A metric and its series. */
export abstract class MetricFamily<Value = unknown> {
  readonly name: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly help: string;
  readonly labelNames: readonly string[];
  /** The values, keyed by their formatted labels, such as `receiver="mail"`. */
  protected readonly series: Map<string, Value> = new Map();

  constructor(
    name: string,
    type: "counter" | "gauge" | "histogram",
    help: string,
    labelNames: readonly string[],
  ) {
    this.name = name;
    this.type = type;
    this.help = help;
    this.labelNames = labelNames;
  }

  protected abstract lines(labels: string, value: Value): string[];

  protected format(labels: MetricLabels, names = this.labelNames): string {
    return names.map((name) => `${name}="${labelText(String(labels[name]))}"`).join();
  }

  /** Formats all series, each with these labels before its own. */
  samples(common: MetricLabels = {}): string[] {
    const prefix = this.format(common, Object.keys(common));
    return [...this.series].flatMap(([own, value]) => this.lines([prefix, own].filter(Boolean).join(), value));
  }

  /** Formats the metric's header and samples. */
  text(samples: readonly string[] = this.samples()): string {
    return [`# HELP ${this.name} ${this.help}`, `# TYPE ${this.name} ${this.type}`, ...samples, ""].join("\n");
  }
}

/** A registry's metrics, and the labels that tell their series from those of other registries. */
export interface LabelledMetrics {
  readonly labels: MetricLabels;
  readonly all: readonly MetricFamily[];
}

/** Formats registries that list the same metrics. The format allows a metric only one header and group of samples. */
export function exposition(registries: readonly LabelledMetrics[]): string {
  return registries[0]!.all
    .map((metric, index) => metric.text(registries.flatMap(({ labels, all }) => all[index]!.samples(labels))))
    .join("\n");
}

/** A counter or gauge. */
export class NumberMetric extends MetricFamily<number> {
  set(labels: MetricLabels, value: number): void {
    this.series.set(this.format(labels), value);
  }

  inc(labels: MetricLabels, amount = 1): void {
    const key = this.format(labels);
    this.series.set(key, (this.series.get(key) ?? 0) + amount);
  }

  /** Removes all series. */
  reset(): void {
    this.series.clear();
  }

  protected lines(labels: string, value: number): string[] {
    return [sampleLine(this.name, [labels], value)];
  }
}

/** One series of a histogram. */
export class HistogramSeries {
  private readonly bounds: readonly number[];
  /** Observations per bucket, not cumulative. */
  readonly counts: number[];
  sum = 0;

  constructor(bounds: readonly number[]) {
    this.bounds = bounds;
    this.counts = Array(bounds.length + 1).fill(0);
  }

  observe(value: number): void {
    let bucket = 0;
    while (bucket < this.bounds.length && value > this.bounds[bucket]!) bucket++;
    this.counts[bucket]!++;
    this.sum += value;
  }
}

/** A histogram whose buckets have ascending, inclusive upper bounds. */
export class Histogram extends MetricFamily<HistogramSeries> {
  private readonly bounds: readonly number[];

  constructor(name: string, help: string, labelNames: readonly string[], bounds: readonly number[]) {
    super(name, "histogram", help, labelNames);
    this.bounds = bounds;
  }

  /** Starts a series at zero. */
  add(labels: MetricLabels): HistogramSeries {
    const series = new HistogramSeries(this.bounds);
    this.series.set(this.format(labels), series);
    return series;
  }

  protected lines(labels: string, { counts, sum }: HistogramSeries): string[] {
    let total = 0;
    const buckets = counts.map((count, index) =>
      sampleLine(`${this.name}_bucket`, [`le="${this.bounds[index] ?? "+Inf"}"`, labels], total += count)
    );
    return [
      ...buckets,
      sampleLine(`${this.name}_sum`, [labels], sum),
      sampleLine(`${this.name}_count`, [labels], total),
    ];
  }
}

/** Escapes a label's value. The format can escape line feeds, but other control characters must be spelled out. */
function labelText(value: string): string {
  return escapeEachLine(value).replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n");
}

function sampleLine(name: string, labels: readonly string[], value: number): string {
  const list = labels.filter(Boolean).join();
  return `${name}${list && `{${list}}`} ${value}`;
}
