// Decodes a message's bytes as JSON, text or base64 without loss: each function returns what was sent, or throws.
// `fromDoubles` means that the sender is known to have serialized JavaScript numbers; see `quoteInexactNumbers`.
import { Buffer, isUtf8 } from "node:buffer";
import type { DeadReason } from "../storage/contract/inbox.ts";
import { quoteInexactNumbers } from "../util/exact_json.ts";
import type { MessageData } from "./message_data.ts";

/** Why a message is dead-lettered before it reaches a handler. Only a custom decoder's error may quote the message. */
export class DecodeError extends Error {
  readonly reason: DeadReason;
  /** Whether higher payload limits would make the message readable. */
  readonly exceedsLimit: boolean;

  constructor(reason: DeadReason, found: string, exceedsLimit = false) {
    super(`Cannot read the message: ${found}`);
    this.reason = reason;
    this.exceedsLimit = exceedsLimit;
  }
}

/** A parsed JSON text. */
export interface JsonDocument {
  /** The result of `JSON.parse`. Numbers may be rounded, so never take a payload from it. */
  readonly value: unknown;
  /** The value with no number rounded; see {@linkcode quoteInexactNumbers}. */
  exact(fromDoubles: boolean, longNumbers?: Set<string>): unknown;
}

const utf8 = new TextDecoder("utf-8", { fatal: true });

/** Parses JSON, which is UTF-8 whatever charset is declared (RFC 8259). */
export function parseJson(json: Uint8Array | string): JsonDocument {
  let text: string;
  let value: unknown;
  try {
    text = typeof json === "string" ? json : utf8.decode(json);
  } catch {
    throw new DecodeError("unparseable", "its bytes are no UTF-8");
  }
  try {
    value = JSON.parse(text);
  } catch {
    // The parser's message quotes the text.
    throw new DecodeError("unparseable", "its text is no JSON");
  }
  return {
    value,
    exact(fromDoubles, longNumbers) {
      const quoted = quoteInexactNumbers(text, fromDoubles, longNumbers);
      return quoted === text ? value : JSON.parse(quoted);
    },
  };
}

/** The data of a JSON document, or of one of its fields. */
export function jsonData(json: JsonDocument, fromDoubles: boolean, field?: string): MessageData {
  const longNumbers = new Set<string>();
  const root = json.exact(fromDoubles, longNumbers);
  return { payload: field === undefined ? root : Object(root)[field], longNumbers };
}

/** A content type in lower case, without parameters. Empty if there is none. */
export function mediaTypeOf(contentType: unknown): string {
  return typeof contentType === "string" ? contentType.split(";", 1)[0]!.trim().toLowerCase() : "";
}

/** Decodes an event's data as JSON, text or bytes, according to its content type. Absent data is null. */
export function decodeData(bytes: Uint8Array, contentType: unknown, fromDoubles: boolean): MessageData {
  const type = mediaTypeOf(contentType);
  if (type === "" || /(?:^|[/+]|\/x-)json$/.test(type)) {
    if (bytes.length === 0) return { payload: null };
    try {
      return jsonData(parseJson(bytes), fromDoubles);
    } catch (error) {
      // Without a content type, data that is not JSON is binary.
      if (type !== "") throw error;
    }
  }
  const charset = /;\s*charset\s*=\s*"?([^";\s]+)/i.exec(String(contentType))?.[1];
  // file(1) and libmagic label bytes with "charset=binary".
  const isText = charset === undefined ? /^text\/|[/+]xml$/.test(type) : charset.toLowerCase() !== "binary";
  const payload = isText ? decodeText(bytes, charset ?? "utf-8") : bytes;
  // HTTP clients label a JSON string text/plain by default, often with a charset that they did not use.
  return { payload, asJson: () => jsonData(parseJson(isUtf8(bytes) ? bytes : payload), fromDoubles) };
}

function decodeText(bytes: Uint8Array, charset: string): string {
  // TextDecoder follows browsers, which would garble UTF-8 that is labelled ASCII, and big-endian UTF-16.
  let encoding = /^(?:us-)?ascii$/i.test(charset) ? "utf-8" : charset;
  const usesBom = /^utf-16$/i.test(charset);
  if (usesBom) encoding = bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : "utf-16be";
  try {
    // Bun's types allow only a few labels, but its decoder takes every one, and throws for an unknown one.
    return new TextDecoder(encoding as "utf-8", { fatal: true, ignoreBOM: !usesBom }).decode(bytes);
  } catch {
    throw new DecodeError("unparseable", "its charset is unknown or does not match its bytes; send UTF-8");
  }
}

/** Decodes base64 or base64url. `Buffer` alone would skip invalid characters and stop at inner padding. */
export function decodeBase64(encoded: unknown): Uint8Array {
  try {
    return Buffer.from(atob((encoded as string).replaceAll("-", "+").replaceAll("_", "/")), "latin1");
  } catch {
    throw new DecodeError("unparseable", "its data is not valid base64");
  }
}

/** A broker's key, id or header as text. Binary values become `base64:…`, so that different keys stay different. */
export function fieldText(bytes: Uint8Array): string {
  const buffer = Buffer.from(bytes);
  return isUtf8(buffer) && !buffer.includes(0) ? buffer.toString() : `base64:${buffer.toString("base64")}`;
}
