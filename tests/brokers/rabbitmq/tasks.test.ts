import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { randomUUID } from "node:crypto";
import { describe, it } from "node:test";
import { type ChannelModel, connect } from "amqplib";
import { deliverPending, deliverTask, type TaskMessage } from "../../../mod.ts";
import { rabbitmqTasks, workRabbitmqTasks } from "../../../src/brokers/rabbitmq/tasks.ts";
import { brokerUrl } from "../../support/brokers.ts";
import { startProcess, whenReady } from "../../support/processes.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { BrokerClock } from "../broker_clock.ts";
import { assertOnce, enqueueThreeTimes, Fixture } from "../given.ts";

const url = brokerUrl("AMQP_URL");
const QUORUM = { durable: true, arguments: { "x-queue-type": "quorum", "x-delivery-limit": 2 ** 31 - 1 } };
const notAborted = { signal: new AbortController().signal };
const message: TaskMessage = { v: 1, deliveryId: "7", claimedBy: "box-1#ab", claimedAt: "1700000000000000" };

/** A private queue and connection, removed on disposal. */
class Bench implements AsyncDisposable {
  readonly queue = `owed-test-${randomUUID()}`;
  readonly connection: ChannelModel;

  private constructor(connection: ChannelModel) {
    this.connection = connection;
  }

  static async new(): Promise<Bench> {
    return new Bench(await connect(url));
  }

  get tasks() {
    return rabbitmqTasks(() => this.connection.createConfirmChannel(), this.queue);
  }

  async work(work: (message: TaskMessage) => Promise<unknown>, options?: { concurrency?: number }) {
    const channel = await this.connection.createChannel();
    return { channel, stop: await workRabbitmqTasks(channel, this.queue, work, options) };
  }

  /** Puts anything on the queue. */
  async put(text: string): Promise<void> {
    const channel = await this.connection.createConfirmChannel();
    await channel.assertQueue(this.queue, QUORUM);
    channel.sendToQueue(this.queue, Buffer.from(text), { persistent: true });
    await channel.waitForConfirms();
    await channel.close();
  }

  /** Counts ready messages, excluding unacknowledged ones. */
  async waiting(): Promise<number> {
    const channel = await this.connection.createChannel();
    try {
      return (await channel.assertQueue(this.queue, QUORUM)).messageCount;
    } finally {
      await channel.close();
    }
  }

  async delete(): Promise<void> {
    const channel = await this.connection.createChannel();
    await channel.deleteQueue(this.queue);
    await channel.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const last = await connect(url);
    await (await last.createChannel()).deleteQueue(this.queue);
    await last.close();
    await this.connection.close().catch(() => {});
  }
}

describe("RabbitMQ tasks", () => {
  it("enqueues a delivery that a worker runs once", async () => {
    await using place = await Fixture.new();
    await using bench = await Bench.new();
    const ran: number[] = [];
    const run = (orderId: number) => ran.push(orderId);
    const outbox = place.outbox(bench.tasks, { run });
    const worker = place.outbox(bench.tasks, { run });
    const { stop } = await bench.work((message) => deliverTask(worker, message));
    await place.fire(outbox);
    assert.deepEqual(await deliverPending(outbox), {});
    assert.deepEqual(await place.all(outbox, "succeeded"), [1]);
    await stop();
    assert.deepEqual([ran, await bench.waiting()], [[1], 0]);
  });

  it("runs each delivery of a backlog from its first message", async () => {
    await using place = await Fixture.new();
    await using bench = await Bench.new();
    const outbox = place.outbox(bench.tasks);
    await place.fire(outbox, 10);
    await enqueueThreeTimes(outbox);
    const results: unknown[] = [];
    const { stop } = await bench.work(async (one) => results.push(await deliverTask(outbox, one)), { concurrency: 1 });
    await waitFor(() => results.length === 12, { what: "every message" });
    await stop();
    assert.deepEqual(results, [...Array(10).fill("succeeded"), null, null]);
  });

  it("the message is persistent, on a durable queue, and named after the claim", async () => {
    await using bench = await Bench.new();
    await bench.tasks.enqueue(message, notAborted);
    const channel = await bench.connection.createChannel();
    const got = await channel.get(bench.queue, { noAck: true });
    assert.ok(got);
    assert.deepEqual(JSON.parse(got.content.toString()), message);
    const { deliveryMode, contentType, messageId } = got.properties;
    assert.deepEqual([deliveryMode, contentType, messageId], [2, "application/json", "7-1700000000000000"]);
    await channel.checkQueue(bench.queue);
  });

  it("a new queue is a quorum queue, whichever side declares it", async () => {
    for (const side of ["relay", "worker"]) {
      await using bench = await Bench.new();
      if (side === "relay") await bench.tasks.enqueue(message, notAborted);
      else await (await bench.work(() => Promise.resolve())).stop();
      const channel = await bench.connection.createChannel();
      assert.equal((await channel.assertQueue(bench.queue, QUORUM)).queue, bench.queue);
    }
  });

  it("an existing classic queue keeps its messages and works, with one warning", async () => {
    await using bench = await Bench.new();
    const logs = await recordLogs();
    const channel = await bench.connection.createConfirmChannel();
    await channel.assertQueue(bench.queue, { durable: true });
    channel.sendToQueue(bench.queue, Buffer.from(JSON.stringify({ ...message, deliveryId: "6" })));
    await channel.waitForConfirms();
    await bench.tasks.enqueue(message, notAborted);
    const ran: string[] = [];
    const { stop } = await bench.work(({ deliveryId }) => Promise.resolve(ran.push(deliveryId)));
    await waitFor(() => ran.length === 2, { what: "both tasks" });
    await stop();
    assert.deepEqual(ran, ["6", "7"]);
    assert.equal(logs.problems().length, 1);
    assert.match(logs.problems()[0]!, /not known to be a quorum queue.*switch to a new queue name/);
  });

  it("two workers share thirty deliveries, and each runs once", async () => {
    await using place = await Fixture.new();
    await using bench = await Bench.new();
    const ran: number[] = [];
    const run = (orderId: number) => ran.push(orderId);
    const outbox = place.outbox(bench.tasks, { run });
    const stops = [];
    for (let i = 0; i < 2; i++) {
      const worker = place.outbox(bench.tasks, { run });
      stops.push((await bench.work((message) => deliverTask(worker, message))).stop);
    }
    await place.fire(outbox, 30);
    assert.deepEqual(await deliverPending(outbox), {});
    assert.deepEqual(await place.all(outbox, "succeeded"), Array(30).fill(1));
    for (const stop of stops) await stop();
    assertOnce(ran, 30);
  });

  it("concurrent duplicates run the delivery once", async () => {
    await using place = await Fixture.new();
    await using bench = await Bench.new();
    const ran: number[] = [];
    const results: unknown[] = [];
    const tasks = bench.tasks;
    const outbox = place.outbox({
      enqueue: async (message, options) => {
        await tasks.enqueue(message, options);
        await tasks.enqueue(message, options);
      },
    }, { run: (orderId) => ran.push(orderId) });
    await place.fire(outbox, 5);
    await deliverPending(outbox);
    assert.equal(await bench.waiting(), 10);
    const { stop } = await bench.work(async (message) => results.push(await deliverTask(outbox, message)));
    await waitFor(() => results.length === 10, { what: "all copies" });
    await stop();
    assertOnce(ran, 5);
    assert.equal(results.filter((result) => result === null).length, 5);
  });

  it("logs and drops unrelated messages", async () => {
    await using place = await Fixture.new();
    await using bench = await Bench.new();
    const logs = await recordLogs();
    const foreign = ["", "secret", "{", "null", "[]", JSON.stringify({ ...message, v: 2 }), "\0"];
    for (const text of foreign) await bench.put(text);
    const outbox = place.outbox(bench.tasks);
    await place.fire(outbox);
    await deliverPending(outbox);
    const { stop } = await bench.work((message) => deliverTask(outbox, message), { concurrency: 1 });
    assert.deepEqual(await place.all(outbox, "succeeded"), [1]);
    await stop();
    assert.equal(await bench.waiting(), 0);
    const lines = logs.lines("warning", "tasks");
    assert.deepEqual(
      lines,
      Array(foreign.length).fill("a task message could not be processed (TaskRefused); it is dropped"),
    );
    assert.ok(!logs.everything.includes("secret"));
  });

  it("requeues a message after a delay when the database is down", async () => {
    await using place = await Fixture.new();
    await using bench = await Bench.new();
    const logs = await recordLogs();
    const outbox = place.outbox(bench.tasks);
    await place.fire(outbox);
    await deliverPending(outbox);
    using clock = new BrokerClock();
    let tries = 0;
    const { stop } = await bench.work((message) => {
      // libSQL over HTTP reports network errors as TypeError.
      if (++tries < 3) throw new TypeError("fetch failed");
      return deliverTask(outbox, message);
    });
    for (const failures of [1, 2]) {
      await waitFor(() => tries >= failures, { what: `failure ${failures}` });
      clock.advance({ milliseconds: 999 });
      assert.deepEqual([await bench.waiting(), tries], [0, failures], "The worker still holds the message");
      clock.advance({ milliseconds: 1 });
    }
    assert.deepEqual(await place.all(outbox, "succeeded"), [1]);
    await stop();
    assert.equal(tries, 3);
    assert.match(logs.lines("warning", "tasks")[0]!, /\(TypeError\); it is given back to the broker/);
  });

  it("respects the concurrency limit", async () => {
    await using bench = await Bench.new();
    let running = 0;
    let most = 0;
    let done = 0;
    for (let i = 0; i < 8; i++) await bench.put(JSON.stringify(message));
    const { stop } = await bench.work(async () => {
      most = Math.max(most, ++running);
      await bench.waiting();
      running--;
      done++;
    }, { concurrency: 3 });
    await waitFor(() => done === 8, { what: "all" });
    await stop();
    assert.ok(most <= 3, `${most} at a time`);
    for (const concurrency of [0, 1.5, 1001, "2" as never]) {
      await assert.rejects(bench.work(() => Promise.resolve(), { concurrency }), /concurrency/);
    }
  });

  it("finishes running tasks on stop and accepts no more", async () => {
    await using bench = await Bench.new();
    const gate = Promise.withResolvers<void>();
    let started = 0;
    let stopped = false;
    for (let i = 0; i < 3; i++) await bench.put(JSON.stringify(message));
    const { stop, channel } = await bench.work(() => {
      started++;
      return gate.promise;
    }, { concurrency: 1 });
    await waitFor(() => started === 1, { what: "the first" });
    const stopping = stop().then(() => stopped = true);
    await bench.waiting();
    assert.equal(stopped, false);
    gate.resolve();
    await stopping;
    await channel.close();
    assert.deepEqual([started, await bench.waiting()], [1, 2]);
  });

  it("a closed channel requeues the message without an unhandled error", async () => {
    await using bench = await Bench.new();
    const gate = Promise.withResolvers<void>();
    let started = 0;
    await bench.put(JSON.stringify(message));
    const { channel } = await bench.work(() => {
      started++;
      return gate.promise;
    });
    await waitFor(() => started === 1, { what: "the message" });
    await channel.close();
    gate.resolve();
    await waitFor(async () => await bench.waiting() === 1, { what: "the message to be back" });
  });

  it("reports a deleted queue and recreates it for the next message", async () => {
    await using bench = await Bench.new();
    const tasks = bench.tasks;
    await tasks.enqueue(message, notAborted);
    await bench.delete();
    await assert.rejects(tasks.enqueue(message, notAborted), /the queue ".*" is gone/);
    await tasks.enqueue(message, notAborted);
    assert.equal(await bench.waiting(), 1);
  });

  it("reopens a closed channel unless the caller supplied it", async () => {
    await using bench = await Bench.new();
    const channels: Awaited<ReturnType<ChannelModel["createConfirmChannel"]>>[] = [];
    const tasks = rabbitmqTasks(async () => {
      channels.push(await bench.connection.createConfirmChannel());
      return channels.at(-1)!;
    }, bench.queue);
    await Promise.all([1, 2, 3].map((n) => tasks.enqueue({ ...message, deliveryId: `${n}` }, notAborted)));
    assert.equal(channels.length, 1);
    await channels[0]!.close();
    await tasks.enqueue(message, notAborted);
    assert.deepEqual([channels.length, await bench.waiting()], [2, 4]);

    const given = rabbitmqTasks(channels[1]!, bench.queue);
    await given.enqueue(message, notAborted);
    await channels[1]!.close();
    for (let i = 0; i < 2; i++) await assert.rejects(given.enqueue(message, notAborted), /Channel closed/);
  });

  it("reports a full queue and keeps the channel", async () => {
    await using bench = await Bench.new();
    const queue = `${bench.queue}-full`;
    const args = { "x-max-length": 1, "x-overflow": "reject-publish" };
    const own = await bench.connection.createChannel();
    await own.assertQueue(queue, { durable: true, autoDelete: false, arguments: args });
    let channels = 0;
    const open = async () => {
      channels++;
      const channel = await bench.connection.createConfirmChannel();
      // The queue exists, and redeclaring it with other arguments would fail.
      channel.assertQueue = () => own.checkQueue(queue);
      return channel;
    };
    const tasks = rabbitmqTasks(open, queue);
    await tasks.enqueue(message, notAborted);
    for (let i = 0; i < 3; i++) await assert.rejects(tasks.enqueue(message, notAborted), /message nacked/);
    assert.equal(channels, 1);
    await own.deleteQueue(queue);
  });

  it("releases the delivery if the broker is unreachable or the queue's settings differ", async () => {
    await using place = await Fixture.new();
    await using bench = await Bench.new();
    const logs = await recordLogs();
    const channel = await bench.connection.createChannel();
    await channel.assertQueue(bench.queue, { durable: true, arguments: { "x-max-length": 5 } });
    const backoff = { base: { hours: 1 }, cap: { hours: 1 } };
    const away = rabbitmqTasks(async () => (await connect("amqp://127.0.0.1:1")).createConfirmChannel(), bench.queue);
    for (const tasks of [away, bench.tasks]) {
      const outbox = place.outbox(tasks, { options: { backoff } });
      await place.fire(outbox);
      assert.deepEqual(await deliverPending(outbox), {});
      assert.deepEqual(await place.all(outbox, "pending"), (await place.rows(outbox)).map(() => 0));
    }
    const lines = logs.lines("warning", "delivery").filter((line) => line.startsWith("could not hand"));
    assert.equal(lines.length, 2, lines.join("\n"));
  });

  it("sends nothing if the signal is already aborted", async () => {
    await using bench = await Bench.new();
    const reason = new Error("stop");
    await assert.rejects(bench.tasks.enqueue(message, { signal: AbortSignal.abort(reason) }), reason);
    assert.equal(await bench.waiting(), 0);
    assert.throws(() => rabbitmqTasks(() => bench.connection.createConfirmChannel(), " "), /its queue/);
  });

  it("killing a worker mid-task causes no loss or concurrent run", async () => {
    await using place = await Fixture.new();
    await using bench = await Bench.new();
    const script = new URL("../worker.ts", import.meta.url);
    const args = ["rabbitmq", url, bench.queue, place.url];
    const outbox = place.outbox(bench.tasks);
    await using _relay = await startRelay(outbox);
    {
      await using dies = await whenReady(startProcess(script, { args: [...args, "hang"] }));
      await place.fire(outbox);
      await dies.line("runs 1");
      dies.kill("SIGKILL");
      await dies.exited;
    }
    // The redelivered message carries a stale claim. Lease expiry recovers the delivery.
    await using worker = await whenReady(startProcess(script, { args }));
    await place.lapse(outbox);
    assert.deepEqual(await place.all(outbox, "succeeded"), [1]);
    assert.equal((await place.rows(outbox))[0]!.lapses, 1);
    await worker.line("runs 1");
    assert.deepEqual(worker.stdout.filter((line) => line.startsWith("runs")), ["runs 1"]);
  });
});
