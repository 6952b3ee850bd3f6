import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { it } from "node:test";
import { yieldIfDue } from "../../../src/util/event_loop.ts";
import { moveClock } from "../../support/monotonic_clock.ts";

it("busy work that yields lets a socket's data in within a few batches", async () => {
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
