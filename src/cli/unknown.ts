// Reports ids, receivers and event names on the command line that do not exist, so that a typo is noticed.

import { coreOf } from "../core.ts";
import { type KnownNames, knownNames, unknownIds } from "../operations/inspect/lookups.ts";
import { takeUncheckedReceivers } from "../operations/shared/unknown_names.ts";
import type { DeliveryMatch } from "../storage/sql/fragments.ts";
import { exitCodes, UsageError } from "./exit_codes.ts";
import { didYouMean, printNotice } from "./output.ts";
import type { App } from "./open_app.ts";
import { ROUTER_KEY } from "../storage/contract/routing.ts";

const MAX_LISTED_IDS = 5;

/**
 * Warns about ids that do not exist.
 *
 * @returns their count, and the exit code to use after processing the other ids
 */
export async function warnUnknownIds(
  { outbox }: App,
  { eventIds = [], deliveryIds = [] }: Pick<DeliveryMatch, "eventIds" | "deliveryIds">,
): Promise<{ unknown: number; code: number }> {
  const { events, deliveries } = await unknownIds(outbox, { eventIds, deliveryIds });
  report(events, "event");
  report(deliveries, "delivery");
  const unknown = events.length + deliveries.length;
  return { unknown, code: unknown > 0 ? exitCodes.negative : exitCodes.ok };
}

function report(unknown: readonly string[], what: string): void {
  if (unknown.length === 0) return;
  const more = unknown.length > MAX_LISTED_IDS ? ` and ${unknown.length - MAX_LISTED_IDS} more` : "";
  printNotice(`owed: no ${what} found with id ${unknown.slice(0, MAX_LISTED_IDS).join(", ")}${more}`);
}

/**
 * Requires registered receivers. Without an application, accepts any receiver that the database knows.
 *
 * @throws {UsageError} naming the key and the closest match
 */
export async function requireKnown(app: App, receivers: readonly string[], what: string): Promise<void> {
  if (receivers.length === 0) return;
  const { durableKeys } = coreOf(app.outbox, what).registry;
  const allowed = app.kind === "tables" ? (await namesIn(app)).receivers : durableKeys;
  const unknown = receivers.find((key) => !allowed.includes(key) && key !== ROUTER_KEY);
  if (unknown === undefined) return;
  const lacks = app.kind === "tables"
    ? "no process has registered that key, and nothing is owed to it"
    : "the outbox lists no durable receiver of that key";
  throw new UsageError(`Cannot ${what} receiver "${unknown}"${didYouMean(unknown, allowed)}: ${lacks}`);
}

/**
 * Requires a receiver that is registered as ordered.
 *
 * @throws {UsageError} naming the key
 */
export async function requireOrdered(app: App, receiver: string, what: string): Promise<void> {
  await requireKnown(app, [receiver], what);
  if (coreOf(app.outbox, what).registry.orderedKeys.includes(receiver)) return;
  throw new UsageError(`Cannot ${what} receiver "${receiver}": it is not ordered, so its keys are never blocked`);
}

/**
 * Warns about unknown receivers, with the closest match. Call it before the operation, which would log its own warning.
 */
export async function warnUnknownReceivers(app: App, receivers: readonly string[] | undefined): Promise<void> {
  const unlisted = takeUncheckedReceivers(coreOf(app.outbox, "look up receivers"), receivers);
  if (unlisted.length === 0) return;
  const known = await namesIn(app);
  for (const key of unlisted) hint("receiver", key, known.receivers);
}

/** Warns about an unknown event, since a typo would otherwise just produce an empty result. */
export async function warnUnknownEvent(app: App, event: string | undefined): Promise<void> {
  if (event !== undefined) hint("event", event, (await namesIn(app)).events);
}

function hint(what: string, name: string, known: readonly string[]): void {
  if (known.includes(name)) return;
  printNotice(`owed: unknown ${what} "${name}"${didYouMean(name, known)}`);
}

function namesIn({ outbox, kind }: App): Promise<KnownNames> {
  // Without an application, the registry holds only placeholders for the keys on the command line.
  return knownNames(outbox, { includeRegistered: kind !== "tables" });
}
