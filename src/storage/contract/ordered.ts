/** Types for ordered delivery; see `Backend.claimOrdered`. */
import type { Instant } from "../../util/instant.ts";
import type { ClaimedDelivery } from "./records.ts";

/** The settings of an ordered receiver that claims and next-due queries need. */
export interface OrderedReceiver {
  /** The receiver's key. */
  readonly key: string;
  /** Whether a dead row blocks later rows of its order key. */
  readonly blocksOnDead: boolean;
}

/** One ordered receiver's part of a claim. */
export interface ClaimedInOrder extends OrderedReceiver {
  /** How long its claims last, in milliseconds. */
  readonly leaseMs: number;
  /** Resume the scan after this order key. Default: start at the first. */
  readonly after?: string | undefined;
  /** Order keys to check first, because their head was just settled. */
  readonly keys?: readonly string[];
  /** Takes keys in scan order only, without preferring `keys` or recently due rows. */
  readonly scanOnly?: boolean;
}

/** A request to claim heads. A head is the first owed row of an order key. */
export interface ClaimOrderedRequest {
  /** The worker id plus a nonce that changes on each start. */
  readonly worker: string;
  /** The receivers to claim for. */
  readonly receivers: readonly ClaimedInOrder[];
  /** Maximum number of rows. */
  readonly limit: number;
  /**
   * The claim stops once its payloads total this many bytes. It includes the row that reaches the limit, so a larger
   * payload can still be claimed. Default: no limit.
   */
  readonly maxBytes?: number;
  /** Maximum order keys to scan per receiver. */
  readonly window: number;
  /** Takes failed heads before their backoff is over; a scheduled row is never taken early. */
  readonly ignoreBackoff?: boolean;
  /** The claim time. Default: the database's clock. */
  readonly now?: Instant | undefined;
}

/** The claimed heads, and cursors for the next claim. */
export interface Heads {
  /** At most one row per order key, except for `sqlIntake()`, which keeps the order within its batch. */
  readonly rows: ClaimedDelivery[];
  /** Each receiver's next `after`, or null if the scan reached the end. */
  readonly next: ReadonlyMap<string, string | null>;
}

/** A receiver's order keys that are blocked by a dead row. */
export interface BlockedKeys {
  /** The receiver's key. */
  readonly receiverKey: string;
  /** The number of order keys with blocked deliveries. */
  readonly keys: number;
  /** The event keys of the first few, in order. */
  readonly first: readonly string[];
}
