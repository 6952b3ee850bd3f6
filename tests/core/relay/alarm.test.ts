import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { systemClock } from "../../../src/util/clock.ts";
import { Alarm } from "../../../src/relay/alarm.ts";
import { turn } from "../../support/wait_for.ts";
import { VirtualTime } from "../../support/virtual_time.ts";

const never = new AbortController().signal;

/** Sleeps, and tells when it is over. */
function sleeper(time: VirtualTime, alarm: Alarm, ms: number, signal: AbortSignal = never) {
  const state: { wokeAt: number | undefined } = { wokeAt: undefined };
  void alarm.sleep(ms, signal).then(() => state.wokeAt = time.now);
  return state;
}

describe("alarm", () => {
  it("sleeps for the requested time", async () => {
    using time = new VirtualTime();
    const state = sleeper(time, new Alarm(systemClock), 1000);
    await time.pass(999);
    assert.equal(state.wokeAt, undefined);
    await time.pass(1);
    assert.equal(state.wokeAt, 1000);
  });

  it("ends the sleep at a wake, and leaves no timer", async () => {
    using time = new VirtualTime();
    const alarm = new Alarm(systemClock);
    const state = sleeper(time, alarm, 1000);
    await time.pass(200);
    alarm.ring();
    await turn();
    assert.equal(state.wokeAt, 200);
    await turn();
    assert.equal(time.timers, 0);
  });

  it("skips the next sleep after an early wake", async () => {
    using time = new VirtualTime();
    const alarm = new Alarm(systemClock);
    alarm.ring();
    const state = sleeper(time, alarm, 1000);
    await turn();
    assert.equal(state.wokeAt, 0);
  });

  it("clears a pending wake after a poll", async () => {
    using time = new VirtualTime();
    const alarm = new Alarm(systemClock);
    alarm.ring();
    alarm.reset();
    const state = sleeper(time, alarm, 1000);
    await time.pass(999);
    assert.equal(state.wokeAt, undefined);
    await time.pass(1);
  });

  it("ends the sleep when the relay stops, before it and during it", async () => {
    using time = new VirtualTime();
    const alarm = new Alarm(systemClock);
    const stopping = new AbortController();
    const during = sleeper(time, alarm, 1000, stopping.signal);
    await time.pass(300);
    stopping.abort();
    await turn();
    assert.equal(during.wokeAt, 300);
    const after = sleeper(time, alarm, 1000, stopping.signal);
    await turn();
    assert.equal(after.wokeAt, 300);
    assert.equal(time.timers, 0);
  });
});
