/**
 * How an erased event is marked. Both marks work without a migration, and on earlier releases too: no process declares
 * the new name, so none runs a handler for it, and replay, requeue and backfill skip a negative retention.
 */
import type { EventRecord } from "../records.ts";

/** Appended to an erased event's name. */
export const ERASED_SUFFIX = " (erased)";

/** An erased event's payload. `fire` never writes the space, so an application's own name may end in the suffix. */
export const ERASED_PAYLOAD = "null ";

/** The retention of an erased event. It is pruned once the default retention has passed. */
export const ERASED_SECONDS = -1;

/** The retention while some of its rows remain to be erased. It expires before 1970, so an index range finds it. */
export const ERASING_SECONDS = -5_000_000_000;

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
