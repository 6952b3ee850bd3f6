import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { waitFor } from "../../support/wait_for.ts";
import { requireInvariants } from "./invariants.ts";
import { exitOf, kinds, openDeployment, runs } from "./deployment.ts";

for (const kind of kinds) {
  describe(`a relay that dies on ${kind}`, () => {
    it("after kill -9 mid-delivery, another relay applies the effect once", async () => {
      await using here = await openDeployment(kind);
      await here.work(3);
      await using victim = await here.relay({ env: { JOURNEY_HOLDS: "1" } });
      await victim.line("holding reserve");
      victim.kill("SIGKILL");
      await victim.exited;
      await here.lapse();
      await using heir = await here.relay();
      await here.all("reserve", "succeeded");
      await here.all("mail", "succeeded");
      const effects = await here.query("select n from effects order by n");
      assert.deepEqual(effects.map(({ n }) => n), [0, 1, 2]);
      heir.kill("SIGTERM");
      assert.deepEqual(await exitOf(heir), { code: 0, signal: null });
      await requireInvariants(here, [0, 1, 2]);
    });

    it("a receiver that kills its process every time ends dead without affecting others", async () => {
      await using here = await openDeployment(kind);
      await here.work(5);
      await here.poison();
      await here.work(5);
      let deaths = 0;
      const isDead = async () => (await here.rows("kill"))[0]?.status === "dead";
      while (true) {
        assert.ok(deaths < 5, "It kills no more often than its lapses allow");
        await using relay = await here.relay();
        let hasDied = false;
        relay.exited.then(() => hasDied = true);
        await waitFor(() => hasDied || isDead(), { what: "a death", everyMs: 50 });
        if (!hasDied) {
          relay.kill("SIGTERM");
          await exitOf(relay);
          break;
        }
        await here.lapse();
        deaths++;
      }
      const [killer] = await here.rows("kill");
      assert.match(killer?.lastError ?? "", /lapse|outcome|lease/i);
      assert.equal(killer?.attempts, 0, "No attempt is recorded that did not end");
      assert.equal(deaths, 4, "maxLapses is 3: the fourth claim that lapses is the last");
      await using last = await here.relay();
      for (const receiver of ["reserve", "mail"]) await here.all(receiver, "succeeded");
      assert.equal((await here.query("select n from effects")).length, 10);
      assert.equal(runs(last).filter((run) => run.startsWith("kill")).length, 0);
    });
  });
}
