import assert from "node:assert/strict";
import { it } from "node:test";
import { ManualClock } from "../../../src/testing/manual_clock.ts";
import { Liveness } from "../../../src/util/liveness.ts";

function given() {
  const clock = new ManualClock();
  const liveness = new Liveness(clock);
  const stop = new AbortController();
  const relay = liveness.begin(stop.signal);
  return { clock, liveness, stop, relay, loop: relay.begin("deliver") };
}

it("a loop is late by the time past its announced tick", () => {
  const { clock, loop } = given();
  loop.tick();
  clock.advance({ seconds: 5 });
  assert.equal(loop.lateMs, 5000);
  loop.tick(60_000);
  clock.advance({ seconds: 61 });
  assert.equal(loop.lateMs, 1000);
});

it("a loop waiting for receivers or stopped cleanly is never late", () => {
  const { clock, loop } = given();
  loop.tick(Infinity);
  clock.advance({ days: 1 });
  assert.equal(loop.lateMs, 0);
  loop.tick();
  loop.stop();
  clock.advance({ days: 1 });
  assert.equal(loop.lateMs, 0);
});

it("a process is draining when all its relays are stopping", () => {
  const { liveness, stop } = given();
  const other = new AbortController();
  const second = liveness.begin(other.signal);
  assert.equal(liveness.isDraining, false);
  stop.abort();
  assert.equal(liveness.isDraining, false, "the other one goes on");
  other.abort();
  assert.equal(liveness.isDraining, true);
  liveness.end(second);
  assert.equal(liveness.isDraining, true, "one still drains");
});

it("ticks are counted by loop over all relays", () => {
  const { liveness, loop } = given();
  loop.tick();
  liveness.begin(new AbortController().signal).begin("deliver").tick();
  assert.equal(liveness.ticks.get("deliver"), 2);
});
