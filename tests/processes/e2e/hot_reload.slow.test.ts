import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { runtimePath, startExecutable } from "../../support/processes.ts";
import { readText } from "../../support/source_files.ts";

const pathTo = (file: string): string => JSON.stringify(fileURLToPath(new URL(`../../../${file}`, import.meta.url)));

const RECIPE = readText("examples/hot_reload.ts");

/** The documented recipe with these workers. It writes to stderr, which keeps its lines in order with the warning. */
function program(recipe: string, workers: readonly string[], load: number): string {
  const started = workers.map((worker) => `${worker}.then(() => console.error("stopped ${load}"))`);
  const body = recipe.replace("runRelay(outbox, options).catch(console.error)", started.join())
    .replace('"@owed/outbox"', pathTo("mod.ts"))
    .replace('"@owed/outbox/postgres"', pathTo("src/storage/postgres/mod.ts"))
    .replace('"postgres"', pathTo("node_modules/postgres/src/index.js"));
  return `
    import { consumer, event, handle, runConsumer } from ${pathTo("mod.ts")};
    import { inProcessBroker } from ${pathTo("src/testing/mod.ts")};
    import { OVERLAP_MS } from ${pathTo("src/util/hot_reload.ts")};
    import { startTimer } from ${pathTo("src/util/shared_timer.ts")};
    const handlers = { placed: handle(event("placed"), () => {}) };
    ${body}
    if (${load} === 1) startWorkers();
    await new Promise(setImmediate);
    await new Promise((resolve) => startTimer(OVERLAP_MS, resolve));
    console.error("loaded ${load}");`;
}

/** What three loads print. A warning is shortened to the worker that it names. */
async function reloadTwice(recipe: string, workers: readonly string[]): Promise<string[]> {
  await using cleanup = new AsyncDisposableStack();
  const { url } = cleanup.use(await freshDatabase());
  await cleanup.adopt(postgresStorage(url), (storage) => storage.close()).migrate();
  const { path } = cleanup.use(temporaryFile("app.ts"));
  writeFileSync(path, program(recipe, workers, 1));
  const options = {
    args: ["--hot", "--no-clear-screen", path],
    cwd: dirname(path),
    env: { DATABASE_URL: url, OWED_LOG: "warning" },
  };
  const app = cleanup.use(startExecutable(runtimePath("bun"), options));
  await app.line(/^loaded 1/);
  for (const load of [2, 3]) {
    // Without truncation the save is a single write, and so a single reload.
    writeFileSync(path, program(recipe, workers, load), { flag: "r+" });
    await app.line(new RegExp(`^loaded ${load}`));
  }
  return app.stderr.flatMap((line) =>
    /^(loaded|stopped) \d|(a relay|consumer "\w+")(?= from before .*"Hot reload")/.exec(line)?.[0] ?? []
  );
}

const RELAY = "runRelay(outbox, options)";
const CONSUMER = 'runConsumer(consumer("billing", { outbox, handlers }), inProcessBroker(), options)';

describe("bun --hot", () => {
  for (const [name, worker] of [["a relay", RELAY], ['consumer "billing"', CONSUMER]] as const) {
    it(`warns once that ${name} runs old code, but not of two workers of one load`, async () => {
      const lines = await reloadTwice(RECIPE.replace("stopWorkers(),", ""), [worker, worker]);
      assert.deepEqual(lines, ["loaded 1", name, "loaded 2", "loaded 3"]);
    });
  }

  it("the documented recipe stops the old relay and consumer, without a warning", async () => {
    const lines = await reloadTwice(RECIPE, [RELAY, CONSUMER]);
    assert.deepEqual(lines, ["loaded 1", "stopped 1", "stopped 1", "loaded 2", "stopped 2", "stopped 2", "loaded 3"]);
  });
});
