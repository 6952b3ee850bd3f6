/**
 * Migration 9: lets claims read one target's rows or order keys. Rows without a target are in neither index.
 *
 * The collation lets a statement match only these indexes; stale statistics would otherwise lead the planner to
 * `deliveries_owed`. On a large table, `concurrent_indexes.ts` builds them beforehand.
 */
export const TARGET_INDEXES = `
create index if not exists deliveries_target on {schema}.deliveries
  (receiver_key collate "C", target_digest, available_at, id)
  where completed_at is null and target_digest is not null;
create index if not exists deliveries_target_ordered on {schema}.deliveries
  (receiver_key collate "C", target_digest, order_key, id)
  where completed_at is null and target_digest is not null and order_key is not null;
`;
