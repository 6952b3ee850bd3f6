import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MAX_CANDIDATES, TargetSet } from "../../../../src/delivery/fetcher/target_set.ts";

describe("TargetSet", () => {
  it("stays bounded, and evicts held targets first", () => {
    const set = new TargetSet();
    for (let n = 0; n <= MAX_CANDIDATES; n++) set.add(String(n), { availableAt: 0n });
    assert.equal(set.trim((target) => target === "7"), false);
    assert.equal(set.candidates.has("7"), false);
    set.add("new", { availableAt: 0n });
    assert.equal(set.trim(() => false), true);
    assert.equal(set.candidates.size, MAX_CANDIDATES);
  });

  it("keeps a target that was sighted during its empty claim, and rewinds its cursor", () => {
    const set = new TargetSet();
    for (const target of ["a", "b"]) set.add(target, { availableAt: 9n, isFirst: true });
    const { revision } = set;
    const quotas = [set.takeQuota("a", 1), set.takeQuota("b", 1)];
    set.add("b", { availableAt: 3n });
    set.onClaimed(quotas, { rows: [], next: new Map() }, revision, false);
    assert.deepEqual([...set.candidates].map(([target, { from }]) => [target, from]), [["b", 3n]]);
  });
});
