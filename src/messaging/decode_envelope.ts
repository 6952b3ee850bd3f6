import { createHash } from "node:crypto";
import type { PayloadLimits } from "../declaration/payload.ts";
import type { DeadReason, InboxMessage } from "../storage/contract/inbox.ts";
import { parseTimestamp } from "../util/instant.ts";
import { isDate, isInstance, isPromise } from "../util/realm.ts";
import { isEventId } from "../util/uuid.ts";
import {
  binaryAttributes,
  hasEventInBody,
  isAttribute,
  isStructured,
  type Metadata,
  metadataOfCloudEvent,
} from "./cloud_event.ts";
import { decodeBase64, decodeData, DecodeError, jsonData, type JsonDocument, parseJson } from "./content.ts";
import { INEXACT_PREFIX } from "./amqp_headers.ts";
import type { MessageDecoder } from "./decoder.ts";
import type { MessageData } from "./message_data.ts";
import { isName, storedName } from "./names.ts";
import type { IncomingMessage } from "./subscription.ts";

/** A decoded and validated envelope. */
export interface Envelope extends MessageData {
  readonly messageId: string;
  readonly topic: string;
  readonly version: number;
  readonly key: string | null;
  /** Whether `key` is null because the broker's client rounded it. */
  readonly isKeyInexact: boolean;
  readonly occurredAt: Date | undefined;
  /** Whether `occurredAt` is undefined although the message has a time. */
  readonly isTimeUnreadable: boolean;
  readonly correlationId: string | undefined;
  readonly causationId: string | undefined;
  readonly trace: Readonly<Record<string, string>>;
}

/** A message that cannot be decoded. */
export interface Unreadable {
  readonly row: Omit<InboxMessage, "consumer">;
  readonly reason: DeadReason;
  readonly error: string;
}

/** The size allowed for an envelope in addition to its payload. */
const ENVELOPE_BYTES = 16 * 1024;
/** Headers that may change between deliveries of one message. */
const VOLATILE_HEADER = /^(?:x-(?:delivery-count|acquired-count|(?:first|last)-death-.*)|trace(?:parent|state))$/;

/** What each envelope format is decoded to, before validation. */
type Parts = Metadata & MessageData & { readonly isKeyInexact?: boolean };

/**
 * Decodes a custom envelope, owed's own, a CloudEvent 1.0 (structured or binary) or a Standard Webhooks body.
 *
 * @param fallbackId the id of a replayed message that has none of its own
 */
export function decodeEnvelope(
  message: IncomingMessage,
  limits: PayloadLimits,
  decode?: MessageDecoder,
  fallbackId?: string,
): Envelope | Unreadable {
  try {
    const [size, maxBytes] = [message.body.byteLength, maxBodyBytes(limits)];
    if (size > maxBytes) {
      throw new DecodeError("unparseable", `it takes ${size} bytes, expected at most ${maxBytes}`, true);
    }
    const parts = (decode && partsOfCustom(message, decode)) ?? partsOf(message);
    return validateEnvelope(message, parts, limits, fallbackId);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return toUnreadable(message, error);
  }
}

/** The size of the largest body that is decoded. */
export function maxBodyBytes(limits: PayloadLimits): number {
  return limits.maxBytes + ENVELOPE_BYTES;
}

/**
 * Identifies an unreadable message by a digest, so a redelivery is a duplicate but a corrected message is not. One that
 * only exceeds a payload limit keeps its transport id, so it can be replayed under that id after the limit is raised.
 */
export function toUnreadable(message: IncomingMessage, error: DecodeError): Unreadable {
  const messageId = (error.exceedsLimit ? transportIdOf(message) : undefined) ?? digestOf(message);
  const row = {
    messageId,
    topic: storedName(message.topic) ?? "",
    version: null,
    key: storedName(message.key) ?? null,
  };
  return { row, reason: error.reason, error: error.message };
}

function transportIdOf(message: IncomingMessage): string | undefined {
  const attributes = binaryAttributes(message);
  return storedName(attributes === undefined ? message.id : metadataOfCloudEvent(attributes).id);
}

function digestOf(message: IncomingMessage): string {
  const metadata = JSON.stringify([message.topic, message.id, message.key, binaryAttributes(message)]);
  const hash = createHash("sha256").update(metadata).update(message.body);
  // Without a broker id, a custom header may be all that distinguishes two messages.
  for (const name of message.id === null ? Object.keys(message.headers).sort() : []) {
    if (name === "content-type" || isAttribute(name) || VOLATILE_HEADER.test(name)) continue;
    hash.update(JSON.stringify([name, message.headers[name]]));
  }
  return `sha256:${hash.digest("hex")}`;
}

/** Whether decoding failed. */
export function isUnreadable(read: Envelope | Unreadable): read is Unreadable {
  return "reason" in read;
}

/** Runs a custom decoder. Returns undefined if it leaves the message to the built-in formats. */
function partsOfCustom(message: IncomingMessage, decode: MessageDecoder): Parts | undefined {
  const longNumbers = new Set<string>();
  const decoded = decode(message, { parseJson: (json) => parseJson(json).exact(false, longNumbers) });
  if (decoded === undefined) return undefined;
  if (isPromise(decoded)) {
    decoded.catch(() => {});
    throw new DecodeError("unparseable", "decode returned a promise; make it synchronous");
  }
  if (decoded?.payload === undefined) {
    throw new DecodeError("unparseable", "decode must return an object with a payload, or undefined");
  }
  const { id, key, occurredAt } = decoded;
  if ([id, key].some((value) => typeof value === "number" && !Number.isSafeInteger(value))) {
    throw new DecodeError("unparseable", "decode returned an id or key that is not a safe integer; return a string");
  }
  const time = isDate(occurredAt) ? occurredAt.toJSON() : occurredAt;
  return { ...decoded, id: numberAsText(id), occurredAt: time, longNumbers, expectsText: true };
}

function numberAsText(value: unknown): unknown {
  return typeof value === "number" || typeof value === "bigint" ? String(value) : value;
}

function partsOf(message: IncomingMessage): Parts {
  const attributes = binaryAttributes(message);
  const contentType = message.headers["content-type"];
  if (attributes === undefined || hasEventInBody(message, attributes)) {
    return partsOfBody(message, parseJson(message.body));
  }
  if (hasInexactHeader(message, (name) => isAttribute(name) && /[-_:]id$/.test(name))) throw inexactHeader();
  const metadata = metadataOfCloudEvent(attributes);
  const dataType = contentType || attributes.datacontenttype;
  const isKeyInexact = attributes.partitionkey === undefined &&
    hasInexactHeader(message, (name) => isAttribute(name) && /[-_:](?:subject|partitionkey)$/.test(name));
  return { ...metadata, isKeyInexact, ...decodeData(message.body, dataType, isFromOwed(metadata)) };
}

/** Decodes an envelope that is all in the body: a structured CloudEvent, a Standard Webhook or our own format. */
function partsOfBody(message: IncomingMessage, json: JsonDocument): Parts {
  const body = json.value;
  if (typeof body !== "object" || body === null || Array.isArray(body)) {
    throw new DecodeError(
      "unparseable",
      `expected an envelope, an object, got ${Array.isArray(body) ? "an array" : typeof body}`,
    );
  }
  const fields: Readonly<Record<string, unknown>> = Object.assign(Object.create(null), body);
  const isCloudEvent = isStructured(message, fields);
  if (!isCloudEvent && typeof fields.type === "string" && "data" in fields && !("payload" in fields)) {
    // The standard identifies a webhook by its `webhook-id` header.
    const idOf = ({ event_id, id }: typeof fields): unknown => numberAsText(event_id ?? id);
    const id = message.id ?? idOf(json.exact(false) as typeof fields);
    return { id, topic: fields.type, occurredAt: fields.timestamp, ...jsonData(json, false, "data") };
  }
  const metadataOf = isCloudEvent ? metadataOfCloudEvent : metadataOfOwnFormat;
  const metadata = metadataOf(fields);
  const fromDoubles = isFromOwed(metadata);
  const key = typeof metadata.key === "number"
    ? metadataOf(json.exact(fromDoubles) as typeof fields).key
    : metadata.key;
  return {
    ...metadata,
    key,
    ...(isCloudEvent ? dataOf(json, fromDoubles) : jsonData(json, fromDoubles, "payload")),
  };
}

function dataOf(json: JsonDocument, fromDoubles: boolean): MessageData {
  const event = json.value as Readonly<Record<string, unknown>>;
  // CloudEvents 0.3 has datacontentencoding instead of data_base64.
  const encoded = event.data_base64 ?? (event.datacontentencoding === "base64" ? event.data : undefined);
  if (encoded !== undefined) return decodeData(decodeBase64(encoded), event.datacontenttype, fromDoubles);
  // Data is optional, but another envelope with the wrong media type must not pass as an event without data.
  if (event.specversion !== undefined && event.data === undefined) return { payload: null };
  return jsonData(json, fromDoubles, "data");
}

function metadataOfOwnFormat(fields: Readonly<Record<string, unknown>>): Metadata {
  return {
    id: fields.event_id,
    topic: fields.topic,
    version: fields.version,
    key: fields.aggregate_id,
    occurredAt: fields.occurred_at,
    correlationId: fields.correlation_id,
    causationId: fields.causation_id,
    traceparent: fields.traceparent,
    tracestate: fields.tracestate,
  };
}

/**
 * Whether owed published this message. Its numbers then came from JavaScript, and must arrive as numbers however long
 * they are. Publishers send no explicit marker, so this looks for the fields that they write in every format. A false
 * match still yields numbers that print as they were sent.
 */
function isFromOwed({ id, version, correlationId, occurredAt }: Metadata): boolean {
  return typeof id === "string" && isEventId(id) && version !== undefined && typeof correlationId === "string" &&
    typeof occurredAt === "string" && /\.\d{6}Z$/.test(occurredAt);
}

function validateEnvelope(
  message: IncomingMessage,
  parts: Parts,
  { maxDepth }: PayloadLimits,
  fallbackId: string | undefined,
): Envelope {
  const { payload, longNumbers, expectsText, asJson, version = 1 } = parts;
  if (payload === undefined) throw new DecodeError("unparseable", "it has no payload");
  withinDepth(payload, maxDepth);
  if (typeof version !== "number" || !Number.isInteger(version) || version < 1 || version > 32767) {
    throw new DecodeError("unparseable", "its version is no whole number from 1 to 32767");
  }
  const isKeyInexact = parts.isKeyInexact === true ||
    ((parts.key ?? message.key) === null && hasInexactHeader(message, (name) => name === "key"));
  const key = isKeyInexact ? null : keyOf(message, parts);
  const messageId = storedName(parts.id ?? (message.id || fallbackId));
  if (messageId === undefined) {
    const found = parts.id == null ? "it has no id" : "its id is no text of 1 to 255 characters";
    throw new DecodeError("unidentified", found);
  }
  // Prefer the broker's topic: the queue is bound to it, and it may differ from the envelope's.
  const topic = storedName(message.topic) ?? storedName(parts.topic);
  if (topic === undefined) {
    throw new DecodeError("unparseable", "it has no topic; send { type, data }, or return one from the option decode");
  }
  const occurredAt = typeof parts.occurredAt === "string" ? parseTimestamp(parts.occurredAt) : undefined;
  return {
    messageId,
    topic,
    version,
    key,
    isKeyInexact,
    occurredAt,
    isTimeUnreadable: occurredAt === undefined && Boolean(parts.occurredAt),
    correlationId: storedName(parts.correlationId),
    causationId: storedName(parts.causationId),
    trace: traceOf(message, parts),
    // Bytes cannot be frozen. Copy them, so that a handler cannot change the body that is stored for a retry.
    payload: isInstance(payload, Uint8Array) ? new Uint8Array(payload) : payload,
    longNumbers,
    expectsText,
    asJson: asJson && (() => {
      const data = asJson();
      withinDepth(data.payload, maxDepth);
      return data;
    }),
  };
}

function keyOf(message: IncomingMessage, parts: Parts): string | null {
  const key = numberAsText(parts.key ?? message.key);
  if (key === null || key === "") return null;
  if (typeof key !== "string") {
    throw new DecodeError("unparseable", `its aggregate id is ${typeof key}, expected a string`);
  }
  if (!isName(key)) throw new DecodeError("unparseable", "its aggregate id has a NUL or a lone surrogate");
  return key;
}

/** The error for a message whose id or key is needed, but was rounded by the broker's client. */
export function inexactHeader(): DecodeError {
  return new DecodeError("unparseable", "its id or key header is an integer beyond 2^53; send it as a string");
}

function hasInexactHeader({ headers }: IncomingMessage, matches: (name: string) => boolean): boolean {
  for (const name in headers) {
    if (name.startsWith(INEXACT_PREFIX) && matches(name.slice(INEXACT_PREFIX.length))) return true;
  }
  return false;
}

function traceOf({ headers }: IncomingMessage, parts: Parts): Record<string, string> {
  const { traceparent = headers.traceparent, tracestate = headers.tracestate } = parts;
  if (typeof traceparent !== "string") return {};
  return { traceparent, ...(typeof tracestate === "string" ? { tracestate } : {}) };
}

function withinDepth(payload: unknown, maxDepth: number): unknown {
  if (!isDeeperThan(payload, maxDepth)) return payload;
  throw new DecodeError("unparseable", `its payload nests deeper than ${maxDepth}`, true);
}

function isDeeperThan(value: unknown, maxDepth: number): boolean {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return false;
  if (maxDepth === 0) return true;
  for (const inner of Object.values(value)) if (isDeeperThan(inner, maxDepth - 1)) return true;
  return false;
}
