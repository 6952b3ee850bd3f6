/** Recognizes a test, in which the console shows handlers' errors in full. */
import { readVariable } from "./environment.ts";

/** The files that `deno test` finds. It sets no variable, but makes each of them the main module. */
const DENO_TEST_FILE = /[/._]test\.[cm]?[jt]sx?$|\/__tests__\//;

let hasTestOutbox = false;

/** Records that this process has called `testOutbox`. */
export function declareTest(): void {
  hasTestOutbox = true;
}

/** Whether the process has called `testOutbox`, or `NODE_ENV` is `test`, as under Bun, Jest and Vitest. */
export function isDeclaredTest(): boolean {
  return hasTestOutbox || readVariable("NODE_ENV") === "test";
}

/** Whether the process is a declared test, or a file of `node --test` or `deno test`. */
export function isTest(): boolean {
  if (isDeclaredTest()) return true;
  if (readVariable("NODE_ENV") === "production") return false;
  return Boolean(readVariable("NODE_TEST_CONTEXT")) || DENO_TEST_FILE.test(denoMainModule());
}

function denoMainModule(): string {
  try {
    return (globalThis as { Deno?: { mainModule?: string } }).Deno?.mainModule ?? "";
  } catch {
    // A host that embeds Deno may deny this, and logging a failure must not throw.
    return "";
  }
}
