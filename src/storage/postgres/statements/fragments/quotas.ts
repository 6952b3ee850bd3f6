/** SQL for claims by fan-out target. A quota says how many deliveries a claim may take for one target. */
import { targetDigest } from "../../../contract/keys.ts";
import type { ClaimTargetsRequest } from "../../../contract/targets.ts";
import { stampOrNull } from "../../timestamps.ts";
import * as parameter from "../parameter.ts";
import { LOW_ROW_ESTIMATE } from "./planner.ts";

/** A JSON list of quotas. */
export const QUOTAS: parameter.Type<ClaimTargetsRequest["quotas"]> = parameter.flushed(
  parameter.json((quotas) =>
    quotas.map(({ target, limit, from, after = "", keys = [] }, position) => ({
      position,
      digest: targetDigest(target),
      max_rows: limit,
      available_from: stampOrNull(from),
      after_key: after,
      hinted_keys: keys,
    }))
  ),
);

/** A `QUOTAS` parameter as a table. `digest` is null in the quota for deliveries without a target. */
export function quotasIn(quotas: string): string {
  return `(
    select position, decode(nullif(digest, ''), 'hex') as digest, max_rows,
      coalesce(available_from, '-infinity') as available_from, after_key, hinted_keys
    from json_to_recordset(${quotas}) as quota(
      position int, digest text, max_rows int, available_from timestamptz, after_key text, hinted_keys text[]
    )
    ${LOW_ROW_ESTIMATE}
  )`;
}

/** Whether a delivery is owed to a receiver and has a target. Only the indexes of targets have this collation. */
export function isOwedWithTarget(delivery: string, receiverKey: string): string {
  return `${delivery}.receiver_key collate "C" = ${receiverKey}
    and ${delivery}.completed_at is null
    and ${delivery}.target_digest is not null`;
}

/**
 * Runs a query over the deliveries that are owed to one target. Deliveries without a target are in another index, so
 * the query is written twice, and the digest decides which copy runs.
 *
 * @param query gets the condition that `delivery` is owed to the target
 */
export function forTarget(
  { delivery, receiverKey, digest }: { delivery: string; receiverKey: string; digest: string },
  query: (isOwedToTarget: string) => string,
): string {
  const withTarget = `${isOwedWithTarget(delivery, receiverKey)} and ${delivery}.target_digest = ${digest}`;
  const withoutTarget = `${delivery}.receiver_key = ${receiverKey}
    and ${delivery}.completed_at is null
    and ${delivery}.target = ''`;
  return `
    select * from (${query(withTarget)}) with_target where ${digest} is not null
    union all
    select * from (${query(withoutTarget)}) without_target where ${digest} is null`;
}
