import { shown } from "../harness/report.ts";
import type { Result } from "../harness/rounds.ts";
import { median } from "../harness/statistics.ts";
import type { Workload } from "./workload.ts";
import { LEGACY_NAMES } from "./workloads.ts";

/** Repeats each figure under its numbered name, for scripts that read the JSON summary by those keys. */
export function withLegacyNames<Value>(figures: Readonly<Record<string, Value>>): Record<string, Value> {
  const all = { ...figures };
  for (const [legacy, name] of LEGACY_NAMES) if (name in figures) all[legacy] = figures[name]!;
  return all;
}

/** Groups medians by figure and contestant: `{ "drain": { "raw": 41000, "owed": 35000 } }`. */
export function mediansOf(results: readonly Result[]): Record<string, Record<string, number>> {
  const medians: Record<string, Record<string, number>> = {};
  for (const { figure, contestant, median } of results) (medians[figure] ??= {})[contestant] = median;
  return medians;
}

/** Owed's figure divided by each peer's, as the median of the rounds: `owed is 0.71x raw, 1.2x graphile`. */
export function ratiosOf(results: readonly Result[]): string[] {
  return results.filter(({ contestant }) => contestant === "owed").flatMap(({ figure, values }) => {
    const others = results.filter((each) => each.figure === figure && each.contestant !== "owed");
    const ratios = others.map((other) => `${ratioOf(values, other.values).toFixed(2)}x ${other.contestant}`);
    return ratios.length === 0 ? [] : [`${figure}: owed is ${ratios.join(", ")}`];
  });
}

const TITLES: Readonly<Record<string, string>> = { graphile: "graphile-worker", pgboss: "pg-boss" };

/** Formats medians as a Markdown table. A peer's cell ends with owed's figure divided by its own. */
export function markdownOf(workloads: readonly Workload[], results: readonly Result[]): string {
  const names = [...new Set(results.map(({ contestant }) => contestant))];
  const rows = [...Map.groupBy(results, ({ figure }) => figure)].map(([figure, row]) => {
    const { name, labels } = workloads.find(({ name }) => name === row[0]!.benchmark)!;
    const resultOf = (name: string) => row.find(({ contestant }) => contestant === name);
    return [
      `\`${name}\``,
      labels?.[figure] ?? figure,
      ...names.map((name) => cellOf(resultOf(name), resultOf("owed"))),
    ];
  });
  const header = ["Workload", "Figure", ...names.map((name) => TITLES[name] ?? name)];
  return [header, ["---", "---", ...names.map(() => "---:")], ...rows].map((cells) => `| ${cells.join(" | ")} |`).join(
    "\n",
  );
}

function cellOf(result: Result | undefined, owed: Result | undefined): string {
  // A share of a rate of zero is not a number.
  if (result === undefined || Number.isNaN(result.median)) return "n/a";
  if (result.median === Infinity) return "blocked";
  const ratio = owed && owed !== result ? ratioOf(owed.values, result.values) : NaN;
  return Number.isFinite(ratio) ? `${shown(result.median)} (${ratio.toFixed(2)}x)` : shown(result.median);
}

function ratioOf(values: readonly number[], others: readonly number[]): number {
  return median(values.map((value, round) => value / others[round]!));
}
