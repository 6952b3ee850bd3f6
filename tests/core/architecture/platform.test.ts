import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sourceFiles } from "../../support/source_files.ts";

/** What Deno 2.1.4, which Supabase runs, or Deno Deploy's 2.5.0 lacks. The types allow all of it. */
const MISSING_ON_HOSTS = [
  /\.getOrInsert(Computed)?\(/,
  /\bTemporal\./,
  /\.(from|to|setFrom)(Base64|Hex)\(/,
  /\b(RegExp\.escape|Error\.isError|Iterator\.concat|Math\.sumPrecise)\b/,
  /\bnew (Async)?DisposableStack\b/,
  /\b(MIMEType|parseEnv)\b/,
];

/** The lines of code that match, each as `path:line`. */
function placesOf(patterns: readonly RegExp[], files: ReturnType<typeof sourceFiles>): string[] {
  const matches = (line: string) => !/^\s*(\/\/|\/?\*)/.test(line) && patterns.some((pattern) => pattern.test(line));
  return files.flatMap(({ path, lines }) => lines.flatMap((line, i) => matches(line) ? [`${path}:${i + 1}`] : []));
}

describe("the library", () => {
  const files = sourceFiles("mod.ts", "src");

  it("uses what serverless hosts lack only in the command", () => {
    const loadedByHosts = files.filter(({ path }) => !path.startsWith("src/cli/"));
    assert.deepEqual(placesOf(MISSING_ON_HOSTS, loadedByHosts), []);
  });

  it("does not call setImmediate, which fake timers stop", () => {
    assert.deepEqual(placesOf([/\bsetImmediate\b/], files), [], "Use realTimers.nextTurn");
  });
});
