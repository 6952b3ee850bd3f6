import assert from "node:assert/strict";
import { it } from "node:test";
import { startTimer } from "../../../src/util/shared_timer.ts";
import { VirtualTime } from "../../support/virtual_time.ts";
import { waitFor } from "../../support/wait_for.ts";

it("the shared timer expires each timeout at its own deadline", async () => {
  using time = new VirtualTime();
  const expiredAt: number[] = [];
  for (const ms of [300, 100, 200]) startTimer(ms, () => expiredAt.push(time.now));
  await time.pass(1000);
  assert.deepEqual(expiredAt, [100, 200, 300]);
});

it("a timeout that is pending when virtual time ends expires in real time", async () => {
  const expired: string[] = [];
  {
    using _time = new VirtualTime();
    startTimer(1, () => expired.push("pending"));
  }
  startTimer(5, () => expired.push("later"));
  await waitFor(() => expired.length === 2, { what: "both timeouts" });
  assert.deepEqual(expired.toSorted(), ["later", "pending"]);
});
