import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { libsqlStorage } from "@owed/outbox/libsql";
import { type Broker, createOutbox, deliverPending, event, fire, publish, TopicUnavailable } from "../../../mod.ts";
import { TopicBreaker } from "../../../src/publishing/topic_breaker.ts";
import { StoppedClock } from "../../support/manual_time.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const full = new TopicUnavailable("test", "views", "a queue is full");

it("a rejected topic is probed with backoff, then ramps up", async () => {
  let now = 0;
  const breaker = new TopicBreaker("publisher", () => now);
  const sentOfTen = async (isFull: boolean, topic = "views") => {
    let sent = 0;
    const send = () => (sent++, isFull ? Promise.reject(full) : Promise.resolve());
    await Promise.allSettled(Array.from({ length: 10 }, () => breaker.send(topic, send)));
    return sent;
  };
  assert.equal(await sentOfTen(true), 10);
  assert.equal(await sentOfTen(false, "orders"), 10);
  for (const seconds of [1, 2, 4, 8, 16, 30, 30]) {
    now += seconds * 1000 - 1;
    assert.equal(await sentOfTen(true), 0);
    now++;
    assert.equal(await sentOfTen(true), 1);
  }
  now += 30_000;
  assert.deepEqual([await sentOfTen(false), await sentOfTen(false), await sentOfTen(true)], [1, 2, 4]);
  now += 1000;
  assert.equal(await sentOfTen(false), 1);
  now += 30_000;
  assert.equal(await sentOfTen(false), 10);
});

it("an unavailable topic uses no attempts and holds back only its own events, in all versions", async () => {
  using _ = new StoppedClock();
  const Viewed = event<object>("viewed", { version: 2, topic: "views.v2" });
  const alsoAs = [{ event: event<object>("viewed", { topic: "views" }), from: () => ({}) }];
  const Placed = event<object>("orders");
  const sent: string[] = [];
  const broker: Broker = {
    name: "test",
    send: ({ topic }) => (sent.push(topic), topic === "views" ? Promise.reject(full) : Promise.resolve()),
  };
  const backoff = { base: { minutes: 10 }, cap: { hours: 1 } };
  await using outbox = createOutbox({
    storage: libsqlStorage(createClient({ url: ":memory:" })),
    receivers: [publish(broker, [Viewed, Placed], { maxAttempts: 1, batch: 1, backoff, alsoAs })],
  });
  await outbox.transaction(async (tx) => {
    for (let n = 0; n < 20; n++) await fire(tx, Viewed({}));
    await fire(tx, Placed({}));
  });
  await deliverPending(outbox);
  const count = (topic: string) => sent.filter((each) => each === topic).length;
  assert.equal(count("orders"), 1);
  assert.equal(count("views"), 1, String(sent));
  assert.equal(count("views.v2"), count("views"));
  const owed = (await backendOf(outbox.storage).findDeliveries({})).filter(({ status }) => status !== "succeeded");
  assert.equal(owed.length, 20);
  for (const { status, attempts, lastError } of owed) {
    assert.notEqual(status, "dead");
    assert.deepEqual([attempts, lastError], [0, String(full)]);
  }
});
