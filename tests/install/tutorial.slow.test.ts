/**
 * Follows docs/tutorial.md in an empty folder. The first line of each fence says what to do with it:
 * `sh build`, `sh deno`, `sh bun` and `sh node` install, `ts file=NAME` is saved, `console` is run and compared,
 * `sh relay` starts the relay, and `text relay` is a line that the relay must print.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { readText } from "../support/source_files.ts";
import { type StartedProcess, startExecutable } from "../support/processes.ts";
import { env, freshClone, run, workspace } from "./project.ts";

const fences = [...readText("docs/tutorial.md").matchAll(/^```(.*)\n([\s\S]*?)^```$/gm)]
  .map(([, kind, text]) => ({ kind: kind!, text: text!.trim() }));
const clone = await freshClone();
await run(workspace, "sh", "-ec", fences.find(({ kind }) => kind === "sh build")!.text.replace("/path/to/owed", clone));

/** Matches output as the page shows it, where `...` stands for any text. */
function outputPattern(shown: string): RegExp {
  return new RegExp(`^${shown.split("...").map((part) => part.replace(/[^\w\s]/g, "\\$&")).join(".*")}$`);
}

describe("the tutorial", { concurrency: 2 }, () => {
  for (const runtime of ["deno", "bun", "node"]) {
    it(`works from an empty folder under ${runtime}`, async () => {
      const cwd = join(workspace, runtime);
      mkdirSync(cwd);
      const install = fences.find(({ kind }) => kind === `sh ${runtime}`)!.text.replaceAll("/path/to/owed", clone);
      await run(cwd, "sh", "-ec", install);
      const [aliases] = install.match(/^alias .*$/m)!;

      await using cleanup = new AsyncDisposableStack();
      let relay: StartedProcess | undefined;
      const sources: string[] = [];
      for (const { kind, text } of fences) {
        if (kind.startsWith("ts file=")) {
          const name = kind.slice("ts file=".length);
          writeFileSync(join(cwd, name), text);
          sources.push(name);
        } else if (kind === "console") {
          for (const entry of text.split(/^\$ /m).slice(1)) {
            const [command, ...shown] = entry.trim().split("\n");
            const output = await run(cwd, "sh", "-ec", `${aliases}\n${command}`);
            const compact = command!.endsWith("--json") ? JSON.stringify(JSON.parse(output)) : output.trim();
            if (shown.length > 0) assert.match(compact, outputPattern(shown.join("\n")));
          }
        } else if (kind === "sh relay") {
          // With exec, signals reach the relay. The trailing space makes sh expand the alias that follows.
          // Ctrl-C signals the whole process group, but this test signals one process, and npx would not pass that on.
          const direct = aliases.replace("npx --no -- owed", "node_modules/.bin/owed");
          const args = ["-ec", `${direct} exec='exec '\nexec ${text}`];
          relay = cleanup.use(startExecutable("sh", { cwd, env, args }));
        } else if (kind === "text relay") {
          await relay!.line(outputPattern(text));
        } else {
          assert.match(kind, /^sh (build|deno|bun|node)$/, `The test does not run this block:\n${text}`);
        }
      }

      assert.ok(relay);
      relay.kill("SIGINT");
      assert.equal((await relay.exited).code, 0, relay.stderr.join("\n"));
      if (runtime === "deno") await run(cwd, "deno", "check", ...sources);
    });
  }
});
