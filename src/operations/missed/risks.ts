/** Says what harm the backfill of a gap could do, going by the recorded deliveries and declarations. */
import type { Registry } from "../../declaration/registry.ts";
import { INTAKE_KEY } from "../../storage/intake.ts";
import type { Recipient } from "../../storage/missed_events.ts";
import { timeOfId } from "../../util/uuid.ts";
import type { Listing, UntracedReceiver } from "./listings.ts";
import type { Gap } from "./search.ts";

const HOW_IT_RAN: Record<UntracedReceiver["mode"], string> = {
  "inline": "inline",
  "on-commit": "on commit",
  "deletes successes": "with keepSettled: false",
};

const MAY_BE_SAME_WORK = "if it did the same work, a backfill repeats it";

/** Returns a sentence for each risk, without its full stop. If there is none, no record shows a repeat. */
export function risksOf({ listing, above, recipients }: Gap, registry: Registry): string[] {
  const startMs = timeOfId(above).getTime();
  const traced = recipients?.map((recipient) => riskOfRecipient(recipient, listing, registry)) ??
    ["Another receiver may have got these events; their deliveries could not be read"];
  const untraced = listing.untraced
    .filter(({ key, untilMs }) => untilMs > startMs && !recipients?.some((recipient) => recipient.key === key))
    .map((receiver) => riskOfUntraced(receiver, listing, registry));
  const ofOthers = new Set([...traced, ...untraced].filter((risk) => risk !== undefined));
  return [...[...ofOthers].sort(), ...risksOfListing(listing)];
}

function riskOfRecipient({ key, hasTargets }: Recipient, listing: Listing, registry: Registry): string | undefined {
  if (key === INTAKE_KEY) return undefined;
  if (key === listing.receiverKey) {
    return `It got other events in this range ${hasTargets ? "with" : "without"} targets, and a backfill repeats those`;
  }
  // Two receivers with targets look the same whether one replaces the other or not.
  const change = retirementOf(key, listing, registry, hasTargets && !listing.hasTargets);
  return change && `"${key}" got these events, and ${change}: ${MAY_BE_SAME_WORK}`;
}

function riskOfUntraced({ key, mode }: UntracedReceiver, listing: Listing, registry: Registry): string | undefined {
  if (key === listing.receiverKey) return `A firing process ran it ${HOW_IT_RAN[mode]}, and a backfill repeats that`;
  const change = retirementOf(key, listing, registry, false);
  return change && `A firing process ran "${key}" ${HOW_IT_RAN[mode]}, which ${change}: ${MAY_BE_SAME_WORK}`;
}

/**
 * Says why the listing's receiver may have replaced another. Returns undefined if this process gives the event to both,
 * so that they do different work.
 *
 * @param hadTargets whether the other's `targets` are known not to be the `() => []` that retires a key
 */
function retirementOf(
  key: string,
  { eventName }: Listing,
  registry: Registry,
  hadTargets: boolean,
): string | undefined {
  const receiver = registry.receiversOf(eventName).find((one) => one.key === key);
  if (receiver === undefined) return "is not listed for this event here";
  return receiver.policy.targets === undefined || hadTargets ? undefined : "has targets here, as a retired key does";
}

function risksOfListing({ doubt, hasTargets }: Listing): string[] {
  return [
    doubt === "deleted successes" && "With keepSettled: false, a backfill repeats any that were delivered",
    doubt === "another application" && "Another application fires this event too, and a backfill includes its events",
    hasTargets && "The events may have had no targets, and a backfill sends every event in its range to the targets " +
      "that it has now, even those that subscribed later",
  ].filter((risk) => risk !== false);
}
