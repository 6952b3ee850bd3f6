import type { Instant } from "../../util/instant.ts";

/** The delivery that another with the same ordering key waits for. */
export interface Predecessor {
  /** The delivery's id, in digits. */
  readonly id: string;
  /** Whether it is dead, and so blocks the key until an operator acts. */
  readonly isDead: boolean;
}

/** Read-only queries that explain a backlog. */
export interface StorageBacklog {
  /** Counts each receiver's owed deliveries whose last attempt failed. Omits receivers with none. */
  failing(): Promise<Map<string, number>>;
  /**
   * Counts each receiver's running deliveries. For unordered deliveries it reads only the first 1,000 of the queue,
   * because claims take rows from the front.
   */
  claimed(receivers: readonly string[], now?: Instant): Promise<Map<string, number>>;
  /**
   * Finds the delivery of the same ordering key that an owed delivery waits for. That is a dead one, if there is one
   * and `blocksOnDead` is set. Otherwise it is the key's leased delivery, or its first owed one.
   */
  predecessor(deliveryId: string, blocksOnDead: boolean): Promise<Predecessor | null>;
  /** The receivers that have a delivery under a lease that has not expired. */
  leased(now?: Instant): Promise<Set<string>>;
}
