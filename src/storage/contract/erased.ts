/**
 * How an event is marked once its data has been erased. Its row stays, with a suffix on its name and a negative
 * retention. Neither mark needs a migration, and earlier releases respect both: no process declares the new name, so
 * none runs a handler for it, and replay, requeue and backfill skip a negative retention.
 */
import type { EventRecord } from "./records.ts";

/** Appended to an erased event's name. */
export const ERASED_SUFFIX = " (erased)";

/**
 * An erased event's payload: JSON null with a trailing space, which `fire` never writes. It tells an erased event from
 * one whose own name happens to end in the suffix.
 */
export const ERASED_PAYLOAD = "null ";

/**
 * The values of `retention_seconds` that record how far an event's erasure has got. An event only ever moves to a
 * greater one. They are decades apart, so the existing index on an event's expiry finds each state as one range. The
 * erased event itself is pruned after the default retention.
 */
export const ERASURE_MARKS = {
  /** Some of its rows remain to be erased, or no erasure has yet returned the events that it caused. */
  unfinished: -5_000_000_000,
  /** Maintenance has replaced its key and actor with digests, by which an erasure can still list its caused events. */
  unlisted: -4_000_000_000,
  /** Unfinished, and the events that it caused are to be erased too. */
  cascading: -3_000_000_000,
  finished: -1,
} as const;

/** The state of an event's erasure. */
export type ErasureState = keyof typeof ERASURE_MARKS;

/** Replaces a fan-out target or the reason for a suppression. */
export const ERASED_TEXT = "[erased]";

/** The last error of an erased event's cancelled deliveries. */
export const ERASED_REASON = "The event was erased";

/** The last error of the cancelled deliveries of an event that was deleted by hand. */
export const DELETED_REASON = "The event was deleted from the events table";

/** Whether the event was erased. */
export function isErased({ name, payload }: Pick<EventRecord, "name" | "payload">): boolean {
  return payload === ERASED_PAYLOAD && name.endsWith(ERASED_SUFFIX);
}
