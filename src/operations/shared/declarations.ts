/**
 * The format of the table `declarations`, in which each process records what others must know before they delete its
 * events. Later releases read these rows, so a kind may gain fields but must keep those that it has.
 */
import { type Core, DEFAULT_APP, type Role } from "../../core.ts";
import { eventsNamedBy } from "../../declaration/receiver.ts";
import type { OnDead } from "../../declaration/receiver_options.ts";
import type { Declaration, DeclarationRecord, LastAnnouncement } from "../../storage/applications.ts";
import type { Instant } from "../../util/instant.ts";

/** What a process declares about its application. */
export interface Profile {
  /** The `retention` setting. */
  readonly retentionMs: number;
  readonly events: readonly string[];
  /** The durable receivers, with the events that each names. */
  readonly receivers: readonly { readonly key: string; readonly events: readonly string[] }[];
}

/** A profile, as some process last recorded it. */
export interface StoredProfile extends Profile {
  readonly app: string;
  readonly role: Role;
  readonly lastSeen: Instant;
}

/** The parts of an outbox that its declarations are made from. */
export type Declarant = Pick<Core, "registry" | "settings" | "identity">;

/** The kind of an ordered receiver's row. It outlives the receiver, as its dead deliveries do. */
const ORDERED = "ordered";

/** This process's own profile. Its lists are sorted, so that equal profiles are equal values. */
export function profileOf({ registry, settings }: Declarant): Profile {
  return {
    retentionMs: settings.retentionMs,
    events: [...registry.events.keys()].sort(),
    receivers: registry.durableKeys.toSorted().map((key) => ({
      key,
      events: eventsNamedBy(registry.receivers.get(key)!).map(({ name }) => name).sort(),
    })),
  };
}

/** The rows that a process writes when it acts in a role. */
export function declarationsOf(declarant: Declarant, role: Role): Declaration[] {
  const { registry, identity } = declarant;
  const profile = profileOf(declarant);
  const firstName = profile.receivers[0]?.key ?? profile.events[0];
  if (firstName === undefined) return [];
  return [
    // Applications without a name of their own must not overwrite each other's profile.
    { kind: role, name: identity.app === DEFAULT_APP ? firstName : "", definition: JSON.stringify(profile) },
    ...registry.orderedKeys.map((key) => ({
      kind: ORDERED,
      name: key,
      definition: JSON.stringify({ onDead: registry.receivers.get(key)!.policy.onDead }),
    })),
  ];
}

/**
 * The profiles among stored declarations. Omits an application whose announcements were deleted, as by a test's helper
 * that empties the tables of an earlier release. One without receivers announces nothing, and is always included.
 */
export function profilesIn(
  records: readonly DeclarationRecord[],
  announcements: readonly LastAnnouncement[],
): StoredProfile[] {
  const announcedApps = new Set(announcements.map(({ app }) => app));
  return records.flatMap(({ app, kind, lastSeen, definition }): StoredProfile[] => {
    if (kind !== "fires" && kind !== "delivers") return [];
    const profile = JSON.parse(definition) as Profile;
    return announcedApps.has(app) || profile.receivers.length === 0 ? [{ ...profile, app, role: kind, lastSeen }] : [];
  });
}

/** The ordered receivers among stored declarations, once for each application that has listed them. */
export function orderedReceiversIn(records: readonly DeclarationRecord[]): { key: string; onDead: OnDead }[] {
  return records.filter(({ kind }) => kind === ORDERED).map(({ name, definition }) => ({
    key: name,
    onDead: (JSON.parse(definition) as { onDead: OnDead }).onDead,
  }));
}
