import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { waitFor } from "../../support/wait_for.ts";
import { requireInvariants } from "./invariants.ts";
import { exitOf, kinds, openDeployment, runs } from "./deployment.ts";

for (const kind of kinds) {
  describe(`stopping a relay on ${kind}`, () => {
    it("SIGTERM finishes running deliveries, releases the rest and exits with 0", async () => {
      await using here = await openDeployment(kind);
      await using relay = await here.relay({
        args: ["--concurrency", "4", "--json"],
        env: { JOURNEY_WAITS_AFTER: "20" },
      });
      await here.work(200);
      await waitFor(() => runs(relay).length > 20, { what: "a delivery to wait" });
      relay.kill("SIGTERM");
      await relay.line("stopping at");
      relay.endInput();
      assert.deepEqual(await exitOf(relay), { code: 0, signal: null });

      const rows = [...await here.rows("reserve"), ...await here.rows("mail")];
      const statuses = new Set(rows.map(({ status }) => status));
      assert.deepEqual([...statuses].sort(), ["pending", "succeeded"], "No row is left under a lease");
      const succeeded = rows.filter(({ status }) => status === "succeeded").length;
      assert.equal(runs(relay).length, succeeded, "What ran was recorded");
      assert.equal(JSON.parse(relay.stdout.join("\n")).succeeded, succeeded, "The count is printed");
      assert.ok(succeeded < 400, "There was a rest");

      await using next = here.deliverOnce();
      assert.deepEqual(await exitOf(next), { code: 0, signal: null });
      assert.equal(JSON.parse(next.stdout.at(-1)!).succeeded, 400 - succeeded, "The rest can be claimed at once");
      await requireInvariants(here, Array.from({ length: 200 }, (_, n) => n));
    });

    it("a signal duplicated by npm or deno task counts once", async () => {
      await using here = await openDeployment(kind);
      await here.work(1);
      await using relay = await here.relay({ env: { JOURNEY_TAKES_MS: "500" } });
      await waitFor(() => runs(relay).length > 0, { what: "a receiver to run" });
      for (const _ of [1, 2]) relay.kill("SIGINT");
      assert.deepEqual(await exitOf(relay), { code: 0, signal: null });
    });

    it("a second signal exits with 128 + signal, and the row is reclaimed after its lease", async () => {
      await using here = await openDeployment(kind);
      await here.work(1);
      await using relay = await here.relay({ env: { JOURNEY_HOLDS: "1" } });
      await relay.line("holding reserve");
      relay.kill("SIGINT");
      await relay.line("stopping at");
      relay.kill("SIGTERM");
      assert.deepEqual(await exitOf(relay), { code: 143, signal: null });
      const [row] = await here.rows("reserve");
      assert.equal(row?.status, "claimed", "Nothing was recorded");
      assert.equal(row?.attempts, 0);
      assert.deepEqual(await here.query("select * from effects"), [], "The receiver's work was rolled back");

      await here.lapse();
      await using next = await here.relay();
      await here.all("reserve", "succeeded");
      assert.equal((await here.rows("reserve"))[0]?.lapses, 1);
      assert.equal((await here.query("select * from effects")).length, 1);
      next.kill("SIGINT");
      assert.deepEqual(await exitOf(next), { code: 0, signal: null });
    });

    it("--grace aborts unfinished deliveries without counting the attempt", async () => {
      await using here = await openDeployment(kind);
      await here.work(1);
      await using relay = await here.relay({ args: ["--grace", "200ms"], env: { JOURNEY_HOLDS: "1" } });
      await relay.line("holding reserve");
      relay.kill("SIGTERM");
      assert.deepEqual(await exitOf(relay), { code: 0, signal: null });
      const [row] = await here.rows("reserve");
      assert.equal(row?.status, "pending");
      assert.equal(row?.attempts, 0);
      assert.deepEqual(await here.query("select * from effects"), []);
    });
  });
}
