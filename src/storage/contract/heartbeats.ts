import type { Instant } from "../../util/instant.ts";

/** The latest heartbeat of a relay or consumer. */
export interface HeartbeatRecord {
  /** The worker id plus a nonce that changes on each start. */
  readonly worker: string;
  /** Milliseconds since it was written. */
  readonly ageMs: number;
  /** The worker's report, as JSON text. */
  readonly report: string;
}

/**
 * One row per running worker, which tells operators and eager delivery which workers are alive. Delivery works without
 * these rows.
 */
export interface StorageHeartbeats {
  /** Replaces the worker's heartbeat, and deletes others that are older than `keepMs`. */
  write(worker: string, report: string, keepMs: number, now?: Instant): Promise<void>;
  /** Deletes the worker's heartbeat. */
  remove(worker: string): Promise<void>;
  /** Returns all heartbeats, ordered by worker; null if the table is missing or this role may not read it. */
  read(now?: Instant): Promise<HeartbeatRecord[] | null>;
}
