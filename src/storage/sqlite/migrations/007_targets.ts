import type { Names } from "../identifiers.ts";

/**
 * Migration 7: lets claims read one target's rows or order keys. Rows without a target are in neither index.
 * `expires_at_ms` is when a target's limit record may be pruned; a receiver's own record stays.
 */
export function targets(names: Names): string {
  return `alter table ${names("receiver_limits")} add column expires_at_ms integer;
create index ${names("deliveries_target")} on ${names("deliveries")} (receiver_key, target_digest, available_at, id)
  where completed_at is null and target_digest <> x'';
create index ${names("deliveries_target_ordered")} on ${names("deliveries")} (receiver_key, target_digest, order_key)
  where completed_at is null and target_digest <> x'' and order_key is not null;
`;
}
