import type { ChainEvent, QueueSample } from "../../contract/samples.ts";
import type { Status } from "../../contract/states.ts";
import type { Now, Optional, Query } from "./query.ts";

/** Queries of `StorageSamples`, which the dashboard reads. Without a `receiverKey`, a query covers all receivers. */
export interface SampleQueries {
  /** Counts the deliveries of each receiver that has owed or unsuccessful ones. */
  sampleQueues: Query<{ receiverKey: Optional<string>; now: Now }, QueueSample>;
  /** Counts outcomes in `bucketCount` consecutive intervals of `widthMs`, the first of which starts at `sinceMs`. */
  sampleOutcomes: Query<
    { receiverKey: Optional<string>; sinceMs: number; widthMs: number; bucketCount: number },
    OutcomeRow
  >;
  /** Reads up to `limit` events with a correlation id, and the root event, whose own id is that correlation id. */
  sampleChain: Query<
    { correlationId: string; rootEventId: Optional<string>; limit: number },
    Omit<ChainEvent, "deliveries"> & { deliveries: readonly DeliveryCount[] }
  >;
  /** Reads the newest deliveries. `lagMs` runs from a delivery's due time to its end, and is null while it is owed. */
  sampleActivity: Query<
    { limit: number },
    { receiverKey: string; status: Status; sinceMs: number; lagMs: number | null }
  >;
}

/** The fields of an `OutcomeCount`. */
interface OutcomeRow {
  readonly receiverKey: string;
  /** Counts from 0. */
  readonly bucket: number;
  readonly status: Status;
  readonly count: number;
  readonly totalLatencyMs: number;
  readonly maxLatencyMs: number;
  /** The time of the latest outcome. */
  readonly lastMs: number;
}

/** How many of an event's deliveries to one receiver have one status. */
export interface DeliveryCount {
  readonly receiverKey: string;
  readonly status: Status;
  readonly count: number;
}
