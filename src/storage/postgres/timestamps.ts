/** Sends and receives timestamps as text. A driver would convert them to `Date`s, which lose the microseconds. */
import type { Instant } from "../../util/instant.ts";

/** Microseconds from the Unix epoch to the Postgres epoch (2000). */
const EPOCH = 946_684_800_000_000n;

/** SQL that encodes a timestamp for `instant`. The binary form is exact and the cheapest to produce. */
export function encodeInstant(expression: string): string {
  return `encode(timestamptz_send(${expression}), 'hex')`;
}

let read = { text: "", instant: 0n };

/** The instant in a column made by `encodeInstant`. */
export function instant(column: unknown): Instant {
  // Cache the last value: the timestamps of a row that never failed are often equal.
  if (column !== read.text) {
    read = { text: String(column), instant: BigInt.asIntN(64, BigInt(`0x${column}`)) + EPOCH };
  }
  return read.instant;
}

let stamped: { readonly at: Instant; readonly text: string } = { at: -1n, text: "" };

/** A parameter for `$n::text::timestamptz`. */
export function stamp(at: Instant): string {
  // Cache the last value: all rows of a claim share its timestamp.
  if (at !== stamped.at) stamped = { at, text: textOf(at) };
  return stamped.text;
}

function textOf(at: Instant): string {
  let seconds = at / 1_000_000n;
  let micros = at % 1_000_000n;
  if (micros < 0n) {
    micros += 1_000_000n;
    seconds -= 1n;
  }
  const date = new Date(Number(seconds) * 1000);
  const year = date.getUTCFullYear();
  if (!(year > 0)) throw new RangeError(`Cannot store an instant outside the years 1 to 275760`);
  // ISO 8601 begins years of more than four digits with a sign, which the server does not read.
  return `${date.toISOString().replace("+", "").slice(0, -5)}.${micros.toString().padStart(6, "0")}Z`;
}

/** Like `stamp`, but accepts a missing value. */
export function stampOrNull(at: Instant | null | undefined): string | null {
  return at === null || at === undefined ? null : stamp(at);
}
