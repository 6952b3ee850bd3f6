import type { Core } from "../../core.ts";
import { decodePayload } from "../../declaration/codec.ts";
import { listensTo } from "../../declaration/receiver.ts";
import { DELETED_REASON, ERASED_REASON, isErased } from "../../storage/shared/erased.ts";
import type { Attempt } from "../attempt.ts";
import { deliveryStateOf } from "../state.ts";

/**
 * Sets the attempt's payload, or its outcome if the handler cannot run. Returns a promise only for an asynchronous
 * validator or a missing event.
 */
export function decode(core: Core, attempt: Attempt): void | Promise<void> {
  const { delivery, receiver } = attempt;
  if (receiver === undefined || receiver.policy.mode !== "durable") {
    attempt.outcome = { kind: "unknownReceiver" };
    return;
  }
  if (delivery.lapses > core.settings.maxLapses) {
    attempt.outcome = { kind: "lapsedTooOften" };
    return;
  }
  const definition = core.registry.events.get(delivery.event.name);
  if (definition === undefined || !listensTo(receiver, definition)) {
    // `deletedEvent` has an empty name.
    if (delivery.event.name === "") return markMissingEvent(core, attempt);
    if (!isErased(delivery.event)) return markVersionSkew(core, attempt, "undeclaredEvent");
    attempt.outcome = { kind: "removedEvent", reason: ERASED_REASON };
    return;
  }
  const { name, version } = delivery.event;
  const { publishes } = receiver.policy;
  // Publishers send any version unchanged, and consumers upgrade it. With `alsoAs` the version must be known here, or
  // consumers of the converted versions would never receive the event.
  if (publishes && !publishes.alsoAs.some((other) => other.name === name)) return;
  if (version > definition.version) return markVersionSkew(core, attempt, "newerVersion");
  if (publishes) return;
  try {
    const payload = decodePayload(definition, delivery.event.payload, version);
    if (!(payload instanceof Promise)) {
      attempt.payload = payload;
      return;
    }
    return payload.then(
      (value) => void (attempt.payload = value),
      // Validation may already have timed out.
      (error) => void (attempt.outcome ??= { kind: "undecodable", error }),
    );
  } catch (error) {
    attempt.outcome = { kind: "undecodable", error };
  }
}

// An event that row-level security may be hiding is not known to be deleted, so its delivery waits.
async function markMissingEvent(core: Core, attempt: Attempt): Promise<void> {
  const mayExist = await core.storage.operations.erasure?.mayHideEvents?.().catch(() => true);
  // The query may already have timed out.
  if (attempt.outcome) return;
  if (mayExist) markVersionSkew(core, attempt, "undeclaredEvent");
  else attempt.outcome = { kind: "removedEvent", reason: DELETED_REASON };
}

// The row needs another release. The handler does not run, so no attempt is counted.
function markVersionSkew(core: Core, attempt: Attempt, kind: "undeclaredEvent" | "newerVersion"): void {
  attempt.outcome = { kind, metForMs: deliveryStateOf(core).versionSkew.observe(attempt.delivery) };
}
