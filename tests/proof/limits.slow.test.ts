import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fireAll } from "../../mod.ts";
import { openStorage } from "../../src/cli/open_storage.ts";
import { exitOf, kinds } from "../processes/e2e/deployment.ts";
import { freshDatabase, temporaryFile } from "../support/databases.ts";
import { type StartedProcess, startRelayProcess } from "../support/processes.ts";
import { waitFor } from "../support/wait_for.ts";
import { Called, GLOBAL_CONCURRENCY, outbox as bind, RATE } from "./limits_app.ts";
import { backendOf } from "../../src/storage/contract/backend.ts";

const calls = (count: number) => Array.from({ length: count }, (_, n) => Called({ n }));

function linesOf(relays: readonly StartedProcess[], receiverKey: string): string[] {
  return relays.flatMap(({ stdout }) => stdout.filter((line) => line.startsWith(receiverKey)));
}

/** The most calls of `capped` that overlapped in these processes. */
function peakOf(relays: readonly StartedProcess[]): number {
  const steps = linesOf(relays, "capped").map((line) => line.split(" ").slice(1).map(Number) as [number, number]);
  let running = 0;
  return Math.max(0, ...steps.sort((a, b) => a[0] - b[0] || a[1] - b[1]).map(([, step]) => running += step));
}

describe("limits across relay processes", () => {
  for (const kind of kinds) {
    it(`${kind}: hold for three relays, after a fourth is killed with every slot`, async () => {
      await using stack = new AsyncDisposableStack();
      const { url } = stack.use(kind === "Postgres" ? await freshDatabase() : temporaryFile());
      const { storage } = await openStorage(url);
      const outbox = stack.use(bind(storage));
      await storage.migrate();
      const start = async (lanes: string, env = {}) =>
        stack.use(
          await startRelayProcess({
            args: [new URL("limits_app.ts", import.meta.url).pathname, "--no-http", ...lanes.split(" ")],
            env: { DATABASE_URL: url, ...env },
          }),
        );

      await outbox.transaction((tx) => fireAll(tx, calls(5)));
      const victim = await start("--lane capped", { PROOF_HANGS: "1" });
      await waitFor(() => peakOf([victim]) === GLOBAL_CONCURRENCY, { what: "every slot to be taken" });
      victim.kill("SIGKILL");
      const relays: StartedProcess[] = [];
      for (const lanes of ["--lane capped --lane rated", "--lane capped,rated", "--all-lanes"]) {
        relays.push(await start(lanes));
      }
      await outbox.transaction((tx) => fireAll(tx, calls(75)));
      const isDone = async () =>
        linesOf(relays, "rated").length >= RATE &&
        (await backendOf(storage).findDeliveries({ receiverKey: "capped" })).every(({ status }) =>
          status === "succeeded"
        );
      await waitFor(isDone, { what: "the deliveries", everyMs: 100 });
      for (const relay of relays) relay.kill("SIGTERM");
      for (const relay of relays) assert.equal((await exitOf(relay)).code, 0);

      assert.ok(peakOf(relays) <= GLOBAL_CONCURRENCY, `${peakOf(relays)} calls overlapped`);
      for (const relay of relays) assert.ok(peakOf([relay]) <= 2);
      assert.equal(linesOf(relays, "rated").length, RATE);
      const rows = await backendOf(storage).findDeliveries({});
      assert.equal(rows.reduce((sum, { attempts }) => sum + attempts, 0), 80 + RATE);
      assert.deepEqual((await backendOf(storage).limits!.read(["capped"]))[0]!.holders, []);
    });
  }
});
