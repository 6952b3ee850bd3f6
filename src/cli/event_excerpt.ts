// Chooses the deliveries that `owed show` prints in full on a terminal. An event may have hundreds.
import type { ShownDelivery, ShownEvent } from "../operations/inspect/show.ts";
import type { Status } from "../storage/contract/states.ts";
import { owedCommand } from "../util/command_line.ts";
import { pluralize } from "./output.ts";

/** An event with at most this many deliveries is shown whole. */
const MAX_COMPLETE = 10;
/** How many deliveries of a larger event are shown, and how many caused events beside a requested delivery. */
const MAX_EXAMPLES = 3;

/** The statuses that need attention most come first. */
const URGENCY: readonly Status[] = [
  "dead",
  "orphaned",
  "failed",
  "claimed",
  "pending",
  "cancelled",
  "succeeded",
];

/** The part of an event for its timeline, and lines that summarise the rest. */
export interface Excerpt {
  readonly event: ShownEvent;
  readonly summary: readonly string[];
}

/** Keeps the requested delivery or, without one, those that need attention most. */
export function excerptOf(event: ShownEvent, deliveryId: string | undefined): Excerpt {
  const requested = event.deliveries.find(({ id }) => id === deliveryId);
  const deliveries = requested ? [requested] : examplesOf(event.deliveries);
  const summary = summaryOf(event.deliveries.filter((delivery) => !deliveries.includes(delivery)), event.id);
  if (!requested || event.caused.length <= MAX_EXAMPLES) return { event: { ...event, deliveries }, summary };
  const count = `${event.causedMore ? "more than " : ""}${event.caused.length}`;
  return {
    event: { ...event, deliveries, caused: [], causedMore: false },
    summary: [...summary, `The event caused ${count} events; see "${owedCommand("show", event.id)}".`],
  };
}

function examplesOf(deliveries: readonly ShownDelivery[]): readonly ShownDelivery[] {
  if (deliveries.length <= MAX_COMPLETE) return deliveries;
  return deliveries.toSorted((a, b) => URGENCY.indexOf(a.status) - URGENCY.indexOf(b.status)).slice(0, MAX_EXAMPLES);
}

function summaryOf(others: readonly ShownDelivery[], eventId: string): string[] {
  if (others.length === 0) return [];
  const byStatus = Map.groupBy(others, ({ status }) => status);
  const counts = URGENCY.filter((status) => byStatus.has(status))
    .map((status) => `${byStatus.get(status)!.length} ${status}`);
  return [
    `The event has ${pluralize(others.length, "other delivery", "other deliveries")}: ${counts.join(", ")}.`,
    `List all with "${owedCommand("deliveries", ["--event-id", eventId])}", or add --json.`,
  ];
}
