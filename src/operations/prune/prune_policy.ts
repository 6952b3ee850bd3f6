/**
 * Decides what a prune must keep for other processes on the same tables, from what they have recorded. A process knows
 * only its own events and receivers. When in doubt about any other, it keeps the row.
 */
import { type AppSetup, type Core, DEFAULT_APP, type OutboxSetup } from "../../core.ts";
import { foreignReceivers } from "../../delivery/fetcher/foreign_receivers.ts";
import { MigrationsMissing } from "../../errors.ts";
import {
  type DeclarationRecord,
  type LastAnnouncement,
  listedEventNames,
  type Profile,
} from "../../storage/contract/applications.ts";
import { rejectionScope } from "../../storage/connection/errors.ts";
import { owedCommand } from "../../util/command_line.ts";
import { ROUTER_KEY } from "../../storage/contract/routing.ts";
import {
  arePartsOfOne,
  orderedReceiversIn,
  overlaps,
  profileOf,
  profilesIn,
  type StoredProfile,
} from "../../announcing/declarations.ts";
import { applicationQueries } from "../../storage/sql/queries/applications.ts";
import type { Registry } from "../../declaration/registry.ts";
import type { Backend } from "../../storage/contract/backend.ts";

/** How long an application keeps the events that declare no retention. `Infinity` if that is unknown. */
export interface AppRetention {
  readonly app: string;
  readonly retentionMs: number;
}

/** What a prune must keep. */
export interface PrunePolicy {
  /** The prune's own default retention. */
  readonly retentionMs: number;
  /** The longer retentions of other applications, shortest first. Usually there are none. */
  readonly longerMs: readonly number[];
  /** The longest retention among the applications that events of this name may belong to. */
  retentionOf(eventName: string): AppRetention;
  /** Receivers whose dead deliveries may block their keys; null for all. */
  readonly blockingReceivers: readonly string[] | null;
  /** Receivers whose dead and orphaned deliveries expire by the default retention; null for all. */
  readonly expiringReceivers: readonly string[] | null;
  /** The events that are kept until they are routed; null for all. */
  readonly awaitedEvents: readonly string[] | null;
}

/** Another application's retention, and the events that it applies to. */
interface OtherRetention extends AppRetention {
  appliesTo(eventName: string): boolean;
  /** Whether it has set no retention, and has receivers that are not listed here. */
  readonly keepsUndelivered: boolean;
}

/**
 * Returns the policy, and the declarations that it follows from.
 *
 * @param olderThanMs replaces this outbox's `retention` setting
 */
export async function readPrunePolicy(
  core: OutboxSetup,
  olderThanMs?: number,
): Promise<{ policy: PrunePolicy; declarations: readonly DeclarationRecord[] }> {
  const { declarations, announcements } = await readRecords(core.storage);
  return { policy: prunePolicyOf(core, declarations, announcements, olderThanMs), declarations };
}

/** Like `readPrunePolicy`, for a caller that has read the records. */
export function prunePolicyOf(
  core: AppSetup,
  declarations: readonly DeclarationRecord[],
  announcements: readonly LastAnnouncement[],
  olderThanMs?: number,
): PrunePolicy {
  const retentionMs = olderThanMs ?? core.settings.retentionMs;
  const profiles = profilesIn(declarations, announcements);
  // As `owed prune --older-than` without a module: no application is asking, and the operator has chosen the age.
  const isCleanupJob = olderThanMs !== undefined && core.registry.events.size === 0;
  const others = isCleanupJob && core.identity.app === DEFAULT_APP ? [] : [
    // A job with a name is meant for one application. If the tables hold only one, the names need not match.
    ...isCleanupJob && arePartsOfOne(profiles) ? [] : declaredRetentions(core, profiles),
    ...unknownRetentions(core, profiles, announcements),
  ];
  const longestFirst = others.filter((other) => other.retentionMs > retentionMs)
    .sort((a, b) => b.retentionMs - a.retentionMs);
  const own = { app: core.identity.app, retentionMs };
  // Work that was never done expires only by a retention that its own application has chosen.
  const isChosen = core.settings.isRetentionSet || olderThanMs !== undefined;
  const ownReceivers = others.some(({ keepsUndelivered }) => keepsUndelivered) ? core.registry.durableKeys : null;
  return {
    retentionMs,
    longerMs: [...new Set(longestFirst.map((other) => other.retentionMs))].reverse(),
    retentionOf: (eventName) => longestFirst.find((other) => other.appliesTo(eventName)) ?? own,
    blockingReceivers: blockingReceivers(core.registry, declarations, announcements),
    expiringReceivers: isChosen ? ownReceivers : [],
    awaitedEvents: awaitedEvents(core.registry, declarations, profiles),
  };
}

/**
 * The events that some relay or pass has declared. Returns null unless a plain producer's profile is stored, because
 * `check` gets no declarations if it cannot read them.
 */
function awaitedEvents(
  registry: Registry,
  declarations: readonly DeclarationRecord[],
  profiles: readonly StoredProfile[],
): string[] | null {
  if (!profiles.some(({ isPlainProducer }) => isPlainProducer)) return null;
  const routers = profiles.filter(({ role, isPlainProducer }) => role === "delivers" && !isPlainProducer);
  const own = registry.router ? registry.events.keys() : [];
  return [...new Set([...own, ...routers.flatMap(({ events }) => events), ...listedEventNames(declarations)])];
}

/** @throws {Error} if this role may not read them, because the prune could then only guess what to keep */
async function readRecords(
  storage: Backend,
): Promise<{ declarations: DeclarationRecord[]; announcements: LastAnnouncement[] }> {
  try {
    // One after the other, so that a scheduled prune needs only one connection.
    const declarations = await storage.queries(applicationQueries).declarations();
    return { declarations, announcements: await storage.queries(applicationQueries).lastAnnouncements("background") };
  } catch (error) {
    if (rejectionScope(error) !== "statement" || error instanceof MigrationsMissing) throw error;
    throw new Error(
      "Cannot prune events without reading what other processes need to keep; " +
        `run \`${owedCommand("migrate")}\`, or if that is done, grant select on the tables receivers and declarations`,
      { cause: error },
    );
  }
}

/** How a stored profile is related to this process. */
type Relation =
  /** This application's. Its retention is ignored, so that lowering it takes effect. */
  | "own"
  /** The same code under another name, such as a web process. It keeps only the events that are not declared here. */
  | "alias"
  | "other";

/** The retentions that stored profiles ask of this process. */
function declaredRetentions(core: AppSetup, profiles: readonly StoredProfile[]): OtherRetention[] {
  const own = { ...profileOf(core), app: core.identity.app };
  return profiles.flatMap((stored) => {
    const relation = relationOf(stored, own, profiles);
    if (relation === "own") return [];
    const theirEvents = new Set(stored.allEvents);
    const appliesTo = (eventName: string): boolean => {
      if (core.registry.events.has(eventName)) {
        // Under our own name, that profile could be an earlier release's.
        return relation === "other" && stored.app !== own.app && theirEvents.has(eventName);
      }
      // An event that neither declares may be one that they have retired.
      return relation === "other" || theirEvents.has(eventName);
    };
    const keepsUndelivered = !stored.isRetentionSet &&
      stored.receivers.some(({ key }) => !core.registry.receivers.has(key));
    const declared = { app: stored.app, retentionMs: stored.retentionMs, appliesTo, keepsUndelivered };
    if (relation === "alias" || !keepsEventsFrom(stored, own)) return [declared];
    // It may prune from a scheduler. If two such applications kept the events that they share, neither would delete
    // them.
    const isOnlyTheirs = (name: string): boolean => theirEvents.has(name) && !core.registry.events.has(name);
    return [declared, { ...declared, retentionMs: Infinity, appliesTo: isOnlyTheirs }];
  });
}

/** Turning pruning off does not hold against an outbox without events, which may be the job that prunes instead. */
function keepsEventsFrom(stored: Profile, pruner: Profile): boolean {
  return stored.keepsEvents === true && pruner.events.length > 0;
}

function relationOf(
  stored: StoredProfile,
  own: Profile & { readonly app: string },
  all: readonly StoredProfile[],
): Relation {
  // Unrelated applications may both have the default name.
  if (stored.app === own.app) return own.app === DEFAULT_APP && !overlaps(stored, own) ? "other" : "own";
  // A plain producer has no receivers that show whose it is, and its default must not override its relay's retention.
  const hasChosenWhatToKeep = stored.isRetentionSet || keepsEventsFrom(stored, own);
  if (stored.isPlainProducer && own.receivers.length > 0 && !hasChosenWhatToKeep) return "alias";
  const isSameCode = own.events.length > 0 && arePartsOfOne([stored, own]);
  // A process may have lowered its retention in one role, and no longer act in the other.
  const hasOurRetentionSince = all.some(({ app, lastSeen, retentionMs }) =>
    app === stored.app && lastSeen >= stored.lastSeen && retentionMs === own.retentionMs
  );
  return isSameCode && (!stored.isRetentionSet || hasOurRetentionSince) ? "alias" : "other";
}

/** Applications that have receivers of their own but no profile, as on an earlier release, may keep events for ever. */
function unknownRetentions(
  { identity, registry }: Pick<Core, "registry" | "identity">,
  profiles: readonly StoredProfile[],
  announcements: readonly LastAnnouncement[],
): OtherRetention[] {
  return [...foreignReceivers(announcements, identity.app)]
    .filter(([key, app]) => !registry.receivers.has(key) && !profiles.some((profile) => profile.app === app))
    .map(([, app]) => ({
      app,
      retentionMs: Infinity,
      appliesTo: (eventName) => !registry.events.has(eventName),
      keepsUndelivered: true,
    }));
}

/** A receiver that is not listed here counts as blocking, unless all who have declared it let its keys continue. */
function blockingReceivers(
  registry: Registry,
  declarations: readonly DeclarationRecord[],
  announcements: readonly LastAnnouncement[],
): string[] | null {
  if (registry.durableKeys.length === 0) return null;
  const declared = Map.groupBy(orderedReceiversIn(declarations), ({ key }) => key);
  const keys = new Set([...registry.durableKeys, ...declared.keys(), ...announcements.map((one) => one.receiverKey)]);
  return [...keys].filter((key) => {
    if (registry.durableKeys.includes(key)) return registry.receivers.get(key)!.policy.onDead === "block";
    // An event that died unrouted blocks its key on behalf of its receivers.
    if (key === ROUTER_KEY) return [...declared.values()].flat().some(({ onDead }) => onDead === "block");
    return declared.get(key)?.some(({ onDead }) => onDead === "block") ?? true;
  });
}
