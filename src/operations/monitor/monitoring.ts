// Read-only queries behind the readiness probe and the metrics endpoint.
import type { OutboxSetup } from "../../core.ts";
import { type HealthRecord, monitorQueries, type SeenConsumer } from "./queries.ts";
import type { BlockedKeys } from "../../storage/contract/ordered.ts";
import type { Migration } from "../../storage/contract/storage.ts";
import type { Instant } from "../../util/instant.ts";
import { blockedKeys } from "./health.ts";
import { inboxQueries, type MessageCounts } from "../messages/inbox_queries.ts";
import { activePauses, type Pause } from "../pause.ts";
import { liveRelays } from "./workers.ts";
import { type Gap, MissedEventSearch } from "../missed/search.ts";
import type { Clock } from "../../util/clock.ts";
import type { Backend } from "../../storage/contract/backend.ts";

/** How many relays serve one receiver. */
interface ServingRelays {
  readonly receiverKey: string;
  readonly lane: string;
  readonly count: number;
}

/** The values of the gauges that come from the database. */
export interface GaugeSnapshot {
  /** When the queries began. */
  readonly takenAt: Instant;
  readonly backlog: HealthRecord;
  readonly blockedKeys: ReadonlyMap<string, BlockedKeys>;
  readonly pauses: readonly Pause[];
  readonly servingRelays: readonly ServingRelays[];
  /** As a relay or pass last saved them. */
  readonly gaps: readonly Gap[];
  readonly inboxes: readonly MessageCounts[];
  readonly consumersSeen: readonly SeenConsumer[];
}

/** Reads the values of the gauges, one query at a time. */
export async function gaugeSnapshot(core: OutboxSetup): Promise<GaugeSnapshot> {
  const { storage, clock } = core;
  return {
    takenAt: currentTime(clock),
    backlog: await storage.queries(monitorQueries).health(clock.now()),
    blockedKeys: await blockedKeys(core),
    pauses: await activePauses(core),
    servingRelays: await servingRelays(core),
    gaps: (await MissedEventSearch.load(core)).gaps,
    inboxes: await storage.queries(inboxQueries).count({}, clock.now()),
    consumersSeen: await storage.queries(monitorQueries).seenConsumers(),
  };
}

/**
 * Counts each receiver's relays by their heartbeats, so that any process can tell when there is none. A relay that is
 * stopping, or that a database error keeps from working, does not count.
 */
async function servingRelays(core: OutboxSetup): Promise<ServingRelays[]> {
  const { registry, clock, identity } = core;
  const working = (await liveRelays(core.storage, clock.now()))
    .filter(({ isMonitoring, databaseError }) => isMonitoring && databaseError === undefined);
  return registry.durableKeys.map((receiverKey) => {
    const { lane } = registry.receivers.get(receiverKey)!.policy;
    const serving = working.filter(({ app, lanes, receivers, receiverCount = 0 }) => {
      const isListCut = receivers.length < receiverCount;
      return receivers.includes(receiverKey) || isListCut && app === identity.app && lanes.includes(lane);
    });
    return { receiverKey, lane, count: serving.length };
  });
}

/** The outbox's manual clock if it has one, and otherwise this process's time. */
export function currentTime(clock: Clock): Instant {
  return clock.now() ?? BigInt(Date.now()) * 1000n;
}

/**
 * Lists the migrations not yet applied.
 *
 * @throws {MigrationsDiffer} if the applied migrations were edited or belong to a newer release
 */
export function pendingMigrations(storage: Backend): Promise<Migration[]> {
  return storage.pendingMigrations();
}

/** Whether the storage's connections are on a read-only server. */
export async function isReadOnly(storage: Backend): Promise<boolean> {
  return await storage.failover.isReadOnly();
}
