// The demo's clock runs at normal speed, but starts in the past and skips forward until it reaches the present.
import { DatabaseSync } from "node:sqlite";

export const MINUTE_MS = 60_000;

/** An hour, which is the period that the charts show. */
let behindMs = 60 * MINUTE_MS;

const openedAtMs = nowMs();

function nowMs(): number {
  return Date.now() - behindMs;
}

/** Whether the clock has yet to reach the present. */
export function isInThePast(): boolean {
  return behindMs > 0;
}

export function skipMinute(): void {
  behindMs = Math.max(0, behindMs - MINUTE_MS);
}

/** How many whole minutes the shop has been open. The dashboard starts in minute 60. */
export function currentMinute(): number {
  return Math.floor((nowMs() - openedAtMs) / MINUTE_MS);
}

/**
 * Opens an in-memory database that follows this clock. owed takes the time from the database, which on SQLite means
 * `unixepoch('subsec')`, so the demo replaces that function.
 */
export function openDatabase(): DatabaseSync {
  const database = new DatabaseSync(":memory:");
  database.function("unixepoch", (_modifier) => nowMs() / 1000);
  return database;
}
