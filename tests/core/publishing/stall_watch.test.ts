import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { headers } from "@nats-io/transport-node";
import { natsBroker, natsSubscription } from "../../../src/brokers/nats/mod.ts";
import { StallWatch } from "../../../src/brokers/shared/stall_watch.ts";
import { timeouts } from "../../../src/brokers/shared/timeouts.ts";
import { logger } from "../../../src/util/log.ts";
import { message, send, worker } from "../../brokers/suite.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { followSource, moveClock } from "../../support/monotonic_clock.ts";

const SETBACK = { reason: "no leader" };
const stopClock = () => followSource(() => 0);
const newWatch = () => new StallWatch("the broker", logger(["publishing"]));

describe("a node that answers but does no work", () => {
  it("is left after the time limit, and each further node gets as long, with one warning", async () => {
    using _stopped = stopClock();
    const logs = await recordLogs();
    const watch = newWatch();
    const verdicts = [0, timeouts.stallMs - 1, 1, 0, timeouts.stallMs - 1, 1].map((ms) => {
      moveClock(ms);
      return watch.onSetback("publishing", SETBACK);
    });
    assert.deepEqual(verdicts, [false, false, true, false, false, true]);
    assert.deepEqual(logs.problems(), [
      "warning: publishing has made no progress on the broker for 15 s (no leader); its node may be cut off from the " +
      "majority, so trying another",
    ]);
  });

  it("is kept if the same work has made progress, and left if only other work has", () => {
    using _stopped = stopClock();
    const watch = newWatch();
    for (const work of ["a", "b"]) watch.onSetback(work, SETBACK);
    moveClock(timeouts.stallMs);
    watch.onProgress("a");
    assert.deepEqual(["a", "b"].map((work) => watch.onSetback(work, SETBACK)), [false, true]);
  });

  it("is left at the first failure of a long request, but its successor is not blamed for one", () => {
    using _stopped = stopClock();
    const watch = newWatch();
    const since = performance.now();
    moveClock(timeouts.stallMs);
    assert.deepEqual(["a", "b"].map((work) => watch.onSetback(work, { ...SETBACK, since })), [true, false]);
  });
});

/** A JetStream client whose first server has no majority. Like the real one, it first reconnects to that server. */
function natsClient({ cluster }: { cluster?: string }) {
  const servers = ["minority", "minority", "majority"];
  const answer = <T>(reply: T): Promise<T> => {
    if (servers[0] === "majority") return Promise.resolve(reply);
    moveClock(timeouts.stallMs);
    return Promise.reject(Object.assign(new Error("timeout"), { name: "TimeoutError" }));
  };
  const config = { subjects: ["facts.>"], num_replicas: 3 };
  return {
    servers,
    nc: {
      get info() {
        return { cluster, server_id: servers[0] };
      },
      reconnect() {
        servers.shift();
        moveClock(1);
        return Promise.resolve();
      },
    },
    publish: () => answer({ seq: 1 }),
    jetstreamManager: () =>
      Promise.resolve({ streams: { info: () => answer({ config }), add: () => answer({}) }, consumers: {} }),
    consumers: { get: () => answer({}) },
  };
}

describe("a NATS server without a majority", () => {
  it("is left by a publisher", async () => {
    const client = natsClient({ cluster: "test" });
    const broker = natsBroker(client, { headers });
    for (const n of [1, 2]) await assert.rejects(send(broker, message(n)), /TimeoutError/);
    await send(broker, message(3));
    assert.deepEqual(client.servers, ["majority"]);
  });

  it("is left by a worker that starts on it", async () => {
    const client = natsClient({ cluster: "test" });
    const subscription = () => Promise.resolve(natsSubscription(client));
    await using _ready = await worker({ subscription }, "search", { topics: [] });
    assert.deepEqual(client.servers, ["majority"]);
  });

  it("is kept if it is not in a cluster", async () => {
    const client = natsClient({});
    const broker = natsBroker(client, { headers });
    for (const n of [1, 2, 3]) await assert.rejects(send(broker, message(n)), /TimeoutError/);
    await assert.rejects(
      worker({ subscription: () => Promise.resolve(natsSubscription(client)) }, "search"),
      /Cannot subscribe/,
    );
    assert.equal(client.servers.length, 3);
  });
});
