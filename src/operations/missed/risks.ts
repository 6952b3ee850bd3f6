/** Says what harm the backfill of a gap could do, going by the recorded deliveries and declarations. */
import type { Registry } from "../../declaration/registry.ts";
import { INTAKE_KEY } from "../../storage/intake.ts";
import type { Recipient } from "../../storage/missed_events.ts";
import { timeOfId } from "../../util/uuid.ts";
import type { Doubt, Listing, UntracedReceiver } from "./listings.ts";
import type { Gap } from "./search.ts";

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

const MAY_BE_SAME_WORK = "if its work is the same, a backfill repeats it";

/** Returns a sentence for each risk, without its full stop. If there is none, no record shows a repeat. */
export function risksOf({ listing, above, recipients }: Gap, registry: Registry): string[] {
  const startMs = timeOfId(above).getTime();
  const traced = recipients?.map((recipient) => riskOfRecipient(recipient, listing, registry)) ??
    ["Another receiver may have got these events; their deliveries could not be read"];
  const untraced = listing.untraced
    .filter(({ key, untilMs }) => untilMs > startMs && !recipients?.some((recipient) => recipient.key === key))
    .map((receiver) => riskOfUntraced(receiver, listing, registry));
  const ofOthers = new Set([...traced, ...untraced].filter((risk) => risk !== undefined));
  return [...[...ofOthers].sort(), ...listing.doubts.map((doubt) => RISKS_OF_DOUBTS[doubt])];
}

function riskOfRecipient({ key, hasTargets }: Recipient, listing: Listing, registry: Registry): string | undefined {
  if (key === INTAKE_KEY) return undefined;
  const change = retirementOf(key, listing, registry, hasTargets && !listing.hasTargets);
  return change && `"${key}" has deliveries for some or all of these events, and ${change}: ${MAY_BE_SAME_WORK}`;
}

function riskOfUntraced({ key, mode }: UntracedReceiver, listing: Listing, registry: Registry): string | undefined {
  const listed = `A firing process listed "${key}" ${HOW_IT_WAS_LISTED[mode]}`;
  if (key === listing.receiverKey) return `${listed}, and a backfill repeats what it did then`;
  const change = retirementOf(key, listing, registry, false);
  return change && `${listed}, and that key ${change}: ${MAY_BE_SAME_WORK}`;
}

/**
 * Says why the listing's receiver may have replaced another. Returns undefined if this process seems to give the event
 * to both, so that they do different work.
 *
 * @param isUnrelatedFanOut whether the other had targets before, and the listing's receiver has none. That is seldom a
 * rename, and no record shows whether its targets are now `() => []`, so the report only asks about it.
 */
function retirementOf(
  key: string,
  { eventName }: Listing,
  registry: Registry,
  isUnrelatedFanOut: boolean,
): string | undefined {
  const receiver = registry.receiversOf(eventName).find((one) => one.key === key);
  if (receiver === undefined) return "is not listed for this event here";
  if (receiver.policy.targets === undefined || isUnrelatedFanOut) return undefined;
  return "may now be retired with targets: () => []";
}
