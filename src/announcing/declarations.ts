/**
 * The format of the table `declarations`, in which each process records what others must know before they delete its
 * events. Later releases read these rows, so a kind may gain fields but must keep those that it has.
 */
import { createHash } from "node:crypto";
import { type AppSetup, DEFAULT_APP, type Role } from "../core.ts";
import { publishedTopic } from "../declaration/event.ts";
import { listensTo } from "../declaration/receiver.ts";
import type { OnDead } from "../declaration/receiver_options.ts";
import {
  type Declaration,
  type DeclarationRecord,
  EVENT_KIND_PREFIX,
  isProfile,
  type LastAnnouncement,
  LISTING,
  type Profile,
} from "../storage/contract/applications.ts";
import type { Instant } from "../util/instant.ts";
import { storesTestData } from "../util/test_mode.ts";

/** A profile, as some process last recorded it. */
export interface StoredProfile extends Profile {
  readonly app: string;
  readonly role: Role;
  readonly lastSeen: Instant;
  /** Its events, and those of the profiles that it replaced: other workers' and earlier releases'. */
  readonly allEvents: readonly string[];
}

/** The definition of a `LISTING` row. Any change to its text, even a new field, starts the listing again. */
export interface StoredListing {
  readonly receiverKey: string;
  readonly eventName: string;
  readonly hasTargets: boolean;
  readonly hasEnded?: true;
}

/** The definition of a `ROUTE` row: an event, and the receivers that a firing process lists for it. */
export interface StoredRoute {
  readonly eventName: string;
  /** The durable receivers. */
  readonly receiverKeys: readonly string[];
  /**
   * The receivers that do not simply get one delivery for each event, and why. Omitted if there are none. During a
   * rolling upgrade, a relay of 0.9.0 needs them to see that the backfill that it prints would repeat work.
   */
  readonly variants?: readonly RouteVariant[] | undefined;
}

/** A receiver that runs without a delivery, or whose `targets` decide its deliveries. */
interface RouteVariant {
  readonly key: string;
  readonly mode: "inline" | "on-commit" | "targets";
}

/** An event with private fields, and the topics that it is published under. */
export interface PrivateEvent {
  readonly name: string;
  readonly topics: readonly string[];
  /** Its private paths. */
  readonly paths: readonly string[];
  /** Set if a consumer's `decode` builds the payload, so that the paths say nothing about the stored body. */
  readonly hasDecoder?: true | undefined;
}

/**
 * Declarations do not expire. They are repeated in case a process of the previous release has written its own since.
 */
export const DECLARE_EVERY_MS = 3_600_000;
/** The kind of the row of a receiver that some process runs with `keepSettled: false`. */
export const DELETES_SUCCESSES = "deletes successes";
/**
 * Each different route has its own row of this kind, so a new release does not hide what the old one still fires. It is
 * rewritten even if unchanged, because the search for missed events compares its exact time with a listing's.
 */
export const ROUTE = "route";
/** The kind of the row by which a consumer outside a test keeps `resetOutbox` from emptying its tables. */
export const CONSUMES = "consumes";
/** Begins the name of a test's profile. */
export const TEST_PREFIX = "(test)";
/** The kind of an ordered receiver's row. It outlives the receiver, as its dead deliveries do. */
const ORDERED = "ordered";
/** The kind of the row of an event with private fields. It tells processes without that event to mask its keys. */
const PRIVATE = "private";
/** Long enough for a daily job. */
const RECENT_MICROS = 25n * 3_600_000_000n;

/**
 * The kind of the rows that name a profile's events. An application's workers replace each other's profile, so that
 * the latest retention applies, but these rows add up. MySQL limits a kind to 32 characters.
 */
function eventKindOf(role: Role, profileName: string): string {
  return `${EVENT_KIND_PREFIX}${role} ${profileName.slice(0, 16)}`.trimEnd();
}

/** This process's own profile. Its lists are sorted, so that equal profiles are equal values. */
export function profileOf({ registry, settings }: AppSetup): Profile {
  const { isRetentionSet } = settings;
  const events = [...registry.events.keys()].sort();
  return {
    retentionMs: settings.retentionMs,
    isRetentionSet,
    keepsEvents: !settings.prune && !isRetentionSet,
    ...registry.isPlainProducer && { isPlainProducer: true },
    events,
    receivers: registry.durableKeys.toSorted().map((key) => ({
      key,
      events: events.filter((name) => listensTo(registry.receivers.get(key)!, registry.events.get(name)!)),
    })),
  };
}

/** Whether one of these profiles does all that the others do, as a web process does beside its workers. */
export function arePartsOfOne(profiles: readonly Profile[]): boolean {
  const subscriptions = profiles.map(subscriptionsOf);
  const all = new Set(subscriptions.flat());
  return subscriptions.some((own) => own.length === all.size);
}

/** Whether two profiles have a receiver for an event in common, as two releases of an application do. */
export function overlaps(first: Profile, second: Profile): boolean {
  const subscriptions = new Set(subscriptionsOf(first));
  return subscriptionsOf(second).some((subscription) => subscriptions.has(subscription));
}

/** Each pair of a receiver and its event, as text. For a profile without such pairs, each event alone. */
function subscriptionsOf({ events, receivers }: Profile): readonly string[] {
  const pairs = receivers.flatMap(({ key, events }) => events.map((event) => JSON.stringify([key, event])));
  return pairs.length > 0 ? pairs : events;
}

/** The name of the rows that describe this process, among those of its `app`. */
export function profileNameOf(declarant: AppSetup): string {
  // A test must not overwrite the record that an application uses the tables, which `resetOutbox` looks for.
  const prefix = storesTestData() ? TEST_PREFIX : "";
  if (declarant.identity.app !== DEFAULT_APP) return prefix;
  // Applications without a name must not overwrite each other's profile. Most releases of one keep this part of it.
  const [firstSubscription = ""] = subscriptionsOf(profileOf(declarant));
  return prefix + createHash("sha256").update(firstSubscription).digest("hex");
}

/** Whether a test wrote this profile or other record of a process. */
export function isOfTest({ name }: Declaration): boolean {
  return name.startsWith(TEST_PREFIX);
}

/** The rows that a process writes when it acts in a role. */
export function declarationsOf(declarant: AppSetup, role: Role): Declaration[] {
  const { registry, settings } = declarant;
  const profile = profileOf(declarant);
  if (subscriptionsOf(profile).length === 0) return [];
  const name = profileNameOf(declarant);
  const runHere = registry.durableKeys.filter((key) =>
    role === "delivers" || registry.receivers.get(key)!.policy.eager
  );
  return [
    { kind: role, name, definition: JSON.stringify(storesTestData() ? profile : { ...profile, isOutsideTest: true }) },
    ...profile.events.map((event) => ({ kind: eventKindOf(role, name), name: event, definition: "{}" })),
    ...registry.orderedKeys.map((key) => ({
      kind: ORDERED,
      name: key,
      definition: JSON.stringify({ onDead: registry.receivers.get(key)!.policy.onDead }),
    })),
    ...privateEventsOf(declarant),
    ...listingsOf(declarant),
    ...role === "fires" ? routesOf(declarant) : [],
    ...settings.keepSettled ? [] : runHere.map(deletesSuccessesOf),
  ];
}

function privateEventsOf({ registry }: AppSetup): Declaration[] {
  return [...registry.events.values()].filter((event) => event.private.length > 0).map((event) => {
    const ofPublishers = registry.receiversOf(event.name).map(({ policy }) => policy.publishes?.topic);
    const topics = [publishedTopic(event), ...ofPublishers.filter((topic) => typeof topic === "string")];
    return privateDeclarationOf({ name: event.name, topics, paths: event.private });
  });
}

/** The row that tells other processes to mask an event's keys. */
export function privateDeclarationOf({ name, topics, paths, hasDecoder }: PrivateEvent): Declaration {
  // Processes that know different topics must not replace each other's row.
  const event: PrivateEvent = { name, topics: [...new Set(topics)].sort(), paths: paths.toSorted(), hasDecoder };
  const definition = JSON.stringify(event);
  return { kind: PRIVATE, name: createHash("sha256").update(definition).digest("hex"), definition };
}

/** The events that any process has declared with private fields. */
export function privateEventsIn(records: readonly DeclarationRecord[]): (PrivateEvent & { readonly app: string })[] {
  return records.filter(({ kind }) => kind === PRIVATE).map(({ app, definition }) => ({
    ...JSON.parse(definition),
    app,
  }));
}

/** Whether any process has recorded that it declares this event. */
export function isRecorded(eventName: string, records: readonly DeclarationRecord[]): boolean {
  return records.some(({ kind, name }) => name === eventName && kind.startsWith(EVENT_KIND_PREFIX));
}

function routesOf({ registry }: AppSetup): Declaration[] {
  // The relay that routes the events declares the routes.
  if (registry.isPlainProducer) return [];
  return [...registry.events.keys()].map((eventName) => {
    const receivers = registry.receiversOf(eventName).toSorted((a, b) => a.key < b.key ? -1 : 1);
    const receiverKeys = receivers.filter(({ policy }) => policy.mode === "durable").map(({ key }) => key);
    const variants = receivers.flatMap(({ key, policy: { mode, targets } }): RouteVariant[] => {
      if (mode !== "durable") return [{ key, mode }];
      return targets === undefined ? [] : [{ key, mode: "targets" }];
    });
    const route: StoredRoute = { eventName, receiverKeys, variants: variants.length > 0 ? variants : undefined };
    const definition = JSON.stringify(route);
    return { kind: ROUTE, name: createHash("sha256").update(definition).digest("hex"), definition };
  });
}

/** The row which says that this receiver's successes may leave no delivery. */
export function deletesSuccessesOf(receiverKey: string): Declaration {
  return { kind: DELETES_SUCCESSES, name: receiverKey, definition: "{}" };
}

/** A row for each pair of a durable receiver and its event. The name is a hash, because MySQL limits its length. */
export function listingsOf(declarant: AppSetup): Declaration[] {
  return profileOf(declarant).receivers.flatMap(({ key: receiverKey, events }) => {
    const hasTargets = declarant.registry.receivers.get(receiverKey)!.policy.targets !== undefined;
    return events.map((eventName) => ({
      kind: LISTING,
      name: createHash("sha256").update(JSON.stringify([receiverKey, eventName])).digest("hex"),
      definition: JSON.stringify({ receiverKey, eventName, hasTargets } satisfies StoredListing),
    }));
  });
}

/**
 * The profiles among stored declarations. Omits an application whose announcements were deleted. One without receivers
 * announces nothing, and is always included.
 */
export function profilesIn(
  records: readonly DeclarationRecord[],
  announcements: readonly LastAnnouncement[],
): StoredProfile[] {
  const announcedApps = new Set(announcements.map(({ app }) => app));
  return records.filter(isProfile).flatMap(({ app, kind, name, lastSeen, definition }): StoredProfile[] => {
    const profile = JSON.parse(definition) as Profile;
    if (!announcedApps.has(app) && profile.receivers.length > 0) return [];
    const eventKind = eventKindOf(kind, name);
    const recorded = records.filter((row) => row.app === app && row.kind === eventKind).map((row) => row.name);
    // Release 0.6.0 writes only the profile.
    const allEvents = [...new Set([...profile.events, ...recorded])];
    return [{ ...profile, app, role: kind, lastSeen, allEvents }];
  });
}

/** Whether a process has recorded this profile lately, so that its name is still in use. */
export function isRecent({ lastSeen }: StoredProfile, now: Instant): boolean {
  return now - lastSeen < RECENT_MICROS;
}

/**
 * Tells an operator how to end the retention of an application that is gone.
 *
 * @param label stands for `app` in the text, such as a log message's placeholder
 */
export function howToForget(app: string, ownApp: string, label: string): string {
  const ifGone = app === DEFAULT_APP
    ? "If that was an earlier release of this one"
    : "If that name is no longer in use";
  // This application's own announcements keep its deliveries from being orphaned.
  const tables = app === ownApp ? "the table declarations" : "the tables declarations and receivers";
  return `${ifGone}, delete the rows of app ${label} from ${tables}`;
}

/** The ordered receivers among stored declarations, once for each application that has listed them. */
export function orderedReceiversIn(records: readonly DeclarationRecord[]): { key: string; onDead: OnDead }[] {
  return records.filter(({ kind }) => kind === ORDERED).map(({ name, definition }) => ({
    key: name,
    onDead: (JSON.parse(definition) as { onDead: OnDead }).onDead,
  }));
}
