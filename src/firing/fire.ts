import { type Core, inside, type Outbox, type OutboxSetup } from "../core.ts";
import type { BatchDelivery } from "../declaration/batch.ts";
import type { DeliveryContext, Tx } from "../declaration/context.ts";
import type { EventInstance } from "../declaration/event.ts";
import { logger } from "../util/log.ts";
import { warnOnce } from "../util/once.ts";
import { ambient, openTransaction } from "./ambient.ts";
import { callsBack, fireInto } from "./fire_into.ts";
import { type FireAllOptions, type FireOptions, validateFireOptions } from "./options.ts";
import { transactionInJoining } from "./own_transaction.ts";
import { withTimeoutAdvice } from "./timeout_advice.ts";
import type { FiringSource, TxScope } from "./transaction.ts";
import { otherCopyHint } from "../util/copies.ts";

const log = logger(["firing"]);
const NO_OPTIONS = Object.freeze({});
const JOIN_INSTEAD =
  "Inside your own transaction, use fire(joinTransaction(outbox, trx), event): fire(outbox, event) " +
  "needs a second connection, and hangs when the pool has none left";
const TRIGGER_INSTEAD = "If a library such as Better Auth exposes no transaction, on Postgres use a trigger and " +
  "sqlIntake(): see docs/guides/existing-application.md";

/**
 * Where an event is fired: a transaction, a receiver's context, or one of a batch's deliveries. Wrap a transaction of
 * your driver or ORM with `joinTransaction(outbox, trx)`. An outbox opens a separate transaction, so never pass one
 * from inside your own.
 */
export type FireInto = Tx | DeliveryContext | BatchDelivery | Outbox;

/**
 * Writes an event and one delivery per durable receiver in the caller's transaction, in one statement. Inline receivers
 * run before it returns; everything else happens after the commit.
 *
 * @param into the `tx` of `outbox.transaction`, or `joinTransaction(outbox, trx)` for a transaction of your own. In a
 * receiver, pass its context so the new event commits with the acknowledgement.
 * @param event an event instance, such as `OrderPlaced({ orderId: 1 })`
 * @returns the event's id (UUID v7); null when it was discarded
 * @throws {PayloadRefused} when the payload is not JSON, does not match the schema, or may have undeclared fields that
 * cannot be removed safely; nothing was written
 * @throws {DuplicateEvent} when the dedupe key is taken; nothing was written
 * @throws {TypeError} for an event that this outbox does not declare; nothing was written
 * @throws {RangeError} when inline receivers fire in a long cycle; the transaction cannot commit
 * @throws whatever an inline receiver throws: a veto, after which the transaction cannot commit
 *
 * @example In a transaction of the outbox
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { createOutbox, event, fire } from "@owed/outbox";
 * import { libsqlStorage } from "@owed/outbox/libsql";
 *
 * const OrderPlaced = event<{ orderId: number }>("orders.placed");
 * const storage = libsqlStorage(createClient({ url: ":memory:" }));
 * await using outbox = createOutbox({ storage, receivers: [], events: [OrderPlaced] });
 * const id = await outbox.transaction((tx) => fire(tx, OrderPlaced({ orderId: 1 })));
 * console.log(id);
 * ```
 */
export function fire(
  // No value has the second type. It puts the remedy into the compiler's error.
  into: FireInto | (Tx & Outbox & { "in your own transaction, pass joinTransaction(outbox, trx)": never }),
  event: EventInstance,
  options: FireOptions = NO_OPTIONS,
): Promise<string | null> {
  if (typeof event === "function") {
    return Promise.reject(
      new TypeError(
        "Cannot fire: expected what a declared event returns for a payload; call the event, as in " +
          "fire(tx, OrderPlaced({ ... }))",
      ),
    );
  }
  const { dedupeKey } = options;
  return fireEvents(
    into,
    [event],
    dedupeKey === undefined ? options as Omit<FireOptions, "dedupeKey"> : { ...options, dedupeKey: () => dedupeKey },
    first,
  );
}

function first(ids: readonly (string | null)[]): string | null {
  return ids[0]!;
}

/**
 * Fires any number of events in one round trip.
 *
 * @param into as for {@linkcode fire}
 * @param events the events, in the order in which they happened
 * @returns their ids in the same order
 * @throws the same errors as {@linkcode fire}; none of the events is stored
 *
 * @example An import
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { createOutbox, event, fireAll } from "@owed/outbox";
 * import { libsqlStorage } from "@owed/outbox/libsql";
 *
 * const OrderPlaced = event<{ orderId: number }>("orders.placed");
 * const storage = libsqlStorage(createClient({ url: ":memory:" }));
 * await using outbox = createOutbox({ storage, receivers: [], events: [OrderPlaced] });
 * const orders = [1, 2, 3].map((orderId) => OrderPlaced({ orderId }));
 * await outbox.transaction((tx) => fireAll(tx, orders));
 * ```
 */
export function fireAll(
  into: FireInto | (Tx & Outbox & { "in your own transaction, pass joinTransaction(outbox, trx)": never }),
  events: readonly EventInstance[],
  options: FireAllOptions = NO_OPTIONS,
): Promise<(string | null)[]> {
  return fireEvents(into, events, options, all);
}

function all<Ids>(ids: Ids): Ids {
  return ids;
}

// Must return the tracked promise itself (no async, no chaining), so TxScope.track can detect whether it is awaited.
function fireEvents<R>(
  into: FireInto,
  events: readonly EventInstance[],
  options: FireAllOptions,
  toResult: (ids: (string | null)[]) => R,
): Promise<R> {
  const source = (into as { [inside]?: FiringSource } | null | undefined)?.[inside];
  if (source === undefined) {
    return Promise.reject(
      new TypeError(
        "Cannot fire: the first argument must be the tx of outbox.transaction, or a receiver's context; for a " +
          "transaction of your driver or ORM, use fire(joinTransaction(outbox, trx), event), or inside outbox.joining " +
          "use fire(join(trx), event)" +
          (otherCopyHint(into) || ". A copy such as { ...ctx } cannot fire, so pass the original"),
      ),
    );
  }
  let hasCallbacks: boolean;
  try {
    if (options !== NO_OPTIONS) validateFireOptions(options);
    // The context of a consumer without an outbox throws here.
    hasCallbacks = callsBack(source.core.registry, events);
    options.signal?.throwIfAborted();
    if (source.outside && openTransaction(source.core.storage) === undefined) warnOutside(source.core, events);
  } catch (error) {
    return Promise.reject(error);
  }
  const cause = source.cause ?? ambient()?.cause;
  const work = async (scope: TxScope): Promise<R> => toResult(await fireInto(scope, cause, events, options));
  if (source.outside && openTransaction(source.core.storage) !== undefined) {
    return fireBetween(source.core, events, work);
  }
  const firing = source.fireIn(work, hasCallbacks);
  return source.outside ? firing.catch((error) => Promise.reject(withTimeoutAdvice(error, JOIN_INSTEAD))) : firing;
}

/** Allows `fire(outbox, ...)` between the transactions of `joining`. Inside one, the event would survive a rollback. */
async function fireBetween<R>(
  core: Core,
  events: readonly EventInstance[],
  work: (scope: TxScope) => Promise<R>,
): Promise<R> {
  for (
    let current = openTransaction(core.storage);
    current !== undefined;
    current = openTransaction(core.storage, current)
  ) {
    if (current.joining === undefined) {
      throw new TypeError(
        "Cannot fire into the outbox: this task holds a transaction of it, and the event would be recorded even if that is " +
          "rolled back; fire into the transaction instead (tx, or ctx inside a receiver)",
      );
    }
    if (await current.joining.hasOpenTransaction()) {
      throw new TypeError(
        "Cannot fire into the outbox while a joined transaction is open: the event would be recorded even if that is " +
          "rolled back; use fire(join(trx), event), or fire after it has ended",
      );
    }
  }
  warnOutside(core, events);
  return await transactionInJoining(core, work);
}

function warnOutside(core: OutboxSetup, events: readonly EventInstance[]): void {
  const name = events[0]?.definition?.name ?? "(none)";
  const cause = ambient()?.cause;
  if (cause?.durable) {
    // Always warn, because each retry of the receiver fires a duplicate.
    log.warn(
      "receiver {receiver} fired {event} outside its transaction; a retry fires it again, so fire it with ctx instead",
      { receiver: cause.receiverKey, event: name },
    );
    return;
  }
  if (!core.settings.warnOutsideTransaction) return;
  warnOnce(core, "fired outside a transaction", name, () => {
    log.warn("{event} was fired outside a transaction: it is stored even if the change it describes is not", {
      event: name,
      hint: `${JOIN_INSTEAD}. ${TRIGGER_INSTEAD}. If you meant it, set warnOutsideTransaction: false`,
    });
  });
}
