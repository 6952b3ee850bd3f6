/** Decides which test files a run includes under each runtime, and which of them share a process. */
import { sharedImportsOf } from "./find_tests.ts";
import type { Runtime } from "./processes.ts";
import type { RunnerOptions } from "./runner_options.ts";
import { isSlow, runtimesOf, type Suite, suiteOf } from "./selection.ts";

/** Test files that run in one process. */
export interface TestGroup {
  /** The only file, or the folder of several. */
  readonly name: string;
  /** If empty, the runtime finds the files by its own configuration. */
  readonly files: readonly string[];
}

/** Files that take long, and repeat cases on another driver or check what few changes affect. `--rest` runs them. */
export const LEFT_TO_REST: readonly string[] = [
  "tests/core/consuming/bun_sqlite.bun.test.ts",
  "tests/core/delivery/breaker/comparison.test.ts",
  "tests/core/firing/cycles.test.ts",
  "tests/core/outbox/bun_sqlite.bun.test.ts",
  "tests/core/relay/idle_work.test.ts",
  "tests/core/storage/builtin_sqlite_conformance.test.ts",
  "tests/core/storage/pglite_conformance.test.ts",
  "tests/core/storage/sqlite/ordered_plans.test.ts",
  "tests/core/storage/sqlite/plans.test.ts",
];

/** Returns the groups of one suite's files that run under `runtime`. */
export function planGroups(
  found: readonly string[],
  suite: Suite,
  runtime: Runtime,
  options: RunnerOptions,
): TestGroup[] {
  if (options.part === "plain") return runtime === "bun" ? [{ name: "test", files: [] }] : [];
  const files = found.filter((file) =>
    suiteOf(file) === suite && runtimesOf(file, suite, options.runtimes).includes(runtime)
  );
  const quick = files.filter((file) => !isSlow(file));
  if (options.part === "first") return byFolder(quick.filter((file) => firstRuntimeOf(file) === runtime));
  if (options.part === "rest") {
    const rest = quick.filter((file) => firstRuntimeOf(file) !== runtime);
    if (runtime !== "bun") return byFolder(rest);
    // Sharing one process finds state that leaks between folders.
    const together = rest.length > 0 ? [{ name: "tests/core/", files: rest }] : [];
    return [...together, ...files.filter(isSlow).map(alone)];
  }
  const selected = options.withSlow ? files : quick;
  // The other suites change environment variables and drivers, so their files cannot share a process.
  return suite === "core" && runtime !== "node" ? byFolder(selected) : selected.map(alone);
}

/** The runtime of a file in the first part, if any. Bun runs the large files faster, so Deno takes the small ones. */
function firstRuntimeOf(file: string): Runtime | undefined {
  if (LEFT_TO_REST.includes(file)) return undefined;
  const runtimes = runtimesOf(file, "core", "usual");
  if (runtimes.length === 1) return runtimes[0]!;
  return isLarge(file) ? "bun" : "deno";
}

/** Whether a file is slow, or runs a whole shared suite on some driver. */
function isLarge(file: string): boolean {
  return isSlow(file) || [...sharedImportsOf(file)].some((imported) => imported.endsWith("/suite.ts"));
}

/** Groups the small files of each folder, because loading the library takes longer than most of their tests. */
function byFolder(files: readonly string[]): TestGroup[] {
  const groups = Map.groupBy(files, (file) => isLarge(file) ? file : file.replace(/[^/]+$/, ""));
  return [...groups].map(([name, files]) => files.length === 1 ? alone(files[0]!) : { name, files });
}

function alone(file: string): TestGroup {
  return { name: file, files: [file] };
}
