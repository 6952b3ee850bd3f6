// Read-only queries behind the readiness probe and the metrics endpoint.
import type { Core } from "../core.ts";
import type { ConsumerHealthRecord, SeenConsumer } from "../storage/inbox.ts";
import type { BlockedKeys } from "../storage/ordered.ts";
import type { HealthRecord } from "../storage/records.ts";
import type { Migration } from "../storage/storage.ts";
import { blockedKeys } from "./blocked_keys.ts";
import { activePauses, type Pause } from "./pause.ts";

/** Delivery counts, pauses and blocked ordering keys, by receiver. */
export interface BacklogSnapshot extends HealthRecord {
  readonly blockedKeys: ReadonlyMap<string, BlockedKeys>;
  readonly pauses: readonly Pause[];
}

/** Message counts and announcements, by consumer. */
export interface InboxSnapshot {
  readonly health: readonly ConsumerHealthRecord[];
  readonly seen: readonly SeenConsumer[];
}

/** Reads the values of the delivery gauges. */
export async function backlogSnapshot(core: Core): Promise<BacklogSnapshot> {
  return {
    ...await core.storage.health(core.clock.now()),
    blockedKeys: await blockedKeys(core),
    pauses: await activePauses(core),
  };
}

/** Reads the values of the inbox gauges. */
export async function inboxSnapshot({ storage: { inbox }, clock }: Core): Promise<InboxSnapshot> {
  return { health: await inbox.health(clock.now()), seen: await inbox.seen() };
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
  return await storage.failover?.isReadOnly() ?? false;
}
