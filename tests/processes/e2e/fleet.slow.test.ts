import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fireAll } from "../../../mod.ts";
import { type StartedProcess, startProcess } from "../../support/processes.ts";
import { waitFor } from "../../support/wait_for.ts";
import { Work } from "./app.ts";
import { requireInvariants } from "./invariants.ts";
import { exitOf, kinds, openDeployment, runs } from "./deployment.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

for (const kind of kinds) {
  describe(`a fleet on ${kind}`, () => {
    it("no delivery is lost, duplicated or invented when relays are stopped and killed", async () => {
      await using here = await openDeployment(kind);
      const env = { JOURNEY_TAKES_MS: "3", JOURNEY_MAX_LAPSES: "10" };
      const options = { args: ["--batch-size", "10"], env };
      await using stopped = await here.relay(options);
      await using killed = await here.relay(options);
      await using heir = await here.relay({ ...options, env: { ...env, DATABASE_URL: here.ownUrl } });
      const script = new URL("./firer.ts", import.meta.url);
      const firer = (from: number, to: number) =>
        startProcess(script, { args: [`${from}`, `${to}`], env: { DATABASE_URL: here.url } });
      await using one = firer(0, 150);
      await using two = firer(150, 300);
      let total = 300;
      // The other relays can take all the work, so more is fired whenever none is left.
      const working = (relay: StartedProcess, what: string) =>
        waitFor(async () => {
          if (runs(relay).length > 5) return true;
          if (
            [one, two].every(({ stdout }) => stdout.includes("fired 150")) &&
            (await backendOf(here.outbox.storage).queries(monitorQueries).health()).owed === 0
          ) {
            await here.outbox.transaction((tx) => fireAll(tx, Array.from({ length: 50 }, () => Work({ n: total++ }))));
          }
          return false;
        }, { what });
      await working(stopped, "the first relay to work");
      stopped.kill("SIGTERM");
      assert.deepEqual(await exitOf(stopped), { code: 0, signal: null });
      await working(killed, "the second relay to work");
      killed.kill("SIGKILL");
      for (const process of [one, two]) {
        await process.line("fired 150");
        assert.deepEqual(await exitOf(process), { code: 0, signal: null }, "it ends by itself");
      }
      await killed.exited;
      await here.lapse();
      for (const receiver of ["reserve", "mail"]) await here.all(receiver, "succeeded");
      heir.kill("SIGTERM");
      assert.deepEqual(await exitOf(heir), { code: 0, signal: null });
      await requireInvariants(here, Array.from({ length: total }, (_, n) => n));
      // The stopped relay finished its attempts, so only the killed relay's may be repeated.
      const again = runs(stopped).filter((run) => runs(killed, heir).includes(run));
      assert.deepEqual(again, []);
    });
  });
}
