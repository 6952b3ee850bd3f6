import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Kind } from "../processes/e2e/deployment.ts";
import { thisRuntime } from "../support/processes.ts";
import { explore } from "./faults/explore.ts";
import { Explorer, type Injection } from "./faults/explorer.ts";

// A sample of the injection points; `deno task proof --only=faults` covers all of them.
const FAULTS = 16;
const kind: Kind = thisRuntime === "deno" ? "Postgres" : "libSQL";

describe("a process that dies, or loses its connection, between two statements", () => {
  it(`${kind}: its successor completes all work exactly once`, async () => {
    const { points, kills, cuts, violations } = await explore(kind, { seed: 1, faults: FAULTS });
    assert.deepEqual(violations, []);
    assert.equal(kills + cuts, FAULTS);
    assert.ok(points > 100 && kills > 0, `${points} points, ${kills} kills`);
  });

  it(`${kind}: a plain producer's events get their deliveries once, although their router is killed`, async () => {
    await using explorer = await Explorer.open(kind);
    const points = await explorer.pointsOf("route");
    const added = points.findIndex((point) => /^before (addMissing|appendMissing) /.test(point));
    assert.notEqual(added, -1, points.join("\n"));
    // The statements that add the deliveries, record the routing and commit, with their replies.
    for (const point of points.slice(added, added + 8).filter((point) => point.startsWith("before"))) {
      assert.deepEqual((await explorer.strike({ section: "route", point, fault: "kill" })).wrong, []);
    }
  });

  // A SQLite file has no connection to cut, and under Bun postgres.js may never settle a query after a cut.
  const cuts: Record<string, Injection> = kind === "libSQL" ? {} : {
    "a committed joined transaction is not reported as failed": {
      section: "fire",
      point: "before findEvents 1",
      fault: "cut",
    },
    "a key continues in order after a hand-over loses its reply": {
      section: "handOver",
      point: "after handOver 1",
      fault: "cut",
    },
    "an event fired from SQL gets its deliveries once although its intake loses a reply": {
      section: "intake",
      point: "after acceptEvents 1",
      fault: "cut",
    },
    "a message whose work has not begun has spent no attempt": {
      section: "consume",
      point: "before savepoint 1",
      fault: "cut",
    },
  };
  for (const [title, strike] of Object.entries(cuts)) {
    it(`${kind}: ${title}`, async () => {
      await using explorer = await Explorer.open(kind);
      assert.deepEqual(await explorer.strike(strike), { wasInjected: true, wrong: [] });
    });
  }
});
