import type { EventHeader, EventRange, StorageEventLog } from "../event_log.ts";
import { validIds } from "../shared/keys.ts";
import type { Status } from "../states.ts";
import type { Storage } from "../storage.ts";
import { textOrNull } from "./rows.ts";
import type { Columns, Runner } from "./runner.ts";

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

/** Implements the reads of `StorageEventLog`. */
export function eventLogOn(runner: Runner): Omit<StorageEventLog, "addMissing"> {
  const [find, count] = [runner.on("find events"), runner.on("count deliveries")];
  return {
    async windowEnd({ above, below, order }, size) {
      return (await find.values("windowEnd", above, below, size - 1, order)).map(String);
    },
    async correlatedIds(correlationId, limit) {
      return (await find.values("correlatedIds", correlationId, limit)).map(String);
    },
    async headers({ above, below, order }, { ids, names, key, correlationId, occurredSince, occurredUntil }, limit) {
      const filters = [ids, names, key, correlationId, occurredSince, occurredUntil] as const;
      const rows = await find.rows("eventHeaders", above, below, ...filters, limit, order);
      return rows.map((row) => headerOf(row, runner));
    },
    async backlog(receiverKey, limit, now) {
      return Number((await count.values("countBacklog", receiverKey, limit, now))[0]);
    },
    async countByStatus({ receiverKeys, target, eventIds, eventName, deliveryIds }, now) {
      const ids = deliveryIds && validIds(deliveryIds);
      const rows = await count.rows("countByStatus", receiverKeys, eventIds, eventName, ids, now, target);
      return rows.map(([status, deliveries]) => [status as Status, Number(deliveries)]);
    },
  };
}

function headerOf(row: Columns, runner: Runner): EventHeader {
  const [id, name, version, key, occurredAt, recordedAt, isSuppressed, position] = row;
  return {
    id: String(id),
    name: String(name),
    version: Number(version),
    key: textOrNull(key),
    occurredAt: runner.instant(occurredAt),
    recordedAt: runner.instant(recordedAt),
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
