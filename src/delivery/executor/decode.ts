import type { Core, OutboxSetup } from "../../core.ts";
import { PayloadUndecodable } from "../../declaration/codec.ts";
import { ordersByDeclaredKey } from "../../declaration/ordering_keys.ts";
import { type ConvertPayload, decodePayload } from "../../declaration/stored_payload.ts";
import { isIntake, readsWhenFired, type Receiver } from "../../declaration/receiver.ts";
import { ReceiverTimeout } from "../../errors.ts";
import { isThrown } from "../../retry/control_errors.ts";
import { rejectedForMs } from "../../retry/rejected_payload.ts";
import { describeUnhandled, maxGapMs, OTHER_RELEASE_HINT, type VersionSkew } from "../../retry/version_skew.ts";
import { DELETED_REASON, ERASED_REASON, isErased } from "../../storage/contract/erased.ts";
import { completesWithin } from "../../util/timeout.ts";
import type { Attempt } from "../attempt/attempt.ts";
import { type ReleaseMismatch, releaseMismatchOf } from "../../declaration/release_mismatch.ts";
import type { ClaimedDelivery, EventRecord } from "../../storage/contract/records.ts";
import { waitingSince } from "../../storage/sql/claimed.ts";
import { logger } from "../../util/log.ts";
import { isFirstTry } from "../breaker/destination.ts";
import { decodeForIntake } from "./decode_intake.ts";
import { attemptHistoryQueries } from "../../storage/sql/queries/attempt_history.ts";
import type { Registry } from "../../declaration/registry.ts";
import type { Backend } from "../../storage/contract/backend.ts";

const log = logger(["delivery"]);

/**
 * The step before the handler: checks that this process can run the claimed row, then parses, upgrades and validates
 * its payload.
 *
 * Sets the attempt's payload, or its outcome if the handler cannot run. Returns a promise only for an asynchronous
 * validator, a failure or a missing event.
 *
 * @param isInTransaction whether the row was claimed in the caller's transaction
 */
export function decode(
  core: OutboxSetup,
  attempt: Attempt,
  skew: VersionSkew,
  isInTransaction: boolean,
): void | Promise<void> {
  const { delivery, receiver } = attempt;
  if (receiver === undefined || receiver.policy.mode !== "durable") return attempt.end({ kind: "unknownReceiver" });
  if (delivery.lapses > core.settings.maxLapses) return attempt.end({ kind: "lapsedTooOften" });
  const { event } = delivery;
  const definition = core.registry.events.get(event.name);
  if (definition === undefined) {
    // The storage reports an event whose row is missing with an empty name.
    if (event.name === "") return withinTimeout(attempt, markMissingEvent(core.storage, attempt, skew));
    if (isErased(event)) return attempt.end({ kind: "removedEvent", reason: ERASED_REASON });
  }
  const mismatch = releaseMismatchOf(core.registry, receiver, event);
  if (mismatch) return markVersionSkew(skew, attempt, mismatch);
  try {
    const payload = payloadFor(core, receiver, event);
    if (!(payload instanceof Promise)) {
      attempt.payload = payload;
      return;
    }
    const validating = payload.then(
      (value) => void (attempt.payload = value),
      (error) => markUndecoded(core, attempt, error, skew, isInTransaction),
    );
    return withinTimeout(attempt, validating);
  } catch (error) {
    return withinTimeout(attempt, markUndecoded(core, attempt, error, skew, isInTransaction));
  }
}

function payloadFor(core: Pick<Core, "registry" | "settings">, receiver: Receiver, event: EventRecord): unknown {
  if (isIntake(receiver)) return decodeForIntake(core, event);
  const definition = core.registry.events.get(event.name)!;
  const { publishes } = receiver.policy;
  // Each delivery that the router adds decodes for itself.
  if (receiver === core.registry.router && !isReadToRoute(core.registry, event)) return;
  // A publisher sends the stored text, so it decodes only to make other versions.
  if (publishes) return (publishes.convert as ConvertPayload | undefined)?.(event, definition, core.settings.payload);
  return decodePayload(definition, event.payload, event.version);
}

function isReadToRoute(registry: Registry, { name, key }: EventRecord): boolean {
  return registry.receiversOf(name).some(readsWhenFired) || (key === null && ordersByDeclaredKey(registry, name));
}

/** A schema or an upgrade that throws has not judged the payload, so only a refusal waits for another release. */
async function markUndecoded(
  core: Pick<Core, "storage" | "settings">,
  attempt: Attempt,
  error: unknown,
  skew: VersionSkew,
  isInTransaction: boolean,
): Promise<void> {
  if (!isThrown(error, PayloadUndecodable)) return attempt.end({ kind: "failed", error });
  const { delivery } = attempt;
  // Reading the history could wait for the connection that the caller's transaction holds, so this process keeps time.
  if (isInTransaction) {
    return attempt.end({ kind: "undecodable", error, waitedMs: skew.observe(delivery) || undefined });
  }
  const { event, fence, claimedNow, availableAt } = delivery;
  // In a backlog or a pause, no other release has had its turn. Scheduled passes are always late, so they cannot tell.
  const wasHeldUp = attempt.runsUntilStopped &&
    Number(claimedNow - availableAt) / 1000 > maxGapMs(core.settings.orphanAfterMs);
  if (isFirstTry(delivery) || wasHeldUp) return attempt.end({ kind: "undecodable", error });
  const waitedMs = await rejectedForMs(
    async () => (await core.storage.queries(attemptHistoryQueries).ofEvent(event.id, fence.id)).get(fence.id),
    Number(claimedNow / 1000n),
    Number(claimedNow - waitingSince(delivery)) / 1000,
  );
  attempt.end({ kind: "undecodable", error, waitedMs });
}

/** An asynchronous validator can hang, so it is subject to the receiver's timeout. */
async function withinTimeout(attempt: Attempt, decoding: Promise<void>): Promise<void> {
  const { timeoutMs, delivery } = attempt;
  if (await completesWithin(Promise.race([decoding, attempt.ended]), timeoutMs)) return;
  attempt.end({ kind: "failed", error: new ReceiverTimeout(delivery.receiverKey, timeoutMs!) });
}

// An event that row-level security may be hiding is not known to be deleted, so its delivery waits.
async function markMissingEvent(storage: Backend, attempt: Attempt, skew: VersionSkew): Promise<void> {
  const mayExist = await storage.mayHideEvents().catch(() => true);
  // The query may already have timed out.
  if (attempt.outcome) return;
  if (mayExist) attempt.end({ kind: "undeclaredEvent", firstSeenAgoMs: skew.observe(attempt.delivery) });
  else attempt.end({ kind: "removedEvent", reason: DELETED_REASON });
}

/** Ends an attempt whose event only another release of the application knows, as during a deploy. It does not count. */
function markVersionSkew(skew: VersionSkew, attempt: Attempt, mismatch: ReleaseMismatch): void {
  const { delivery } = attempt;
  const { receiverKey, event: { name, version } } = delivery;
  const firstSeenAgoMs = skew.observe(delivery);
  const unhandled = { owner: receiverKey, name, version, mismatch };
  if (skew.note(unhandled, Math.max(firstSeenAgoMs, postponedForMs(delivery)))) {
    log.warn(`deliveries of receiver {receiver} are waiting for another release: {why}. ${OTHER_RELEASE_HINT}`, {
      receiver: receiverKey,
      why: describeUnhandled(unhandled, "this release"),
    });
  }
  attempt.end({ kind: mismatch, firstSeenAgoMs });
}

/** How long a row was put off without an attempt. A short-lived process, or one relay of many, may see it only once. */
function postponedForMs({ attempts, availableAt, dueAt, owedSince }: ClaimedDelivery): number {
  const dueSince = dueAt !== null && dueAt > owedSince ? dueAt : owedSince;
  return attempts === 0 ? Number((availableAt - dueSince) / 1000n) : 0;
}
