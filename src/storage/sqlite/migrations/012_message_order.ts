import type { Names } from "../identifiers.ts";

/**
 * Migration 12: `blocks_key` and its index keep a key's messages in order; see `contract/message_order.ts`. `copy_id`
 * tells apart the copies of one event that were sent to different targets; see `consuming/identity.ts`.
 */
export function messageOrder(names: Names): string {
  return `alter table ${names("inbox")} add column blocks_key integer;
alter table ${names("inbox")} add column copy_id text;
create index ${names("inbox_keys")} on ${names("inbox")} (consumer, key, available_at, id)
  where blocks_key and completed_at is null;
`;
}
