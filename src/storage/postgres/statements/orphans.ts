/** Finds the orphaned deliveries of receivers that have returned. */
import { equalsByIndex } from "./fragments/planner.ts";

/** Whether a receiver has an orphaned delivery. The order keeps the lookup on the index `deliveries_ended`. */
export function hasOrphans(owed: string, receiverKey: string): string {
  return `(
    select true
    from ${owed}.deliveries orphan
    where ${equalsByIndex("orphan.receiver_key", receiverKey)}
      and ${equalsByIndex("orphan.status", "'orphaned'")}
      and orphan.completed_at is not null
    order by orphan.receiver_key, orphan.status, orphan.id
    limit 1
  ) is not null`;
}
