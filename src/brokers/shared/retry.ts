import { systemClock } from "../../util/clock.ts";
import type { SubscriptionRunOptions } from "../../messaging/subscription.ts";
import { describeCause, type FailureCause, withFailureCause } from "../../util/failure_policy.ts";
import { logger } from "../../util/log.ts";
import { describeWithCauses } from "./errors.ts";

const log = logger(["consuming"]);
const MAX_BACKOFF_MS = 15_000;

/** Options of {@linkcode keepSubscribed}. */
export interface KeepSubscribedOptions extends Omit<SubscriptionRunOptions, "concurrency"> {
  /** The broker's name, for errors and logs. */
  readonly broker: string;
  /** Describes the subscription in errors. Default: the broker's name. */
  readonly what?: string;
  readonly causeOf: (error: unknown) => FailureCause;
  /** Whether to retry a failure at startup. By default, the first failure is fatal. */
  readonly isTransient?: (error: unknown, failures: number) => boolean;
  /** Returns the reason if a failure is fatal, or undefined to retry. */
  readonly fatalReason?: (error: unknown) => string | undefined;
  /** Formats a client error without secrets or payloads. */
  readonly describeError?: (error: unknown) => string;
}

/** How a subscription reports its state. */
export interface SubscriptionStatus {
  /** Call once the queues are bound, and again when a connection recovers by itself. */
  up(): void;
  /** Call for a failure that does not end the subscription at once. */
  down(error: unknown): void;
}

/**
 * Subscribes, and resubscribes whenever the subscription ends, until the signal aborts. The delay after a failure
 * starts at 500 ms and doubles up to 15 seconds. Failures at startup are thrown; later outages are retried.
 *
 * @param consume consumes until the subscription ends
 * @throws {Error} if subscribing fails at startup, or a later failure is fatal
 */
export async function keepSubscribed(
  consume: (status: SubscriptionStatus) => Promise<void>,
  options: KeepSubscribedOptions,
): Promise<void> {
  const { broker, what = broker, signal, onReady, onOutage, describeError } = options;
  let isFirst = true;
  let failures = 0;
  let reported: { readonly cause: string; readonly at: number } | undefined;
  const status: SubscriptionStatus = {
    up() {
      if (isFirst) onReady();
      else if (reported) log.info("can consume from {broker} again", { broker });
      if (reported) onOutage?.(null);
      isFirst = false;
      failures = 0;
      reported = undefined;
    },
    down(error) {
      const cause = describeCause(options.causeOf(error));
      const at = performance.now();
      if (signal.aborted || (reported?.cause === cause && at - reported.at < MAX_BACKOFF_MS)) return;
      reported = { cause, at };
      onOutage?.(cause);
      log.warn("could not consume from {broker} ({error}): {cause}; retrying", {
        broker,
        error: describeWithCauses(error, describeError),
        cause,
      });
    },
  };
  while (!signal.aborted) {
    try {
      await consume(status);
    } catch (error) {
      failures++;
      // Omit the client's error: it may contain the command, including a payload or password.
      if (isFirst && !options.isTransient?.(error, failures)) {
        throw withFailureCause(
          new Error(`Cannot subscribe to ${what}: ${describeWithCauses(error, describeError)}`),
          options.causeOf(error),
        );
      }
      const reason = options.fatalReason?.(error);
      if (reason !== undefined) {
        const fatal = new Error(`Cannot continue consuming from ${broker}: ${reason}`);
        throw withFailureCause(fatal, options.causeOf(error));
      }
      status.down(error);
    }
    if (!signal.aborted) await systemClock.sleep(Math.min(250 * 2 ** failures, MAX_BACKOFF_MS), signal);
  }
}

const RECEIVE_RETRY_MS = 1000;
/** After this many retries the delay doubles, because each may run the handler again. */
const STEADY_RETRIES = 5;

/**
 * Retries `receive` through a database outage. The worker holds the message unacknowledged, so it does not circulate or
 * count towards the broker's redelivery limit. `receive` logs its own errors.
 *
 * @returns true on success; false if the signal aborted, in which case the caller must release the message
 */
export async function receiveWithRetry(receive: () => Promise<void>, signal: AbortSignal): Promise<boolean> {
  for (let tries = 1;; tries++) {
    try {
      await receive();
      return true;
    } catch {
      if (signal.aborted) return false;
      const doublings = Math.max(0, tries - STEADY_RETRIES);
      await systemClock.sleep(Math.min(RECEIVE_RETRY_MS * 2 ** doublings, MAX_BACKOFF_MS), signal);
      if (signal.aborted) return false;
    }
  }
}
