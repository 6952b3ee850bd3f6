// Explains which of the selected deliveries a command leaves unchanged. The counts are read before the change, so
// they are approximate while relays run.
import { coreOf, type Outbox } from "../../core.ts";
import type { DeliveryMatch } from "../../storage/sql/fragments.ts";
import type { Status } from "../../storage/contract/states.ts";
import { batchesOf } from "./filters.ts";
import { unmask } from "./references.ts";
import { sharedQueries } from "./queries.ts";

/** Why something was skipped. `excluded` covers other filters, limits, locks and interrupts. */
export type SkipReason =
  | Exclude<Status, "claimed">
  | "running"
  | "notFound"
  | "undeclared"
  | "noReceiver"
  | "notWaiting"
  | "excluded";

/** Counts by reason. */
export type Skipped = Partial<Record<SkipReason, number>>;

const ELIGIBLE: Readonly<Record<"cancel" | "dismiss" | "requeue" | "retry" | "replay", readonly Status[]>> = {
  cancel: ["pending", "failed", "claimed", "dead", "orphaned"],
  dismiss: ["dead", "orphaned"],
  requeue: ["dead"],
  retry: ["pending", "failed"],
  replay: ["succeeded", "dead", "orphaned", "cancelled"],
};

/** Counts the matching deliveries whose status rules out the action. */
export async function ineligibleDeliveries(
  outbox: Outbox,
  action: keyof typeof ELIGIBLE,
  match: DeliveryMatch,
): Promise<Skipped> {
  const core = coreOf(outbox, "count deliveries");
  const { storage, clock } = core;
  const { key: eventKey, target } = await unmask(
    core,
    { key: match.eventKey, target: match.target },
    `${action} deliveries`,
  );
  const skipped: Skipped = {};
  const list = match.deliveryIds === undefined ? "eventIds" : "deliveryIds";
  for (const ids of match[list] === undefined ? [undefined] : batchesOf(match[list])) {
    const counts = await storage.queries(sharedQueries).countByStatus(
      { ...match, eventKey, target, [list]: ids },
      clock.now(),
    );
    for (const { status, count } of counts) {
      const reason = status === "claimed" ? "running" : status;
      if (!ELIGIBLE[action].includes(status)) skipped[reason] = (skipped[reason] ?? 0) + count;
    }
  }
  return skipped;
}

/** Adds the named deliveries that were neither changed nor skipped for a known reason. */
export function withRemainder(skipped: Skipped, deliveryIds: readonly string[] | undefined, changed: number): Skipped {
  const explained = Object.values(skipped).reduce((sum, count) => sum + count, changed);
  return { ...skipped, excluded: Math.max(0, new Set(deliveryIds).size - explained) };
}
