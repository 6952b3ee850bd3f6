/** The formats of ids and keys. */
import { createHash } from "node:crypto";

/** The largest row id in every database. */
const MAX_ID = 2n ** 63n - 1n;

/** Whether `text` is a well-formed delivery id. */
export function isDeliveryId(text: string): boolean {
  return /^\d{1,19}$/.test(text) && BigInt(text) <= MAX_ID;
}

/** Drops duplicates and malformed ids, which match no row and would fail a cast. */
export function validIds(ids: readonly string[]): string[] {
  return [...new Set(ids.filter(isDeliveryId).map((id) => id.replace(/^0+(?=\d)/, "")))];
}

/** The id as a page cursor. A malformed one sorts after every row. */
export function idCursor(id: string): string {
  return isDeliveryId(id) ? id : String(MAX_ID);
}

/** A target's `target_digest` in hexadecimal; empty for a row without a target. */
export function targetDigest(target: string): string {
  return target === "" ? "" : createHash("sha256").update(target).digest("hex");
}

/** Names a target's limit record and pause. Hashed, because index entries are limited in size. */
export function targetKey(receiverKey: string, target: string): string {
  return `${receiverKey}#${targetDigest(target)}`;
}

/**
 * Returns a delivery's order key: the event's key, or its id if it has none. Each fan-out target gets its own order key
 * so that targets cannot block each other. Targets are hashed because index entries are limited in size. The backends'
 * `assignOrderKeys` and `unblock` statements must use the same format.
 */
export function orderKeyOf(event: { readonly id: string; readonly key: string | null }, target: string): string {
  const key = event.key ?? event.id;
  return target === "" ? key : `${key}#${targetDigest(target)}`;
}
