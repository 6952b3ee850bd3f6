import type { Instant } from "../../util/instant.ts";
import { ClaimedEvent, ClaimedRow, deletedEvent } from "../shared/claimed.ts";
import type { ClaimedDelivery, EventRecord } from "../records.ts";
import { eventAt } from "../sql/rows.ts";
import type { Row } from "./drivers/client.ts";

/** Microseconds from the Unix epoch to the Postgres epoch (2000). */
const EPOCH = 946_684_800_000_000n;

/** SQL that encodes a timestamp for `instant`. The binary form is exact and the cheapest to produce. */
export function encodeInstant(expression: string): string {
  return `encode(timestamptz_send(${expression}), 'hex')`;
}

/** Packs non-null timestamps and integers into one column, because drivers have a high overhead per column. */
export function packColumns(instants: readonly string[], numbers: readonly string[]): string {
  const parts = [...instants.map((one) => `timestamptz_send(${one})`), ...numbers.map((one) => `int4send(${one})`)];
  return `encode(${parts.join(" || ")}, 'hex')`;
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

function instantOrNull(column: unknown): Instant | null {
  return column === null ? null : instant(column);
}

let stamped: { readonly at: Instant; readonly text: string } = { at: -1n, text: "" };

/** A parameter for `$n::text::timestamptz`; a driver's own timestamps would lose the microseconds. */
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

/** The fields of a claimed row that `packColumns` packs. */
type PackedColumns =
  & Pick<
    ClaimedDelivery,
    "claimedNow" | "availableAt" | "owedSince" | "attempts" | "maxAttempts" | "lapses"
  >
  & { readonly text: string; readonly claimedAt: Instant };

let together: PackedColumns | undefined;

// Caches the last value, which rows that were fired and claimed together share.
function unpackColumns(text: string): PackedColumns {
  if (together?.text === text) return together;
  const instantAt = (index: number): Instant => instant(text.slice(16 * index, 16 * index + 16));
  const count = (index: number): number => Number.parseInt(text.slice(64 + 8 * index, 72 + 8 * index), 16) | 0;
  return together = {
    text,
    claimedNow: instantAt(0),
    claimedAt: instantAt(1),
    availableAt: instantAt(2),
    owedSince: instantAt(3),
    attempts: count(0),
    maxAttempts: count(1),
    lapses: count(2),
  };
}

/** Decodes the columns of `claimed` in statements/fragments.ts. */
export function claimedOf(rows: readonly Row[], worker: string): ClaimedDelivery[] {
  const brings = (row: Row): boolean => row[6] !== null;
  const eventIn = (row: Row): EventRecord => new ClaimedEvent(eventAt(row, 5, instant), instantOrNull(row[18]));
  if (rows.every(brings)) return rows.map((row) => claimedWith(eventIn(row), row, worker));
  const events = new Map(rows.filter(brings).map((row) => [row[5], eventIn(row)]));
  return rows.map((row) => claimedWith(events.get(row[5]) ?? deletedEvent(String(row[5])), row, worker));
}

function claimedWith(event: EventRecord, row: Row, worker: string): ClaimedDelivery {
  const { claimedNow, claimedAt, availableAt, owedSince, attempts, maxAttempts, lapses } = unpackColumns(
    String(row[1]),
  );
  return new ClaimedRow({
    fence: { id: String(row[0]), claimedBy: worker, claimedAt },
    receiverKey: String(row[2]),
    target: String(row[3]),
    attempts,
    maxAttempts,
    lapses,
    availableAt,
    dueAt: instantOrNull(row[4]),
    owedSince,
    claimedNow,
    event,
  });
}

/**
 * Pads text so that its statement is sent immediately. postgres.js 3 buffers writes under 1024 bytes until the next
 * turn of the event loop, which adds latency between commit and receiver.
 */
export function padToFlush(text: string): string {
  return text.padEnd(1024);
}
