/**
 * Claims the deliveries of unordered receivers. Each function says how to find candidates, with reads that take no
 * locks. `claimRows` then locks them, checks them again and leases them.
 */
import type { ClaimedDelivery } from "../contract/records.ts";
import { isDeliveryId, targetDigest } from "../contract/keys.ts";
import { type ColumnsOf, text } from "../sql/columns.ts";
import type { ClaimOnlyRequest, ClaimRequest } from "../contract/storage.ts";
import type { ClaimTargetsRequest, TargetQuota } from "../contract/targets.ts";
import type { MysqlTables } from "./identifiers.ts";
import { type ClaimContext, claimRows, type LeaseCandidate } from "./lease.ts";
import { oldestAcrossQueues, withoutIdle } from "./queue_scan.ts";
import { type Select, select, selectUnion } from "./select.ts";
import { clock, integers, raw, sql, type SqlText, when } from "./sql.ts";
import { isDue, isOwedTo, isOwedToTarget } from "./statements/fragments/queues.ts";

const CANDIDATE_COLUMNS: ColumnsOf<LeaseCandidate> = {
  id: text("delivery.id"),
  receiverKey: text("delivery.receiver_key"),
};

/** Claims due deliveries, oldest first. */
export async function claimDue(context: ClaimContext, request: ClaimRequest): Promise<ClaimedDelivery[]> {
  const { worker, receivers, limit, maxBytes, now, ignoreBackoff, dueForMs } = request;
  if (limit < 1) return [];
  const { session, tables } = context;
  const cursors = await withoutIdle(session, tables, receivers, ignoreBackoff ? undefined : clock(now));
  const { rows } = await claimRows(context, {
    worker,
    now,
    receivers,
    maxBytes,
    condition: isDue("delivery", { now, ignoreBackoff, dueForMs }),
    find: (isClaimable, claimed) =>
      oldestAcrossQueues(session, tables, { cursors, where: isClaimable, limit: limit - claimed.length }),
  });
  return rows;
}

/**
 * Claims deliveries by their own or their events' ids. A pending delivery that is listed by its own id need not be due.
 *
 * @param mayStartInOrder for ordered receivers, the further condition on `delivery`
 */
export async function claimNamed(
  context: ClaimContext,
  { worker, receivers, only, now }: ClaimOnlyRequest,
  mayStartInOrder?: SqlText,
): Promise<ClaimedDelivery[]> {
  const due = isDue("delivery", { now });
  const { index, idColumn, ids, isReady } = "eventIds" in only
    ? { index: raw("event"), idColumn: raw("delivery.event_id"), ids: only.eventIds, isReady: due }
    : {
      index: raw("primary"),
      idColumn: raw("delivery.id"),
      ids: integers(only.deliveryIds.filter(isDeliveryId)),
      isReady: sql`(delivery.status = 'pending' or ${due})`,
    };
  if (receivers.length === 0 || ids.length === 0) return [];
  const { rows } = await claimRows(context, {
    worker,
    now,
    receivers,
    condition: sql`${isReady} and ${mayStartInOrder ?? true}`,
    takesTurns: mayStartInOrder !== undefined,
    find: (isClaimable) =>
      select(context.session, {
        sql: (columns) =>
          sql`
          select ${columns}
          from ${context.tables.deliveries} delivery force index (${index})
          where ${idColumn} in (${ids})
            and delivery.receiver_key in (${receivers.map(({ key }) => key)})
            and ${isClaimable}`,
        columns: CANDIDATE_COLUMNS,
      }),
  });
  return rows;
}

/** Claims the oldest due deliveries of each fan-out target, up to the target's quota. */
export async function claimTargets(context: ClaimContext, request: ClaimTargetsRequest): Promise<ClaimedDelivery[]> {
  const { worker, receiver, leaseMs, quotas, maxBytes, ignoreBackoff, now } = request;
  const { session, tables } = context;
  const { rows } = await claimRows(context, {
    worker,
    now,
    receivers: [{ key: receiver.key, leaseMs }],
    maxBytes,
    condition: isDue("delivery", { now, ignoreBackoff }),
    find(isClaimable, claimed) {
      const unfilled = quotasAfter(quotas, claimed).filter(({ limit }) => limit > 0);
      return selectUnion(session, unfilled.map((quota) => oldestOfTarget(tables, request, quota, isClaimable)));
    },
  });
  return rows;
}

/** What is left of the quotas once these deliveries are claimed. */
export function quotasAfter(quotas: readonly TargetQuota[], claimed: readonly ClaimedDelivery[]): TargetQuota[] {
  const byTarget = Map.groupBy(claimed, ({ target }) => target);
  return quotas.map((quota) => ({ ...quota, limit: quota.limit - (byTarget.get(quota.target)?.length ?? 0) }));
}

/**
 * Selects one target's candidates. The due time is tested again on the index's own column, so that it ends the scan.
 */
function oldestOfTarget(
  { deliveries }: MysqlTables,
  { receiver, ignoreBackoff, now }: ClaimTargetsRequest,
  { target, limit, from }: TargetQuota,
  isClaimable: SqlText,
): Select<LeaseCandidate> {
  // The index `target` does not list deliveries without a target, so those come from the receiver's queue.
  const { index, isOwed, availableAt } = target === ""
    ? {
      index: raw("queue"),
      isOwed: sql`${isOwedTo("delivery", receiver.key)} and delivery.target_digest = ''`,
      availableAt: raw("delivery.queue_at"),
    }
    : {
      index: raw("target"),
      isOwed: isOwedToTarget("delivery", receiver.key, targetDigest(target)),
      availableAt: raw("delivery.target_at"),
    };
  return {
    sql: (columns) =>
      sql`
      select ${columns}
      from ${deliveries} delivery force index (${index})
      where ${isOwed}
        and ${isClaimable}
        and ${when(from, (from) => sql`${availableAt} >= ${from}`)}
        and ${ignoreBackoff || sql`${availableAt} <= ${clock(now)}`}
      order by ${availableAt}, delivery.id
      limit ${limit}`,
    columns: CANDIDATE_COLUMNS,
  };
}
