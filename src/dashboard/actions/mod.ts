import type { Action } from "./action.ts";
import { DELIVERY_ACTIONS } from "./deliveries.ts";
import { ERASE } from "./erasure.ts";
import { MESSAGE_ACTIONS } from "./messages.ts";
import { PAUSE_ACTIONS } from "./pauses.ts";

/** The changes that an operator can make, by page name. */
export const ACTIONS: Readonly<Record<string, Action>> = {
  ...DELIVERY_ACTIONS,
  ...PAUSE_ACTIONS,
  ...MESSAGE_ACTIONS,
  erase: ERASE,
};
