/** Encoders and decoders for the statements that still take positions. */
import type { ClaimedDelivery, NewDelivery } from "../records.ts";
import type { Fence } from "../settlement.ts";
import { byClaimOrder } from "../shared/claimed.ts";
import { targetDigest } from "../shared/keys.ts";
import type { ClaimedReceiver, Position } from "../storage.ts";
import type { ClaimTargetsRequest } from "../targets.ts";
import type { Parameter, Row } from "./drivers/client.ts";
import { claimedOf, padToFlush, stamp, stampOrNull } from "./rows.ts";

/** The first five parameters of both claims by target. */
export function quotaParameters(
  { receiver: { key, blocksOnDead }, quotas, worker, leaseMs, now }: ClaimTargetsRequest,
): Parameter[] {
  const q = quotas.map(({ target, limit, from, after = "", keys = [] }, i) => ({
    i,
    t: targetDigest(target),
    n: limit,
    at: stampOrNull(from),
    f: after,
    h: keys,
  }));
  return [
    padToFlush(JSON.stringify([{ k: key, b: blocksOnDead, q }])),
    worker,
    quotas.reduce((sum, { limit }) => sum + limit, 0),
    stampOrNull(now),
    leasesOf([{ key, leaseMs }]),
  ];
}

/** Decodes and sorts claimed rows, and empties the driver's result. */
export function claimedFrom(rows: readonly Row[], worker: string): ClaimedDelivery[] {
  const claimed = claimedOf(rows, worker).sort(byClaimOrder);
  empty(rows);
  return claimed;
}

/** Frees the payloads: postgres.js retains each result long after it was read. */
function empty(rows: readonly Row[]): void {
  for (const row of rows as unknown[][]) row.length = 0;
  (rows as Row[]).length = 0;
}

/** Encodes receivers with the position at which each scan starts. */
export function positionsOf(
  receivers: readonly { readonly key: string; readonly from?: Position | undefined }[],
): string {
  return JSON.stringify(
    receivers.map(({ key, from }) =>
      from === undefined ? { k: key } : { k: key, at: stamp(from.availableAt), id: from.id }
    ),
  );
}

/** Encodes lease durations by receiver key. */
export function leasesOf(receivers: readonly Pick<ClaimedReceiver, "key" | "leaseMs">[]): string {
  return JSON.stringify(Object.fromEntries(receivers.map(({ key, leaseMs }) => [key, leaseMs])));
}

/** A fence as three parameters. */
export function fenceParameters(fence: Fence): Parameter[] {
  return [fence.id, fence.claimedBy, stamp(fence.claimedAt)];
}

/** The other columns of a statement that begins with `allHeld`, or undefined if a claim was lost. */
export function ifHeld([row]: readonly Row[]): Row | undefined {
  const [allHeld, ...columns] = row!;
  return allHeld === "true" ? columns : undefined;
}

/** Encodes deliveries for `append` and `reopen`. Omits nulls, since most have no due time or ordering key. */
export function deliveriesJson(deliveries: readonly NewDelivery[]): string {
  return JSON.stringify(deliveries.map((delivery) => ({
    e: delivery.eventId,
    k: delivery.receiverKey,
    t: delivery.target,
    m: delivery.maxAttempts,
    o: delivery.orderKey ?? undefined,
    d: stampOrNull(delivery.dueAt) ?? undefined,
    w: delivery.dueInMs ?? undefined,
  })));
}
