// Converts between a message as it arrived and its inbox row, so that retries and replays decode the same input.
import { Buffer } from "node:buffer";
import { DecodeError } from "../messaging/content.ts";
import {
  decodeEnvelope,
  type Envelope,
  inexactHeader,
  isUnreadable,
  maxBodyBytes,
  toUnreadable,
  type Unreadable,
} from "../messaging/decode_envelope.ts";
import { storedName } from "../messaging/names.ts";
import type { IncomingMessage } from "../messaging/subscription.ts";
import type { InboxMessage, KeptMessage } from "../storage/contract/inbox.ts";
import type { BoundConsumer } from "./consumer.ts";

/** A stored header that holds {@linkcode Arrival} as JSON. A sender's header of this name is overwritten. */
const ARRIVAL_HEADER = ":owed";
const PREFIX_BYTES = 64 * 1024;
const TRUNCATED_HEADER_COUNT = 64;
const TRUNCATED_HEADER_LENGTH = 1024;

/** The topic, id and key as the broker gave them. Stored when decoding from the row's columns could differ. */
interface Arrival extends Partial<Pick<IncomingMessage, "topic" | "id" | "key">> {
  /** The original size of a truncated message, in bytes. */
  readonly truncatedFrom?: number;
}

/** Decodes a message from a broker, and builds the row to store if it is not processed immediately. */
export function readIncoming(
  { name: consumer, settings, policy }: BoundConsumer,
  message: IncomingMessage,
): { readonly read: Envelope | Unreadable; readonly row: KeptMessage } {
  const size = Math.max(message.body.byteLength, metadataBytes(message));
  if (size > Math.max(policy.maxStoredBytes, maxBodyBytes(settings.payload))) {
    const read = truncated(message, size);
    return { read, row: { consumer, ...read.row, ...prefixOf(message, size, policy.maxStoredBytes) } };
  }
  const read = decode({ settings, policy }, message);
  const columns = isUnreadable(read) ? read.row : columnsOf(read);
  const { topic, id, key, headers, body } = message;
  const differs = topic !== columns.topic || id !== columns.messageId || key !== columns.key;
  // The built-in formats decode the same from the columns, unless the key was shortened.
  const matters = policy.decode !== undefined || isUnreadable(read) || read.key !== columns.key;
  const stored = (differs && matters) || ARRIVAL_HEADER in headers ? withArrival(headers, { topic, id, key }) : headers;
  return { read, row: { consumer, ...columns, body, headers: stored } };
}

/** Restores and decodes a stored message. A truncated one is always unreadable. */
export function readStored(
  consumer: BoundConsumer,
  row: KeptMessage,
): { readonly read: Envelope | Unreadable; readonly message: IncomingMessage } {
  const { [ARRIVAL_HEADER]: arrival = "{}", ...headers } = row.headers;
  const { topic = row.topic, id = row.messageId, key = row.key, truncatedFrom } = parseArrival(arrival);
  const message = { topic, id, key, headers, body: row.body };
  if (truncatedFrom !== undefined) return { message, read: truncated(message, truncatedFrom) };
  return { message, read: decode(consumer, message, row.messageId) };
}

function decode(
  { settings, policy }: Pick<BoundConsumer, "settings" | "policy">,
  message: IncomingMessage,
  fallbackId?: string,
): Envelope | Unreadable {
  const read = decodeEnvelope(message, settings.payload, policy.decode, fallbackId);
  // Processing a message without its key would bypass ranking.
  const lacksKey = policy.rank !== undefined && !isUnreadable(read) && read.isKeyInexact;
  return lacksKey ? toUnreadable(message, inexactHeader()) : read;
}

/** The inbox columns of a decoded message. */
export function columnsOf({ messageId, topic, version, key }: Envelope): Omit<InboxMessage, "consumer"> {
  return { messageId, topic, version, key: storedName(key) ?? null };
}

function metadataBytes({ id, key, headers }: IncomingMessage): number {
  let bytes = Buffer.byteLength(String(id ?? "")) + Buffer.byteLength(String(key ?? ""));
  for (const name in headers) bytes += name.length + Buffer.byteLength(String(headers[name]));
  return bytes;
}

// Marks an oversized message as unreadable. It is stored under a digest rather than its own id, so that a complete
// copy, sent after the limit is raised, is not skipped as a duplicate.
function truncated(message: IncomingMessage, size: number): Unreadable {
  const found = `it takes ${size} bytes, more than maxStoredBytes, so it was truncated and cannot be replayed; ` +
    "have it sent again, smaller or after raising maxPayloadBytes";
  return toUnreadable(message, new DecodeError("unparseable", found));
}

function prefixOf(message: IncomingMessage, size: number, maxBytes: number): Pick<KeptMessage, "body" | "headers"> {
  const headers = Object.entries(message.headers).slice(0, TRUNCATED_HEADER_COUNT)
    .map((entry) => entry.map((text) => String(text).slice(0, TRUNCATED_HEADER_LENGTH).toWellFormed()));
  // Release 0.1.0 ignores `truncatedFrom`. This suffix makes the body invalid JSON, so that release rejects it too.
  const suffix = Buffer.from(`\n[truncated from ${size} bytes]`);
  return {
    body: Buffer.concat([message.body.subarray(0, Math.min(PREFIX_BYTES, maxBytes)), suffix]),
    headers: withArrival(Object.fromEntries(headers), { truncatedFrom: size }),
  };
}

function withArrival(headers: KeptMessage["headers"], arrival: Arrival): KeptMessage["headers"] {
  return { ...headers, [ARRIVAL_HEADER]: JSON.stringify(arrival) };
}

function parseArrival(json: string): Arrival {
  try {
    return Object(JSON.parse(json));
  } catch {
    // Release 0.1.0 stores a sender's header of this name unchanged.
    return {};
  }
}
