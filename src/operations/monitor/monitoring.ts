// Read-only queries behind the readiness probe and the metrics endpoint.
import type { Core } from "../../core.ts";
import type { ConsumerHealthRecord, SeenConsumer } from "../../storage/inbox.ts";
import type { BlockedKeys } from "../../storage/ordered.ts";
import type { HealthRecord } from "../../storage/records.ts";
import type { Migration } from "../../storage/storage.ts";
import type { Instant } from "../../util/instant.ts";
import { blockedKeys } from "./health.ts";
import { activePauses, type Pause } from "../pause.ts";

/** The values of the gauges that come from the database. */
export interface GaugeSnapshot {
  /** When the queries began. */
  readonly takenAt: Instant;
  readonly backlog: HealthRecord;
  readonly blockedKeys: ReadonlyMap<string, BlockedKeys>;
  readonly pauses: readonly Pause[];
  readonly inboxes: readonly ConsumerHealthRecord[];
  readonly consumersSeen: readonly SeenConsumer[];
}

/** Reads the values of the gauges, one query at a time. */
export async function gaugeSnapshot(core: Core): Promise<GaugeSnapshot> {
  const { storage, clock } = core;
  return {
    takenAt: currentTime(core),
    backlog: await storage.health(clock.now()),
    blockedKeys: await blockedKeys(core),
    pauses: await activePauses(core),
    inboxes: await storage.inbox.health(clock.now()),
    consumersSeen: await storage.inbox.seen(),
  };
}

/** The outbox's manual clock if it has one, and otherwise this process's time. */
export function currentTime({ clock }: Core): Instant {
  return clock.now() ?? BigInt(Date.now()) * 1000n;
}

/**
 * Lists the migrations not yet applied.
 *
 * @throws {MigrationsDiffer} if the applied migrations were edited or belong to a newer release
 */
export function pendingMigrations({ storage }: Core): Promise<Migration[]> {
  return storage.pendingMigrations();
}

/** Whether the storage's connections are on a read-only server. */
export async function isReadOnly({ storage }: Core): Promise<boolean> {
  return await storage.failover.isReadOnly();
}
