import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { AttemptSet, type IndexField } from "../../../../src/delivery/attempt/attempt_set.ts";
import { attemptOf, coreOf } from "../given.ts";

const core = coreOf({});
const four = () => [1, 2, 3, 4].map((id) => attemptOf(core, id).attempt);
const idsOf = (attempts: AttemptSet<IndexField>) => [...attempts].map(({ delivery }) => delivery.fence.id).sort();

describe("a set of attempts", () => {
  it("holds each attempt once and deletes in any order", () => {
    const all = four();
    for (const order of [[0, 1, 2, 3], [3, 2, 1, 0], [1, 3, 0, 2], [2, 0, 3, 1]]) {
      const attempts = new AttemptSet("unfinishedIndex");
      for (const attempt of [...all, ...all]) attempts.add(attempt);
      assert.deepEqual(idsOf(attempts), ["1", "2", "3", "4"]);
      const left = new Set(["1", "2", "3", "4"]);
      for (const index of order) {
        assert.equal(attempts.delete(all[index]!), true);
        assert.equal(attempts.delete(all[index]!), false);
        left.delete(String(index + 1));
        assert.deepEqual(idsOf(attempts), [...left]);
        assert.deepEqual(all.map((attempt) => attempts.has(attempt)), ["1", "2", "3", "4"].map((id) => left.has(id)));
      }
    }
  });

  it("is independent of other sets", () => {
    const [first, second] = four() as [never, never];
    const [open, running] = [new AttemptSet("unfinishedIndex"), new AttemptSet("runningIndex")];
    open.add(first);
    open.add(second);
    running.add(second);
    open.delete(first);
    assert.deepEqual([idsOf(open), idsOf(running)], [["2"], ["2"]]);
    open.clear();
    assert.deepEqual([open.size, open.has(second), running.has(second)], [0, false, true]);
  });

  it("allows removal during iteration", () => {
    const attempts = new AttemptSet("unfinishedIndex");
    for (const attempt of four()) attempts.add(attempt);
    let seen = 0;
    for (const attempt of attempts) {
      attempts.delete(attempt);
      seen++;
    }
    assert.deepEqual([seen, attempts.size], [4, 0]);
  });
});
