import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { PollBackoff } from "../../../src/relay/poll_backoff.ts";

describe("the sleep of an idle relay", () => {
  it("lasts the poll interval or until the next row is due", () => {
    const idle = new PollBackoff(1000);
    assert.deepEqual([null, 5000, 400, 3].map((dueMs) => idle.sleepMs(dueMs)), [1000, 1000, 400, 10]);
  });

  it("doubles up to the poll interval while due rows cannot be claimed", () => {
    const idle = new PollBackoff(100);
    assert.deepEqual([0, 0, 0, 0, 0, 0].map((dueMs) => idle.sleepMs(dueMs)), [10, 20, 40, 80, 100, 100]);
  });

  it("resets after a successful claim or a wake", () => {
    const idle = new PollBackoff(100);
    for (let i = 0; i < 5; i++) idle.sleepMs(0);
    idle.reset();
    assert.equal(idle.sleepMs(0), 10);
  });

  it("is never longer than the poll", () => {
    assert.equal(new PollBackoff(4).sleepMs(0), 4);
  });
});
