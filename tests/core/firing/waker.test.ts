import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Waker } from "../../../src/firing/waker.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { VirtualTime } from "../../support/virtual_time.ts";

function given(time: VirtualTime, intervalMs = 100, answer = () => Promise.resolve()) {
  const sent: number[] = [];
  const storage = { wake: () => (sent.push(time.now), answer()) } as unknown as Backend;
  const unsent = new Set<Promise<void>>();
  return { sent, unsent, waker: new Waker(storage, intervalMs, unsent) };
}

describe("waker", () => {
  it("sends the first wake at once", () => {
    using time = new VirtualTime();
    const { sent, waker } = given(time);
    waker.wake();
    assert.deepEqual(sent, [0]);
  });

  it("sends one for a burst, and one more at the end of the interval", async () => {
    using time = new VirtualTime();
    const { sent, waker } = given(time);
    for (let i = 0; i < 1000; i++) waker.wake();
    await time.pass(1000);
    assert.deepEqual(sent, [0, 100]);
    waker.wake();
    assert.deepEqual(sent, [0, 100, 1000], "after a pause it is at once again");
  });

  it("is not starved by a steady stream: fires every fifth of the interval", async () => {
    using time = new VirtualTime();
    const { sent, waker } = given(time);
    for (let i = 0; i < 100; i++) {
      waker.wake();
      await time.pass(20);
    }
    await time.pass(1000);
    assert.deepEqual(sent, Array.from({ length: 21 }, (_, i) => i * 100));
  });

  it("fires every 0.2 s with an interval of 0.5 s send at 0, 0.5, 1 s ...: none restarts the interval", async () => {
    using time = new VirtualTime();
    const { sent, waker } = given(time, 500);
    for (let i = 0; i < 10; i++) {
      waker.wake();
      await time.pass(200);
    }
    assert.deepEqual(sent, [0, 500, 1000, 1500, 2000]);
  });

  it("with an interval of 0, sends each wake when the previous one completes", async () => {
    using time = new VirtualTime();
    const { sent, waker } = given(time, 0);
    for (let i = 0; i < 5; i++) {
      waker.wake();
      await time.pass(1);
    }
    assert.deepEqual(sent, [0, 1, 2, 3, 4]);
  });

  it("coalesces wakes while the database hangs and sends one when it recovers", async () => {
    using time = new VirtualTime();
    const answers: (() => void)[] = [];
    const { sent, waker } = given(time, 10, () => new Promise<void>((resolve) => answers.push(resolve)));
    for (let i = 0; i < 1000; i++) {
      waker.wake();
      await time.pass(10);
    }
    assert.deepEqual(sent, [0]);
    answers[0]!();
    await time.pass(10);
    assert.equal(sent.length, 2);
    waker.wake();
    const flushing = waker.flush();
    assert.equal(sent.length, 3, "a flush does not queue behind the hung one");
    await time.pass(1000);
    await flushing;
  });

  it("never drops the last wake", async () => {
    for (const lastAt of [1, 50, 99, 100, 101]) {
      using time = new VirtualTime();
      const { sent, waker } = given(time);
      waker.wake();
      await time.pass(lastAt);
      waker.wake();
      await time.pass(1000);
      assert.equal(sent.length, 2);
      assert.ok(sent[1]! >= lastAt);
    }
  });

  it("flushes a pending wake on close", async () => {
    using time = new VirtualTime();
    const { sent, waker } = given(time);
    await waker.flush();
    assert.deepEqual(sent, []);
    waker.wake();
    await time.pass(10);
    waker.wake();
    await Promise.all([waker.flush(), waker.flush()]);
    assert.deepEqual(sent, [0, 10]);
    assert.equal(time.timers, 0);
    await time.pass(1000);
    assert.deepEqual(sent, [0, 10]);
  });

  it("a flush waits for the wake in flight", async () => {
    using time = new VirtualTime();
    const answer = Promise.withResolvers<void>();
    const { waker } = given(time, 100, () => answer.promise);
    waker.wake();
    const order: string[] = [];
    const flushing = waker.flush().then(() => order.push("flushed"));
    for (let i = 0; i < 100; i++) await Promise.resolve();
    order.push("answered");
    answer.resolve();
    await flushing;
    assert.deepEqual(order, ["answered", "flushed"]);
  });

  it("tracks a throttled wake until it has been sent", async () => {
    using time = new VirtualTime();
    const { sent, unsent, waker } = given(time);
    for (let i = 0; i < 3; i++) waker.wake();
    await time.pass(99);
    assert.deepEqual([sent, unsent.size], [[0], 1]);
    await time.pass(2);
    assert.deepEqual([sent, unsent.size], [[0, 100], 0]);
  });

  it("never throws", async () => {
    using time = new VirtualTime();
    const { sent, waker } = given(time, 100, () => Promise.reject(new Error("connection lost")));
    waker.wake();
    waker.wake();
    await time.pass(1000);
    assert.equal(sent.length, 2);
  });
});
