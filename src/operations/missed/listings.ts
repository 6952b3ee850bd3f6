/**
 * Works out from the stored declarations which events each receiver should have. A listing is a receiver and one of its
 * events, with the time at which the first of the application's processes began to list that pair.
 */
import type { AppSetup, OutboxSetup } from "../../core.ts";
import {
  type Declaration,
  type DeclarationRecord,
  listingRecords,
  type Profile,
} from "../../storage/contract/applications.ts";
import type { ExpectedEvents } from "./queries.ts";
import { ALL_EVENTS } from "../../storage/sql/fragments.ts";
import { lowestIdAt } from "../../util/uuid.ts";
import {
  DECLARE_EVERY_MS,
  DELETES_SUCCESSES,
  listingsOf,
  overlaps,
  profileOf,
  ROUTE,
  type StoredListing,
  type StoredRoute,
} from "../../announcing/declarations.ts";
import { applicationQueries } from "../../storage/sql/queries/applications.ts";
import type { Registry } from "../../declaration/registry.ts";

const DAY_MS = 86_400_000;
/**
 * How long a replaced process stays suspected after its last declaration, where a needless backfill does harm. Its
 * replacement's route cannot tell, because each process that starts moves that route's time.
 */
const REPLACED_WITHIN_MS = 60_000;
/** How long a missed event is reported. */
export const REPORTED_FOR_MS = 7 * DAY_MS;
/** The kind of the row that says up to which event id a doubtful gap was backfilled. It has its listing's name. */
export const BACKFILLED = "backfilled";

/** Why an event that has no delivery need not have been missed. */
export type Doubt = "no targets" | "deleted successes" | "another application";

/** A listing, and which of its events to search. */
export interface Listing extends ExpectedEvents {
  /** The name of its row. */
  readonly name: string;
  readonly hasTargets: boolean;
  readonly doubts: readonly Doubt[];
  /** The first of them, which decides how the events are searched. */
  readonly doubt: Doubt | undefined;
  /** Events up to this id are no longer reported. */
  readonly above: string;
  /** Events from this id on are not suspected. */
  readonly below: string;
}

interface DatedProfile extends Profile {
  readonly app: string;
  readonly seenAtMs: number;
}

/** A route, and when a process last declared it. */
interface DatedRoute extends StoredRoute {
  readonly seenAtMs: number;
}

/** This application's listings, including those of its other workers. */
export function listingsIn(records: readonly DeclarationRecord[], core: AppSetup, nowMs: number): Listing[] {
  const { app } = core.identity;
  const ownProfile = profileOf(core);
  const recent = records.filter((record) => seenAtMs(record) + DECLARE_EVERY_MS > nowMs - REPORTED_FOR_MS);
  const deleting = new Set(recent.filter(({ kind }) => kind === DELETES_SUCCESSES).map(({ name }) => name));
  const backfills = recent.filter((record) => record.app === app && record.kind === BACKFILLED);
  // A web process and its worker may have different names, but then they have a receiver in common, or it has none.
  const isOurs = (profile: DatedProfile): boolean =>
    profile.app === app || profile.receivers.length === 0 || overlaps(profile, ownProfile);
  const firing = profilesOfKind(recent, "fires");
  const ours = firing.filter(isOurs);
  // One with its own name and its own workers may be another application all the same.
  const hasOwnWorkers = (name: string): boolean =>
    name !== app && recent.some((record) => record.app === name && record.kind === "delivers");
  const theirs = firing.filter((profile) => !isOurs(profile) || hasOwnWorkers(profile.app));
  const routes = recent.filter((record) => record.kind === ROUTE && ours.some((one) => one.app === record.app))
    .map((record): DatedRoute => ({ ...JSON.parse(record.definition), seenAtMs: seenAtMs(record) }));

  function doubtsOf({ receiverKey, eventName, hasTargets }: StoredListing): Doubt[] {
    const doubts: Doubt[] = [];
    if (deleting.has(receiverKey) || !core.settings.keepSettled) doubts.push("deleted successes");
    if (theirs.some(({ events }) => events.includes(eventName))) doubts.push("another application");
    if (hasTargets) doubts.push("no targets");
    return doubts;
  }

  return storedListings(records, app).filter(({ stored }) => !stored.hasEnded).map(({ record, stored }) => {
    const doubts = doubtsOf(stored);
    const [doubt] = doubts;
    const backfill = doubt && backfills.find(({ name }) => name === record.name);
    const unrepaired = backfill ? routes.filter((route) => route.seenAtMs > seenAtMs(backfill)) : routes;
    const suspectedUntilMs = doubt &&
      Math.max(lackedUntilMs(stored, ours), replacedUntilMs(stored, seenAtMs(record), doubt, unrepaired));
    return {
      name: record.name,
      receiverKey: stored.receiverKey,
      eventName: stored.eventName,
      listedAt: record.lastSeen,
      hasTargets: stored.hasTargets,
      doubts,
      doubt,
      above: backfill ? JSON.parse(backfill.definition).upTo : ALL_EVENTS.above,
      below: suspectedUntilMs === undefined ? ALL_EVENTS.below : lowestIdAt(suspectedUntilMs),
    };
  });
}

/**
 * Until when a process may have fired the event without the receiver, going by the latest profile of each name; 0 if
 * they all list it. A process that had fired any later would have declared again.
 */
function lackedUntilMs(listing: StoredListing, firing: readonly DatedProfile[]): number {
  const oldestFirst = firing.filter(({ events }) => events.includes(listing.eventName))
    .sort((a, b) => a.seenAtMs - b.seenAtMs);
  const latest = new Map(oldestFirst.map((profile) => [profile.app, profile]));
  const lacking = [...latest.values()].filter((profile) => !profile.isPlainProducer && !lists(profile, listing));
  return Math.max(0, ...lacking.map(({ seenAtMs }) => seenAtMs + DECLARE_EVERY_MS));
}

/**
 * Like `lackedUntilMs`, for a process whose profile another has replaced. Nothing records when it stopped, so it may
 * have fired until its next declaration was due.
 */
function replacedUntilMs(listing: StoredListing, listedAtMs: number, doubt: Doubt, all: readonly DatedRoute[]): number {
  const routes = all.filter(({ eventName }) => eventName === listing.eventName);
  const lacking = routes.filter(({ receiverKeys }) => !receiverKeys.includes(listing.receiverKey));
  if (lacking.length === 0) return 0;
  const lackedAtMs = Math.max(...lacking.map(({ seenAtMs }) => seenAtMs));
  if (doubt === "no targets") return lackedAtMs + DECLARE_EVERY_MS;
  // Here a needless backfill does harm. So the process must have fired since the listing, and counts only briefly.
  if (lackedAtMs <= listedAtMs) return 0;
  const later = routes.map(({ seenAtMs }) => seenAtMs).filter((ms) => ms > lackedAtMs);
  return Math.min(lackedAtMs + REPLACED_WITHIN_MS, ...later);
}

/**
 * The rows that end the listings that this application has removed, so that a receiver which returns starts afresh.
 * They also restart any of this process's own listings that another has ended.
 */
export async function listingChanges(
  records: readonly DeclarationRecord[],
  core: OutboxSetup,
  nowMs: number,
): Promise<Declaration[]> {
  const { registry, settings, storage, identity: { app } } = core;
  const own = new Map(listingsOf(core).map((row) => [row.name, row]));
  const all = storedListings(records, app);
  const restarted = all.filter(({ stored }) => stored.hasEnded).flatMap(({ record }) => own.get(record.name) ?? []);
  const unlisted = all.filter(({ record, stored }) =>
    !stored.hasEnded && !own.has(record.name) && registry.events.has(stored.eventName)
  );
  if (unlisted.length === 0) return restarted;

  const announced = (await storage.queries(applicationQueries).lastAnnouncements("background"))
    .filter((announcement) => nowMs - seenAtMs(announcement) < settings.orphanAfterMs);
  const profiles = [...profilesOfKind(records, "fires"), ...profilesOfKind(records, "delivers")]
    .filter(({ seenAtMs }) => nowMs - seenAtMs < 2 * DECLARE_EVERY_MS);
  const removed = unlisted.filter(({ record, stored }) => {
    const { receiverKey } = stored;
    if (!registry.durableKeys.includes(receiverKey)) return !announced.some((one) => one.receiverKey === receiverKey);
    // The receiver is listed here without this event. If the listing is new, this may be the release being replaced.
    return nowMs - seenAtMs(record) > DAY_MS && !profiles.some((profile) => lists(profile, stored));
  });
  const ended = removed.map(({ record: { kind, name }, stored }) => {
    return { kind, name, definition: JSON.stringify({ ...stored, hasEnded: true }) };
  });
  return [...restarted, ...ended];
}

function storedListings(
  records: readonly DeclarationRecord[],
  app: string,
): { record: DeclarationRecord; stored: StoredListing }[] {
  return listingRecords(records).filter((record) => record.app === app)
    .map((record) => ({ record, stored: JSON.parse(record.definition) }));
}

function profilesOfKind(records: readonly DeclarationRecord[], kind: "fires" | "delivers"): DatedProfile[] {
  return records.filter((record) => record.kind === kind)
    .map((record) => ({ ...JSON.parse(record.definition), app: record.app, seenAtMs: seenAtMs(record) }));
}

/**
 * Whether this process lists the receiver as the listing describes it. One that differs in `targets` is another release,
 * such as one that has retired the key, and cannot judge a backfill.
 */
export function isListedHere({ receiverKey, eventName, hasTargets }: Listing, registry: Registry): boolean {
  const policy = registry.receiversOf(eventName).find(({ key }) => key === receiverKey)?.policy;
  return policy?.mode === "durable" && (policy.targets !== undefined) === hasTargets;
}

/** Whether a profile has this receiver for this event. */
function lists({ receivers }: Profile, pair: Pick<Listing, "receiverKey" | "eventName">): boolean {
  return receivers.some(({ key, events }) => key === pair.receiverKey && events.includes(pair.eventName));
}

function seenAtMs({ lastSeen }: Pick<DeclarationRecord, "lastSeen">): number {
  return Number(lastSeen / 1000n);
}
