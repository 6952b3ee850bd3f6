/** What the application's processes have done outside the database. They append to one file, which gives one order. */
import { appendFileSync, readFileSync } from "node:fs";

/** Receivers whose effect is outside the database. */
export type Effect = "mail" | "shipping" | "receipt" | "audit";

export type Entry =
  /** A transaction that places an order has begun, or has resolved. */
  | { readonly kind: "begun" | "confirmed"; readonly id: number }
  /** The broker has accepted a payment's message. */
  | { readonly kind: "sent"; readonly id: number }
  /** A receiver's transaction has written, and waits for the test. */
  | { readonly kind: "held"; readonly id: number }
  | { readonly kind: Effect; readonly id: number; readonly eventId: string; readonly key: string | undefined };

export function append(path: string, entry: Entry): void {
  appendFileSync(path, `${JSON.stringify(entry)}\n`);
}

export function readJournal(path: string): Entry[] {
  // The last line is empty, or is still being written.
  return readFileSync(path, "utf8").split("\n").slice(0, -1).map((line) => JSON.parse(line));
}

/** The ids in the entries of one kind, in order and with repeats. */
export function idsOf(entries: readonly Entry[], kind: Entry["kind"]): number[] {
  return entries.filter((entry) => entry.kind === kind).map(({ id }) => id);
}
