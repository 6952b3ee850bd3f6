// Builds an event's delivery rows: which receivers and targets get one, and when each is due.

import type { Core } from "../core.ts";
import type { Receiver } from "../declaration/receiver.ts";
import { show, SURROGATE_ADVICE } from "../util/validation.ts";
import { isolate } from "../util/async_context.ts";
import { type Duration, longDuration } from "../util/duration.ts";
import { type Instant, type InstantLike, instantOf } from "../util/instant.ts";
import { orderKeyOf } from "../storage/contract/keys.ts";
import type { NewDelivery, NewEvent } from "../storage/contract/records.ts";
import { ROUTER_KEY } from "../storage/contract/routing.ts";
import { isDate } from "../util/realm.ts";
import { InlineContext } from "./inline_context.ts";
import type { TxScope } from "./transaction.ts";
import { withFrozenPayload } from "../retry/frozen_payload.ts";
import type { ResolvedSettings } from "../declaration/settings.ts";

/** An event to build deliveries for. */
export interface EventWithReceivers {
  readonly row: NewEvent;
  readonly receivers: readonly Receiver[];
  readonly decoded: unknown;
}

/** Fast path for `buildDeliveries`. Returns null if any durable receiver has `due` or `targets`. */
export function immediateDeliveries(
  core: Pick<Core, "registry" | "settings">,
  { row, receivers }: EventWithReceivers,
): NewDelivery[] | null {
  if (core.registry.isPlainProducer && row.suppressedReason === null) return [routerRow(core.settings, row)];
  const deliveries: NewDelivery[] = [];
  for (const receiver of receivers) {
    const { mode, due, targets } = receiver.policy;
    if (mode !== "durable") continue;
    if (due !== undefined || targets !== undefined) return null;
    deliveries.push(deliveryRow(core.settings, row, receiver, "", DUE_NOW));
  }
  return deliveries;
}

/**
 * Builds one delivery per durable receiver and fan-out target. `targets` and `due` run in the firing transaction. Their
 * errors fail the fire, because ignoring them would commit a change without its deliveries.
 */
export async function buildDeliveries(
  scope: TxScope,
  { row, receivers, decoded }: EventWithReceivers,
): Promise<NewDelivery[]> {
  const deliveries: NewDelivery[] = [];
  for (const receiver of receivers) {
    if (receiver.policy.mode !== "durable") continue;
    const { due, targets } = receiver.policy;
    if (due === undefined && targets === undefined) {
      deliveries.push(deliveryRow(scope.core.settings, row, receiver, "", DUE_NOW));
      continue;
    }
    const context = new InlineContext(scope.core, row, receiver.key, scope);
    const at = await dueOf(receiver, decoded, context);
    for (const target of await targetsOf(scope.core.settings, receiver, decoded, context)) {
      deliveries.push(deliveryRow(scope.core.settings, row, receiver, target, at));
    }
  }
  return deliveries;
}

/** Builds the row that asks a relay to route an event; see `storage/contract/routing.ts`. */
export function routerRow(
  settings: ResolvedSettings,
  { id, name, key }: Pick<NewEvent, "id" | "name" | "key">,
): NewDelivery {
  const { maxAttempts } = settings;
  return { eventId: id, receiverKey: ROUTER_KEY, target: name, maxAttempts, orderKey: key, ...DUE_NOW };
}

/** Builds the row for one receiver and target. */
export function deliveryRow(
  settings: ResolvedSettings,
  event: { readonly id: string; readonly key: string | null },
  receiver: Receiver,
  target: string,
  due: Due,
): NewDelivery {
  return {
    eventId: event.id,
    receiverKey: receiver.key,
    target,
    maxAttempts: receiver.policy.maxAttempts ?? settings.maxAttempts,
    orderKey: receiver.policy.ordered ? orderKeyOf(event, target) : null,
    dueAt: due.dueAt,
    dueInMs: due.dueInMs,
  };
}

/** When a delivery is due: at an instant, after a delay, or immediately if both are null. */
export interface Due {
  readonly dueAt: Instant | null;
  readonly dueInMs: number | null;
}

export const DUE_NOW: Due = Object.freeze({ dueAt: null, dueInMs: null });

/** Evaluates a receiver's `due` option. */
export async function dueOf(receiver: Receiver, decoded: unknown, context: InlineContext): Promise<Due> {
  const { due } = receiver.policy;
  if (due === undefined) return DUE_NOW;
  if (typeof due === "number") return { dueAt: null, dueInMs: due };
  return checkedDue(receiver, await withFrozenPayload(decoded, () => isolate(due, decoded as never, context)));
}

/** Validates what a receiver's `due` function returned. */
export function checkedDue(receiver: Receiver, result: unknown): Due {
  const what = `what due of receiver "${receiver.key}" returned`;
  if (isInstant(result)) return { dueAt: instantOf(result, what), dueInMs: null };
  return { dueAt: null, dueInMs: longDuration(result as Duration, 0, what) };
}

function isInstant(value: unknown): value is InstantLike {
  return isDate(value) ||
    (typeof value === "object" && value !== null &&
      typeof (value as { epochMilliseconds?: unknown }).epochMilliseconds === "number");
}

/** Returns a receiver's distinct targets, or `[""]` if it does not fan out. */
export async function targetsOf(
  settings: ResolvedSettings,
  receiver: Receiver,
  decoded: unknown,
  context: InlineContext,
): Promise<Iterable<string>> {
  const { targets } = receiver.policy;
  if (targets === undefined) return [""];
  const returned: unknown = await withFrozenPayload(decoded, () => isolate(targets, decoded as never, context));
  return checkedTargets(settings, receiver, returned);
}

/**
 * Validates what a receiver's `targets` function returned, and removes duplicates.
 *
 * @throws {TypeError} for a target that is not a string, is empty (reserved for no fan-out), or cannot be stored
 * @throws {RangeError} if the targets exceed `maxTargets` or `maxTargetLength`
 */
export function checkedTargets(settings: ResolvedSettings, receiver: Receiver, returned: unknown): Iterable<string> {
  const { maxTargets, maxTargetLength } = settings;
  const what = `what targets of receiver "${receiver.key}" returned`;
  // A string is iterable too: each of its letters would be a target.
  if (typeof returned === "string" || typeof (returned as Iterable<string> | null)?.[Symbol.iterator] !== "function") {
    throw new TypeError(`Cannot use ${what}: expected a list of strings, got ${show(returned)}`);
  }
  const unique = new Set<string>();
  for (const target of returned as Iterable<unknown>) {
    if (typeof target !== "string" || target === "") {
      throw new TypeError(
        `Cannot use ${what}: each is a non-empty string, got ${target === "" ? "an empty one" : show(target)}`,
      );
    }
    if (target.length > maxTargetLength) {
      throw new RangeError(
        `Cannot use ${what}: one has ${target.length} characters, expected at most ${maxTargetLength}; ` +
          "return ids, or raise the setting maxTargetLength",
      );
    }
    if (target.includes("\0") || !target.isWellFormed()) {
      const advice = target.isWellFormed() ? "" : `; ${SURROGATE_ADVICE}`;
      throw new TypeError(`Cannot use ${what}: one has a NUL or a lone surrogate${advice}`);
    }
    unique.add(target);
    if (unique.size > maxTargets) {
      throw new RangeError(
        `Cannot use ${what}: there are more than ${maxTargets}; fire several events, or raise the setting maxTargets`,
      );
    }
  }
  return unique;
}
