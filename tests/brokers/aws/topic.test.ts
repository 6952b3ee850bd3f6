import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { after, before, describe, it } from "node:test";
import { createClient } from "@libsql/client";
import {
  consumer,
  createOutbox,
  deliverPending,
  event,
  fireAll,
  handle,
  PermanentFailure,
  publish,
  replayEvents,
  runConsumer,
  TopicUnavailable,
} from "../../../mod.ts";
import { snsBroker, sqsBroker } from "../../../src/brokers/aws/mod.ts";
import type { Broker, OutgoingMessage } from "../../../src/messaging/broker.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { startMoto } from "../../support/moto.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import { consumeNumbers } from "../consume_numbers.ts";
import { brokerSuite, message, send, worker } from "../suite.ts";
import { awsError, AwsFixture, clientsAt, intercept } from "./fixture.ts";
import { inboxQueries } from "../../../src/operations/messages/inbox_queries.ts";
import { messageOrderQueries } from "../../../src/storage/sql/queries/message_order.ts";

const moto = await startMoto();
const { skip } = moto;

describe("the broker contract", { skip }, () => {
  const refusing = createServer((socket) => socket.destroy());
  before(() => once(refusing.listen(0, "127.0.0.1"), "listening"));
  after(() => void refusing.close());
  brokerSuite({
    name: "SNS and SQS",
    marksRedelivery: true,
    keepsPast: false,
    open: () => Promise.resolve(new AwsFixture(moto.url)),
    away: () => snsBroker(clientsAt(`http://127.0.0.1:${(refusing.address() as AddressInfo).port}`).sns),
  });
});

const Changed = event<{ key: string; n: number }>("order.changed", { key: ({ key }) => key });

async function outboxOn(broker: Broker) {
  const outbox = createOutbox({
    storage: libsqlStorage(createClient({ url: ":memory:" })),
    receivers: [publish(broker, Changed)],
    settings: { poll: { milliseconds: 20 }, backoff: { base: { milliseconds: 50 }, cap: { milliseconds: 50 } } },
  });
  await outbox.storage.migrate();
  return outbox;
}

/** Sends messages together. Returns each one's error, or null. */
function outcomes(broker: Broker, ...messages: OutgoingMessage[]): Promise<(Error | null)[]> {
  return Promise.all(messages.map((one) => send(broker, one).then(() => null, (error) => error)));
}

describe("publishing to SNS and SQS", { skip }, () => {
  it("keeps batches within ten entries and 256 KiB, in call order", async () => {
    await using place = new AwsFixture(moto.url);
    const broker = sqsBroker(place.sqs, { queueUrl: await place.queue("orders.fifo") });
    const batches: number[][] = [];
    intercept(place.sqs, (_, input, next) => {
      batches.push(input.Entries.map(({ MessageBody }: { MessageBody: string }) => JSON.parse(MessageBody)[0]));
      return next(input);
    });
    const sizes = [...Array(12).fill(0), 100_000, 100_000, 100_000, 500_000, 0];
    await send(broker, ...sizes.map((size, n) => message([n, "x".repeat(size)], { key: "a" })));
    assert.deepEqual(batches, [[0, 1, 2, 3, 4, 5, 6, 7, 8, 9], [10, 11, 12, 13], [14], [15], [16]]);
  });

  it("makes an oversized message dead with its reason, and sends the rest of its batch", async () => {
    await using place = new AwsFixture(moto.url);
    const queueUrl = await place.queue("small.fifo", { MaximumMessageSize: "1024" });
    const ofSizes = (...sizes: number[]) => sizes.map((size) => message("x".repeat(size), { key: "a" }));
    const toQueue = await outcomes(sqsBroker(place.sqs, { queueUrl }), ...ofSizes(1, 2000, 2 ** 20, 1));
    const topicArn = await place.topic("orders");
    const toTopic = await outcomes(snsBroker(place.sns, { topicArn }), ...ofSizes(1, 300_000, 1));
    const all = [...toQueue, ...toTopic];
    assert.deepEqual(all.map((error) => error && error instanceof PermanentFailure), [
      ...[null, true, true, null],
      ...[null, true, null],
    ]);
    assert.match(toQueue[1]!.message, /has 2002 bytes.*shorter than 1024 bytes/);
    assert.match(toQueue[2]!.message, /sqs takes 1048576 at most/);
    assert.match(toTopic[1]!.message, /has 300002 bytes.*Message too long/);
    assert.equal((await place.attributesOf(queueUrl)).ApproximateNumberOfMessages, "2");
  });

  it("makes a message dead if its request is too large for AWS's front end", async () => {
    await using server = createHttpServer((request, response) => {
      const reply = () => response.writeHead(413, { connection: "close" }).end("HTTP content length exceeded");
      request.resume().on("end", reply);
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    using clients = clientsAt(url);
    const topicArn = "arn:aws:sns:us-east-1:123456789012:orders";
    for (const broker of [sqsBroker(clients.sqs, { queueUrl: `${url}/1/a` }), snsBroker(clients.sns, { topicArn })]) {
      await assert.rejects(send(broker, message(1)), { name: "PermanentFailure", message: /HTTP 413/ });
    }
  });

  it("resends a rejected batch one by one, and stops at an outage", async () => {
    await using place = new AwsFixture(moto.url);
    const broker = sqsBroker(place.sqs, { queueUrl: await place.queue("orders.fifo") });
    const sent: string[] = [];
    intercept(place.sqs, (_, input, next) => {
      const bodies = input.Entries.map(({ MessageBody }: { MessageBody: string }) => MessageBody).join();
      sent.push(bodies);
      if (bodies.includes("2")) throw awsError("BatchRequestTooLong");
      if (bodies === "3") throw awsError("RequestThrottled");
      return next(input);
    });
    const errors = await outcomes(broker, ...[1, 2, 3, 4].map((n) => message(n, { key: "a" })));
    assert.deepEqual(errors.map((error) => error?.name), [
      undefined,
      "PermanentFailure",
      "BrokerUnavailable",
      "BrokerUnavailable",
    ]);
    assert.deepEqual(sent, ["1,2,3,4", "1", "2", "3"]);
  });

  it("sends SNS no attribute with JSON, which would hide the message from filtered subscriptions", async () => {
    await using place = new AwsFixture(moto.url);
    const topicArn = await place.topic("all");
    await using one = await worker(place, "search");
    const values: string[] = [];
    intercept(place.sns, (action, input, next) => {
      for (const { MessageAttributes } of action === "PublishBatch" ? input.PublishBatchRequestEntries : []) {
        values.push(MessageAttributes.owed.StringValue, MessageAttributes.topic.StringValue);
      }
      return next(input);
    });
    const existing = [topicArn, { "order.placed": topicArn }].map((topicArn) => snsBroker(place.sns, { topicArn }));
    const sent = message(1, { key: 'a"b' });
    for (const broker of [place.broker, ...existing]) await send(broker, sent);
    const owed = btoa(JSON.stringify({ id: sent.id, key: 'a"b', headers: { "content-type": "application/json" } }));
    assert.deepEqual(values, Array(3).fill([owed, "order.placed"]).flat());
    await waitFor(() => one.taken.length === 1, { what: "the message" });
    assert.deepEqual([one.taken[0]!.id, one.taken[0]!.key], [sent.id, 'a"b']);
  });

  it("gives each entry of a batch its own result", async () => {
    await using place = new AwsFixture(moto.url);
    const broker = snsBroker(place.sns, { topicArn: await place.topic("orders") });
    const codes = ["InternalError", "Throttled", "KMSDisabled", "InvalidParameter"];
    intercept(
      place.sns,
      () => Promise.resolve({ Successful: [{ Id: "4" }], Failed: codes.map((Code, i) => ({ Id: String(i), Code })) }),
    );
    const errors = await outcomes(broker, ...[0, 1, 2, 3, 4, 5].map((n) => message(n, { key: "a" })));
    assert.deepEqual(errors.map((error) => error?.name), [
      "BrokerUnavailable",
      "BrokerUnavailable",
      "TopicUnavailable",
      "Error",
      undefined,
      "BrokerUnavailable",
    ]);
  });

  it("keeps a key's order when its entry of a batch fails", async () => {
    await using place = new AwsFixture(moto.url);
    await using one = await worker(place, "search", { topics: ["order.changed"] });
    let hasFailed = false;
    intercept(place.sns, async (action, input, next) => {
      const entries: { Id: string; Message: string }[] = input.PublishBatchRequestEntries ?? [];
      const bad = entries.find(({ Message }) => Message.includes('{"key":"a","n":1}'));
      if (action !== "PublishBatch" || !bad || hasFailed) return await next(input);
      hasFailed = true;
      const rest = entries.filter((entry) => entry !== bad);
      const reply = rest.length > 0 ? await next({ ...input, PublishBatchRequestEntries: rest }) : {};
      return { ...reply, Failed: [{ Id: bad.Id, Code: "InvalidParameter" }] };
    });
    await using outbox = await outboxOn(place.broker);
    const events = [1, 2, 3].flatMap((n) => ["a", "b"].map((key) => Changed({ key, n })));
    await outbox.transaction((tx) => fireAll(tx, events));
    await using relay = await startRelay(outbox);
    await waitFor(() => one.taken.length === 6, { what: "every event" });
    await relay.stop();
    const payloads = one.bodies.map((body) => (body as { payload: { key: string; n: number } }).payload);
    const order = ["a", "b"].map((key) => payloads.filter((payload) => payload.key === key).map(({ n }) => n));
    assert.deepEqual([hasFailed, order], [true, [[1, 2, 3], [1, 2, 3]]]);
  });

  it("delivers a replay within the deduplication window, under the same id", async () => {
    await using place = new AwsFixture(moto.url);
    await using one = await worker(place, "search", { topics: ["order.changed"] });
    // AWS remembers an id after its message is deleted.
    const seen = new Set<string>();
    intercept(place.sns, (_, input, next) => {
      const [entry] = input.PublishBatchRequestEntries ?? [];
      if (seen.has(entry?.MessageDeduplicationId)) return Promise.resolve({ Successful: [entry] });
      if (entry) seen.add(entry.MessageDeduplicationId);
      return next(input);
    });
    await using outbox = await outboxOn(place.broker);
    const [id] = await outbox.transaction((tx) => fireAll(tx, [Changed({ key: "a", n: 1 })]));
    await deliverPending(outbox);
    await replayEvents(outbox, [id!]);
    await deliverPending(outbox);
    await waitFor(() => one.taken.length === 2, { what: "the replay" });
    assert.deepEqual(one.taken.map((taken) => taken.id), [id, id]);
  });

  it("fails until a topic that it created has a subscription, and recovers from its deletion", async () => {
    await using place = new AwsFixture(moto.url);
    await assert.rejects(send(place.broker, message(1)), { name: "Error", message: /no subscription; start a/ });
    await using one = await worker(place, "search");
    await send(place.broker, message(2));
    await waitFor(() => one.taken.length === 1, { what: "the message" });
    await place.sns.deleteTopic({ TopicArn: `arn:aws:sns:us-east-1:123456789012:${place.prefix}order_placed.fifo` });
    await assert.rejects(send(place.broker, message(3)), TopicUnavailable);
    await assert.rejects(send(place.broker, message(3)), /no subscription/);
  });

  it("suspends only the topic whose queue is missing", async () => {
    await using place = new AwsFixture(moto.url);
    const url = await place.queue("orders");
    const broker = sqsBroker(place.sqs, { queueUrl: { here: url, gone: `${url}-gone` } });
    const errors = await outcomes(broker, ...["here", "gone", "toString"].map((topic) => message(1, { topic })));
    assert.deepEqual(errors.map((error) => error?.name), [undefined, "TopicUnavailable", "Error"]);
    assert.match(errors[1]!.message, /wrong setup or permissions \(QueueDoesNotExist/);
    assert.match(errors[2]!.message, /queueUrl has no entry for topic "toString"/);
  });

  it("logs why a topic is suspended", async () => {
    const logs = await recordLogs();
    await using place = new AwsFixture(moto.url);
    await using outbox = await outboxOn(sqsBroker(place.sqs, { queueUrl: `${moto.url}/123456789012/missing` }));
    await outbox.transaction((tx) => fireAll(tx, [Changed({ key: "a", n: 1 })]));
    await deliverPending(outbox);
    assert.match(logs.lines("warning", "publishing").join(), /"order.changed".*permissions \(QueueDoesNotExist/);
    assert.deepEqual((await backendOf(outbox.storage).findDeliveries({})).map(({ attempts }) => attempts), [0]);
  });
});

describe("consuming from SQS", { skip }, () => {
  it("creates standard topics and queues, which only their topic may send to", async () => {
    await using place = new AwsFixture(moto.url, { fifo: false });
    const own = { Sid: "Audit", Effect: "Allow", Principal: { AWS: "111122223333" }, Action: "sqs:GetQueueUrl" };
    const old = await place.queue("billing_order_placed", { Policy: JSON.stringify({ Statement: own }) });
    const workers = await Promise.all(["billing", "search"].map((name) => worker(place, name)));
    workers.push(await worker(place, "billing"));
    await send(place.broker, message(1, { key: "a" }));
    await waitFor(() => workers.flatMap(({ taken }) => taken).length === 2, { what: "both consumers" })
      .finally(() => Promise.all(workers.map((one) => one.stop())));
    const grant = (queue: string) => ({
      Effect: "Allow",
      Principal: { Service: "sns.amazonaws.com" },
      Action: "sqs:SendMessage",
      Resource: `arn:aws:sqs:*:*:${place.prefix}${queue}`,
      Condition: { ArnEquals: { "aws:SourceArn": `arn:aws:sns:us-east-1:123456789012:${place.prefix}order_placed` } },
    });
    const [kept, created] = [await place.attributesOf(old), await place.attributesOf(old.replace("billing", "search"))];
    assert.deepEqual(JSON.parse(kept.Policy!).Statement, [own, grant("billing_order_placed")]);
    assert.deepEqual(JSON.parse(created.Policy!).Statement, [grant("search_order_placed")]);
    assert.equal(created.MessageRetentionPeriod, "1209600");
  });

  it("refuses a queue that the consumer of another SNS topic has, until the queue is moved", async () => {
    await using place = new AwsFixture(moto.url);
    const [production, staging] = [await place.topic("production"), await place.topic("staging")];
    const of = (topicArn: string) => place.subscribing({ sns: place.sns, topicArn, prefix: place.prefix });
    await (await worker(of(production), "billing")).stop();
    await assert.rejects(
      worker(of(staging), "billing"),
      /^Error: Cannot subscribe to SQS: .*billing" serves another topic, arn:.*production; use a separate prefix/,
    );
    assert.deepEqual((await place.sns.listSubscriptionsByTopic({ TopicArn: staging })).Subscriptions, []);
    await (await worker(of(production), "billing")).stop();

    // An operator's own grant to another topic is no mistake.
    const { QueueUrl } = await place.sqs.getQueueUrl({ QueueName: `${place.prefix}billing` });
    const { Policy, QueueArn } = await place.attributesOf(QueueUrl!);
    const Statement = { ...JSON.parse(Policy!).Statement[0], Resource: QueueArn };
    await place.sqs.setQueueAttributes({ QueueUrl, Attributes: { Policy: JSON.stringify({ Statement }) } });
    await using one = await worker(of(staging), "billing");
    await send(snsBroker(place.sns, { topicArn: staging }), message(1));
    await waitFor(() => one.taken.length === 1, { what: "the message" });
  });

  it("refuses both consumers of a queue that two SNS topics shared under 0.9.0", async () => {
    await using place = new AwsFixture(moto.url);
    const [production, staging] = [await place.topic("production"), await place.topic("staging")];
    const of = (topicArn: string) => place.subscribing({ sns: place.sns, topicArn, prefix: place.prefix });
    await (await worker(of(production), "billing")).stop();
    const { QueueUrl } = await place.sqs.getQueueUrl({ QueueName: `${place.prefix}billing` });
    const [grant] = JSON.parse((await place.attributesOf(QueueUrl!)).Policy!).Statement;
    const Statement = [grant, { ...grant, Condition: { ArnEquals: { "aws:SourceArn": staging } } }];
    await place.sqs.setQueueAttributes({ QueueUrl, Attributes: { Policy: JSON.stringify({ Statement }) } });
    await assert.rejects(worker(of(staging), "billing"), /serves another topic, arn:.*production;/);
    await assert.rejects(worker(of(production), "billing"), /serves another topic, arn:.*staging;/);
  });

  it("takes acceptLoss like every broker", async () => {
    await using place = new AwsFixture(moto.url);
    const [topicArn, queueUrl] = [await place.topic("all"), await place.queue("search")];
    await send(snsBroker(place.sns, { topicArn, acceptLoss: true }), message(1));
    await send(sqsBroker(place.sqs, { queueUrl, acceptLoss: true }), message(2));
    const acceptLoss = "yes" as never;
    assert.throws(() => snsBroker(place.sns, { acceptLoss }), /acceptLoss must be true or false/);
    assert.throws(() => sqsBroker(place.sqs, { queueUrl, acceptLoss }), /acceptLoss must be true or false/);
  });

  it("uses existing resources without other permissions, and unwraps SNS notifications", async () => {
    await using place = new AwsFixture(moto.url);
    const [topicArn, queueUrl] = [await place.topic("all"), await place.queue("search")];
    const { QueueArn } = await place.attributesOf(queueUrl);
    await place.sns.subscribe({ TopicArn: topicArn, Protocol: "sqs", Endpoint: QueueArn });
    const actions = new Set<string>();
    for (const client of [place.sns, place.sqs]) {
      intercept(client, (action, input, next) => (actions.add(action), next(input)));
    }
    const one = await worker(place.subscribing({ queueUrl }), "search", { topics: ["a", "zoë"] });
    const sent = message(null, { topic: "zoë", key: "k", headers: { "ce-id": "7" }, body: new Uint8Array([0xff, 0]) });
    await send(snsBroker(place.sns, { topicArn }), sent);
    await waitFor(() => one.taken.length === 1, { what: "the message" }).finally(one.stop);
    const [{ topic, id, key, headers, body } = assert.fail()] = one.taken;
    assert.deepEqual([topic, id, key, headers["ce-id"], [...body]], ["zoë", sent.id, "k", "7", [0xff, 0]]);
    assert.deepEqual([...actions].toSorted(), ["DeleteMessageBatch", "PublishBatch", "ReceiveMessage"]);
  });

  it("routes by topic through one queue per consumer on one existing SNS topic", async () => {
    await using place = new AwsFixture(moto.url);
    const topicArn = await place.topic("all");
    const broker = snsBroker(place.sns, { topicArn });
    await using outbox = await outboxOn(broker);
    const seen: number[] = [];
    const see = handle(Changed, ({ n }) => void seen.push(n));
    const search = consumer("search", { outbox, handlers: { "order.changed": see, "order.copied": see } });
    const stop = new AbortController();
    const ready = Promise.withResolvers<void>();
    const subscription = await place.subscribing({ sns: place.sns, topicArn, prefix: place.prefix }).subscription();
    const running = runConsumer(search, subscription, { signal: stop.signal, concurrency: 1, onReady: ready.resolve });
    await Promise.race([ready.promise, running]);
    await send(broker, message({ event_id: "x", payload: { key: "a", n: 0 } }, { topic: "other" }));
    const Message = JSON.stringify({ type: "order.copied", data: { key: "a", n: 1 } });
    await place.sns.publish({ TopicArn: topicArn, Message });
    await outbox.transaction((tx) => fireAll(tx, [Changed({ key: "a", n: 2 })]));
    await deliverPending(outbox);
    await waitFor(() => seen.length === 2, { what: "both" }).finally(() => stop.abort());
    assert.deepEqual([(await running).ignored, seen], [1, [1, 2]]);
    const { QueueUrls = [] } = await place.sqs.listQueues({ QueueNamePrefix: place.prefix });
    assert.deepEqual(QueueUrls.map((url) => url.split("/").at(-1)), [`${place.prefix}search`]);
  });

  it("reads other producers' messages under the queue's topic", async () => {
    await using place = new AwsFixture(moto.url);
    const QueueUrl = await place.queue("uploads.fifo", { ContentBasedDeduplication: "true" });
    const MessageAttributes = { Topic: { DataType: "String", StringValue: "theirs" } };
    const { MessageId } = await place.sqs.sendMessage({
      QueueUrl,
      MessageBody: "Zoë",
      MessageGroupId: "g",
      MessageAttributes,
    });
    const source = place.subscribing({ queueUrl: { upload: QueueUrl } });
    await using one = await worker(source, "search", { topics: ["upload"] });
    await waitFor(() => one.taken.length === 1, { what: "the message" });
    const expected = { topic: "upload", id: MessageId, key: "g", headers: { topic: "theirs" }, redelivered: false };
    assert.deepEqual(one.taken, [{ ...expected, body: Buffer.from("Zoë") }]);
  });

  it("renews running and waiting messages, handles other keys meanwhile, and releases on stop", async () => {
    await using place = new AwsFixture(moto.url);
    const queueUrl = await place.queue("orders.fifo");
    const broker = sqsBroker(place.sqs, { queueUrl });
    await send(broker, ...[1, 2, 3].map((n) => message(n, { key: "slow" })));
    const changes: string[] = [];
    intercept(place.sqs, (action, input, next) => {
      // moto gets a long timeout, so that a slow machine causes no redelivery.
      if (action === "ReceiveMessage") return next({ ...input, VisibilityTimeout: 600 });
      if (action !== "ChangeMessageVisibilityBatch") return next(input);
      const entries: { VisibilityTimeout: number }[] = input.Entries;
      changes.push(entries.map(({ VisibilityTimeout }) => VisibilityTimeout).join());
      return next({ ...input, Entries: entries.map((e) => ({ ...e, VisibilityTimeout: 600 * e.VisibilityTimeout })) });
    });
    const gate = Promise.withResolvers<void>();
    const source = place.subscribing({ queueUrl, visibilityTimeout: { seconds: 1 } });
    const first = await worker(source, "search", {
      concurrency: 3,
      receive: ({ key }) => key === "slow" ? gate.promise : undefined,
    });
    try {
      await send(broker, message(4, { key: "fast" }));
      await waitFor(() => first.taken.length === 1, { what: "the other key" });
      await waitFor(() => changes.filter((change) => change === "1,1,1").length >= 2, { what: "two renewals" });
    } finally {
      await Promise.all([first.stop(), gate.resolve()]);
    }
    assert.deepEqual([first.bodies, changes.find((change) => change.startsWith("0"))], [[4, 1], "0,0"]);
    await using second = await worker(source, "search");
    await waitFor(() => second.taken.length === 2, { what: "the released messages" });
    assert.deepEqual(second.bodies, [2, 3]);
  });

  it("deletes in batches, and warns only about the entry that failed", async () => {
    const logs = await recordLogs();
    await using place = new AwsFixture(moto.url);
    const queueUrl = await place.queue("orders.fifo");
    await send(sqsBroker(place.sqs, { queueUrl }), ...Array.from({ length: 10 }, (_, n) => message(n, { key: "a" })));
    const sizes: number[] = [];
    intercept(place.sqs, async (action, input, next) => {
      if (action !== "DeleteMessageBatch") return await next({ ...input, WaitTimeSeconds: 0 });
      if (sizes.push(input.Entries.length) === 1) return await next(input);
      const reply = await next({ ...input, Entries: input.Entries.slice(1) });
      return { ...reply, Failed: [{ Id: "0", Code: "InternalError" }] };
    });
    const source = place.subscribing({ queueUrl, visibilityTimeout: { minutes: 10 } });
    const one = await worker(source, "search", { concurrency: 10 });
    await waitFor(() => one.taken.length === 10, { what: "the messages" }).finally(one.stop);
    assert.deepEqual(sizes, [1, 9]);
    assert.equal((await place.attributesOf(queueUrl)).ApproximateNumberOfMessagesNotVisible, "1");
    assert.equal(
      logs.lines("warning", "consuming").filter((line) => /could not delete.*InternalError/.test(line)).length,
      1,
    );
  });

  it("deletes through a client that has no deleteMessageBatch", async () => {
    await using place = new AwsFixture(moto.url);
    Object.assign(place.sqs, { deleteMessageBatch: undefined });
    const queueUrl = await place.queue("orders.fifo");
    await send(sqsBroker(place.sqs, { queueUrl }), message({ payload: 1 }));
    assert.deepEqual(await consumeNumbers(await place.subscribing({ queueUrl }).subscription(), 1), [1]);
    const { ApproximateNumberOfMessages, ApproximateNumberOfMessagesNotVisible } = await place.attributesOf(queueUrl);
    assert.deepEqual([ApproximateNumberOfMessages, ApproximateNumberOfMessagesNotVisible], ["0", "0"]);
  });

  it("warns about a failed delete, and gets the message again", async () => {
    const logs = await recordLogs();
    await using place = new AwsFixture(moto.url);
    const queueUrl = await place.queue("orders");
    await send(sqsBroker(place.sqs, { queueUrl }), message(1));
    let deletes = 0;
    intercept(
      place.sqs,
      (action, input, next) =>
        action === "DeleteMessageBatch" && deletes++ === 0 ? Promise.reject(awsError("AccessDenied")) : next(input),
    );
    await using one = await worker(place.subscribing({ queueUrl, visibilityTimeout: { seconds: 1 } }), "search");
    await waitFor(() => one.taken.length >= 2, { what: "the redelivery" });
    assert.deepEqual(one.taken.slice(0, 2).map(({ redelivered }) => redelivered), [false, true]);
    assert.match(logs.lines("warning", "consuming").join(), /could not delete a message in .*AccessDenied/);
  });

  it("releases what a poll receives after the stop", async () => {
    await using place = new AwsFixture(moto.url);
    const queueUrl = await place.queue("orders.fifo");
    const [polling, stopped] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    intercept(place.sqs, async (_, input, next) => {
      if (input.WaitTimeSeconds > 0) await (polling.resolve(), stopped.promise);
      return await next(input);
    });
    const one = await worker(place.subscribing({ queueUrl, visibilityTimeout: { minutes: 10 } }), "search");
    await polling.promise;
    await send(sqsBroker(place.sqs, { queueUrl }), message(1));
    await Promise.all([one.stop(), stopped.resolve()]);
    const { Messages = [] } = await place.sqs.receiveMessage({ QueueUrl: queueUrl, AttributeNames: ["All"] });
    assert.deepEqual([one.taken, Messages.map(({ Attributes }) => Attributes!.ApproximateReceiveCount)], [[], ["2"]]);
  });

  it("an old release that shares a queue parks the messages of a new release's topic", async () => {
    await using place = new AwsFixture(moto.url);
    const topicArn = await place.topic("events");
    const storage = backendOf(libsqlStorage(createClient({ url: ":memory:" })));
    await using _ = { [Symbol.asyncDispose]: () => storage.close() };
    const id = crypto.randomUUID();
    const refunds: number[] = [];
    const older = { "order.placed": handle(event("order.placed"), () => {}) };
    const newer = { ...older, "order.refunded": handle(event<number>("order.refunded"), (n) => void refunds.push(n)) };
    const backoff = { base: { milliseconds: 20 }, cap: { milliseconds: 20 } };
    async function runUntil(handlers: typeof older, isDone: () => Promise<boolean> | boolean) {
      const billing = consumer("billing", {
        storage,
        handlers,
        retry: { backoff },
        settings: { poll: { milliseconds: 20 } },
      });
      const subscription = await place.subscribing({ sns: place.sns, topicArn, prefix: place.prefix }).subscription();
      const stop = new AbortController();
      let isReady = false;
      const running = runConsumer(billing, subscription, { signal: stop.signal, onReady: () => isReady = true });
      await waitFor(async () => isReady && await isDone(), { what: "the worker" }).finally(() => stop.abort());
      return await running;
    }

    await runUntil(newer, () => true);
    await send(
      snsBroker(place.sns, { topicArn }),
      message({ event_id: id, payload: 7 }, { id, topic: "order.refunded" }),
    );
    const counts = await runUntil(
      older,
      async () => (await storage.queries(inboxQueries).count({}))[0]?.parked === 1,
    );
    assert.equal(counts.ignored, 0);
    const [parked] = await backendOf(storage).inbox.find("billing", [id]);
    // Skips the wait for another release.
    await backendOf(storage).queries(messageOrderQueries).reschedule(parked!, null);
    await runUntil(newer, () => refunds.length > 0);
    assert.deepEqual(refunds, [7]);
  });

  it("declares no more queues after a stop", async () => {
    await using place = new AwsFixture(moto.url);
    const stop = new AbortController();
    intercept(place.sns, (_, input, next) => (stop.abort(), next(input)));
    const queues = ["a", "b"].map((topic) => ({ topic, name: `search.${topic}` }));
    const options = { concurrency: 1, signal: stop.signal, onReady: () => {} };
    await (await place.subscription()).run(queues, () => Promise.resolve(), options);
    assert.equal((await place.sqs.listQueues({ QueueNamePrefix: place.prefix })).QueueUrls?.length, 1);
  });

  it("starts although AWS throttles its first request", async () => {
    await using place = new AwsFixture(moto.url);
    let requests = 0;
    intercept(place.sns, (_, input, next) => requests++ === 0 ? Promise.reject(awsError("Throttling")) : next(input));
    await using one = await worker(place, "search");
    await send(place.broker, message(1));
    assert.deepEqual(await waitFor(() => one.bodies[0], { what: "the message" }), 1);
  });

  it("fails at startup for a missing queue", async () => {
    await using place = new AwsFixture(moto.url);
    const source = place.subscribing({ queueUrl: `${moto.url}/123456789012/missing` });
    await assert.rejects(worker(source, "search"), /Cannot subscribe to SQS: QueueDoesNotExist/);
  });
});
