import type { DeliveryAction } from "../../operations/inspect/applicable_actions.ts";

/** The labels of the buttons that act on deliveries, by the page that previews each action. */
export const DELIVERY_ACTION_LABELS: Readonly<Record<DeliveryAction, string>> = {
  retry: "Retry now",
  requeue: "Requeue",
  restore: "Restore",
  replayDeliveries: "Replay",
  cancel: "Cancel",
  dismiss: "Dismiss",
};
