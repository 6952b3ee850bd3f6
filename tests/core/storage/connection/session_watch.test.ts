import assert from "node:assert/strict";
import { describe } from "node:test";
import { unavailable } from "../../../../src/storage/connection/errors.ts";
import { watchSession } from "../../../../src/storage/connection/session_watch.ts";
import { itInVirtualTime } from "../../../support/virtual_time.ts";
import { takeTime } from "../../../support/wait_for.ts";

/** Watches a session until `stopAtMs`, and returns what happened at which second. Each check takes a second. */
async function timelineOf(answers: (boolean | Error)[], stopAtMs: number): Promise<string[]> {
  const timeline: string[] = [];
  const start = performance.now();
  const note = (what: string) => timeline.push(`${what} ${Math.round((performance.now() - start) / 1000)}`);
  const stop = watchSession({
    deadlineMs: 40_000,
    async isGone() {
      note("check");
      await takeTime(1000);
      const answer = answers.shift() ?? false;
      if (typeof answer !== "boolean") throw answer;
      return answer;
    },
    onGone: () => note("gone"),
  });
  await takeTime(stopAtMs);
  stop();
  await takeTime(60_000);
  return timeline;
}

describe("watchSession", () => {
  itInVirtualTime("does not check a short transaction", async () => {
    assert.deepEqual(await timelineOf([], 9000), []);
  });

  itInVirtualTime("reports a session once two checks in a row find it gone", async () => {
    const timeline = await timelineOf([true, false, true, true], 60_000);
    assert.deepEqual(timeline, ["check 10", "check 12", "check 23", "check 25", "gone 26"]);
  });

  itInVirtualTime("ignores an answer that arrives after the transaction has ended", async () => {
    assert.deepEqual(await timelineOf([true, true], 12_500), ["check 10", "check 12"]);
  });

  itInVirtualTime("takes no failed check for a lost session, and repeats it sooner in an outage", async () => {
    const failures = [unavailable("noReply", "no reply", "database"), new Error("permission denied")];
    assert.deepEqual(await timelineOf(failures, 30_000), ["check 10", "check 12", "check 23"]);
  });
});
