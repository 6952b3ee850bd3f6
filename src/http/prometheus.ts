/**
 * Counters, gauges and histograms in Prometheus's text format. prom-client would add 2.5 MB to every install.
 * @module
 */

/** Label values by name. */
export type MetricLabels = Readonly<Record<string, string | number>>;

/** A metric and its series. */
export abstract class MetricFamily<Value = unknown> {
  /** By their formatted labels. */
  protected readonly series: Map<string, Value> = new Map();

  constructor(
    readonly name: string,
    readonly type: "counter" | "gauge" | "histogram",
    readonly help: string,
    readonly labelNames: readonly string[],
  ) {}

  protected abstract lines(labels: string, value: Value): string[];

  protected format(labels: MetricLabels): string {
    return this.labelNames
      .map((name) => `${name}="${String(labels[name]).replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n")}"`).join();
  }

  /** Formats all series. */
  text(): string {
    const lines = [...this.series].flatMap(([labels, value]) => this.lines(labels, value));
    return [`# HELP ${this.name} ${this.help}`, `# TYPE ${this.name} ${this.type}`, ...lines, ""].join("\n");
  }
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
  /** Observations per bucket, not cumulative. */
  readonly counts: number[];
  sum = 0;

  constructor(private readonly bounds: readonly number[]) {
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
  constructor(name: string, help: string, labelNames: readonly string[], private readonly bounds: readonly number[]) {
    super(name, "histogram", help, labelNames);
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

function sampleLine(name: string, labels: readonly string[], value: number): string {
  const list = labels.filter(Boolean).join();
  return `${name}${list && `{${list}}`} ${value}`;
}
