import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { it } from "node:test";
import { realTimers } from "../../../src/util/clock.ts";
import { yieldIfDue } from "../../../src/util/event_loop.ts";
import { turn } from "../../support/wait_for.ts";
import { followSource, moveClock } from "../../support/monotonic_clock.ts";

it("busy work that yields lets a socket's data in within a few batches", async () => {
  using _stoppedClock = followSource(() => 0);
  await using server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [[accepted]] = await Promise.all([once(server, "connection"), once(client, "connect")]);
  let hasArrived = false;
  accepted.on("data", () => hasArrived = true);

  const batchesUntilArrival = [];
  for (let round = 0; round < 5; round++) {
    let batches = 0;
    hasArrived = false;
    client.write("x");
    while (!hasArrived) {
      batches++;
      moveClock(100);
      await yieldIfDue();
    }
    batchesUntilArrival.push(batches);
  }
  client.destroy();
  accepted.destroy();
  assert.deepEqual(batchesUntilArrival.filter((batches) => batches > 10), []);
});

it("a poll is not cut short by slow work that was already under way", async () => {
  using _stoppedClock = followSource(() => 0);
  let turns = 0;
  let isDone = false;
  const counting = (async () => {
    for (; !isDone; turns++) await turn();
  })();
  const polling = realTimers.nextPoll();
  moveClock(15);
  await polling;
  isDone = true;
  await counting;
  assert.ok(turns > 61, `${turns} turns ran`);
});

it("busy work that yields does not wait for many slices of the application's own work", async () => {
  using _stoppedClock = followSource(() => 0);
  let slices = 0;
  let isDone = false;
  const application = (async () => {
    for (; !isDone; slices++) {
      moveClock(5);
      await turn();
    }
  })();
  const batches = 10;
  for (let batch = 0; batch < batches; batch++) {
    moveClock(100);
    await yieldIfDue();
  }
  isDone = true;
  await application;
  assert.ok(slices <= 3 * batches, `${slices} slices ran`);
});
