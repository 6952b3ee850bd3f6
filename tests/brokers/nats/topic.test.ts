import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { jetstream } from "@nats-io/jetstream";
import { connect, headers } from "@nats-io/transport-node";
import { PermanentFailure } from "../../../mod.ts";
import { natsBroker, natsSubscription } from "../../../src/brokers/nats/mod.ts";
import { waitFor } from "../../support/wait_for.ts";
import { NatsFixture } from "./fixture.ts";
import { brokerSuite, message, send, worker } from "../suite.ts";

const CLIENT_OPTIONS = [{}, {
  name: "shop",
  noEcho: true,
  inboxPrefix: "_shop",
  pedantic: true,
  noAsyncTraces: true,
  waitOnFirstConnect: true,
}];

for (const connection of CLIENT_OPTIONS) {
  brokerSuite({
    name: `NATS with ${JSON.stringify(connection)}`,
    marksRedelivery: true,
    keepsPast: true,
    open: () => Promise.resolve(new NatsFixture({ connection })),
    away: () => {
      const nobody = { servers: "nats://127.0.0.1:1", user: "guest", pass: "s3cret", reconnect: false };
      return natsBroker(async () => jetstream(await connect(nobody)), { headers });
    },
  });
}

describe("NATS topics", () => {
  it("deduplicates messages within the duplicate window", async () => {
    await using place = new NatsFixture();
    await using one = await worker(place, "search");
    const sent = message(1);
    await send(place.broker, sent);
    await send(place.publisher(), sent);
    await send(place.broker, message(2));
    await waitFor(() => one.taken.length === 2, { what: "both" });
    assert.deepEqual([one.bodies, await place.stored()], [[1, 2], 2]);
  });

  it("stores an event that goes to two topics in both, under its own id", async () => {
    await using place = new NatsFixture();
    await using one = await worker(place, "search", { topics: ["order.placed", "order.placed.v2"] });
    const sent = message(1);
    await send(place.broker, sent, { ...sent, topic: "order.placed.v2" });
    await waitFor(() => one.taken.length === 2, { what: "both" });
    assert.deepEqual(one.taken.map(({ topic, id }) => [topic, id]).toSorted(), [
      ["order.placed", sent.id],
      ["order.placed.v2", sent.id],
    ]);
  });

  it("creates the stream with the configured duplicate window", async () => {
    await using place = new NatsFixture();
    await send(place.publisher({ duplicateWindow: { seconds: 7 } }), message(1));
    const { config } = await (await place.manager()).streams.info(place.stream);
    assert.deepEqual(
      [config.duplicate_window, config.retention, config.storage, config.subjects],
      [7e9, "limits", "file", [`${place.stream}.>`]],
    );
  });

  it("keeps topics distinct when subjects need escaping", async () => {
    await using place = new NatsFixture();
    const topics = [
      "order placed",
      "order%20placed",
      "order.*",
      "order.%2A",
      "order.>",
      "*",
      ">",
      "order..placed",
      "order.%.placed",
      ".order",
      "order.",
      ".",
      "%",
      "größe.✓",
      "$JS.API.STREAM.DELETE.facts",
      "x".repeat(255),
      "✓".repeat(255),
    ];
    await using one = await worker(place, "search", { topics: ["order.placed", ...topics] });
    await send(place.broker, ...topics.map((topic, n) => message(n, { topic })));
    await waitFor(() => one.taken.length >= topics.length, { what: "each" });
    const got = new Map(one.taken.map(({ topic }, n) => [topic, one.bodies[n]]));
    assert.deepEqual([...got].toSorted(), topics.map((topic, n) => [topic, n] as const).toSorted());
    assert.equal(one.taken.length, topics.length);
  });

  it("dead-letters only the message with an invalid topic", async () => {
    await using place = new NatsFixture();
    for (const topic of ["", " ", "a\r\nb", "x".repeat(256), "\ud800"]) {
      await assert.rejects(send(place.broker, message(1, { topic })), PermanentFailure, JSON.stringify(topic));
    }
    await send(place.broker, message(2));
  });

  it("round-trips keys and header values that need escaping", async () => {
    await using place = new NatsFixture();
    await using one = await worker(place, "search");
    const keys = [" order 88 ", "a\r\nNats-Msg-Id: other", "100%", "%20", "größe ✓", "", "a:b"];
    await send(place.broker, ...keys.map((key) => message(0, { key, headers: { "tracestate": "a=1\r\nb: 2" } })));
    await waitFor(() => one.taken.length === keys.length, { what: "each" });
    assert.deepEqual(one.taken.map(({ key }) => key), keys);
    assert.deepEqual(
      one.taken.map(({ headers }) => [headers["tracestate"], headers["b"]]),
      keys.map(() => ["a=1 b: 2", undefined]),
    );
  });

  it("gives only a binary CloudEvent its media type as an attribute", async () => {
    await using place = new NatsFixture();
    await using one = await worker(place, "search");
    await send(place.broker, message(1, { headers: { "ce-specversion": "1.0" } }));
    await send(place.broker, message(2, { contentType: "application/cloudevents+json" }));
    await waitFor(() => one.taken.length === 2, { what: "both" });
    assert.deepEqual(one.taken.map(({ headers }) => [headers["content-type"], headers["ce-datacontenttype"]]), [
      ["application/json", "application/json"],
      ["application/cloudevents+json", undefined],
    ]);
  });

  it("rejects invalid options", () => {
    const open = () => Promise.reject(new Error("never asked"));
    for (
      const [options, why] of [
        [undefined, /^TypeError: Cannot publish to NATS: headers must be the function exported by @nats-io/],
        [{}, /^TypeError: Cannot publish to NATS: headers must be the function/],
        [{ headers, streem: "x" }, /^TypeError: .* unknown option "streem"/],
        [{ headers, stream: "a.b" }, /^TypeError: .* the stream name may contain only letters, .* got "a\.b"$/],
        [{ headers, subjectPrefix: "a..b" }, /^TypeError: .* subjectPrefix may contain only tokens .* got "a\.\.b"$/],
        [{ headers, subjectPrefix: "a.>" }, /^TypeError: .* subjectPrefix /],
        [{ headers, duplicateWindow: 120 }, /^TypeError: Cannot use duplicateWindow of a NATS broker/],
        [{ headers, duplicateWindow: { milliseconds: 99 } }, /^RangeError: .* at least 100 ms, got 99 ms$/],
        [{ headers, name: "" }, /^TypeError: .* the broker's name/],
      ] as const
    ) assert.throws(() => natsBroker(open, options as never), why);
    for (
      const [options, why] of [
        [{ exchange: "facts" }, /^TypeError: Cannot subscribe to NATS: unknown option "exchange"/],
        [{ stream: "*" }, /^TypeError: .* the stream name may contain only/],
        [{ ackWait: { milliseconds: 1 } }, /^RangeError: .* at least 100 ms, got 1 ms$/],
      ] as const
    ) assert.throws(() => natsSubscription(open, options as never), why);
  });
});
