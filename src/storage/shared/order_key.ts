import { targetDigest } from "./target_key.ts";

/**
 * Returns a delivery's order key: the event's key, or its id if it has none. Each fan-out target gets its own order key
 * so that targets cannot block each other. Targets are hashed because index entries are limited in size. The backends'
 * `giveOrder` and `unblock` statements must use the same format.
 */
export function orderKeyOf(event: { readonly id: string; readonly key: string | null }, target: string): string {
  const key = event.key ?? event.id;
  return target === "" ? key : `${key}#${targetDigest(target)}`;
}
