import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { explore } from "../../proof/faults/explore.ts";
import { Explorer, type Injection } from "../../proof/faults/explorer.ts";

// A sample of the injection points; `deno task proof --mysql --only=faults` covers all of them.
const FAULTS = 12;

/** Points that every run reaches, whatever its timing. */
const FIXED: Readonly<Record<string, Injection>> = {
  "half a fire leaves nothing": { section: "fire", point: "before insert:deliveries 1", fault: "kill" },
  "a lost change takes its event with it": { section: "fire", point: "after insert:ledger_changes 1", fault: "cut" },
  "an unanswered commit is not reported as a rollback": {
    section: "fire",
    point: "after xa-commit(insert:ledger_changes) 1",
    fault: "cut",
  },
  "a committed joined transaction is not reported as failed": {
    section: "fire",
    point: "before select:events 1",
    fault: "cut",
  },
  "a receiver's work does not commit without its success": {
    section: "batch",
    point: "before update:deliveries.status 1",
    fault: "kill",
  },
  "a receiver whose commit was unanswered does not run again": {
    section: "batch",
    point: "after xa-commit(update:deliveries.status) 1",
    fault: "cut",
  },
  "a message whose commit was unanswered is not processed again": {
    section: "consume",
    point: "after xa-commit(insert:ledger_effects) 1",
    fault: "cut",
  },
};

describe("a process on MySQL that dies, or loses its connection, between two statements", () => {
  it("its successor completes all work exactly once", async () => {
    const { points, kills, cuts, violations } = await explore("MySQL", { seed: 1, faults: FAULTS });
    assert.deepEqual(violations, []);
    assert.equal(kills + cuts, FAULTS);
    assert.ok(points > 100 && kills > 0 && cuts > 0, `${points} points, ${kills} kills, ${cuts} cuts`);
  });

  for (const [title, strike] of Object.entries(FIXED)) {
    it(title, async () => {
      await using explorer = await Explorer.open("MySQL");
      assert.deepEqual(await explorer.strike(strike), { wasInjected: true, wrong: [] });
    });
  }
});
