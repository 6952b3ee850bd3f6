import type { Core } from "../core.ts";
import { decodePayload } from "../declaration/stored_payload.ts";
import { isIntake, type Receiver } from "../declaration/receiver.ts";
import { INTAKE_KEY } from "../storage/contract/intake.ts";
import type { EventRecord, NewDelivery } from "../storage/contract/records.ts";
import { isolate } from "../util/async_context.ts";
import type { Instant } from "../util/instant.ts";
import { deliveryRow, type Due, DUE_NOW, dueOf, targetsOf } from "./deliveries.ts";
import { InlineContext } from "./inline_context.ts";
import { ownTransaction } from "./own_transaction.ts";
import { keyOf } from "./prepare.ts";
import type { Backend } from "../storage/contract/backend.ts";

const ROLLED_BACK = new Error("dry run rolled back");

interface StoredDeliveryOptions {
  readonly firedAt: Instant | undefined;
  readonly dryRun: boolean | undefined;
  /** Used instead of calling the receiver's `targets`. */
  readonly targets?: readonly string[] | undefined;
}

/**
 * Builds a receiver's deliveries for a stored event. Delays count from `firedAt`; without it, `due` is ignored. The
 * receiver's `targets` and `due` functions run in a transaction of their own, which a dry run rolls back.
 *
 * If the event was stored before its declaration had a key, an ordered receiver's deliveries are ordered by the key
 * that it would have today. The event's row keeps none, because its other deliveries are ordered without one.
 */
export async function deliveriesOfStored(
  core: Core,
  event: EventRecord,
  receiver: Receiver,
  { firedAt, dryRun, targets: given }: StoredDeliveryOptions,
): Promise<NewDelivery[]> {
  const { policy } = receiver;
  const callsDue = firedAt !== undefined && typeof policy.due === "function";
  let due: Due = typeof policy.due === "number" ? { dueAt: null, dueInMs: policy.due } : DUE_NOW;
  let targets: Iterable<string> = given ?? [""];
  const definition = core.registry.events.get(event.name);
  const callsBack = callsDue || (given === undefined && policy.targets !== undefined);
  // The intake is the one to validate its events, so their payloads may not decode.
  const lacksKey = policy.ordered && !isIntake(receiver) && event.key === null && definition?.key !== undefined;
  // Decode only if `due`, `targets` or `key` needs the payload. Otherwise a decoding error surfaces at delivery.
  const decoded = callsBack || lacksKey
    ? await isolate(decodePayload, definition!, event.payload, event.version)
    : undefined;
  const key = lacksKey ? keyOf(definition, decoded) : event.key;
  if (callsBack) {
    const row = { ...event, dedupeKey: null, suppressedReason: null, retentionSeconds: null, deleteWhen: null };
    await ownTransaction(core, async (scope) => {
      const context = new InlineContext(core, row, receiver.key, scope);
      if (callsDue) due = await dueOf(receiver, decoded, context);
      targets = given ?? await targetsOf(core.settings, receiver, decoded, context);
      if (dryRun) throw ROLLED_BACK;
    }).catch((error) => {
      if (error !== ROLLED_BACK) throw error;
    });
  }
  const at = firedAt === undefined ? DUE_NOW : countedFrom(firedAt, due);
  return Array.from(targets, (target) => deliveryRow(core.settings, { id: event.id, key }, receiver, target, at));
}

/**
 * Whether a suppressed event was fired from SQL, and has not been accepted. It may then go only to the intake, because
 * its payload is not validated, still has its undeclared fields, and would have its long numbers rounded.
 */
export async function awaitsIntake(storage: Backend, eventId: string): Promise<boolean> {
  return (await storage.findDeliveries({ eventId, receiverKey: INTAKE_KEY })).length > 0;
}

/** Turns a delay into the instant at which it ends. */
export function countedFrom(firedAt: Instant, due: Due): Due {
  return due.dueInMs === null ? due : { dueAt: firedAt + BigInt(Math.round(due.dueInMs * 1000)), dueInMs: null };
}
