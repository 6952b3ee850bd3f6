/** Says what harm the backfill of a gap could do, going by the recorded deliveries and declarations. */
import type { Registry } from "../../declaration/registry.ts";
import { INTAKE_KEY } from "../../storage/contract/intake.ts";
import type { Recipient } from "../../storage/contract/missed_events.ts";
import { timeOfId } from "../../util/uuid.ts";
import { DECLARE_EVERY_MS, type RouteVariant } from "../shared/declarations.ts";
import type { DatedRoute, Doubt, Listing } from "./listings.ts";
import type { Gap } from "./search.ts";

/** A receiver whose deliveries may not show how it ran, so that only a firing process's route does. */
interface UntracedReceiver {
  readonly key: string;
  readonly mode: RouteVariant["mode"] | "deletes successes";
}

const HOW_IT_WAS_LISTED: Record<UntracedReceiver["mode"], string> = {
  "inline": "as inline",
  "on-commit": "as on-commit",
  "targets": "with targets",
  "deletes successes": "without keeping its successes",
};

const RISKS_OF_DOUBTS: Record<Doubt, string> = {
  "deleted successes": "With keepSettled: false, a backfill repeats any that were delivered",
  "another application": "Another application fires this event too, and a backfill includes its events",
  "no targets": "The events may have had no targets, and a backfill sends every event in its range to the targets " +
    "that it has now, even those that subscribed later",
};

const UNREAD = "Another receiver may have got these events; their deliveries could not be read";
/** Release 0.7.0 does not record which receivers have targets. */
const UNEXPLAINED = "No firing process on record for that time lacks it. One on 0.7.0 may have listed it with " +
  "targets, and a backfill repeats the events that had targets";
const MAY_BE_SAME_WORK = "if its work is the same, a backfill repeats it";

/** Returns a sentence for each risk, without its full stop. If there is none, no record shows a repeat. */
export function risksOf({ listing, above, recipients }: Gap, registry: Registry): string[] {
  // A firing process declares its routes every hour, so an older route belongs to none that fired during the gap.
  const routes = listing.routes.filter(({ seenAtMs }) => seenAtMs + DECLARE_EVERY_MS > timeOfId(above).getTime());
  const traced = recipients?.filter(({ key }) => key !== INTAKE_KEY) ?? [];
  const untraced = routes.flatMap((route) => untracedIn(route, listing))
    .filter(({ key }) => !traced.some((recipient) => recipient.key === key));
  const isListedFanOut = ({ key, hasTargets }: Recipient): boolean =>
    hasTargets && registry.receiversOf(listing.eventName).some((receiver) => receiver.key === key);
  const ofRecipients = (some: Recipient[]): string[] => some.flatMap((one) => riskOfRecipient(one, listing, registry));

  const risks = [
    ...recipients === undefined ? [UNREAD] : [],
    ...ofRecipients(traced.filter((recipient) => !isListedFanOut(recipient))).sort(),
    ...untraced.flatMap((receiver) => riskOfUntraced(receiver, listing, registry)).sort(),
  ];
  if (risks.length === 0 && listing.doubts.length === 0) {
    const isUnexplained = routes.length > 0 &&
      routes.every((route) => route.receiverKeys.includes(listing.receiverKey));
    if (!isUnexplained) return [];
    risks.push(UNEXPLAINED);
  }
  // No record shows whether a fan-out's targets are now `() => []`. Most are not, so one alone causes no preview, and
  // the report asks about it instead.
  risks.push(...ofRecipients(traced.filter(isListedFanOut)).sort());
  return [...new Set(risks), ...listing.doubts.map((doubt) => RISKS_OF_DOUBTS[doubt])];
}

/** The receivers in a route that may have done a listing's work without leaving a delivery that shows it. */
function untracedIn({ receiverKeys, variants = [] }: DatedRoute, listing: Listing): UntracedReceiver[] {
  if (receiverKeys.includes(listing.receiverKey)) {
    // The only variant of a durable receiver is "targets".
    return listing.hasTargets ? [] : variants.filter(({ key }) => key === listing.receiverKey);
  }
  const deleted = receiverKeys.filter((key) => listing.deleting.has(key));
  return [
    ...variants.filter(({ mode }) => mode !== "targets"),
    ...deleted.map((key): UntracedReceiver => ({ key, mode: "deletes successes" })),
  ];
}

function riskOfRecipient({ key }: Recipient, listing: Listing, registry: Registry): string[] {
  const change = retirementOf(key, listing, registry);
  return change ? [`"${key}" has deliveries for some or all of these events, and ${change}: ${MAY_BE_SAME_WORK}`] : [];
}

function riskOfUntraced({ key, mode }: UntracedReceiver, listing: Listing, registry: Registry): string[] {
  const listed = `A firing process listed "${key}" ${HOW_IT_WAS_LISTED[mode]}`;
  if (key === listing.receiverKey) return [`${listed}, and a backfill repeats what it did then`];
  const change = retirementOf(key, listing, registry);
  return change ? [`${listed}, and that key ${change}: ${MAY_BE_SAME_WORK}`] : [];
}

/**
 * Says why the listing's receiver may have replaced another. Returns undefined if this process gives every such event
 * to both, so that they do different work.
 */
function retirementOf(key: string, { eventName }: Listing, registry: Registry): string | undefined {
  const receiver = registry.receiversOf(eventName).find((one) => one.key === key);
  if (receiver === undefined) return "is not listed for this event here";
  return receiver.policy.targets === undefined ? undefined : "may now be retired with targets: () => []";
}
