import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { globSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import process from "node:process";
import { RELAY_READY, runtimePath, startExecutable, whenReady } from "../../support/processes.ts";
import { exitOf, kinds, metricsAfter, openDeployment, runs } from "./deployment.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));
const entry = "tests/processes/e2e/compiled_relay.ts";
const run = promisify(execFile);

const compilers: Record<string, (file: string) => Promise<unknown>> = {
  "bun build --compile": (file) =>
    run(runtimePath("bun"), ["build", "--compile", "--outfile", file, entry], { cwd: root }),
  // Opt-in (`deno task test:compile`), because it downloads a runtime.
  ...(process.env.OWED_TEST_DENO_COMPILE
    ? {
      "deno compile": (file: string) =>
        run(runtimePath("deno"), ["compile", "-A", "--no-check", "-o", file, entry], { cwd: root }),
    }
    : {}),
};

/** The location of libSQL's native module, which Bun does not embed in an executable. */
function nativeModules(): string {
  const folders = [...globSync("node_modules/.deno/@libsql+linux-*/node_modules", { cwd: root }), "node_modules"];
  return folders.map((folder) => join(root, folder)).join(delimiter);
}

describe("a compiled relay", () => {
  let folder = "";
  before(() => folder = mkdtempSync(join(tmpdir(), "owed-compiled-")));
  after(() => rmSync(folder, { recursive: true, force: true }));

  for (const [name, compile] of Object.entries(compilers)) {
    const file = () => join(folder, name.split(" ")[0]!);
    it(`is built by ${name}`, async () => {
      await compile(file());
    });

    for (const kind of kinds) {
      it(`delivers on ${kind} and serves HTTP when built by ${name}`, async () => {
        await using here = await openDeployment(kind);
        await here.work(3);
        await using relay = await whenReady(
          startExecutable(file(), {
            cwd: folder,
            env: { DATABASE_URL: here.url, NODE_PATH: nativeModules() },
          }),
          RELAY_READY,
        );
        const line = await relay.line("probes and metrics at");
        await here.all("reserve", "succeeded");
        await here.all("mail", "succeeded");
        const url = /http:\/\/[^"\\]+/.exec(line)![0];
        const metrics = await metricsAfter(url, "reserve", 3);
        assert.match(metrics, /owed_deliveries_total\{receiver="reserve",outcome="succeeded"\} 3\n/);
        relay.kill("SIGTERM");
        assert.deepEqual(await exitOf(relay), { code: 0, signal: null });
        assert.equal(runs(relay).length, 6);

        await using status = startExecutable(file(), {
          cwd: folder,
          args: ["status"],
          env: { DATABASE_URL: here.url, NODE_PATH: nativeModules() },
        });
        assert.equal((await exitOf(status)).code, 0);
        assert.equal(JSON.parse(status.stdout.join("")).owed, 0);
      });
    }
  }
});
