import type { Instant } from "../../util/instant.ts";
import type { RetryableRecord, RetryFilter } from "../operations.ts";
import { isDeliveryId } from "./keys.ts";

/** The parameters of `retryable`. `Time` is the backend's encoding of an instant. */
export function retryableParameters<Time>(
  { receiverKey, target, deliveryIds, includeScheduled, after, limit }: RetryFilter,
  now: Instant | undefined,
  encode: (instant: Instant) => Time,
): (string | Time | null)[] {
  return [
    now === undefined ? null : encode(now),
    after?.receiverKey ?? receiverKey ?? "",
    encode(after?.availableAt ?? 0n),
    after?.id ?? "0",
    String(limit),
    receiverKey ?? null,
    target ?? null,
    deliveryIds === undefined ? null : JSON.stringify(deliveryIds.filter(isDeliveryId)),
    String(includeScheduled),
  ];
}

/** Decodes a row of `retryable`, which is a JSON array. */
export function retryableRecordOf(json: unknown): RetryableRecord {
  const [id, receiverKey, availableAt, changedAt, lastError] = JSON.parse(String(json));
  return { id, receiverKey, availableAt: BigInt(availableAt), changedAt: BigInt(changedAt), lastError };
}
