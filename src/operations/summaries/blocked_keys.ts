import type { Core } from "../../core.ts";
import { isSupported } from "../../storage/contract/backend.ts";
import { byId } from "../../storage/sql/claimed.ts";
import type { ReceiverSummary } from "./receivers.ts";

/** Each named key costs a query. */
const MAX_NAMED_KEYS = 3;

/** A key whose deliveries wait behind a dead one. */
export interface BlockedKey {
  readonly key: string;
  /** The earliest dead delivery that blocks it. Undefined if a storage wrapper hides the query. */
  readonly deadDeliveryId: string | undefined;
}

/** Finds the cause for the first few of a receiver's blocked keys. */
export async function causesOfBlockedKeys(
  { storage: { operations } }: Core,
  { receiverKey, blocked }: ReceiverSummary,
): Promise<BlockedKey[]> {
  const causes: BlockedKey[] = [];
  for (const key of blocked?.first.slice(0, MAX_NAMED_KEYS) ?? []) {
    const dead = isSupported(operations.blocking) ? await operations.blocking(receiverKey, key) : [];
    causes.push({ key, deadDeliveryId: dead.map(({ id }) => id).sort(byId)[0] });
  }
  return causes;
}
