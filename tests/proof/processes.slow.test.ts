import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Kind } from "../processes/e2e/deployment.ts";
import { thisRuntime } from "../support/processes.ts";
import { storm } from "./storm.ts";

// A small sample; `deno task proof` injects hundreds. A storm always starts relays under both runtimes, so each test
// runtime covers one backend.
const FAULTS = 5;
const kind: Kind = thisRuntime === "deno" ? "Postgres" : "libSQL";

describe("relays of two runtimes that are killed and frozen under load", () => {
  it(`${kind}: never lose, duplicate or invent a delivery`, async () => {
    const { violations, kills, freezes, troubles, events } = await storm(kind, { seed: 1, faults: FAULTS });
    assert.deepEqual(violations, []);
    assert.equal(kills + freezes + troubles, FAULTS);
    const all = { kills, freezes, troubles, events };
    assert.ok(Object.values(all).every((count) => count > 0), JSON.stringify(all));
  });
});
