// Recognises CloudEvents and reads their attributes. In structured mode, the body is a JSON object with the attributes
// and the data. In binary mode, the attributes are headers, such as `ce-id`, and the body is only the data.

import { isEventId } from "../util/uuid.ts";
import { mediaTypeOf, parseJson } from "./content.ts";
import type { IncomingMessage } from "./subscription.ts";

/** An envelope's fields other than the payload, not yet validated. */
export type Metadata = Readonly<Partial<Record<EnvelopePart, unknown>>>;

type EnvelopePart =
  | "id"
  | "topic"
  | "version"
  | "key"
  | "occurredAt"
  | "correlationId"
  | "causationId"
  | "traceparent"
  | "tracestate";

// Header prefixes of the HTTP and NATS, Kafka, and AMQP (two spellings) bindings.
const PREFIX = /^(?:ce-|ce_|cloudevents:|cloudevents_)/;

/** Whether a header is an attribute of a CloudEvent in binary mode. */
export function isAttribute(name: string): boolean {
  return PREFIX.test(name);
}

/** Reads the attributes of a binary-mode CloudEvent from its headers. Returns undefined for other messages. */
export function binaryAttributes({ headers }: IncomingMessage): Record<string, string> | undefined {
  const attributes: Record<string, string> = Object.create(null);
  for (const [name, value] of Object.entries(headers)) {
    if (!isAttribute(name)) continue;
    const attribute = name.replace(PREFIX, "");
    // Only the HTTP and NATS bindings percent-encode. Stored message ids contain the decoded source on every binding,
    // and a time has no literal percent sign.
    const isEncoded = name.startsWith("ce-") || attribute === "source" || attribute === "time";
    attributes[attribute] = isEncoded ? decodeHeader(value) : value;
  }
  return attributes.specversion === undefined ? undefined : attributes;
}

/** Detects a structured CloudEvent by its media type or, since brokers may drop that, by its fields. */
export function isStructured({ headers }: IncomingMessage, body: object): boolean {
  const { "content-type": type = "" } = headers;
  if (/^application\/cloudevents\+json\b/i.test(type)) return true;
  return Object.hasOwn(body, "specversion") && !Object.hasOwn(body, "event_id");
}

/** Whether a message with attributes in its headers is a structured CloudEvent that repeats them there. */
export function hasEventInBody(
  { headers, body }: IncomingMessage,
  attributes: Readonly<Record<string, string>>,
): boolean {
  const mediaType = mediaTypeOf(headers["content-type"]);
  if (mediaType !== "" && mediaType !== "application/cloudevents+json") {
    return mediaType.startsWith("application/cloudevents");
  }
  try {
    const fields = Object(parseJson(body).value);
    if (mediaType === "") return ["specversion", "id", "type"].every((name) => fields[name] === attributes[name]);
    // A producer in binary mode may put this media type on bare data.
    return ["specversion", "data", "data_base64"].some((name) => name in fields);
  } catch {
    return mediaType !== "";
  }
}

/** Maps a CloudEvent's attributes to envelope fields. */
export function metadataOfCloudEvent(attributes: Readonly<Record<string, unknown>>): Metadata {
  const version = attributes.eventversion ?? undefined;
  return {
    id: idOf(attributes),
    topic: attributes.topic ?? attributes.type,
    // In binary mode the version is a string.
    version: typeof version === "string" && /^\d+$/.test(version) ? Number(version) : version,
    key: attributes.partitionkey ?? attributes.subject,
    occurredAt: attributes.time,
    correlationId: attributes.correlationid,
    causationId: attributes.causationid,
    traceparent: attributes.traceparent,
    tracestate: attributes.tracestate,
  };
}

// A CloudEvent id is unique only per source, so prefix the source to keep producers' counters from colliding. UUIDs are
// globally unique and stay unchanged, which deduplicates an event across formats.
function idOf({ id, source }: Readonly<Record<string, unknown>>): unknown {
  if (typeof id !== "string" || id === "" || isEventId(id)) return id;
  return typeof source === "string" && source !== "" ? `${source} ${id}` : id;
}

/** Percent-encodes a header value from UTF-8, as the CloudEvents HTTP binding requires. */
export function encodeHeader(text: string): string {
  return text.replace(/[^\x21\x23\x24\x26-\x7e]/gu, (char) => encodeURIComponent(char.toWellFormed()));
}

/** Decodes a percent-encoded header value. Returns it unchanged if the encoding is invalid. */
export function decodeHeader(value: string): string {
  try {
    return decodeURIComponent(value);
  } catch {
    return value;
  }
}
