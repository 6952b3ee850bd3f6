/** Finds the orphaned deliveries of receivers that have returned. */
import { HAS_ENDED } from "./fragments/deliveries.ts";
import type { Tables } from "./tables.ts";

/** Whether a receiver has an orphaned delivery. */
export function hasOrphans({ deliveries, endedIndex }: Tables, receiverKey: string): string {
  return `exists (
    select 1 from ${deliveries} ended indexed by ${endedIndex}
    where ${HAS_ENDED} and ended.receiver_key = ${receiverKey} and ended.status = 'orphaned'
  )`;
}
