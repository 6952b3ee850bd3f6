/**
 * Delivers the events that are fired from SQL on Postgres, with `select owed.fire(name, payload)`.
 *
 * @example Enable it
 * ```ts no-run
 * import { createOutbox, event, receiver } from "@owed/outbox";
 * import { postgresStorage } from "@owed/outbox/postgres";
 * import { sqlIntake } from "@owed/outbox/sql-intake";
 * import postgres from "postgres";
 *
 * const OrderPlaced = event<{ orderId: number }>("orders.placed");
 * const greet = receiver(OrderPlaced, "greet", (order) => console.log("order", order.orderId));
 * const storage = postgresStorage("postgres://localhost/shop", { driver: postgres });
 * export const outbox = createOutbox({ storage, receivers: [sqlIntake(), greet] });
 * ```
 *
 * @module
 */
import type { Core } from "../core.ts";
import type { BatchContext } from "../declaration/batch.ts";
import { storedPayload } from "../declaration/stored_payload.ts";
import { declareReceiver, type Receiver } from "../declaration/receiver.ts";
import type { ReceiverOptions } from "../declaration/receiver_options.ts";
import { policyOf } from "../declaration/receiver_policy.ts";
import { buildDeliveries, immediateDeliveries } from "../firing/deliveries.ts";
import { warnOfDroppedFields } from "../firing/dropped_field_warning.ts";
import { isInline, registerAfterCommit, runInline } from "../firing/fire_into.ts";
import { keyOf, type Prepared } from "../firing/prepare.ts";
import { countedFrom } from "../firing/stored_deliveries.ts";
import type { TxScope } from "../firing/transaction.ts";
import { isThrown, PermanentFailure } from "../retry/control_errors.ts";
import { type AcceptedEvent, INTAKE_BATCH_SIZE, INTAKE_KEY } from "../storage/contract/intake.ts";
import type { EventRecord, NewDelivery } from "../storage/contract/records.ts";
import { byId } from "../storage/sql/claimed.ts";
import { logger } from "../util/log.ts";
import { warnOnce } from "../util/once.ts";
import { rejectUnknownOptions } from "../util/validation.ts";
import { OutOfTurn } from "./executor/call_handler.ts";
import type { DurableContext } from "./executor/context.ts";
import type { IntakePayload } from "./executor/decode_intake.ts";

const log = logger(["firing"]);

const NO_KEY =
  "{event} was fired from SQL without a key, so ordered receivers may get it out of order; pass key => ...";

type Validated = Prepared & { readonly row: AcceptedEvent };

/** Options of {@linkcode sqlIntake}, as for any receiver. */
export type SqlIntakeOptions = Pick<ReceiverOptions, "lane" | "backoff" | "onFailure">;

/**
 * Declares the receiver, with the key `owed.fire`, that accepts events fired from SQL. It validates each one and adds
 * its deliveries to the other receivers. An unknown name or version, or an invalid payload, waits `orphanAfter` for a
 * release that accepts it, and its delivery is then dead. Errors that callbacks throw get 20 attempts. It gets
 * no event that is fired from TypeScript.
 *
 * @returns the receiver, to be listed in `createOutbox`
 * @throws {TypeError | RangeError} for an unknown or invalid option
 *
 * @example Report refused events
 * ```ts
 * import { sqlIntake } from "@owed/outbox/sql-intake";
 *
 * const intake = sqlIntake({ onFailure: ({ eventName, cause }) => console.error(eventName, cause) });
 * console.log(intake.key); // owed.fire
 * ```
 */
export function sqlIntake(options: SqlIntakeOptions = {}): Receiver {
  rejectUnknownOptions(options, ["lane", "backoff", "onFailure"], "declare the SQL intake");
  const handler = (payloads: readonly IntakePayload[], ctx: unknown) =>
    acceptBatch(payloads, ctx as BatchContext, intake);
  // The SQL function fixes `maxAttempts`; it is repeated here for display.
  const policy = policyOf(INTAKE_KEY, {
    ...options,
    ordered: true,
    batch: { max: INTAKE_BATCH_SIZE },
    maxAttempts: 20,
  });
  const intake: Receiver = declareReceiver({ key: INTAKE_KEY, events: [], handler, policy });
  return intake;
}

/**
 * The intake's handler. The SQL function cannot know the application's declarations, so it stores only the event and
 * one delivery to this receiver. This does the rest of what `fire` does, for the events that `decodeForIntake`
 * has validated: it runs inline receivers and adds the other receivers' deliveries, all in the transaction that acknowledges the batch.
 */
async function acceptBatch(payloads: readonly IntakePayload[], ctx: BatchContext, intake: Receiver): Promise<void> {
  const scope = await ctx.transaction() as TxScope;
  const { core } = scope;
  const members = [...(ctx.deliveries as readonly DurableContext[]).entries()]
    .sort(([, a], [, b]) => byId(a.deliveryId, b.deliveryId));
  const accepted: Validated[] = [];
  const deliveries: NewDelivery[][] = [];
  const storeAccepted = async (): Promise<void> => {
    if (accepted.length === 0) return;
    const events = accepted.map(({ row }) => row);
    await core.storage.acceptEvents(scope.storageTx, events, deliveries.splice(0).flat(), core.clock.now());
    for (const prepared of accepted.splice(0)) registerAfterCommit(scope, prepared);
  };
  // The deliveries that this transaction ends, whether it accepts or refuses their events.
  const ended = new Set<string>();
  for (const [index, { event, deliveryId, predecessorId }] of members) {
    // The predecessor is the previous delivery with the same ordering key. If it is still owed, this one must wait too.
    if (predecessorId !== undefined && !ended.has(predecessorId)) {
      ctx.fail(index, new OutOfTurn(`Delivery ${deliveryId} waits for delivery ${predecessorId}, which has its key`));
      continue;
    }
    // An inline receiver may fire events, which must not overtake the earlier events of this key.
    if (predecessorId !== undefined && core.registry.receiversOf(event.name).some(isInline)) await storeAccepted();
    try {
      const prepared = await prepare(core, event, payloads[index]!);
      const own = await deliveriesOf(scope, prepared);
      prepared.isOwed = own.length > 0;
      accepted.push(prepared);
      deliveries.push(own.map((delivery) => ({ ...delivery, ...countedFrom(event.occurredAt, delivery) })));
      if (event.key === null) warnIfOrdered(prepared, intake);
      ended.add(deliveryId);
    } catch (error) {
      if (isThrown(error, PermanentFailure)) ended.add(deliveryId);
      ctx.fail(index, error);
    }
  }
  await storeAccepted();
}

async function prepare(core: Core, event: EventRecord, validated: IntakePayload): Promise<Validated> {
  const { definition, payload, decoded } = validated;
  if (definition.schema) {
    await warnOfDroppedFields(definition, storedPayload(definition, payload, event.version), decoded);
  }
  const row = {
    ...event,
    ...definition.retention,
    markedPayload: payload === event.payload ? null : payload,
    key: keyOf(definition, decoded) ?? event.key,
    topic: definition.topic ?? null,
    dedupeKey: null,
    suppressedReason: null,
  };
  return { row, decoded, receivers: core.registry.receiversOf(event.name), isOwed: false };
}

/** The application's callbacks run in a savepoint, so that their failure spares the rest of the batch. */
async function deliveriesOf(scope: TxScope, prepared: Prepared): Promise<NewDelivery[]> {
  const callsBack = prepared.receivers.some(({ policy }) =>
    policy.mode === "inline" || policy.targets !== undefined || typeof policy.due === "function"
  );
  if (!callsBack) return immediateDeliveries(scope.core, prepared) ?? await buildDeliveries(scope, prepared);
  return await scope.savepoint(async (inner) => {
    const deliveries = await buildDeliveries(inner, prepared);
    await runInline(inner, prepared);
    return deliveries;
  });
}

function warnIfOrdered({ row: { name, key }, receivers }: Prepared, intake: Receiver): void {
  if (key !== null && receivers.some(({ policy }) => policy.ordered)) warnOfEvent(intake, NO_KEY, name);
}

function warnOfEvent(intake: Receiver, message: string, event: string): void {
  warnOnce(intake, message, event, () => log.warn(message, { event }));
}
