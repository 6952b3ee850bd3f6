import type { Now, Optional } from "./query.ts";

/** Queries of `StorageSamples`. Each row is the JSON of one result. */
export interface SampleQueries {
  sampleQueues: [receiver: Optional<string>, now: Now];
  sampleOutcomes: [receiver: Optional<string>, sinceMs: number, widthMs: number, buckets: number];
  sampleChain: [size: number, correlationId: string, eventId: Optional<string>];
  sampleActivity: [size: number];
}
