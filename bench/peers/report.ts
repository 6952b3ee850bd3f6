import type { Runtime } from "../../tests/support/processes.ts";
import { shown } from "../harness/report.ts";
import type { Result } from "../harness/rounds.ts";
import { median } from "../harness/statistics.ts";
import { isOwed } from "./peers.ts";
import { workloads } from "./workloads.ts";

/** One figure of one contestant under one runtime, round by round. */
export interface Measurement extends Pick<Result, "benchmark" | "n" | "contestant" | "figure" | "values"> {
  readonly runtime: Runtime;
}

/** The measurements of one figure. */
interface Row {
  readonly figure: string;
  readonly label: string;
  readonly isCost: boolean;
  readonly measurements: readonly Measurement[];
}

type Column = readonly [title: string, cellOf: (row: Row) => string];

const TITLES: Readonly<Record<string, string>> = {
  "owed-pg": "owed on `pg`",
  graphile: "graphile-worker",
  pgboss: "pg-boss",
  deno: "Deno",
  bun: "Bun",
};

/**
 * The figures in the main README, in order, and their labels. Each label names an activity and no unit, because a cell
 * is a multiple of the peer's speed whether a rate or a time was measured.
 */
export const HEADLINES: Readonly<Record<string, string>> = {
  fire: "Writing a row and firing",
  drain: "Delivering to a no-op handler",
  "drain-writes": "Delivering with an exactly-once write",
  latency: "Starting a handler after the commit",
};

/** The name of a contestant or runtime in a report. */
export function titleOf(name: string): string {
  return TITLES[name] ?? name;
}

/** Owed's figure divided by each other contestant's: `drain: owed is 0.71x raw (0.65–0.74), 1.20x graphile (…)`. */
export function ratiosOf(results: readonly Result[]): string[] {
  return results.filter(({ contestant }) => contestant === "owed").flatMap(({ figure, values }) => {
    const others = results.filter((each) => each.figure === figure && each.contestant !== "owed");
    const ratios = others.map((other) => ratioOf(values, other.values).replace("x", `x ${other.contestant}`));
    return ratios.length === 0 ? [] : [`${figure}: owed is ${ratios.join(", ")}`];
  });
}

/** A Markdown table of owed's headline ratios to each peer under each runtime, and how to read it. */
export function summaryOf(all: readonly Measurement[]): string {
  const runtimes = distinct(all, "runtime");
  const columns = distinct(all, "contestant").filter((name) => !isOwed(name)).map((peer): Column => [
    `Against ${titleOf(peer)}`,
    (row) => runtimes.map((runtime) => withoutRange(advantageOf(row, runtime, "owed", peer))).join(" / "),
  ]);
  const rows = Object.entries(HEADLINES).flatMap(([figure, label]) =>
    rowsOf(all).filter((row) => row.figure === figure).map((row): Row => ({ ...row, label }))
  );
  const legend = `Each cell is owed's speed as a multiple of the peer's, under ${runtimes.map(titleOf).join(" / ")}. ` +
    `Below 1, owed is slower.`;
  return `${tableOf("Speed of", rows, columns)}\n\n${legend}`;
}

/** For each runtime, a Markdown table of medians, and one of the ratios of each variant of owed to each peer. */
export function detailsOf(all: readonly Measurement[]): string {
  const names = distinct(all, "contestant");
  const rows = rowsOf(all);
  return distinct(all, "runtime").flatMap((runtime) => {
    const medians = names.map((name): Column => [titleOf(name), (row) => medianOf(valuesOf(row, runtime, name))]);
    const ratios = names.filter(isOwed).flatMap((owed) =>
      names.filter((name) => !isOwed(name)).map((peer): Column => [
        `${titleOf(owed)} to ${titleOf(peer)}`,
        (row) => advantageOf(row, runtime, owed, peer),
      ])
    );
    const workload: Column = ["Workload", ({ measurements }) => `\`${measurements[0]!.benchmark}\``];
    const size: Column = ["Jobs", ({ measurements }) => measurements[0]!.n.toLocaleString("en")];
    const compared = rows.filter(({ measurements }) => measurements.some(({ contestant }) => !isOwed(contestant)));
    return [
      `### ${titleOf(runtime)}`,
      tableOf("Figure", rows, [workload, size, ...medians]),
      ...ratios.length === 0 ? [] : [tableOf("Figure", compared, ratios), legendOf(all)],
    ];
  }).join("\n\n");
}

function legendOf(all: readonly Measurement[]): string {
  const rounds = roundsOf(all);
  return `Above 1, owed is ahead; below 1, it is behind. A ratio is owed's rate divided by the peer's or, where lower is ` +
    `better, the peer's figure divided by owed's. It is the median of the ratios within ${rounds} interleaved rounds, ` +
    `with their range in brackets, so it need not equal the ratio of two medians.`;
}

function roundsOf(all: readonly Measurement[]): number {
  return Math.min(...all.map(({ values }) => values.length));
}

/** A row for each figure that its workload reports. */
function rowsOf(all: readonly Measurement[]): Row[] {
  return [...Map.groupBy(all, ({ figure }) => figure)].flatMap(([figure, measurements]): Row[] => {
    const { labels, costs = [] } = workloads.find(({ name }) => name === measurements[0]!.benchmark)!;
    const label = labels === undefined ? figure : labels[figure];
    if (label === undefined) return [];
    const isCost = costs.includes(figure);
    return [{ figure, label: isCost ? `${label} (lower is better)` : label, isCost, measurements }];
  });
}

function tableOf(heading: string, rows: readonly Row[], columns: readonly Column[]): string {
  return markdownTable(
    [heading, ...columns.map(([title]) => title)],
    rows.map((row) => [row.label, ...columns.map(([, cellOf]) => cellOf(row))]),
  );
}

/** A table whose first column holds labels, and the others figures. */
export function markdownTable(titles: readonly string[], rows: readonly (readonly string[])[]): string {
  const alignments = titles.map((_, index) => index === 0 ? "---" : "---:");
  return [titles, alignments, ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}

function valuesOf({ measurements }: Row, runtime: Runtime, name: string): readonly number[] | undefined {
  return measurements.find((each) => each.runtime === runtime && each.contestant === name)?.values;
}

function medianOf(values: readonly number[] | undefined): string {
  const value = values ? median(values) : NaN;
  // A share of a rate of zero is not a number.
  return Number.isNaN(value) ? "n/a" : value === Infinity ? "blocked" : shown(value);
}

function advantageOf(row: Row, runtime: Runtime, owed: string, peer: string): string {
  const [ours, theirs] = [valuesOf(row, runtime, owed), valuesOf(row, runtime, peer)];
  if (ours === undefined || theirs === undefined || ![...ours, ...theirs].every(Number.isFinite)) return "n/a";
  return row.isCost ? ratioOf(theirs, ours) : ratioOf(ours, theirs);
}

/** The median and range of the ratios within rounds. */
function ratioOf(values: readonly number[], others: readonly number[]): string {
  const ratios = values.map((value, round) => value / others[round]!);
  return `${median(ratios).toFixed(2)}x (${Math.min(...ratios).toFixed(2)}–${Math.max(...ratios).toFixed(2)})`;
}

function withoutRange(ratio: string): string {
  return ratio.replace(/ \(.+\)$/, "");
}

function distinct<Key extends keyof Measurement>(all: readonly Measurement[], key: Key): Measurement[Key][] {
  return [...new Set(all.map((each) => each[key]))];
}
