// Decides which recovery actions to offer for a delivery. Each action's own preview still has the last word.
import type { ListedDelivery } from "./delivery_queries.ts";
import { ERASED_SUFFIX } from "../../storage/contract/erased.ts";
import type { Registry } from "../../declaration/registry.ts";

/** A change that an operator can make to a single delivery. */
export type DeliveryAction = "retry" | "requeue" | "restore" | "replayDeliveries" | "cancel" | "dismiss";

/**
 * The actions that suit a delivery's state.
 *
 * @param hasPayload false if its event was deleted or erased, so that it cannot run again
 */
export function applicableActions(
  registry: Registry,
  { receiverKey, status, availableAt }: Pick<ListedDelivery, "receiverKey" | "status" | "availableAt">,
  hasPayload: boolean,
  nowMs: number,
): DeliveryAction[] {
  // A replay needs the receiver's declaration. A retry or requeue does not, so it also serves another application.
  const canReplay = hasPayload && registry.durableKeys.includes(receiverKey);
  const isWaiting = status === "scheduled" || status === "pending" || status === "failed";
  const actions: DeliveryAction[] = [];
  if (hasPayload && isWaiting && availableAt.getTime() > nowMs) actions.push("retry");
  if (hasPayload && status === "dead") actions.push("requeue");
  const canRoute = hasPayload && receiverKey === registry.router?.key;
  if ((canReplay || canRoute) && status === "cancelled") actions.push("restore");
  if (canReplay && (status === "succeeded" || status === "orphaned")) actions.push("replayDeliveries");
  if (isWaiting || status === "claimed") actions.push("cancel");
  if (status === "dead" || status === "orphaned") actions.push("dismiss");
  return actions;
}

/** Whether a listed delivery's event is neither deleted nor erased. A list has only the event's name to go by. */
export function hasStoredPayload(registry: Registry, { eventName }: ListedDelivery): boolean {
  return eventName !== null && (!eventName.endsWith(ERASED_SUFFIX) || registry.events.has(eventName));
}
