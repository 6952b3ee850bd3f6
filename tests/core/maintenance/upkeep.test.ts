import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { upkeepOf } from "../../../src/maintenance/tasks.ts";
import { Upkeep } from "../../../src/maintenance/upkeep.ts";
import { ManualClock } from "../../../src/testing/manual_clock.ts";
import { realTimers, timersOf } from "../../../src/util/clock.ts";
import { coreOf } from "../delivery/given.ts";
import { turn } from "../../support/wait_for.ts";
import { fake, fakeQueries } from "../../support/changed_storage.ts";
import { pruneQueries } from "../../../src/operations/prune/queries.ts";
import { cancelQueries } from "../../../src/operations/cancel/queries.ts";
import { erasureQueries } from "../../../src/operations/erase/queries.ts";

describe("upkeep", () => {
  const { signal } = new AbortController();
  const hang = (): Promise<never> => new Promise(() => {});

  it("a hung task is not started again, and delays later tasks only once", async () => {
    const clock = new ManualClock();
    const ran: string[] = [];
    const tasks = [
      { name: "hang", everyMs: 1000, run: () => (ran.push("hang"), hang()) },
      { name: "fail", everyMs: 1000, run: () => Promise.reject(new Error("down")) },
      { name: "work", everyMs: 1000, run: () => Promise.resolve(ran.push("work")) },
    ];
    const upkeep = new Upkeep(tasks, clock, signal, (name) => ran.push(`could not ${name}`));
    void upkeep.runDue();
    for (const milliseconds of [0, 999, 1]) {
      clock.advance({ milliseconds });
      await upkeep.runDue();
      ran.push("|");
    }
    assert.equal(ran.join(" "), "hang could not fail work | | could not fail work |");
  });

  it("disposal aborts a hung task, waits a bounded time for it, and then starts no other", async () => {
    const clock = new ManualClock();
    const signals: AbortSignal[] = [];
    const answer = Promise.withResolvers<void>();
    const task = { name: "hang", everyMs: 0, run: (signal: AbortSignal) => (signals.push(signal), answer.promise) };
    const upkeep = new Upkeep([task, { ...task }], clock, signal, () => {});
    const round = upkeep.runDue();
    const saved = { ...realTimers };
    Object.assign(realTimers, timersOf(clock));
    let hasEnded = false;
    const ending = upkeep[Symbol.asyncDispose]().then(() => hasEnded = true);
    Object.assign(realTimers, saved);
    clock.advance({ milliseconds: 4_999 });
    await turn();
    assert.deepEqual([signals.map(({ aborted }) => aborted), hasEnded], [[true], false]);
    clock.advance({ milliseconds: 1 });
    await ending;
    answer.resolve();
    await round;
    assert.equal(signals.length, 1);
  });

  for (const fails of [false, true]) {
    it(`a relay that is idle at 0, 30, 60, 90, 120 prunes at 60 and 120, ${fails ? "though it fails" : "once"}`, async () => {
      let now = 0;
      const swept: number[] = [];
      const pruning = fake(pruneQueries, {
        pruneTargets: () => Promise.resolve(0),
        prune: ({ rule }) => {
          if (rule === "succeeded") swept.push(now / 1000);
          return fails ? Promise.reject(new Error("down")) : Promise.resolve({ events: 0, deliveries: 0, next: null });
        },
      });
      const none = () => Promise.resolve([]);
      const others = [
        fake(cancelQueries, { pruneCancellations: () => Promise.resolve() }),
        fake(erasureQueries, { erasedEvents: none }),
      ];
      const { clock, ...core } = coreOf({ queries: fakeQueries(pruning, ...others) });
      const upkeep = upkeepOf({ ...core, clock: { ...clock, monotonic: () => now } }, "idle", signal);
      for (now of [0, 30_000, 60_000, 90_000, 120_000]) await upkeep.runDue();
      assert.deepEqual(swept, [60, 120]);
    });
  }
});
