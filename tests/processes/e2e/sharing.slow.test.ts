import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Runtime, thisRuntime } from "../../support/processes.ts";
import { waitFor } from "../../support/wait_for.ts";
import { exitOf, type Kind, kinds, openDeployment, runs } from "./deployment.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

/** Asserts that two relays on one database share the work, finish it, and run no claim twice. */
async function share(kind: Kind, runtimes: readonly [Runtime, Runtime]): Promise<void> {
  await using here = await openDeployment(kind);
  const options = { args: ["--batch-size", "5"], env: { JOURNEY_TAKES_MS: "4" } };
  await using one = await here.relay({ ...options, runtime: runtimes[0] });
  await using two = await here.relay({ ...options, runtime: runtimes[1] });
  let pieces = 0;
  // A polling relay can miss a whole batch, so keep firing until both have delivered.
  await waitFor(async () => {
    if (pieces >= 150 && runs(one).length > 0 && runs(two).length > 0) return true;
    if (pieces >= 150 && (await backendOf(here.outbox.storage).queries(monitorQueries).health()).owed > 0) return false;
    await here.work(50);
    pieces += 50;
    return false;
  }, { what: "each relay to do a part" });
  await here.all("reserve", "succeeded");
  await here.all("mail", "succeeded");
  for (const relay of [one, two]) relay.kill("SIGTERM");
  for (const relay of [one, two]) assert.deepEqual(await exitOf(relay), { code: 0, signal: null });

  const all = runs(one, two);
  assert.equal(new Set(all).size, 2 * pieces, "Every delivery ran");
  assert.equal(all.length, 2 * pieces, "None ran twice");
  assert.equal((await here.query("select n from effects")).length, pieces);
}

for (const kind of kinds) {
  describe(`two relays on one ${kind} database`, () => {
    it("share the work and run no claim twice", () => share(kind, [thisRuntime, thisRuntime]));
    // This uses both runtimes, so it need not run under each.
    if (thisRuntime === "deno") it("cooperate across Deno and Bun", () => share(kind, ["deno", "bun"]));
  });
}
