/** Hands ordering keys from deliveries that have succeeded to their successors; see `Backend.handOver`. */
import type { Instant } from "../util/instant.ts";
import type { ClaimedInOrder } from "./ordered.ts";
import type { ClaimedDelivery } from "./records.ts";
import type { FencedSettlement } from "./settlement.ts";
import type { Storage } from "./storage.ts";

/** A request to record successes and claim the next row of each of their keys. */
export interface HandOverRequest {
  /** The worker that holds the successes' claims, and gets the new ones. */
  readonly worker: string;
  /** Omits those that a receiver's transaction has recorded. */
  readonly successes: readonly FencedSettlement[];
  /** The receivers, each with the order keys of all its successes. */
  readonly receivers: readonly (ClaimedInOrder & { readonly keys: readonly string[] })[];
  /** Claims stop after the row that brings the payloads to this many bytes. */
  readonly maxBytes: number;
  /** The time of the successes and claims. Default: the database's clock. */
  readonly now: Instant | undefined;
}

/** The result of a hand-over. */
export interface HandedOver {
  /** Whether each success was recorded. If not, `settle` tells why. */
  readonly recorded: readonly boolean[];
  /** At most one row per key. */
  readonly rows: ClaimedDelivery[];
}

type Shortcut = (request: HandOverRequest) => Promise<HandedOver>;

// Not a method, which a proxy around the storage would forward.
const shortcuts = new WeakMap<Storage, Shortcut>();

/** Registers a hand-over in one commit, for requests in which every key has its success. */
export function registerShortcut(storage: Storage, shortcut: Shortcut): void {
  shortcuts.set(storage, shortcut);
}

/** The storage's shortcut, unless that would bypass a wrapper or a replaced method. */
export function shortcutOf(storage: Storage, request: HandOverRequest): Shortcut | undefined {
  if (Object.hasOwn(storage, "settle") || Object.hasOwn(storage, "claimOrdered")) return undefined;
  return request.successes.length === keyCount(request) ? shortcuts.get(storage) : undefined;
}

/** A hand-over in two commits, which every storage can do. */
export async function settleThenClaim(storage: Storage, request: HandOverRequest): Promise<HandedOver> {
  const { worker, successes, receivers, maxBytes, now } = request;
  const answers = successes.length === 0 ? [] : await storage.settle(successes, now);
  const { rows } = await storage.claimOrdered({
    worker,
    receivers,
    limit: keyCount(request),
    maxBytes,
    window: 0,
    now,
  });
  return { recorded: answers.map((answer) => answer === "applied"), rows };
}

function keyCount({ receivers }: HandOverRequest): number {
  return receivers.reduce((sum, { keys }) => sum + keys.length, 0);
}
