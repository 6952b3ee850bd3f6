/**
 * How an erased event is marked. Both marks work without a migration, and on earlier releases too: no process declares
 * the new name, so none runs a handler for it, and replay, requeue and backfill skip a negative retention.
 */
import type { EventRecord } from "../records.ts";

/** Appended to an erased event's name. */
export const ERASED_SUFFIX = " (erased)";

/** An erased event's payload. `fire` never writes the space, so an application's own name may end in the suffix. */
export const ERASED_PAYLOAD = "null ";

/**
 * An erased event's retention holds the state of its erasure, and only ever increases. The values are decades apart, so
 * each state is a range of the index on the expiry. The event itself expires by the default retention.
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
