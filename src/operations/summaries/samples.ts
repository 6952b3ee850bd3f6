import type { Core } from "../../core.ts";
import type { StorageSamples } from "../../storage/samples.ts";

/** Returns the storage's summary queries, or throws a TypeError if it has none. */
export function requireSamples({ storage }: Core): StorageSamples {
  if (storage.samples) return storage.samples;
  throw new TypeError("Cannot summarize the outbox: the storage has no samples member; forward it in your wrapper");
}

/** Returns a summary query that a wrapper written for an earlier release may lack. */
export function requireQuery<Name extends keyof StorageSamples>(
  core: Core,
  name: Name,
): Required<StorageSamples>[Name] {
  const samples = requireSamples(core);
  const query = samples[name];
  if (query) return query.bind(samples) as Required<StorageSamples>[Name];
  throw new TypeError(`Cannot summarize the outbox: the storage lacks samples.${name}; forward it in your wrapper`);
}

/** The database's time in milliseconds since 1970. */
export function currentTime(core: Core): Promise<number> {
  return requireSamples(core).clock(core.clock.now());
}
