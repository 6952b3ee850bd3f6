/**
 * The JSON message enqueued for a delivery with `site: "task"`. It identifies the delivery and its claim.
 *
 * Workers reject messages of another version. When a release changes `v`, stop the relays, let the workers drain the
 * queue, then deploy both. Missed deliveries are claimed again when their leases expire.
 */
export interface TaskMessage {
  /** The message format version. */
  readonly v: 1;
  /** The name of the outbox that holds the delivery. Absent if it has none. */
  readonly outbox?: string;
  /** The delivery's id. */
  readonly deliveryId: string;
  /** The id of the worker that claimed the delivery. */
  readonly claimedBy: string;
  /** The claim time in microseconds since the epoch, as a decimal string. */
  readonly claimedAt: string;
}

/**
 * A queue for deliveries with `site: "task"`. The relay waits for `enqueue` until it settles, the receiver's lease
 * duration has passed, or a worker has taken the delivery.
 *
 * The relay enqueues a waiting delivery again only if its message may be lost:
 *
 * - A worker has taken a later message of its receiver. A queue that is far from first in, first out therefore gets
 *   duplicates.
 * - It is its receiver's oldest, and workers take none. This detects a queue that has lost everything.
 *
 * In both cases it first waits about as long as the delivery has been due, but at least one lease and at most 16. A
 * crashed worker's delivery is enqueued again after one lease. A failure to enqueue uses no attempt.
 */
export interface TaskBackend {
  /**
   * Resolves once the queue has accepted the message. The queue may deliver it twice or late.
   *
   * @throws if the queue rejects the message; the delivery is released and enqueued again later
   */
  enqueue(message: TaskMessage, options: { readonly signal: AbortSignal }): Promise<void>;
}
