/** Recognizes a test, in which handlers' errors are shown in full and data may be reset. */
import { readVariable } from "./environment.ts";

/** Set by `node --test`, Jest and Vitest. */
const RUNNER_VARIABLES = ["NODE_TEST_CONTEXT", "JEST_WORKER_ID", "VITEST"];

const TEST_FILE = /[/._](test|spec)\.[cm]?[jt]sx?$|\/__tests__\//;

let hasTestOutbox = false;

/** Records that this process has called `testOutbox`. */
export function declareTest(): void {
  hasTestOutbox = true;
}

/** Whether the process has called `testOutbox`, or `NODE_ENV` is `test`, as under Bun, Jest and Vitest. */
export function isDeclaredTest(): boolean {
  return hasTestOutbox || readVariable("NODE_ENV") === "test";
}

/**
 * Whether the process has called `testOutbox`, or runs under a test runner. Neither `NODE_ENV` nor a file's name is
 * enough, because a staging relay or a load test must keep payloads out of its log.
 */
export function isTest(): boolean {
  return hasTestOutbox || isUnderTestRunner();
}

/** Whether the process is a test or was started by one, so that `resetOutbox` may delete what it stores. */
export function storesTestData(): boolean {
  return isDeclaredTest() || isUnderTestRunner();
}

/** Whether `deno test`, `bun test`, `node --test`, Vitest or Jest runs this code, outside production. */
export function isUnderTestRunner(): boolean {
  if (readVariable("NODE_ENV") === "production") return false;
  return RUNNER_VARIABLES.some((name) => readVariable(name)) || isRunningTestFile();
}

/** `bun test` and `deno test` have no variable of their own, but make each test file the main module. */
function isRunningTestFile(): boolean {
  const { Bun, Deno } = globalThis as { Bun?: { main: string }; Deno?: { mainModule: string; test: { name: string } } };
  if (Bun) return readVariable("NODE_ENV") === "test" && TEST_FILE.test(Bun.main);
  try {
    // Under `deno run`, `Deno.test` is a stub with another name.
    return Deno?.test.name === "test" && TEST_FILE.test(Deno.mainModule);
  } catch {
    // A host that embeds Deno may deny this, and logging a failure must not throw.
    return false;
  }
}
