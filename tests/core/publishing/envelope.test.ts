import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { encodeEnvelope, type EnvelopeFormat } from "../../../src/messaging/encode_envelope.ts";
import type { EventRecord } from "../../../src/storage/contract/records.ts";

const event: EventRecord = {
  id: "0193a1b2-0000-7000-8000-000000000001",
  name: "orders.placed",
  version: 2,
  key: "order-88",
  topic: "order.placed",
  // Neither the digits nor the spaces survive a parse.
  payload: '{ "total": 49.00, "id": 12345678901234567890 }',
  occurredAt: 1_764_540_000_000_123n,
  actor: "user:42",
  actorLabel: null,
  scope: null,
  correlationId: null,
  causationId: null,
  trace: null,
};

const write = (format: EnvelopeFormat, changed: Partial<EventRecord> = {}, key: string | null = "order-88") => {
  const { contentType, headers, body } = encodeEnvelope(
    { event: { ...event, ...changed }, topic: "order.placed", key, source: "/shop" },
    format,
  );
  return { contentType, headers, text: new TextDecoder().decode(body) };
};
const trace = JSON.stringify({ traceparent: "00-ab-cd-01", tracestate: "x=1", other: "left out" });

describe("the envelope", () => {
  it("contains the metadata and the original payload text", () => {
    assert.deepEqual(write("envelope"), {
      contentType: "application/json",
      headers: {},
      text: '{"event_id":"0193a1b2-0000-7000-8000-000000000001","topic":"order.placed","version":2,' +
        '"aggregate_id":"order-88","occurred_at":"2025-11-30T22:00:00.000123Z",' +
        '"correlation_id":"0193a1b2-0000-7000-8000-000000000001","causation_id":null,' +
        `"payload":${event.payload}}`,
    });
  });

  it("carries the correlation id, and the trace in both body and headers", () => {
    const { text, headers } = write("envelope", { correlationId: "chain", causationId: "cause", trace });
    const { correlation_id, causation_id, traceparent, tracestate, other } = JSON.parse(text);
    assert.deepEqual([correlation_id, causation_id, other], ["chain", "cause", undefined]);
    assert.deepEqual({ traceparent, tracestate }, { traceparent: "00-ab-cd-01", tracestate: "x=1" });
    assert.deepEqual(headers, { traceparent: "00-ab-cd-01", tracestate: "x=1" });
  });

  it("is a CloudEvent in structured mode", () => {
    const { contentType, text } = write("cloudevents", { causationId: "cause", trace });
    assert.equal(contentType, "application/cloudevents+json");
    const { data, ...attributes } = JSON.parse(text);
    assert.deepEqual(attributes, {
      specversion: "1.0",
      id: event.id,
      source: "/shop",
      type: "orders.placed",
      time: "2025-11-30T22:00:00.000123Z",
      subject: "order-88",
      partitionkey: "order-88",
      topic: "order.placed",
      eventversion: 2,
      correlationid: event.id,
      causationid: "cause",
      datacontenttype: "application/json",
      traceparent: "00-ab-cd-01",
      tracestate: "x=1",
    });
    assert.equal(data.total, 49);
    assert.ok(text.endsWith(`"data":${event.payload}}`));
    // The names that the standard allows.
    for (const name of Object.keys(attributes)) assert.match(name, /^[a-z0-9]{1,20}$/);
  });

  it("is a CloudEvent in binary mode: the payload alone, and attributes in headers that any transport can carry", () => {
    const { contentType, headers, text } = write("cloudevents-binary", {}, 'Zoë "1%"');
    assert.deepEqual([contentType, text], ["application/json", event.payload]);
    assert.equal(headers["ce-id"], event.id);
    assert.equal(headers["ce-eventversion"], "2");
    // As the HTTP binding has it: spaces, quotes, percent signs and what is not ASCII are encoded.
    assert.equal(headers["ce-subject"], "Zo%C3%AB%20%221%25%22");
    for (const value of Object.values(headers)) assert.match(value, /^[\x21-\x7e]+$/);
  });

  it("has no subject and no partition key where the event has no key", () => {
    const { text } = write("cloudevents", {}, null);
    assert.deepEqual(["subject", "partitionkey"].filter((name) => name in JSON.parse(text)), []);
    assert.equal(JSON.parse(write("envelope", {}, null).text).aggregate_id, null);
  });
});
