import type { Instant } from "../../util/instant.ts";
import type { EventHeader, EventRange, StorageEventLog } from "../event_log.ts";
import type { Storage } from "../storage.ts";

/** The range of all events, oldest first. */
export const ALL_EVENTS: EventRange = {
  above: "00000000-0000-0000-0000-000000000000",
  below: "ffffffff-ffff-ffff-ffff-ffffffffffff",
  order: "asc",
};

/** Returns the storage's event log, which a wrapper written for an earlier release may lack. */
export function eventLogOf({ operations }: Storage, operation: string): StorageEventLog {
  if (operations.eventLog !== undefined) return operations.eventLog;
  throw new TypeError(
    `Cannot ${operation}: the storage lacks operations.eventLog; forward it from the wrapped storage`,
  );
}

/** Encodes an optional list as a parameter. */
export function jsonOrNull(list: readonly string[] | undefined): string | null {
  return list === undefined ? null : JSON.stringify(list);
}

/** Decodes a row of `eventHeaders`. */
export function eventHeaderOf(row: readonly unknown[], instant: (column: unknown) => Instant): EventHeader {
  const [id, name, version, key, occurredAt, recordedAt, isSuppressed, position] = row;
  return {
    id: String(id),
    name: String(name),
    version: Number(version),
    key: key === null ? null : String(key),
    occurredAt: instant(occurredAt),
    recordedAt: instant(recordedAt),
    isSuppressed: Number(isSuppressed) === 1,
    ...position !== undefined && { position: BigInt(String(position)) },
  };
}

/**
 * Compares events by when they were written, which is commit order for writers that share a lock. Ids only break ties
 * within a statement: they come from the firing process's clock, and are made before `serialize` takes its lock.
 */
export function byWriteOrder(a: EventHeader, b: EventHeader): number {
  return Number((a.position ?? a.recordedAt) - (b.position ?? b.recordedAt)) ||
    (a.id < b.id ? -1 : a.id > b.id ? 1 : 0);
}
