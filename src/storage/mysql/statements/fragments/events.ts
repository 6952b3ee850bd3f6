/** SQL about events and their dedupe keys. Each function takes the alias of an event. */
import { raw, type SqlText } from "../../escaped_sql.ts";

/** The `slot` of a key's own row in `dedupe_keys` and `locks`. Other slots hold guard rows; see `key_locks.ts`. */
export const KEY_SLOT: SqlText = raw("x'01'");

/** Whether an event may get deliveries. Pruning and erasure mark an event with a negative retention when they begin. */
export function isIntact(event: string): SqlText {
  return raw(`coalesce(${event}.retention_seconds, 0) >= 0`);
}

/**
 * The digest under which an event holds its dedupe key. `dedupeDigest` computes the same before the event is stored.
 */
export function dedupeDigestOf(event: string): SqlText {
  return raw(`unhex(sha2(concat(cast(${event}.name as binary), x'00', cast(${event}.dedupe_key as binary)), 256))`);
}
