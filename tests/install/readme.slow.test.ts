/**
 * Follows the README's sections "Install" and "Run a relay" in an empty folder, on a real Postgres. A block marked
 * `sh build`, `sh deno` or `sh bun` installs, one marked `ts file=NAME` is saved, and
 * each line of a plain `sh` block is run.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { readText } from "../support/source_files.ts";
import { freshDatabase } from "../support/databases.ts";
import { freePort } from "../support/free_port.ts";
import { startExecutable } from "../support/processes.ts";
import { env, freshClone, readme, run, workspace } from "./project.ts";

const [walkthrough] = /^## Install$[\s\S]*?^## Run a relay$[\s\S]*?^## /m.exec(readText("README.md"))!;
const fences = [...walkthrough.matchAll(/^```(.*)\n([\s\S]*?)^```$/gm)]
  .map(([, kind, text]) => ({ kind: kind!, text: text!.trim() }));
const sources = new Map([
  ["first_example.ts", readme.code],
  ...fences.filter(({ kind }) => kind.startsWith("ts file="))
    .map(({ kind, text }) => [kind.slice("ts file=".length), text] as const),
]);
const commands = fences.filter(({ kind }) => kind === "sh").flatMap(({ text }) => text.split("\n"));
const clone = await freshClone();
await run(workspace, "sh", "-ec", fences.find(({ kind }) => kind === "sh build")!.text.replace("/path/to/owed", clone));

describe("the README", { concurrency: 2 }, () => {
  for (const runtime of ["deno", "bun"]) {
    it(`installs owed and delivers an order under ${runtime}`, async () => {
      await using database = await freshDatabase();
      const cwd = join(workspace, runtime);
      mkdirSync(cwd);
      const install = fences.find(({ kind }) => kind === `sh ${runtime}`)!.text.replaceAll("/path/to/owed", clone);
      await run(cwd, "sh", "-ec", install);
      for (const [name, code] of sources) writeFileSync(join(cwd, name), code);

      const [aliases] = install.match(/^alias .*$/m)!;
      const setup = `export DATABASE_URL='${database.url}' OWED_PORT=${await freePort()}\n${aliases}`;
      const shell = (command: string) => run(cwd, "sh", "-ec", `${setup}\n${command}`);
      assert.match(await shell("run first_example.ts"), /^receipt for order 1\n\{\s+succeeded: 1,?\s+\}$/m);

      for (const command of commands) {
        const printed = /# prints "(.+)"; stop it with Ctrl-C$/.exec(command)?.[1];
        if (printed === undefined) {
          await shell(command);
          continue;
        }
        // With exec, signals reach the relay. The trailing space makes sh expand the alias that follows.
        const args = ["-ec", `${setup} exec='exec '\nexec ${command}`];
        await using relay = startExecutable("sh", { cwd, env, args });
        await relay.line(printed);
        relay.kill("SIGINT");
        assert.equal((await relay.exited).code, 0, relay.stderr.join("\n"));
      }

      assert.match(await shell("owed deliveries ./outbox.ts --status succeeded"), /email\.receipt/);
      if (runtime === "deno") await run(cwd, "deno", "check", ...sources.keys());
      else await run(cwd, "node", "node_modules/typescript/bin/tsc", "--noEmit");
    });
  }
});
