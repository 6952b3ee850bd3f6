import type { Instant } from "../../util/instant.ts";

const MAX_REMEMBERED = 1_000;

const byOwner = new WeakMap<object, Set<Instant>>();

/**
 * The times of claims whose holders have let `TAKEOVER_DELAY_MS` pass without an outcome. Their other rows are taken at
 * once, because a relay recovers a crashed worker's rows a few at a time, and must not wait for each group.
 *
 * @param owner any object that belongs to one storage
 */
export function silentClaimsOf(owner: object): Set<Instant> {
  const claims = byOwner.get(owner) ?? new Set();
  byOwner.set(owner, claims);
  if (claims.size > MAX_REMEMBERED) claims.clear();
  return claims;
}
