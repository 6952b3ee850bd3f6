import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { storm } from "../../proof/storm.ts";

// This seed kills and freezes relays before and after the crash. `deno task proof --mysql` uses random ones.
const SEED = 7;
const FAULTS = 8;

describe("three relays on MySQL that are killed, frozen and deadlocked while the server crashes", () => {
  it("commit every effect once, and keep each key in order", { timeout: 540_000 }, async () => {
    const { violations, kills, freezes, troubles, crashes, deadlocks, events } = await storm("MySQL", {
      seed: SEED,
      faults: FAULTS,
    });
    assert.deepEqual(violations, []);
    const all = { kills, freezes, troubles, crashes, deadlocks, events };
    assert.ok(Object.values(all).every((count) => count !== undefined && count > 0), JSON.stringify(all));
  });
});
