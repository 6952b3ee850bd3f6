import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkKeyOrder, KEYS } from "../../../bench/kafka/keys.ts";

describe("the Kafka benchmarks' check of arrivals", () => {
  const n = 2 * KEYS;
  const ids = Array.from({ length: n }, (_, id) => id);

  it("lets keys overtake each other", () => {
    assert.doesNotThrow(() => checkKeyOrder(ids.with(0, 1).with(1, 0), n));
  });

  it("rejects a missing job, even if another takes its place", () => {
    assert.throws(() => checkKeyOrder(ids.slice(1), n), /1999 of 2000 jobs arrived/);
    assert.throws(() => checkKeyOrder(ids.with(0, 1), n), /job 1 arrived after job 1 of key-1/);
    assert.throws(() => checkKeyOrder(ids.with(n - 1, n), n), /job 2000 was never sent/);
  });

  it("rejects jobs of one key that are out of order", () => {
    assert.throws(() => checkKeyOrder(ids.with(0, KEYS).with(KEYS, 0), n), /job 0 arrived after job 1000 of key-0/);
  });
});
