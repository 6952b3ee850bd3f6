/**
 * Decides what a prune must keep for other processes on the same tables, from what they have recorded. A process knows
 * only its own events and receivers. When in doubt about any other, it keeps the row.
 */
import { type Core, DEFAULT_APP } from "../../core.ts";
import { DEFAULT_RETENTION_MS } from "../../declaration/settings.ts";
import { foreignReceivers } from "../../delivery/fetcher/foreign_receivers.ts";
import type { DeclarationRecord, LastAnnouncement } from "../../storage/applications.ts";
import { orderedReceiversIn, type Profile, profileOf, profilesIn, type StoredProfile } from "../shared/declarations.ts";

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
}

/** Another application's retention, and the events that it applies to. */
interface OtherRetention extends AppRetention {
  appliesTo(eventName: string): boolean;
}

/** @param olderThanMs replaces this outbox's `retention` setting */
export async function readPrunePolicy(core: Core, olderThanMs?: number): Promise<PrunePolicy> {
  const retentionMs = olderThanMs ?? core.settings.retentionMs;
  const declarations = await core.storage.applications.declarations();
  const announcements = await core.storage.applications.lastAnnouncements();
  const profiles = profilesIn(declarations, announcements);
  const others = isMaintenanceScript(core, olderThanMs) ? [] : [
    ...profiles.flatMap((profile) => declaredRetention(core, profile) ?? []),
    ...unknownRetentions(core, profiles, announcements),
  ];
  const longestFirst = others.filter((other) => other.retentionMs > retentionMs)
    .sort((a, b) => b.retentionMs - a.retentionMs);
  const own = { app: core.identity.app, retentionMs };
  return {
    retentionMs,
    longerMs: [...new Set(longestFirst.map((other) => other.retentionMs))].reverse(),
    retentionOf: (eventName) => longestFirst.find((other) => other.appliesTo(eventName)) ?? own,
    blockingReceivers: blockingReceivers(core, declarations, announcements),
  };
}

/**
 * Whether the outbox stands for no application, and was given a period for the tables as a whole, as by
 * `owed prune --older-than` without a module.
 */
function isMaintenanceScript({ identity, registry, settings }: Core, olderThanMs: number | undefined): boolean {
  const isPeriodChosen = olderThanMs !== undefined || settings.retentionMs !== DEFAULT_RETENTION_MS;
  return identity.app === DEFAULT_APP && registry.events.size === 0 && isPeriodChosen;
}

/** The retention that a profile asks of this process. Undefined for its own, so that lowering that takes effect. */
function declaredRetention(core: Core, other: StoredProfile): OtherRetention | undefined {
  const { app, retentionMs } = other;
  const own = profileOf(core);
  const hasOurName = app === core.identity.app;
  // The default name proves nothing, so a profile with other receivers and a retention of its own is not taken for ours.
  const looksUnrelated = app === DEFAULT_APP && !overlap(own, other) && retentionMs !== DEFAULT_RETENTION_MS;
  if (hasOurName && !looksUnrelated) return undefined;
  // A web process or an earlier name of this application, which has chosen no other retention than ours.
  const isAlias = overlap(own, other) && [DEFAULT_RETENTION_MS, own.retentionMs].includes(retentionMs);
  const theirEvents = new Set(other.events);
  return {
    app,
    retentionMs,
    appliesTo(eventName) {
      if (core.registry.events.has(eventName)) return theirEvents.has(eventName) && !hasOurName && !isAlias;
      // An event that neither declares may be one that they have retired.
      return theirEvents.has(eventName) || !isAlias;
    },
  };
}

/** Whether two profiles look like the same code: they share a receiver, or an event if either has no receivers. */
function overlap(first: Profile, second: Profile): boolean {
  const hasReceivers = first.receivers.length > 0 && second.receivers.length > 0;
  const namesIn = (profile: Profile): readonly string[] =>
    hasReceivers ? profile.receivers.map(({ key }) => key) : profile.events;
  const names = new Set(namesIn(first));
  return namesIn(second).some((name) => names.has(name));
}

/** Applications that have receivers of their own but no profile, as on an earlier release, may keep events for ever. */
function unknownRetentions(
  { identity, registry }: Core,
  profiles: readonly StoredProfile[],
  announcements: readonly LastAnnouncement[],
): OtherRetention[] {
  return [...foreignReceivers(announcements, identity.app)]
    .filter(([key, app]) => !registry.receivers.has(key) && !profiles.some((profile) => profile.app === app))
    .map(([, app]) => ({ app, retentionMs: Infinity, appliesTo: (eventName) => !registry.events.has(eventName) }));
}

/** A receiver that is not listed here counts as blocking, unless all who have declared it let its keys continue. */
function blockingReceivers(
  { registry }: Core,
  declarations: readonly DeclarationRecord[],
  announcements: readonly LastAnnouncement[],
): string[] | null {
  if (registry.durableKeys.length === 0) return null;
  const declared = Map.groupBy(orderedReceiversIn(declarations), ({ key }) => key);
  const keys = new Set([...registry.durableKeys, ...declared.keys(), ...announcements.map((one) => one.receiverKey)]);
  return [...keys].filter((key) => {
    if (registry.durableKeys.includes(key)) return registry.receivers.get(key)!.policy.onDead === "block";
    return declared.get(key)?.some(({ onDead }) => onDead === "block") ?? true;
  });
}
