import type { EventInstance } from "../declaration/event.ts";
import type { InstantLike } from "../util/instant.ts";
import { rejectUnknownOptions, requireFlag, show } from "../util/validation.ts";

const OPTIONS = ["dedupeKey", "onDuplicate", "occurredAt", "serialize", "signal"];

/** Options of {@linkcode fire}. */
export interface FireOptions {
  /** Deduplicates events with the same name and key. At most 255 characters. */
  readonly dedupeKey?: string;
  /** For a duplicate, `"throw"` (default) throws {@linkcode DuplicateEvent} and `"ignore"` returns the existing id. */
  readonly onDuplicate?: "throw" | "ignore";
  /** When the event happened, for backfills. Default: now. */
  readonly occurredAt?: InstantLike;
  /**
   * Locks the event's key until the transaction ends, so ordered receivers get that key's events in commit order. Only
   * transactions that also set `serialize` wait. Unnecessary if writers already lock a common row first, and has no
   * effect on events without a key. Default false.
   *
   * On Postgres, each key takes a place in the server's lock table until its transaction ends. All sessions share that
   * table, so fire a few thousand keys at a time at most, or raise `max_locks_per_transaction`.
   */
  readonly serialize?: boolean;
  /** If aborted before the write, nothing is written and the call rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** Options of {@linkcode fireAll}. */
export interface FireAllOptions extends Omit<FireOptions, "dedupeKey"> {
  /** Returns each event's dedupe key, or undefined for none. */
  readonly dedupeKey?: (event: EventInstance, index: number) => string | undefined;
}

/** Validates the options. A misspelt `dedupeKey` would otherwise silently allow duplicates. */
export function validateFireOptions(options: FireAllOptions): void {
  rejectUnknownOptions(options, OPTIONS, "fire");
  const { dedupeKey, onDuplicate = "throw" } = options;
  if (dedupeKey !== undefined && typeof dedupeKey !== "function") {
    throw new TypeError(`Cannot fire: dedupeKey of fireAll is a function of each event, got ${show(dedupeKey)}`);
  }
  requireFlag(options.serialize, "fire", "serialize");
  if (onDuplicate !== "throw" && onDuplicate !== "ignore") {
    throw new TypeError(`Cannot fire: onDuplicate must be "throw" or "ignore", got ${show(onDuplicate)}`);
  }
}
