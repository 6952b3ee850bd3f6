/** Serializes batches into single JSON parameters. shapes.ts defines the field positions. */
import { isDeliveryId, targetDigest } from "../shared/keys.ts";
import type { NewDelivery } from "../records.ts";
import type { Fence, FencedSettlement } from "../settlement.ts";
import { byClaim, columnsOf, failureJson } from "../shared/settle.ts";
import type { ClaimedReceiver, Renewal } from "../storage.ts";

/** The parameter of `appendDeliveries` and `reopen`. */
export function deliveriesText(deliveries: readonly NewDelivery[]): string {
  return listOf(deliveries, ({ eventId, receiverKey, target, maxAttempts, orderKey, dueAt, dueInMs }) => [
    JSON.stringify(eventId),
    JSON.stringify(receiverKey),
    JSON.stringify(target),
    `"${targetDigest(target)}"`,
    `${maxAttempts}`,
    JSON.stringify(orderKey),
    ...dueAt === null && dueInMs === null ? [] : [`${dueAt}`, dueInMs === null ? "null" : `${microseconds(dueInMs)}`],
  ]);
}

/** The receivers and cursors of a claim. */
export function receiversText(receivers: readonly ClaimedReceiver[]): string {
  return listOf(receivers, ({ key, from }) => [
    JSON.stringify(key),
    from ? `${from.availableAt}` : "-9223372036854775808",
    from ? integer(from.id) : "0",
  ]);
}

/** The parameter of `succeed`: ids grouped by claim. */
export function claimsText(fences: readonly Fence[]): string {
  return listOf(byClaim(fences), ({ claimedAt, claimedBy, ids }) => [
    `${claimedAt}`,
    JSON.stringify(claimedBy),
    `[${ids.map(integer).join(",")}]`,
  ]);
}

/** The parameter of `lockFence`. */
export function fencesText(fences: readonly Fence[]): string {
  return listOf(fences, partsOf);
}

/** The parameter of `settle`. */
export function settlementsText(settlements: readonly FencedSettlement[]): string {
  return listOf(settlements, ({ fence, settlement }) => {
    const { status, attempts, delayMs, dueAt, error, completes } = columnsOf(settlement);
    return [
      ...partsOf(fence),
      JSON.stringify(status),
      `${attempts}`,
      delayMs === null ? "null" : `${microseconds(delayMs)}`,
      `${dueAt}`,
      JSON.stringify(error),
      completes ? "1" : "0",
      failureJson(settlement) ?? "null",
    ];
  });
}

/** The parameter of `renew`. */
export function renewalsText(renewals: readonly Renewal[]): string {
  return listOf(renewals, ({ fence, leaseMs, parked }) => [
    ...partsOf(fence),
    `${microseconds(leaseMs)}`,
    parked ? "1" : "0",
  ]);
}

/** A JSON array of exact integers. Invalid ids match no row and are omitted. */
export function idsText(ids: readonly string[]): string {
  return `[${ids.filter(isDeliveryId).map(integer).join(",")}]`;
}

/** Converts milliseconds to the unit of the time columns. */
export function microseconds(ms: number): bigint {
  return BigInt(Math.round(ms * 1000));
}

function partsOf({ id, claimedAt, claimedBy }: Fence): string[] {
  return [integer(id), `${claimedAt}`, JSON.stringify(claimedBy)];
}

/** Uses BigInt, because a number would round ids above 2^53. */
function integer(id: string): string {
  return BigInt(id).toString();
}

function listOf<T>(items: readonly T[], parts: (item: T) => readonly string[]): string {
  return `[${items.map((item) => `[${parts(item).join(",")}]`).join(",")}]`;
}
