import type { Core } from "../../core.ts";
import { isThrown, RetryAfter } from "../../retry/control_errors.ts";
import {
  blameForHandlerError,
  isDestinationUnavailable,
  resolveAmbiguity,
  suspensionMs,
  unavailabilityOf,
} from "../../retry/decide_settlement.ts";
import { errorClass } from "../../retry/error_text.ts";
import { describeCause } from "../../util/failure_policy.ts";
import { logger, LogThrottle } from "../../util/log.ts";
import type { Admission } from "../admission/admission.ts";
import type { CircuitBreaker } from "../admission/circuit_breaker.ts";
import { type Attempt, retryContextOf } from "../attempt/attempt.ts";
import { type AmbiguousFailures, isFirstTry } from "./ambiguous_failures.ts";
import { DeferralWatcher } from "./deferral_watcher.ts";

const log = logger(["delivery"]);

/**
 * Updates the circuit breakers from attempts' outcomes. A lane, publisher or target is suspended when a handler defers
 * its delivery (`RetryAfter` with `counts: false`) or finds its destination unavailable. It resumes when a trial
 * delivery, the probe, gets through. Unlike an operator's pause, a suspension exists only in this process.
 *
 * Suspending takes two steps. `onExecuted` stops further starts as soon as the handler has failed, and `onSettled`
 * opens the circuit once the database has recorded that failure.
 */
export class Suspensions {
  readonly deferrals: DeferralWatcher;
  readonly #core: Core;
  readonly #admission: Admission;
  readonly #breaker: CircuitBreaker | undefined;
  readonly #ambiguous: AmbiguousFailures;
  readonly #logThrottle = new LogThrottle();

  /** `onEndedEarly` is called when an operator's retry allows a probe. */
  constructor(core: Core, admission: Admission, ambiguous: AmbiguousFailures, onEndedEarly: () => void) {
    this.#core = core;
    this.#admission = admission;
    this.#breaker = admission.options.breaker;
    this.#ambiguous = ambiguous;
    this.deferrals = new DeferralWatcher(core, onEndedEarly);
  }

  /** Called when the attempt has an outcome that is not recorded yet. */
  onExecuted(attempt: Attempt): void {
    this.#assignBlame(attempt);
    const { outcome, delivery } = attempt;
    if (!this.#breaker || outcome?.kind !== "failed") return;
    const retry = retryContextOf(this.#core, attempt);
    if (!isDestinationUnavailable(outcome, retry) && suspensionMs(outcome, retry) === undefined) return;
    const state = this.#admission.stateOf(delivery.receiverKey);
    // A publisher's targets are separate destinations.
    const isOfTarget = (state.hasTargets && state.receiver!.policy.publishes) ||
      (isThrown(outcome.error, RetryAfter) && outcome.error.pausesTarget === true);
    this.#admission.suspending.set(
      attempt,
      isOfTarget
        ? [state.targetBreaker ??= this.#breaker.sibling(), state.targetOf(delivery)]
        : [this.#breaker, state.circuit!],
    );
  }

  /**
   * A failure such as a timeout may be an outage or this delivery's fault. If the destination has been accepting other
   * deliveries, this may replace the error with one that suspends nothing; see `resolveAmbiguity`.
   */
  #assignBlame(attempt: Attempt): void {
    const { outcome, delivery } = attempt;
    if (outcome?.kind === "succeeded") this.#ambiguous.onSucceeded(delivery, attempt.startedAt!);
    if (outcome?.kind !== "failed") return;
    const retry = retryContextOf(this.#core, attempt);
    const blame = blameForHandlerError(outcome.error, retry);
    if (blame === "outage") this.#ambiguous.onOutage(delivery, performance.now());
    if (blame !== "either") return;
    const evidence = this.#ambiguous.onFailed(delivery, performance.now());
    attempt.ambiguousFailures = evidence.failures;
    const setsMaxAttempts = attempt.receiver?.policy.publishes?.setsMaxAttempts ?? false;
    attempt.outcome = { kind: "failed", error: resolveAmbiguity(outcome.error, retry, evidence, setsMaxAttempts) };
  }

  /**
   * Updates the circuits. Only a recorded attempt that reached its handler shows the destination's state.
   *
   * @returns whether other deliveries were waiting for this outcome
   */
  onSettled(attempt: Attempt): boolean {
    const { probes } = attempt;
    const { suspending } = this.#admission;
    if (probes === undefined && suspending.size === 0) return false;
    const isConclusive = attempt.wasRecorded && attempt.context !== undefined;
    const circuit = suspending.get(attempt);
    if (circuit && isConclusive) this.#suspend(attempt, ...circuit);
    for (const probe of probes ?? []) probe.breaker.endProbe(probe, isConclusive);
    attempt.probes = undefined;
    return suspending.delete(attempt) || probes !== undefined;
  }

  #suspend(attempt: Attempt, breaker: CircuitBreaker, circuit: string): void {
    const { outcome, delivery: { receiverKey } } = attempt;
    if (outcome?.kind !== "failed") return;
    const retry = retryContextOf(this.#core, attempt);
    const requestedMs = suspensionMs(outcome, retry);
    if (requestedMs !== undefined) {
      const isWaiting = attempt.settlement?.kind === "deferredUntil";
      if (isWaiting) this.deferrals.add(attempt.delivery.fence.id, breaker, circuit, requestedMs);
      return breaker.suspend(circuit, requestedMs, receiverKey);
    }
    const cause = unavailabilityOf(outcome.error, retry);
    const ms = breaker.trip(circuit, { receiverKey, cause, isRetry: !isFirstTry(attempt.delivery) });
    if (ms === undefined) return;
    const properties = {
      receiver: receiverKey,
      error: errorClass(outcome.error),
      cause: describeCause(cause ?? "unknown"),
      seconds: Math.round(ms / 100) / 10,
    };
    if (breaker === this.#breaker) {
      return log.warn(
        "destination of receiver {receiver} is unavailable ({error}): {cause}; retrying in {seconds} s",
        properties,
      );
    }
    // A target's name may be a URL or personal data, so its delivery identifies it. Thousands can be down at once.
    log[this.#logThrottle.level(receiverKey, "warn")](
      "the target of delivery {delivery} of receiver {receiver} is unavailable ({error}): {cause}; retrying it in {seconds} s",
      { ...properties, delivery: attempt.delivery.fence.id },
    );
  }

  /** The targets that are suspended now. */
  *targets(): Iterable<{ readonly receiverKey: string; readonly target: string; readonly remainingMs: number }> {
    for (const { key, targetBreaker } of this.#admission.served) {
      for (const target of targetBreaker?.suspended() ?? []) {
        yield { receiverKey: key, target, remainingMs: Math.round(targetBreaker!.remainingMs(target)) };
      }
    }
  }

  /** The receivers whose lane or broker is suspended now. */
  *receivers(): Iterable<{ readonly receiverKey: string; readonly remainingMs: number }> {
    for (const { key, circuit } of this.#admission.served) {
      const remainingMs = Math.round(this.#breaker?.remainingMs(circuit!, key) ?? 0);
      if (remainingMs > 0) yield { receiverKey: key, remainingMs };
    }
  }

  /** The receivers whose destination has not recovered from an outage, with its cause. */
  *outages(): Iterable<{ readonly name: string; readonly cause: string }> {
    for (const { key, circuit } of this.#admission.served) {
      const cause = this.#breaker?.outageOf(circuit!, key);
      if (cause) yield { name: key, cause: describeCause(cause) };
    }
  }

  /** Milliseconds until the next suspension of a lane or a whole receiver ends; Infinity if there is none. */
  get nextEndMs(): number {
    let ms = this.#breaker?.nextEndMs ?? Infinity;
    for (const { hasTargets, targetBreaker } of this.#admission.served) {
      if (!hasTargets) ms = Math.min(ms, targetBreaker?.nextEndMs ?? Infinity);
    }
    return ms;
  }
}
