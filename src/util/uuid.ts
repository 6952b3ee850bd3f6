// Not the `uuid` package. Its ids keep the latest time that they have seen, after a corrected clock or a test's fake
// timers, and searches and pruning read time from ids. It also has only ES modules, which Jest's users would have to list.
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";

const HEX: readonly string[] = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

// Fetching random bytes dominates the cost of an id, so they are fetched in bulk.
const random = new Uint8Array(4096);
let used = random.length;

/** A larger step back is taken as a correction of the clock. */
const MAX_STEP_BACK_MS = 10_000;

let lastMilliseconds = 0;
let counter = 0;

/**
 * Generates a UUID v7 (RFC 9562). A counter after the timestamp keeps a process's ids strictly increasing, even within
 * a millisecond or when the clock steps back a little. After a correction, ids follow the clock again, because searches
 * and pruning read an event's time from its id. Time ordering also keeps index inserts local.
 */
export function uuidv7(): string {
  if (used === random.length) {
    crypto.getRandomValues(random);
    used = 0;
  }
  const bytes = random.subarray(used, used += 16);
  const now = Date.now();
  if (now > lastMilliseconds || now < lastMilliseconds - MAX_STEP_BACK_MS) {
    lastMilliseconds = now;
    // Start at a random value in the lower half of the range, leaving the rest for increments.
    counter = ((bytes[6]! & 0x07) << 8) | bytes[7]!;
  } else if (++counter > 0xfff) {
    lastMilliseconds++;
    counter = 0;
  }
  const hex = lastMilliseconds.toString(16).padStart(12, "0");
  const variant = HEX[(bytes[8]! & 0x3f) | 0x80]! + HEX[bytes[9]!];
  let node = "";
  for (let i = 10; i < 16; i++) node += HEX[bytes[i]!];
  return `${hex.slice(0, 8)}-${hex.slice(8)}-${HEX[0x70 | (counter >> 8)]}${HEX[counter & 0xff]}-${variant}-${node}`;
}

/** Derives a deterministic UUID v5 (RFC 9562) from a namespace UUID and a name. */
export function uuidv5(namespace: string, name: string): string {
  const hash = createHash("sha1").update(Buffer.from(namespace.replaceAll("-", ""), "hex")).update(name).digest();
  hash[6] = (hash[6]! & 0x0f) | 0x50;
  hash[8] = (hash[8]! & 0x3f) | 0x80;
  return hash.toString("hex", 0, 16).replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/**
 * Validates an event id. Given a malformed one, Postgres would throw while SQLite would find nothing.
 *
 * @throws {TypeError} naming the operation `what`
 */
export function requireEventId(value: unknown, what: string): asserts value is string {
  if (typeof value === "string" && isEventId(value)) return;
  throw new TypeError(`Cannot ${what}: expected an event id returned by fire(), got ${typeof value}`);
}

/** Whether `text` is a well-formed event id: a lowercase UUID. */
export function isEventId(text: string): boolean {
  return /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(text);
}

/** A UUID that sorts after all v7 ids from before this time (in epoch milliseconds), and before all others. */
export function lowestIdAt(milliseconds: number): string {
  const hex = Math.min(Math.max(milliseconds, 0), 2 ** 48 - 1).toString(16).padStart(12, "0");
  return `${hex.slice(0, 8)}-${hex.slice(8)}-0000-0000-000000000000`;
}

/** When a UUID v7 was generated. */
export function timeOfId(id: string): Date {
  return new Date(parseInt(id.slice(0, 8) + id.slice(9, 13), 16));
}
