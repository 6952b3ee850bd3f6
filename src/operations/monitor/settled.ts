import { realSleep } from "../../util/clock.ts";
import { coreOf, type Outbox } from "../../core.ts";
import { requireEventId } from "../../util/uuid.ts";
import type { DeliveryRecord } from "../../storage/contract/records.ts";
import { requireKeys, requireValidOptions } from "../shared/filters.ts";
import { CANCEL_REQUEST_KEY, isRoutingKey, ROUTER_KEY } from "../../storage/contract/routing.ts";
import type { Backend } from "../../storage/contract/backend.ts";

/** The final status of a delivery. */
export interface SettledDelivery {
  /** The receiver's key. */
  readonly receiverKey: string;
  /** The target of a fan-out; empty without one. */
  readonly target: string;
  /** How it ended. */
  readonly status: "succeeded" | "dead" | "orphaned" | "cancelled";
}

/** Options of {@linkcode settled}. */
export interface SettledOptions {
  /** Wait only for these receivers. Default: all. */
  readonly receivers?: readonly string[];
  /** Gives up waiting; rejects with its reason. */
  readonly signal?: AbortSignal;
}

const MIN_POLL_MS = 5;
const MAX_POLL_MS = 250;

/**
 * Waits until an event's deliveries are settled, for example before rendering their result. Pass a signal: without a
 * running relay the wait never ends.
 *
 * @param eventId what `fire` returned
 * @returns each delivery's final status, in creation order. With `keepSettled: false`, successes are omitted. An
 * event that could not be routed has only its delivery to `owed.route`.
 * @throws the reason of the signal when it aborts first
 * @throws {TypeError} for an invalid event id
 * @throws {RangeError} for a receiver that is not registered, unless the outbox is a plain producer
 * @throws the database's error if a query fails
 *
 * @example Wait briefly for a stock reservation
 * ```ts
 * import { type Outbox, settled } from "@owed/outbox";
 *
 * export async function stateOf(outbox: Outbox, eventId: string): Promise<"confirmed" | "processing"> {
 *   try {
 *     const [stock] = await settled(outbox, eventId, {
 *       receivers: ["stock.reserve"],
 *       signal: AbortSignal.timeout(300),
 *     });
 *     return stock?.status === "succeeded" ? "confirmed" : "processing";
 *   } catch {
 *     return "processing";
 *   }
 * }
 * ```
 */
export async function settled(
  outbox: Outbox,
  eventId: string,
  options: SettledOptions = {},
): Promise<SettledDelivery[]> {
  const core = coreOf(outbox, "wait for deliveries");
  requireValidOptions(options, ["receivers", "signal"], "wait for deliveries");
  const { receivers, signal } = options;
  requireEventId(eventId, "wait for deliveries");
  if (core.registry.isPlainProducer) requireKeys(receivers, "wait for deliveries");
  else core.registry.requireDurable(receivers, "wait for");
  for (let wait = MIN_POLL_MS;; wait = Math.min(wait * 2, MAX_POLL_MS)) {
    signal?.throwIfAborted();
    const rows = await rowsOf(core.storage, eventId, receivers);
    if (rows.every(isSettled)) return rows.map(({ receiverKey, target, status }) => ({ receiverKey, target, status }));
    // Uses real time, since a test's frozen clock would block forever.
    await realSleep(wait, signal);
  }
}

async function rowsOf(
  storage: Backend,
  eventId: string,
  receivers: readonly string[] | undefined,
): Promise<DeliveryRecord[]> {
  const rows = await storage.findDeliveries({ eventId });
  return rows.filter(({ receiverKey, status }) => {
    // Until an event is routed, one delivery stands for those of all its receivers.
    if (isRoutingKey(receiverKey) && status !== "succeeded") return true;
    return receivers?.includes(receiverKey) ?? (receiverKey !== ROUTER_KEY && receiverKey !== CANCEL_REQUEST_KEY);
  });
}

type Settled = DeliveryRecord & { readonly status: SettledDelivery["status"] };

function isSettled(row: DeliveryRecord): row is Settled {
  return row.status !== "pending" && row.status !== "failed" && row.status !== "claimed";
}
