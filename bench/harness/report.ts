import process from "node:process";
import type { Benchmark } from "./benchmark.ts";
import type { Result } from "./rounds.ts";

/** Formats a result as a JSON line. `measured` defaults to this process's runtime. */
export function jsonOf(result: Result, measured: string = runtime): string {
  return JSON.stringify({ runtime: measured, ...result });
}

/** `deno 2.9.6` or `bun 1.4.5`. */
export const runtime: string = process.versions.bun
  ? `bun ${process.versions.bun}`
  : `deno ${process.versions["deno"] ?? "?"}`;

const HEADERS = ["", "", "median", "lowest", "highest", "vs first", "target"];

/** Formats a benchmark's results as a text table. */
export function tableOf(benchmark: Benchmark, results: readonly Result[]): string {
  const rows = results.map((result) => [
    result.contestant,
    result.figure,
    ...[result.median, result.lowest, result.highest].map(shown),
    result.ratio === undefined ? "" : `${result.ratio.toFixed(2)}x`,
    result.target === undefined ? "" : `${result.target} ${result.met ? "met" : "MISSED"}`,
  ]);
  const widths = HEADERS.map((head, i) => Math.max(head.length, ...rows.map((row) => row[i]!.length)));
  const line = (cells: readonly string[]) =>
    cells.map((cell, i) => i >= 2 && i <= 5 ? cell.padStart(widths[i]!) : cell.padEnd(widths[i]!)).join("  ").trimEnd();
  const title = `${benchmark.name} (n = ${results[0]?.n.toLocaleString("en")}): ${benchmark.description}`;
  return [title, line(HEADERS), ...rows.map(line), ""].join("\n");
}

/** Formats a figure with about three significant digits. */
export function shown(value: number): string {
  if (value > 0 && value < 0.1) return value.toFixed(3);
  return value >= 1000 ? Math.round(value).toLocaleString("en") : value.toFixed(value >= 100 ? 0 : value >= 10 ? 1 : 2);
}
