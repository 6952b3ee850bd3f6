import type { Core } from "../../core.ts";
import type { StorageSamples } from "../../storage/samples.ts";

/** A size that sets no limit. */
export const ALL_ROWS = 2 ** 31 - 1;

/** Returns the storage's summary queries, or throws a TypeError if it has none. */
export function requireSamples({ storage }: Core): StorageSamples {
  if (storage.samples) return storage.samples;
  throw new TypeError("Cannot summarize the outbox: the storage has no samples member; forward it in your wrapper");
}

/** The database's time in milliseconds since 1970. */
export function currentTime(core: Core): Promise<number> {
  return requireSamples(core).clock(core.clock.now());
}
