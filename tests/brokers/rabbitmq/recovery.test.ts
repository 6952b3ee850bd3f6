import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Channel } from "amqplib";
import { timeouts } from "../../../src/brokers/shared/timeouts.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { brokerUrl } from "../../support/brokers.ts";
import { moveClock } from "../../support/monotonic_clock.ts";
import { HANG_LIMIT_MS, waitFor } from "../../support/wait_for.ts";
import { BrokerClock } from "../broker_clock.ts";
import { KINDS, Worker } from "./worker.ts";

const url = brokerUrl("AMQP_URL");

/**
 * Ends a consumer as the server does, at a chosen moment. consumer_timeout.slow.test.ts has a real timeout.
 *
 * @param meanwhile runs before the client learns of it
 */
async function cancel(channel: Channel, meanwhile?: () => Promise<unknown>): Promise<void> {
  const [consumer] = Reflect.get(channel, "consumers") as Map<string, (message: null) => void>;
  await channel.cancel(consumer![0]);
  await meanwhile?.();
  consumer![1](null);
}

for (const kind of KINDS) {
  describe(`RabbitMQ: a ${kind}`, () => {
    for (const source of ["channel", "function"] as const) {
      it(`with a ${source} outlasts its queue's deletion, and names it`, async () => {
        const logs = await recordLogs();
        await using worker = await Worker.start(url, kind, source);
        await worker.control.deleteQueue(worker.queue);
        await worker.run("after");
        assert.match(logs.problems()[0]!, /cancelled the consumer of the queue .*, which was (deleted|replaced)/);
      });

      it(`with a ${source} outlasts an error that closes its channel`, async () => {
        const logs = await recordLogs();
        await using worker = await Worker.start(url, kind, source);
        await assert.rejects(worker.channels[0]!.checkQueue(`${worker.queue}-missing`), /NOT_FOUND/);
        await worker.run("after");
        assert.match(logs.problems()[0]!, /could not consume from RabbitMQ .*NOT_FOUND/);
      });
    }

    it("does not blame a running message for its queue's deletion", async () => {
      const logs = await recordLogs();
      await using worker = await Worker.start(url, kind, "function");
      await worker.run("long");
      await cancel(worker.channels[0]!, () => worker.control.deleteQueue(worker.queue));
      await waitFor(() => logs.problems().length > 0, { what: "the cause" });
      assert.match(logs.problems()[0]!, /, which was deleted/);
      worker.finishLongOnes();
      await worker.run("after");
    });

    it("outlasts its connection", async () => {
      const logs = await recordLogs();
      await using worker = await Worker.start(url, kind, "function");
      await worker.connections[0]!.close();
      await worker.run("after");
      assert.match(logs.problems()[0]!, /connection lost/);
    });

    it("stays with an idle queue, and leaves a node that does not count it as a consumer", async () => {
      Object.assign(timeouts, { pingMs: HANG_LIMIT_MS, silenceMs: 10 * HANG_LIMIT_MS, stallMs: HANG_LIMIT_MS });
      const logs = await recordLogs();
      using clock = new BrokerClock();
      await using worker = await Worker.start(url, kind, "function");
      const channel = worker.channels[0]!;
      const prefetch = channel.prefetch.bind(channel);
      let pings = 0;
      channel.prefetch = (count) => prefetch(count).finally(() => pings++);
      const idle = async () => {
        const goal = pings + 2;
        await waitFor(() => {
          clock.advance({ milliseconds: timeouts.pingMs });
          return pings >= goal || worker.channels.length > 1;
        }, { what: "a ping" });
      };
      const idleForLong = async () => {
        moveClock(timeouts.stallMs);
        await idle();
      };
      await idle();
      await idleForLong();
      await idleForLong();
      assert.deepEqual([worker.channels.length, logs.problems()], [1, []]);

      await channel.cancel([...Reflect.get(channel, "consumers").keys()][0]);
      await idleForLong();
      await idleForLong();
      assert.equal(worker.channels.length, 2);
      await worker.run("after");
      assert.match(logs.problems()[0]!, /consuming queue .* has made no progress .* so trying another/);
    });
  });
}

describe("RabbitMQ: a task worker", () => {
  it("works beside a task that has timed out, within its concurrency", async () => {
    const logs = await recordLogs();
    await using worker = await Worker.start(url, "task worker", "channel");
    await worker.run("long 1");
    await cancel(worker.channels[0]!);
    await worker.run("short");
    assert.match(logs.problems()[0]!, /raise its consumer_timeout\): timed out on the server/);

    await worker.run("long 2");
    await worker.send("third");
    const isDelivered = async () => (await worker.control.checkQueue(worker.queue)).messageCount === 0;
    await waitFor(isDelivered, { what: "the third task to be delivered" });
    await worker.channels[0]!.checkQueue(worker.queue);
    assert.ok(!worker.ran.includes("third"));
    worker.finishLongOnes();
    await waitFor(() => worker.ran.includes("third"), { what: "the third task" });
  });

  it("says what to do when the connection of its only channel ends", async () => {
    const logs = await recordLogs();
    await using worker = await Worker.start(url, "task worker", "channel");
    await worker.connections[0]!.close();
    await waitFor(() => logs.lines("error", "tasks").length === 1, { what: "the error" });
    assert.match(logs.lines("error", "tasks")[0]!, /has stopped: .*pass a function that opens one/);
  });
});
