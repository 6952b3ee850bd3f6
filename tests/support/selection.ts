/**
 * Decides where a test file runs, from its path alone.
 *
 * - The folder below `tests/` names its suite, and so the servers that it needs.
 * - `.slow.` in its name leaves it out by default. It runs before a release, when named, and in `core` with `--rest`.
 * - `.bun.` or `.node.` in its name restricts it to that runtime.
 * @module
 */
import type { Runtime } from "./processes.ts";

interface SuiteRuntimes {
  /** The runtimes of an ordinary run. */
  readonly usual: readonly Runtime[];
  /** The runtimes of a run with `--all`. */
  readonly all: readonly Runtime[];
}

/** `core` is `deno task test`, and needs only npm. Each other suite has the task `test:<name>`. */
const RUNTIMES = {
  core: { usual: ["deno", "bun"], all: ["deno", "bun"] },
  postgres: { usual: ["bun"], all: ["deno", "bun"] },
  processes: { usual: ["deno"], all: ["deno", "bun"] },
  browser: { usual: ["deno"], all: ["deno", "bun"] },
  proof: { usual: ["bun"], all: ["deno", "bun"] },
  mysql: { usual: ["bun"], all: ["deno", "bun", "node"] },
  brokers: { usual: ["bun"], all: ["deno", "bun"] },
  clusters: { usual: ["bun"], all: ["deno", "bun"] },
  better_sqlite3: { usual: ["node"], all: ["deno", "bun", "node"] },
  // These tests start every runtime themselves.
  install: { usual: ["node"], all: ["node"] },
  frameworks: { usual: ["node"], all: ["node"] },
} as const satisfies Record<string, SuiteRuntimes>;

export type Suite = keyof typeof RUNTIMES;

export const SUITES = Object.keys(RUNTIMES) as Suite[];

/** The suite of a path such as `tests/core/retry/backoff.test.ts`, or undefined outside the suites' folders. */
export function suiteOf(file: string): Suite | undefined {
  return SUITES.find((suite) => file.startsWith(`tests/${suite}/`));
}

export function isSlow(file: string): boolean {
  return file.includes(".slow.");
}

/** The runtimes under which a file runs, given the choice on the command line. */
export function runtimesOf(file: string, suite: Suite, choice: Runtime | "usual" | "all"): readonly Runtime[] {
  const { all }: SuiteRuntimes = RUNTIMES[suite];
  const required = all.length === 1 ? all[0] : (["bun", "node"] as const).find((name) => file.includes(`.${name}.`));
  if (choice === "usual" || choice === "all") return required ? [required] : RUNTIMES[suite][choice];
  return required === undefined || required === choice ? [choice] : [];
}
