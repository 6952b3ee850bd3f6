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
import type { BatchContext } from "../declaration/batch.ts";
import { needsEveryKey } from "../declaration/ordering_keys.ts";
import { declareReceiver, type Receiver } from "../declaration/receiver.ts";
import type { ReceiverOptions } from "../declaration/receiver_options.ts";
import { policyOf } from "../declaration/receiver_policy.ts";
import { registerAfterCommit } from "../firing/fire_into.ts";
import { keyOf, type Prepared } from "../firing/prepare.ts";
import { countedFrom } from "../firing/stored_deliveries.ts";
import type { TxScope } from "../firing/transaction.ts";
import { isThrown, PermanentFailure } from "../retry/control_errors.ts";
import { type AcceptedEvent, INTAKE_BATCH_SIZE, INTAKE_KEY } from "../storage/contract/intake.ts";
import type { EventRecord } from "../storage/contract/records.ts";
import type { Instant } from "../util/instant.ts";
import { rejectUnknownOptions } from "../util/validation.ts";
import type { DurableContext } from "./executor/context.ts";
import type { IntakePayload } from "./executor/decode_intake.ts";
import { routeBatch, type Routed } from "./routing_batch.ts";
import type { Registry } from "../declaration/registry.ts";

type Validated = Prepared & { readonly row: AcceptedEvent; readonly occurredAt: Instant };

/** Options of {@linkcode sqlIntake}, as for any receiver. */
export type SqlIntakeOptions = Pick<ReceiverOptions, "lane" | "backoff" | "onFailure">;

/**
 * Declares the receiver, with the key `owed.fire`, that accepts events fired from SQL. It validates each one,
 * removes the fields that its schema does not declare, and adds its deliveries to the other receivers. An unknown name
 * or version, or an invalid payload, waits `orphanAfter` for a release that accepts it, and its delivery is then dead.
 * Errors that callbacks throw get 20 attempts. It gets no event that is fired from TypeScript.
 *
 * An event of an older version keeps the fields that its `upgrade` hands to the schema, and those that a publisher's
 * `alsoAs` declares for that version.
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
  // The SQL function fixes `maxAttempts`; it is repeated here for display.
  const policy = policyOf(INTAKE_KEY, {
    ...options,
    ordered: true,
    batch: { max: INTAKE_BATCH_SIZE },
    maxAttempts: 20,
  });
  return declareReceiver({ key: INTAKE_KEY, events: [], handler: acceptBatch, policy });
}

/**
 * The intake's handler. The SQL function cannot know the application's declarations, so it stores only the event and
 * one delivery to this receiver. This does the rest of what `fire` does, for the events that `decodeForIntake` has
 * validated.
 */
function acceptBatch(payloads: readonly IntakePayload[], ctx: unknown): Promise<void> {
  return routeBatch(ctx as BatchContext, {
    prepare({ core }, member, index) {
      requireKeyIfOrdered(member);
      return prepare(core.registry, member.event, payloads[index]!);
    },
    store: accept,
    letsKeyContinue: (error) => isThrown(error, PermanentFailure),
  });
}

/**
 * Refuses an event that gets a key neither from SQL nor from its declaration. Nothing can add one to the stored event,
 * so it is accepted as it is once an operator has requeued it.
 *
 * @throws {PermanentFailure} for such an event if one of its receivers is ordered
 */
function requireKeyIfOrdered({ core, event, dueAt, occurredAt }: DurableContext): void {
  const isRequeued = dueAt > occurredAt;
  if (event.key !== null || core.registry.events.get(event.name)!.key !== undefined || isRequeued) return;
  const ordered = core.registry.receiversOf(event.name).find(needsEveryKey);
  if (ordered === undefined) return;
  throw new PermanentFailure(
    `Cannot accept event "${event.name}": receiver "${ordered.key}" is ordered, but SQL passed no key; pass key => ..., ` +
      "or give event() the option key, and requeue this delivery to accept it out of order",
  );
}

async function accept(scope: TxScope, routed: readonly Routed<Validated>[]): Promise<void> {
  const { storage, clock } = scope.core;
  const deliveries = routed.flatMap(({ event, deliveries }) =>
    deliveries.map((delivery) => ({ ...delivery, ...countedFrom(event.occurredAt, delivery) }))
  );
  await storage.acceptEvents!(scope.storageTx, routed.map(({ event }) => event.row), deliveries, clock.now());
  for (const { event } of routed) registerAfterCommit(scope, event);
}

function prepare(registry: Registry, event: EventRecord, { definition, payload, decoded }: IntakePayload): Validated {
  const row = {
    ...event,
    ...definition.retention,
    payload,
    newPayload: payload === event.payload ? null : payload,
    key: keyOf(definition, decoded) ?? event.key,
    topic: definition.topic ?? null,
    dedupeKey: null,
    suppressedReason: null,
  };
  return {
    row,
    occurredAt: event.occurredAt,
    decoded,
    receivers: registry.receiversOf(event.name),
    isOwed: false,
  };
}
