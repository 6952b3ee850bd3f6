import assert from "node:assert/strict";
import { it } from "node:test";
import { ManualClock } from "../../../src/testing/manual_clock.ts";
import { timersOf } from "../../../src/util/clock.ts";
import { completesWithin, withTimeout } from "../../../src/util/timeout.ts";

const never = new Promise<never>(() => {});

it("a timeout settles like its callback, once its own timers say so", async () => {
  const clock = new ManualClock();
  const results = Promise.allSettled([
    completesWithin(never, 100, timersOf(clock)),
    withTimeout(never, 100, () => "late", timersOf(clock)),
    withTimeout(never, 100, () => assert.fail("late"), timersOf(clock)),
  ]);
  await clock.advance({ milliseconds: 100 });
  assert.deepEqual((await results).map((one) => "value" in one ? one.value : one.status), [false, "late", "rejected"]);
});

it("work that ends in time cancels its timeout", async () => {
  const clock = new ManualClock();
  let timeouts = 0;
  const within = (work: Promise<string>) => withTimeout(work, 100, () => timeouts++, timersOf(clock));
  assert.equal(await within(Promise.resolve("done")), "done");
  await assert.rejects(within(Promise.reject(new Error("down"))), /down/);
  await clock.advance({ milliseconds: 100 });
  assert.equal(timeouts, 0);
});
