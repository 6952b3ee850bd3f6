/**
 * The circuit breaker stops this process's calls to a destination that is throttled or down. A circuit is what stops
 * together: a lane, a receiver or one of its targets.
 *
 * A deferral opens the circuit that it `pauses`, for the requested delay. A broker's outage, or a refusal that names no
 * delay, opens one briefly at first, and for up to 30 seconds. A relay then starts one delivery, the probe, and closes
 * the circuit if that gets through (`Suspensions`). `deliverPending` leaves it open until the call returns.
 *
 * Among many down targets, a probe may have to wait (`DownTargetCap`). A publisher that was refused resumes with fewer
 * requests at once (`slotsLostTo`).
 *
 * A handler's ordinary error may be an outage or a bad event. It counts here only with the option `circuitBreaker`:
 *
 * 1. Five failed calls in a row open the circuit, or more if the destination is flaky (`OutageDetector`).
 * 2. The probe is usually the newest untried delivery, so it is not one more of a run of bad events (`BreakerClaims`).
 * 3. A failure uses an attempt only if another delivery has succeeded since this one last failed (`AmbiguousFailures`).
 * 4. It never uses the last attempt while at least five and over a third of the newest deliveries are failing, until
 *    20 succeed in a row (`RecentDeliveries`). A new process reads those deliveries from the database.
 */
import type { Core, OutboxSetup } from "../../core.ts";
import { isThrown, RetryAfter } from "../../retry/control_errors.ts";
import {
  blameForHandlerError,
  isBareRefusal,
  isDestinationUnavailable,
  isOrdinaryError,
  isRequestedRetry,
  pointsToDelivery,
  resolveAmbiguity,
  type RetryContext,
  sparesAttempt,
  suspensionMs,
  unavailabilityOf,
} from "../../retry/decide_settlement.ts";
import { errorClass } from "../../retry/error_text.ts";
import type { ClaimedDelivery } from "../../storage/contract/records.ts";
import { describeDuration } from "../../util/duration.ts";
import { owedCommand } from "../../util/command_line.ts";
import { describeCause, type FailureCause } from "../../util/failure_policy.ts";
import { errorType, logger, LogThrottle } from "../../util/log.ts";
import type { Admission } from "../admission/admission.ts";
import type { Suspensions } from "./suspensions.ts";
import { destinationOf, isFirstTry } from "./destination.ts";
import type { ReceiverState } from "../admission/receiver_state.ts";
import type { RecentDeliveries } from "./recent_deliveries.ts";
import { type Attempt, retryContextOf } from "../attempt/attempt.ts";
import { AmbiguousFailures } from "./ambiguous_failures.ts";
import { DeferralWatcher } from "./deferral_watcher.ts";
import { describeHttpStatus } from "../../util/http_status.ts";

const log = logger(["delivery"]);

/** How often a single pass runs a delivery that the database keeps failing. */
const MAX_OUTAGES_PER_PASS = 5;
/** How many uncounted failures a single pass repeats for a destination with `circuitBreaker`. */
const MAX_REPEATS_PER_PASS = 5;

/** The cause that a relay reports while a receiver's ordinary errors keep its circuit open. */
export const CIRCUIT_OPEN = "circuit breaker open";

/**
 * Decides from each attempt's outcome who is to blame, and opens and closes the circuits.
 *
 * Suspending takes two steps. `onExecuted` stops further starts as soon as the handler has failed, and `onRecorded`
 * opens the circuit once the database has recorded that failure.
 */
export class CircuitBreaker {
  readonly deferrals: DeferralWatcher;
  readonly #core: Pick<Core, "settings">;
  readonly #admission: Admission;
  readonly #suspensions: Suspensions | undefined;
  readonly #ambiguous: AmbiguousFailures;
  /** Evidence about bare refusals. It is kept apart from `#ambiguous`, because it must not cost a delivery an attempt. */
  readonly #refusals = new AmbiguousFailures();
  readonly #recent: RecentDeliveries;
  /** How often each delivery has met an outage, or what may be one. Kept only in a single pass. */
  readonly #outagesById = new Map<string, number>();
  readonly #repeatsByDestination = new Map<string, number>();
  readonly #logThrottle = new LogThrottle();

  /** `onEndedEarly` is called when an operator's retry allows a probe. */
  constructor(
    core: OutboxSetup & Pick<Core, "background">,
    admission: Admission,
    ambiguous: AmbiguousFailures,
    recent: RecentDeliveries,
    onEndedEarly: () => void,
  ) {
    this.#core = core;
    this.#admission = admission;
    this.#suspensions = admission.options.suspensions;
    this.#ambiguous = ambiguous;
    this.#recent = recent;
    this.deferrals = new DeferralWatcher(core, onEndedEarly);
  }

  /** Called when the attempt has an outcome that is not recorded yet. */
  onExecuted(attempt: Attempt): void {
    this.#assignBlame(attempt);
    const { outcome, delivery } = attempt;
    if (outcome?.kind === "succeeded" && attempt.receiver!.policy.publishes) {
      this.#admission.stateOf(delivery.receiverKey).onAccepted(delivery.target);
    }
    if (!this.#suspensions || outcome?.kind !== "failed") return;
    const retry = retryContextOf(this.#core.settings, attempt);
    const isUnavailable = attempt.isSpared
      ? this.#admission.outageDetector.isOpen(delivery)
      : isDestinationUnavailable(outcome, retry);
    if (!isUnavailable && suspensionMs(outcome, retry) === undefined) return;
    const state = this.#admission.stateOf(delivery.receiverKey);
    const { publishes, circuitBreaker } = state.receiver!.policy;
    const isRefused = !isUnavailable || unavailabilityOf(outcome.error, retry) === "throttled";
    if (publishes && isRefused) state.onRefused(delivery.target, slotsLostTo(outcome.error, delivery));
    // With either option, each target is a separate destination. A receiver without targets has the one target "".
    const isOfTarget = (state.hasTargets && publishes) || (circuitBreaker && isUnavailable) ||
      (isThrown(outcome.error, RetryAfter) && outcome.error.pauses === "target");
    this.#admission.suspending.set(
      attempt,
      isOfTarget
        ? [state.targetSuspensions ??= this.#suspensions.sibling(), state.targetOf(delivery)]
        : [this.#suspensions, state.circuit!],
    );
  }

  /**
   * A failure such as a timeout may be an outage or this delivery's fault. If the destination has been accepting other
   * deliveries, this may replace the error with one that suspends nothing; see `resolveAmbiguity`.
   */
  #assignBlame(attempt: Attempt): void {
    const { outcome, delivery } = attempt;
    const hasBreaker = attempt.receiver?.policy.circuitBreaker && !this.#admission.options.countsEveryFailure;
    if (hasBreaker) this.#ambiguous.adopt(delivery, attempt.claimedAt);
    if (outcome?.kind === "succeeded") {
      this.#ambiguous.onSucceeded(delivery, attempt.startedAt!);
      this.#refusals.onSucceeded(delivery, attempt.startedAt!);
      this.#admission.outageDetector.onSucceeded(delivery, attempt.batch ?? attempt);
      if (hasBreaker) this.#recent.onExecuted(delivery, true);
    }
    if (outcome?.kind !== "failed") return;
    const retry = retryContextOf(this.#core.settings, attempt);
    if (hasBreaker && (isOrdinaryError(outcome.error) || isRequestedRetry(outcome.error))) {
      return this.#weighHandlerError(attempt, outcome.error, retry);
    }
    const blame = blameForHandlerError(outcome.error, retry);
    if (blame === "outage") this.#ambiguous.onOutage(delivery, performance.now());
    if (blame !== "either") return;
    const evidence = attempt.evidence = this.#ambiguous.onFailed(delivery, performance.now());
    const setsMaxAttempts = attempt.receiver?.policy.publishes?.setsMaxAttempts ?? false;
    attempt.outcome = { kind: "failed", error: resolveAmbiguity(outcome.error, retry, evidence, setsMaxAttempts) };
  }

  /** Decides whether an error under `circuitBreaker` may be an outage. Logs and hooks get the original either way. */
  #weighHandlerError(attempt: Attempt, error: unknown, retry: RetryContext): void {
    const { delivery } = attempt;
    const { outageDetector, options: { isSinglePass } } = this.#admission;
    const isOpen = outageDetector.isOpen(delivery);
    const evidence = attempt.evidence = this.#ambiguous.onFailed(delivery, performance.now(), isOpen);
    this.#recent.onExecuted(delivery, false);
    attempt.isSpared = sparesAttempt(error, retry, evidence, this.#recent.isDegraded(delivery));
    // A delivery whose errors have used an attempt is probably a bad event, and must not open a quiet receiver's
    // circuit. A single pass counts its retries anyway, or in an outage it would call every one of them.
    const isLikelyBad = delivery.attempts > 0 && !isRequestedRetry(error);
    if (attempt.isSpared && (!isLikelyBad || isOpen || isSinglePass)) {
      outageDetector.onFailed(
        delivery,
        attempt.batch ?? attempt,
        attempt.probes && performance.now() - attempt.startedAt!,
      );
    }
  }

  /**
   * Updates the circuits. Only a recorded attempt that reached its handler shows the destination's state.
   *
   * @returns whether other deliveries were waiting for this outcome
   */
  onRecorded(attempt: Attempt): boolean {
    const { probes } = attempt;
    const { suspending } = this.#admission;
    if (probes === undefined && suspending.size === 0) return false;
    const isConclusive = attempt.wasRecorded && attempt.context !== undefined;
    const circuit = suspending.get(attempt);
    if (circuit && isConclusive) this.#suspend(attempt, ...circuit);
    // Under `circuitBreaker` it takes a success: a handler that cancels its delivery may not have called anything.
    const hasRecovered = isConclusive && !this.#admission.outageDetector.isOpen(attempt.delivery);
    for (const probe of probes ?? []) probe.suspensions.endProbe(probe, hasRecovered);
    attempt.probes = undefined;
    return suspending.delete(attempt) || probes !== undefined;
  }

  /**
   * An outage uses no attempt, so its deliveries keep coming due, and a single pass might never end. This leaves the
   * receiver, or its target, to the next pass.
   */
  limitOutages({ outcome, delivery, isSpared, evidence, probes }: Attempt): void {
    if (outcome?.kind === "databaseOutage") {
      if (increment(this.#outagesById, delivery.fence.id) >= MAX_OUTAGES_PER_PASS) this.#leaveToNextPass(delivery);
    } else if (isSpared && increment(this.#outagesById, delivery.fence.id) > 1) {
      // A second failure of one delivery suggests that the pass has run out of new ones. That does not follow for a
      // probe, which is picked out of order. Nor should the pass stop while other retries are succeeding.
      if (evidence!.isIntermittent || probes) return;
      const repeats = increment(this.#repeatsByDestination, destinationOf(delivery));
      if (repeats >= MAX_REPEATS_PER_PASS) this.#leaveToNextPass(delivery);
    }
  }

  #leaveToNextPass(delivery: ClaimedDelivery): void {
    const state = this.#admission.stateOf(delivery.receiverKey);
    state.targetSuspensions ??= this.#suspensions?.sibling();
    state.targetSuspensions?.trip(state.targetOf(delivery), { receiverKey: delivery.receiverKey });
  }

  #suspend(attempt: Attempt, suspensions: Suspensions, circuit: string): void {
    const { outcome, delivery } = attempt;
    const { receiverKey } = delivery;
    if (outcome?.kind !== "failed") return;
    const retry = retryContextOf(this.#core.settings, attempt);
    const requestedMs = suspensionMs(outcome, retry);
    if (requestedMs !== undefined) {
      let ms = requestedMs;
      if (isBareRefusal(outcome.error)) {
        const isDueToMessage = pointsToDelivery(this.#refusals.onFailed(delivery, performance.now()));
        ms = suspensions.backOff(circuit, { receiverKey, maxMs: requestedMs, isDueToMessage });
      } else {
        suspensions.suspend(circuit, requestedMs, receiverKey);
      }
      if (attempt.settlement?.kind === "deferredUntil") {
        // An ordered delivery may come due before the suspension ends, which must not look like an operator's retry.
        this.deferrals.add(delivery.fence.id, suspensions, circuit, Math.min(ms, attempt.settlement.delayMs));
      }
      return;
    }
    const cause = unavailabilityOf(outcome.error, retry);
    const unavailability = { receiverKey, cause, isRetry: !isFirstTry(delivery) };
    if (attempt.isSpared) {
      const { outageDetector } = this.#admission;
      suspensions.trip(circuit, {
        ...unavailability,
        isHandlerError: true,
        probesAtOnce: outageDetector.probesAtOnce(delivery),
      });
      // Until a probe has failed too, it may be a false alarm that delays nothing.
      if (attempt.probes && outageDetector.failedProbes(delivery) === 1) this.#logOpened(attempt, outcome.error);
      return;
    }
    const ms = suspensions.trip(circuit, unavailability);
    if (ms === undefined) return;
    const response = describeHttpStatus(outcome.error);
    const why = response ? "{cause}, {response}" : "{cause}";
    const properties = {
      receiver: receiverKey,
      error: errorClass(outcome.error),
      cause: describeCause(cause ?? "unknown"),
      ...response && { response },
      seconds: Math.round(ms / 100) / 10,
      duration: describeDuration(ms),
    };
    if (suspensions === this.#suspensions) {
      return log.warn(
        `destination of receiver {receiver} is unavailable ({error}): ${why}; retrying in {duration}`,
        properties,
      );
    }
    // A target's name may be a URL or personal data, so its delivery identifies it. Thousands can be down at once.
    log[this.#logThrottle.level(receiverKey, "warn")](
      `the target of delivery {delivery} of receiver {receiver} is unavailable ({error}): ${why}; ` +
        "retrying it in {duration}",
      { ...properties, delivery: attempt.delivery.fence.id },
    );
  }

  #logOpened({ delivery: { receiverKey, target, fence } }: Attempt, error: unknown): void {
    log[this.#logThrottle.level(receiverKey, "warn")](
      `the circuit breaker of receiver {receiver} is open${target && " for the target of delivery {delivery}"} after ` +
        "repeated failures ({error}); its deliveries wait without using attempts, and resume once one succeeds",
      {
        receiver: receiverKey,
        delivery: fence.id,
        error: errorType(error),
        hint: `See the full error with "${owedCommand("show", fence.id)}"`,
      },
    );
  }

  /** The targets that are suspended now. */
  *targets(): Iterable<{ readonly receiverKey: string; readonly target: string; readonly remainingMs: number }> {
    for (const { key, targetSuspensions } of this.#admission.served) {
      for (const target of targetSuspensions?.suspended() ?? []) {
        yield { receiverKey: key, target, remainingMs: Math.round(targetSuspensions!.remainingMs(target)) };
      }
    }
  }

  /** The receivers whose lane or broker is suspended now. */
  *receivers(): Iterable<{ readonly receiverKey: string; readonly remainingMs: number }> {
    for (const { key, circuit } of this.#admission.served) {
      const remainingMs = Math.round(this.#suspensions?.remainingMs(circuit!, key) ?? 0);
      if (remainingMs > 0) yield { receiverKey: key, remainingMs };
    }
  }

  /** The receivers whose destination has not recovered from an outage, with its cause. */
  *outages(): Iterable<{ readonly name: string; readonly cause: string }> {
    for (const state of this.#admission.served) {
      const { key, circuit, targetSuspensions } = state;
      const cause = this.#suspensions?.outageOf(circuit!, key) ?? targetSuspensions?.outageOf("", key);
      if (cause) yield { name: key, cause: describeOutage(state, cause) };
    }
  }

  /** The receivers with targets that have not recovered from an outage: how many, and each distinct cause. */
  *targetOutages(): Iterable<{ readonly name: string; readonly cause: string; readonly targets: number }> {
    for (const state of this.#admission.served.filter(({ hasTargets }) => hasTargets)) {
      const causes = state.targetSuspensions?.outages() ?? [];
      if (causes.length === 0) continue;
      const descriptions = [...new Set(causes)].map((cause) => describeOutage(state, cause)).sort();
      yield { name: state.key, cause: descriptions.join("; "), targets: causes.length };
    }
  }

  /** Milliseconds until the next suspension of a lane or a whole receiver ends; Infinity if there is none. */
  get nextEndMs(): number {
    let ms = this.#suspensions?.nextEndMs ?? Infinity;
    for (const { hasTargets, targetSuspensions } of this.#admission.served) {
      if (!hasTargets) ms = Math.min(ms, targetSuspensions?.nextEndMs ?? Infinity);
    }
    return ms;
  }
}

/** How many slots a refusal takes from a publisher or its target. Each success gives one back. */
function slotsLostTo(refusal: unknown, delivery: ClaimedDelivery): number {
  // The wait after a bare refusal is too short to protect the endpoint. This keeps refusals near a third of requests.
  if (isBareRefusal(refusal)) return 2;
  // Any other wait is long, and the fewer requests share it, the less gets through. So a delivery takes only the one
  // slot that its success will return.
  return isFirstTry(delivery) ? 1 : 0;
}

function increment(counts: Map<string, number>, key: string): number {
  const count = (counts.get(key) ?? 0) + 1;
  counts.set(key, count);
  return count;
}

function describeOutage({ receiver }: ReceiverState, cause: FailureCause): string {
  return receiver!.policy.circuitBreaker && cause === "unknown" ? CIRCUIT_OPEN : describeCause(cause);
}
