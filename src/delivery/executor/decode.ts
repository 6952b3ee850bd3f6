import type { Core } from "../../core.ts";
import { decodePayload } from "../../declaration/stored_payload.ts";
import { isIntake, listensTo } from "../../declaration/receiver.ts";
import { ReceiverTimeout } from "../../errors.ts";
import type { VersionSkew } from "../../retry/version_skew.ts";
import { DELETED_REASON, ERASED_REASON, isErased } from "../../storage/shared/erased.ts";
import { completesWithin } from "../../util/timeout.ts";
import type { Attempt } from "../attempt/attempt.ts";

/**
 * The step before the handler: checks that this process can run the claimed row, then parses, upgrades and validates
 * its payload.
 *
 * Sets the attempt's payload, or its outcome if the handler cannot run. Returns a promise only for an asynchronous
 * validator or a missing event.
 */
export function decode(core: Core, attempt: Attempt, skew: VersionSkew): void | Promise<void> {
  const { delivery, receiver } = attempt;
  if (receiver === undefined || receiver.policy.mode !== "durable") return attempt.end({ kind: "unknownReceiver" });
  if (delivery.lapses > core.settings.maxLapses) return attempt.end({ kind: "lapsedTooOften" });
  const definition = core.registry.events.get(delivery.event.name);
  if (definition === undefined || !listensTo(receiver, definition)) {
    // The storage reports an event whose row is missing with an empty name.
    if (delivery.event.name === "") return withinTimeout(attempt, markMissingEvent(core, attempt, skew));
    if (!isErased(delivery.event)) {
      // The receiver for events that are fired from SQL accepts any name, and decodes the payload itself.
      return isIntake(receiver) ? undefined : markVersionSkew(skew, attempt, "undeclaredEvent");
    }
    return attempt.end({ kind: "removedEvent", reason: ERASED_REASON });
  }
  const { name, version } = delivery.event;
  const { publishes } = receiver.policy;
  // Publishers send any version unchanged, and consumers upgrade it. With `alsoAs` the version must be known here, or
  // consumers of the converted versions would never receive the event.
  if (publishes && !publishes.alsoAs.some((other) => other.name === name)) return;
  if (version > definition.version) return markVersionSkew(skew, attempt, "newerVersion");
  if (publishes) return;
  try {
    const payload = decodePayload(definition, delivery.event.payload, version);
    if (!(payload instanceof Promise)) {
      attempt.payload = payload;
      return;
    }
    const validating = payload.then(
      (value) => void (attempt.payload = value),
      (error) => attempt.end({ kind: "undecodable", error }),
    );
    return withinTimeout(attempt, validating);
  } catch (error) {
    attempt.end({ kind: "undecodable", error });
  }
}

/** An asynchronous validator can hang, so it is subject to the receiver's timeout. */
async function withinTimeout(attempt: Attempt, decoding: Promise<void>): Promise<void> {
  const { timeoutMs, delivery } = attempt;
  if (await completesWithin(Promise.race([decoding, attempt.ended]), timeoutMs)) return;
  attempt.end({ kind: "failed", error: new ReceiverTimeout(delivery.receiverKey, timeoutMs!) });
}

// An event that row-level security may be hiding is not known to be deleted, so its delivery waits.
async function markMissingEvent(core: Core, attempt: Attempt, skew: VersionSkew): Promise<void> {
  const mayExist = await core.storage.operations.erasure.mayHideEvents().catch(() => true);
  // The query may already have timed out.
  if (attempt.outcome) return;
  if (mayExist) markVersionSkew(skew, attempt, "undeclaredEvent");
  else attempt.end({ kind: "removedEvent", reason: DELETED_REASON });
}

/** Ends an attempt whose event only another release of the application knows, as during a deploy. It does not count. */
function markVersionSkew(skew: VersionSkew, attempt: Attempt, kind: "undeclaredEvent" | "newerVersion"): void {
  attempt.end({ kind, firstSeenAgoMs: skew.observe(attempt.delivery) });
}
