import { withoutMark } from "../declaration/stored_payload.ts";
import { isoOf } from "../util/instant.ts";
import type { EventRecord } from "../storage/contract/records.ts";
import { encodeHeader } from "./cloud_event.ts";
import { toUriReference } from "./uri_reference.ts";

/** The wire format of a published event. */
export type EnvelopeFormat = "envelope" | "cloudevents" | "cloudevents-binary";

/** The data to encode, independent of the format. */
export interface EnvelopeInput {
  readonly event: EventRecord;
  readonly topic: string;
  /** The aggregate id used for ordering and partitioning, or null. */
  readonly key: string | null;
  /** The CloudEvents `source` attribute. */
  readonly source: string;
}

/** An encoded message. */
export interface EncodedEnvelope {
  /** Media type of the body. */
  readonly contentType: string;
  /** Message headers, with lower-case names. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

const encoder = new TextEncoder();

/**
 * Encodes an event deterministically, so that republishing produces identical bytes. The stored payload text is
 * embedded without parsing, which preserves the digits of its numbers.
 */
export function encodeEnvelope(input: EnvelopeInput, format: EnvelopeFormat): EncodedEnvelope {
  const trace = traceOf(input.event);
  switch (format) {
    case "envelope":
      return {
        contentType: "application/json",
        headers: trace,
        body: encoder.encode(withPayload(ownAttributes(input, trace), "payload", input.event.payload)),
      };
    case "cloudevents":
      return {
        contentType: "application/cloudevents+json",
        headers: trace,
        body: encoder.encode(
          withPayload(
            { ...cloudAttributes(input), datacontenttype: "application/json", ...trace },
            "data",
            input.event.payload,
          ),
        ),
      };
    case "cloudevents-binary":
      return {
        contentType: "application/json",
        headers: { ...trace, ...asHeaders({ ...cloudAttributes(input), ...trace }) },
        body: encoder.encode(withoutMark(input.event.payload)),
      };
  }
}

type Attributes = Record<string, string | number | null>;

function ownAttributes({ event, topic, key }: EnvelopeInput, trace: Record<string, string>): Attributes {
  return {
    event_id: event.id,
    topic,
    version: event.version,
    aggregate_id: key,
    occurred_at: isoOf(event.occurredAt),
    correlation_id: event.correlationId ?? event.id,
    causation_id: event.causationId,
    ...trace,
  };
}

/**
 * Builds CloudEvents 1.0 attributes: the standard ones, the partitioning extension, and owed's extensions, whose names
 * may contain only lower-case letters and digits.
 */
function cloudAttributes({ event, topic, key, source }: EnvelopeInput): Record<string, string | number> {
  return {
    specversion: "1.0",
    id: event.id,
    source: toUriReference(source),
    type: event.name,
    time: isoOf(event.occurredAt),
    ...(key === null ? {} : { subject: key, partitionkey: key }),
    topic,
    eventversion: event.version,
    correlationid: event.correlationId ?? event.id,
    ...(event.causationId === null ? {} : { causationid: event.causationId }),
  };
}

function traceOf({ trace }: EventRecord): Record<string, string> {
  if (trace === null) return {};
  const { traceparent, tracestate } = JSON.parse(trace) as Record<string, unknown>;
  if (typeof traceparent !== "string") return {};
  return { traceparent, ...(typeof tracestate === "string" ? { tracestate } : {}) };
}

function withPayload(attributes: Attributes, name: string, payload: string): string {
  const head = JSON.stringify(attributes);
  return `${head.slice(0, -1)},"${name}":${withoutMark(payload)}}`;
}

function asHeaders(attributes: Record<string, string | number>): Record<string, string> {
  const headers: Record<string, string> = {};
  for (const [name, value] of Object.entries(attributes)) {
    headers[`ce-${name}`] = encodeHeader(String(value));
  }
  return headers;
}
