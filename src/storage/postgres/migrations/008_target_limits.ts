/** Migration 8: when a target's limit record may be pruned. Null for a receiver's own record, which stays. */
export const TARGET_LIMITS = `
alter table {schema}.receiver_limits add column expires_at_ms bigint;
`;
