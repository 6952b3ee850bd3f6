/**
 * A hand-over records an ordered delivery's success and at once claims the next delivery of its key, so that a busy key
 * does not wait for the relay's next claim. See `Backend.handOver`.
 */
import type { Instant } from "../../util/instant.ts";
import type { ClaimedInOrder } from "./ordered.ts";
import type { ClaimedDelivery } from "./records.ts";
import type { FencedSettlement } from "./settlement.ts";
import type { Storage } from "./storage.ts";

/** A request to record successes and claim the next row of each of their keys. */
export interface HandOverRequest {
  /** The worker that holds the successes' claims, and gets the new ones. */
  readonly worker: string;
  /** The successes to record. Omits any that a receiver's own transaction has already recorded. */
  readonly successes: readonly FencedSettlement[];
  /** The receivers, each with the order keys to claim from: those of all its successes, including omitted ones. */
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
  /** The newly claimed deliveries, at most one per key. */
  readonly rows: ClaimedDelivery[];
}

type Shortcut = (request: HandOverRequest) => Promise<HandedOver>;

// A shortcut is not a method of the storage. A user's proxy would forward that, and its own `settle` would be bypassed.
const shortcuts = new WeakMap<Storage, Shortcut>();

/** Registers a backend's way to hand over in one commit. It is used only if `successes` has an entry for every key. */
export function registerShortcut(storage: Storage, shortcut: Shortcut): void {
  shortcuts.set(storage, shortcut);
}

/**
 * Returns the storage's shortcut if it suits the request. A wrapper has none, nor does a storage whose `settle` or
 * `claimOrdered` was replaced, because the shortcut would bypass the user's code.
 */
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
