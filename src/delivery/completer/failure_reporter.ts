/**
 * Tells the application about an attempt that did not end in a recorded success, through the log and the receiver's
 * `onFailure` hook. `Completer` calls it after the write, so nothing here changes the delivery.
 */
import type { DeliveryFailure } from "../../declaration/receiver_options.ts";
import { describeDuration } from "../../util/duration.ts";
import { dateOf } from "../../util/instant.ts";
import { errorType, logger, type LogThrottle } from "../../util/log.ts";
import { warnOnce } from "../../util/once.ts";
import { columnsOf } from "../../storage/sql/settle.ts";
import { isFirstTry } from "../breaker/destination.ts";
import { type Attempt, retryContextOf } from "../attempt/attempt.ts";
import { CycleStopped } from "../executor/durable_cycles.ts";
import { withCause } from "../../retry/error_text.ts";
import { describeDecodeFailure, IS_DEAD, logFailure, NOT_COUNTED, roundedSeconds } from "../../retry/log_failure.ts";
import { completesWithin } from "../../util/timeout.ts";
import type { Outcome } from "../../retry/outcome.ts";
import { isThrown, RetryAfter } from "../../retry/control_errors.ts";
import { isDestinationUnavailable, type RetryContext } from "../../retry/decide_settlement.ts";
import { requireSuccess } from "../../retry/returned_value.ts";
import type { Core, OutboxSetup } from "../../core.ts";
import { owedCommand } from "../../util/command_line.ts";

const log = logger(["delivery"]);

/** Reasons why a handler did not run. */
const NOT_RUN: Partial<Record<Outcome["kind"], string>> = {
  unknownReceiver: "no process has listed it recently",
  undeclaredEvent: "it does not listen to the event in this release",
  newerVersion: "the event is of a newer release",
  removedEvent: "the event was erased or deleted",
  cancelled: "a cancellation came after its claim",
  lapsedTooOften: "it was claimed too often without an outcome",
};

/** The log properties that identify a delivery. */
type Names = Readonly<Record<"receiver" | "delivery" | "eventId" | "eventName", string>>;

/**
 * Logs a recorded failure and calls `onFailure`, or logs why the outcome was not recorded. Warnings that an outage
 * causes for many attempts are throttled.
 */
export async function reportFailure(core: OutboxSetup, attempt: Attempt, logThrottle: LogThrottle): Promise<void> {
  const { answer, outcome, delivery } = attempt;
  const names: Names = {
    receiver: delivery.receiverKey,
    delivery: delivery.fence.id,
    eventId: delivery.event.id,
    eventName: delivery.event.name,
  };
  if (outcome?.kind === "unrecorded") {
    log[logThrottle.level("lost connection", "warn")](
      "receiver {receiver} lost the connection of delivery {delivery} ({error}); its lease will lapse",
      { ...names, error: errorType(outcome.error) },
    );
    return;
  }
  if (outcome?.kind === "lost" || answer === "lost") {
    log[logThrottle.level("lost", "warn")](
      "receiver {receiver} no longer holds delivery {delivery}, so its outcome was not recorded; declare a longer lease",
      names,
    );
    return;
  }
  if (outcome?.kind === "databaseOutage") {
    log[logThrottle.level("outage", "warn")](
      "receiver {receiver} could not use its transaction for delivery {delivery} ({error}); the attempt does not count",
      { ...names, error: errorType(outcome.error) },
    );
  }
  if (answer === "cancelled") {
    const ending = outcome?.kind === "failed" ? "failed with {error}" : "did not succeed";
    log.info(`receiver {receiver} ${ending}; delivery {delivery} is cancelled, as was requested after its claim`, {
      ...names,
      ...outcome?.kind === "failed" && { error: errorType(outcome.error) },
    });
  }
  if (answer === "applied" || answer === "already") await reportRecorded(core, attempt, names);
}

/** Logs what became of the delivery, and calls `onFailure` if it has failed or is dead. */
async function reportRecorded(core: OutboxSetup, attempt: Attempt, names: Names): Promise<void> {
  const settlement = attempt.settlement!;
  const { status, error: stored } = columnsOf(settlement);
  if (settlement.kind === "notYetUntil") {
    log.debug("receiver {receiver} rescheduled delivery {delivery} for {until}", {
      ...names,
      until: dateOf(settlement.until).toISOString(),
    });
  }
  if (status === "orphaned") warnOfOrphans(core, attempt, names);
  const why = NOT_RUN[attempt.outcome!.kind];
  if (why !== undefined) {
    logNotRun(attempt, names, status, why);
    if (status === "dead") await callOnFailure(attempt, status, stored!);
  } else if (status === "cancelled") {
    log.debug("receiver {receiver} cancelled delivery {delivery}", names);
  } else if (status === "failed" || status === "dead") {
    const retry = retryContextOf(core.settings, attempt);
    warnOfCappedWait(attempt, retry);
    logFailedAttempt(core, attempt, names, status, retry);
    await callOnFailure(attempt, status, settlement.unmaskedError ?? stored!);
  }
}

function warnOfOrphans(core: OutboxSetup, attempt: Attempt, names: Names): void {
  // `drainOutbox` orphans at once, and a test often lists only some receivers.
  if (attempt.orphanAfterMs <= 0) return;
  warnOnce(core, "orphans", names.receiver, () => {
    log.warn(
      "deliveries of receiver {receiver} are orphaned, because no process lists it. They run if one lists it again. " +
        'If it was removed on purpose, run "{command}"',
      {
        ...names,
        command: owedCommand("dismiss", ["--receiver", names.receiver], ["--status", "orphaned"], [
          "--reason",
          "removed",
        ]),
      },
    );
  });
}

/** Says why an attempt failed before its handler was called. */
function describeEarlyFailure(error: unknown): string {
  return isThrown(error, CycleStopped) ? "it is in a cycle of receivers" : describeDecodeFailure(error);
}

/** Logs why the handler did not run. `status` is null if the delivery is still owed. */
function logNotRun(attempt: Attempt, names: Names, status: string | null, why: string): void {
  const start = "receiver {receiver} was not run for event {eventName}: {why}; delivery {delivery}";
  const properties = { ...names, why, status: status ?? "owed" };
  if (status === null) log.debug(`${start} will be tried again`, properties);
  else if (status !== "dead") log.info(`${start} is {status}`, properties);
  else log.error(`${start} ${describeDeath(attempt)}`, { ...properties, hint: hintFor(status, names.delivery) });
}

function logFailedAttempt(
  core: Pick<Core, "settings">,
  attempt: Attempt,
  names: Names,
  status: "failed" | "dead",
  retry: RetryContext,
): void {
  const { outcome, delivery } = attempt;
  const settlement = attempt.settlement!;
  const isUncounted = settlement.kind === "deferredUntil";
  const next = status === "dead"
    ? describeDeath(attempt)
    : `will be retried in {duration}${isUncounted ? NOT_COUNTED : ""}`;
  // The breaker logs one warning for a whole outage. Under `circuitBreaker`, the error may be a bug instead, so
  // each delivery's first failure is logged too.
  const isPartOfOutage = isDestinationUnavailable(outcome!, retry) && !(retry.isSpared && isFirstTry(delivery));
  const cause = attempt.startedAt === undefined ? `: ${describeEarlyFailure(thrownBy(outcome!))}` : "";
  logFailure(log, core, {
    level: status === "dead" ? "error" : isPartOfOutage ? "debug" : "warn",
    template: "receiver {receiver} failed to handle event {eventName} on attempt {attempt} of {maxAttempts} " +
      `({error})${cause}; delivery {delivery} ${next}`,
    properties: {
      ...names,
      attempt: attempt.number,
      maxAttempts: retry.maxAttempts,
      error: errorType(thrownBy(outcome!)),
      status,
      ..."delayMs" in settlement && {
        retrySeconds: roundedSeconds(settlement.delayMs),
        duration: describeDuration(settlement.delayMs),
      },
      hint: hintFor(status, names.delivery),
    },
    thrown: "failure" in settlement ? settlement.failure?.error : undefined,
  });
}

/** Says that the delivery is dead, and whether later ones now wait behind it. */
function describeDeath({ receiver, delivery }: Attempt): string {
  const isBlocking = receiver?.policy.onDead === "block" && delivery.event.key !== null;
  return isBlocking ? `${IS_DEAD}, which blocks its ordering key` : IS_DEAD;
}

function hintFor(status: "failed" | "dead", delivery: string): string {
  const show = `See the full error with "${owedCommand("show", delivery)}"`;
  if (status === "failed") return show;
  // Repeats are not all printed, so this line may stand for many dead deliveries.
  return `${show}. After a fix, run "${owedCommand("requeue", ["--delivery-id", delivery])}". ` +
    `List all dead deliveries with "${owedCommand("dead")}"`;
}

function thrownBy(outcome: Outcome): unknown {
  return "error" in outcome ? outcome.error : undefined;
}

function warnOfCappedWait({ outcome, delivery }: Attempt, { maxRetryAfterMs }: RetryContext): void {
  if (outcome?.kind !== "failed" || !isThrown(outcome.error, RetryAfter)) return;
  const { waitMs } = outcome.error;
  if (waitMs <= maxRetryAfterMs) return;
  log.warn(
    "receiver {receiver} asked to retry delivery {delivery} after {askedDuration}; capped at maxRetryAfter, {duration}",
    {
      receiver: delivery.receiverKey,
      delivery: delivery.fence.id,
      asked: waitMs / 1000,
      most: maxRetryAfterMs / 1000,
      askedDuration: describeDuration(waitMs),
      duration: describeDuration(maxRetryAfterMs),
    },
  );
}

/**
 * Calls the receiver's hook, and waits for it up to the receiver's timeout. A refused payload or a stale statement is
 * not the receiver's failure, so it is reported only if the delivery is dead.
 */
async function callOnFailure(
  { outcome, receiver, delivery, number, timeoutMs }: Attempt,
  status: "failed" | "dead",
  stored: string,
): Promise<void> {
  const onFailure = receiver?.policy.onFailure;
  if (onFailure === undefined) return;
  if (outcome!.kind !== "failed" && status !== "dead") return;
  const { event, fence, receiverKey, target } = delivery;
  const failure: DeliveryFailure = {
    deliveryId: fence.id,
    eventId: event.id,
    eventName: event.name,
    receiverKey,
    target,
    attempt: number,
    status,
    // The stored text, which also explains an expired `giveUpAfter`.
    error: stored,
  };
  const returned = Promise.try(onFailure, withCause(failure, thrownBy(outcome!)));
  const calling = requireSuccess(returned, "onFailure").catch((error) => {
    log.error("onFailure of receiver {receiver} failed with {error}; the delivery is unaffected", {
      receiver: receiverKey,
      error: errorType(error),
    });
  });
  if (await completesWithin(calling, timeoutMs)) return;
  log.error("onFailure of receiver {receiver} still runs after {duration}; no longer waiting for it", {
    receiver: receiverKey,
    timeout: timeoutMs,
    duration: describeDuration(timeoutMs!),
  });
}
