import assert from "node:assert/strict";
import { it } from "node:test";
import { forgetWarning, hasWarned, MAX_SUBJECTS, warnOnce } from "../../../src/util/once.ts";
import { resetState } from "../../../src/util/resettable_state.ts";

it("warns once for each owner, problem and subject, until it is forgotten or its owner is reset", () => {
  const [first, second] = [{}, {}];
  const warnings = [[first, "a", null], [first, "a", "mail"], [first, "b", null], [second, "a", null]] as const;
  const warnOfAll = (): number[] => {
    const given: number[] = [];
    warnings.forEach(([owner, problem, subject], index) => warnOnce(owner, problem, subject, () => given.push(index)));
    return given;
  };
  assert.deepEqual(warnOfAll(), [0, 1, 2, 3]);
  assert.deepEqual(warnOfAll(), []);
  forgetWarning(first, "a", "mail");
  assert.deepEqual(warnOfAll(), [1]);
  resetState(first);
  assert.deepEqual(warnOfAll(), [0, 1, 2]);
});

it("forgets the oldest subject of a problem that has too many, and no other problem", () => {
  const owner = {};
  warnOnce(owner, "rare", null, () => {});
  for (let subject = 0; subject <= MAX_SUBJECTS; subject++) warnOnce(owner, "common", String(subject), () => {});
  assert.deepEqual(["0", "1"].map((subject) => hasWarned(owner, "common", subject)), [false, true]);
  assert.ok(hasWarned(owner, "rare", null));
});
