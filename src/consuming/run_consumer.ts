import { rejectUnknownOptions, requireFlag, requireInteger, show } from "../util/validation.ts";
import { clampedConcurrency } from "../delivery/concurrency.ts";
import { Heartbeat } from "../maintenance/heartbeat.ts";
import type { ConsumerReport, Outage } from "../operations/monitor/workers.ts";
import { hostName, workerName } from "../util/worker_name.ts";
import { deferredForStaleStatements } from "../retry/stale_statements.ts";
import { VERSION } from "../version.ts";
import { type Duration, optional } from "../util/duration.ts";
import { isWorthWaitingFor, requireUsableDatabase, Startup } from "../storage/connection/startup.ts";
import { untilAborted } from "../util/timeout.ts";
import { describeCause, failureCauseOf } from "../util/failure_policy.ts";
import { errorType, LogThrottle } from "../util/log.ts";
import type { Worker } from "./worker.ts";
import type { Outbox } from "../core.ts";
import { ArrivalOrder, KeyTurns } from "./key_turns.ts";
import { type ArrivedMessage, readIncoming } from "./stored_message.ts";
import type { BoundConsumer } from "./bound_consumer.ts";
import { boundConsumerOf, type Consumer } from "./consumer.ts";
import { isDatabaseUnreachable, isInterruption, transactionSlotsOf } from "./execute.ts";
import { RetryLoop } from "./retry_loop.ts";
import { receive } from "./receive.ts";
import type { ConsumeOutcome } from "./report.ts";
import { type Slots, slotsFor } from "./slots.ts";
import type { IncomingMessage, Subscription } from "../messaging/subscription.ts";
import { announce } from "./maintenance.ts";
import { Interrupted } from "./timeout.ts";
import { logStorageFailure } from "./storage_failure.ts";
import { withOutboxName } from "../util/outbox_name.ts";
import { trackAcrossReloads } from "../util/hot_reload.ts";
import type { RegisteredWorker } from "../util/worker_registry.ts";

/** Options of {@linkcode runConsumer}. */
export interface RunConsumerOptions {
  /** Stops the consumer: it accepts no more messages, and running handlers finish. Without it, it runs indefinitely. */
  readonly signal?: AbortSignal;
  /**
   * How long handlers may run after a stop before they are interrupted and their messages released. Default: no limit.
   */
  readonly grace?: Duration;
  /** Maximum number of concurrent messages, 1 to 1000. Default: the setting `concurrency`, 10. */
  readonly concurrency?: number;
  /** The worker id stored with claims. Default: host and process id. */
  readonly workerId?: string;
  /** Called once every queue is bound and consuming has started. */
  readonly onReady?: () => void;
  /**
   * Waits at startup, without a time limit, while the database is unreachable or lacks migrations, and takes no
   * messages meanwhile. `signal` or closing the consumer's outbox ends the wait. A rejected login or certificate still
   * throws, as does an unreachable broker. Default false.
   */
  readonly waitForDatabase?: boolean;
  /** The outbox whose inbox to use. Required only if several open outboxes list the consumer. */
  readonly outbox?: Outbox;
}

/** Message counts by outcome. */
export type ConsumeCounts = Record<ConsumeOutcome, number>;

/**
 * How long the readiness probe fails after a message found the database unreachable. The failure must expire: the
 * broker may give that message to another worker, and no later message may arrive here to clear it.
 */
const FAILURE_TTL_MS = 30_000;

const NO_MESSAGES: Readonly<ConsumeCounts> = { processed: 0, duplicate: 0, stale: 0, ignored: 0, parked: 0, dead: 0 };

const OPTIONS = ["signal", "grace", "concurrency", "workerId", "onReady", "waitForDatabase", "outbox"];

/**
 * Runs a consumer until it is stopped. It reads one queue per topic, `<consumer>.<topic>`, shared by all workers of
 * that consumer. The messages of one topic and key run one at a time. It also retries parked messages and prunes ids
 * older than `window`. A message is acknowledged after its outcome commits, so the broker keeps it during an outage.
 *
 * If `runConsumer` rejects, the health probes of its `outbox` fail until a consumer of the same name is started.
 * There are three exceptions:
 *
 * - After a broker outage, `/readyz` only warns.
 * - After the broker has rejected the credentials, `/readyz` fails until that consumer has subscribed.
 * - After a broker or database failure, `/livez` fails only if the consumer is not restarted within the grace period
 *   set by the option `patience` of `createHealthApp`.
 *
 * @param consumer the result of `consumer()`
 * @param subscription the source of messages, created by an adapter such as `rabbitmqSubscription`
 * @returns message counts by outcome, after the consumer has stopped and recorded its last outcomes
 * @throws {MigrationsMissing} when the schema is not up to date, unless `waitForDatabase` is set
 * @throws {Error} with the SQL that repairs it, if row-level security hides work
 * @throws {TypeError | RangeError} for an option out of range
 * @throws the broker's error if a queue cannot be declared or the broker is unreachable at startup
 * @throws the database's error if it is unreachable at startup, unless `waitForDatabase` is set
 *
 * @example Run until SIGTERM
 * ```ts no-run
 * import process from "node:process";
 * import { type Consumer, runConsumer, type Subscription } from "@owed/outbox";
 *
 * declare const billing: Consumer;
 * declare const subscription: Subscription;
 * const stop = new AbortController();
 * process.once("SIGTERM", () => stop.abort());
 * const counts = await runConsumer(billing, subscription, { signal: stop.signal, grace: { seconds: 30 } });
 * console.log(`${counts.processed} processed, ${counts.dead} dead`);
 * ```
 */
export async function runConsumer(
  consumer: Consumer,
  subscription: Subscription,
  options: RunConsumerOptions = {},
): Promise<ConsumeCounts> {
  const bound = boundConsumerOf(consumer, "run a consumer", options?.outbox);
  const { core } = bound;
  const progress: Progress = { hasStarted: false, hasBrokerFailed: false };
  const run = (): Promise<ConsumeCounts> => startAndRun(bound, subscription, options, progress);
  const name = `consumer "${bound.name}"`;
  const worker: RegisteredWorker = {
    name,
    duties: [name],
    hasStarted: () => progress.hasStarted,
    hasBrokerFailed: () => progress.hasBrokerFailed,
  };
  return await withOutboxName(core?.name, () => core?.liveness.workers.run(worker, options?.signal, run) ?? run());
}

/** What the health probes need to know about a run that ends with an error. */
interface Progress {
  hasStarted: boolean;
  hasBrokerFailed: boolean;
}

async function startAndRun(
  bound: BoundConsumer,
  subscription: Subscription,
  options: RunConsumerOptions,
  progress: Progress,
): Promise<ConsumeCounts> {
  rejectUnknownOptions(options, OPTIONS, "run a consumer");
  if (typeof subscription?.run !== "function") {
    throw new TypeError(`Cannot run a consumer: expected a broker subscription, got ${show(subscription)}`);
  }
  const { signal = new AbortController().signal, workerId, onReady = () => {} } = options;
  const { concurrency = bound.settings.concurrency, waitForDatabase = false } = options;
  requireFlag(waitForDatabase, "run a consumer", "waitForDatabase");
  requireInteger(concurrency, 1, 1000, "the option concurrency");
  const graceMs = optional(options.grace, "the option grace");
  using _reloads = trackAcrossReloads(`consumer "${bound.name}"`, signal);
  if (!waitForDatabase) await prepare(bound);
  else if (!await waitUntilPrepared(bound, signal)) return { ...NO_MESSAGES };
  progress.hasStarted = true;
  if (bound.core) bound.core.liveness.isWriter = true;
  using _connections = bound.policy.isOutside ? null : transactionSlotsOf(bound).addWorker();
  using _retries = bound.addWorker();

  const runner = new ConsumerRunner(bound, workerId, clampedConcurrency(bound.storage, concurrency, true), signal);
  return await runner.run(withFailureTracking(bound, subscription, progress), graceMs, onReady);
}

/** Records a subscription's failure as the broker's, unless it only passes on an error from the caller's `onReady`. */
function withFailureTracking(
  { name, core }: BoundConsumer,
  subscription: Subscription,
  progress: Progress,
): Subscription {
  // The outage outlasts this worker, so that the readiness probe still reports it while the next one tries to connect.
  const outageKey = `ended consumer ${name}`;
  return {
    name: subscription.name,
    async run(queues, receive, options) {
      let hasOnReadyFailed = false;
      const onReady = (): void => {
        core?.liveness.brokerOutages.delete(outageKey);
        try {
          return options.onReady();
        } catch (error) {
          hasOnReadyFailed = true;
          throw error;
        }
      };
      try {
        await subscription.run(queues, receive, { ...options, onReady });
      } catch (error) {
        progress.hasBrokerFailed = !hasOnReadyFailed;
        // A later outage does not show that rejected credentials have been corrected.
        const wasRejected = core?.liveness.brokerOutages.get(outageKey)?.endedByCredentials;
        if (progress.hasBrokerFailed && !options.signal.aborted && !wasRejected) {
          const cause = failureCauseOf(error);
          core?.liveness.brokerOutages.set(outageKey, {
            name,
            cause: cause ? describeCause(cause) : errorType(error),
            endedByCredentials: cause === "credentialsRejected",
          });
        }
        throw error;
      }
    },
  };
}

async function prepare(consumer: BoundConsumer, signal?: AbortSignal): Promise<void> {
  await requireUsableDatabase(consumer);
  if (!signal?.aborted) await announce(consumer);
}

/** Returns false if the consumer is stopped first. */
async function waitUntilPrepared(consumer: BoundConsumer, stop: AbortSignal): Promise<boolean> {
  const { name, core, clock, settings: { pollMs } } = consumer;
  const signal = core ? AbortSignal.any([stop, core.closing]) : stop;
  const startup = new Startup({
    what: `start consumer ${name}`,
    clock,
    pollMs,
    signal,
    shouldRetry: isWorthWaitingFor,
  });
  using _readiness = core?.liveness.watch(() => startup.error);
  await startup.run(() => untilAborted(prepare(consumer, signal), signal));
  return startup.isComplete;
}

/** One run of a consumer. */
class ConsumerRunner {
  readonly #consumer: BoundConsumer;
  readonly #slots: Slots;
  readonly #retries: RetryLoop;
  readonly #worker: Worker;
  readonly #order: ArrivalOrder;
  readonly #ended = new AbortController();
  /** Aborts when the consumer is stopped, or its subscription has ended. */
  readonly #stop: AbortSignal;
  /** Aborts when the shutdown grace period ends. */
  readonly #graceExpired = new AbortController();
  readonly #logThrottle = new LogThrottle();
  readonly #counts: ConsumeCounts = { ...NO_MESSAGES };
  #outage: Outage | undefined;
  /** The last time that a message found the database unreachable. Cleared when a message gets an outcome. */
  #failure: { readonly error: unknown; readonly at: number } | undefined;

  constructor(consumer: BoundConsumer, workerId: string | undefined, concurrency: number, signal: AbortSignal) {
    this.#consumer = consumer;
    this.#stop = AbortSignal.any([signal, this.#ended.signal]);
    this.#slots = slotsFor(consumer, concurrency);
    this.#retries = new RetryLoop(consumer, {
      name: workerName(workerId, "consumer "),
      slots: this.#slots,
      signal: this.#stop,
      interrupt: this.#graceExpired.signal,
      hasAnnounced: true,
      onOutcome: (outcome) => void this.#counts[outcome]++,
    });
    this.#worker = this.#retries.worker;
    this.#order = new ArrivalOrder(KeyTurns.of(consumer), consumer.clock, this.#stop);
  }

  async run(
    subscription: Subscription,
    graceMs: number | undefined,
    onReady: () => void,
  ): Promise<ConsumeCounts> {
    const { name, topics, clock } = this.#consumer;
    const stop = this.#stop;
    const queues = topics.map((topic) => ({ topic, name: queueOf(name, topic) }));
    const { claims } = this.#worker;
    using retries = this.#retries;
    const findError = (): unknown => claims.outage.error ?? retries.claimError ?? this.#recentFailure;
    using _readiness = this.#consumer.core?.liveness.watch(findError);
    await using heartbeat = new Heartbeat(this.#consumer, this.#worker.name, () => this.#report(), findError);
    void heartbeat.run();
    const retrying = retries.run();
    const consuming = subscription.run(queues, (message) => this.#receive(message), {
      concurrency: this.#slots.size,
      signal: stop,
      onReady,
      onOutage: (cause) => this.#setOutage(cause),
    });
    const done = new AbortController();
    if (graceMs !== undefined) {
      const cancelled = new Interrupted("The consumer is stopping and its grace period has ended");
      const grace = () => void clock.sleep(graceMs, done.signal).then(() => this.#graceExpired.abort(cancelled));
      if (stop.aborted) grace();
      else stop.addEventListener("abort", grace, { once: true });
    }
    try {
      await consuming;
    } finally {
      // If the subscription fails, stop the retry loop too, so that the caller gets the error and can restart.
      this.#ended.abort();
      this.#setOutage(null);
      await retrying;
      done.abort();
    }
    return this.#counts;
  }

  #setOutage(cause: string | null): void {
    const { name, core } = this.#consumer;
    this.#outage = cause === null ? undefined : { name, cause };
    if (this.#outage) core?.liveness.brokerOutages.set(this.#worker.name, this.#outage);
    else core?.liveness.brokerOutages.delete(this.#worker.name);
  }

  #report(): ConsumerReport {
    const { name, topics, core } = this.#consumer;
    return {
      kind: "consumer",
      host: hostName(),
      ...core?.identity ?? { app: "", release: "" },
      version: VERSION,
      slots: this.#slots.size,
      busySlots: this.#slots.busy,
      isStopping: this.#stop.aborted,
      consumer: name,
      topics,
      outages: this.#outage ? [this.#outage] : [],
      staleStatements: deferredForStaleStatements(this.#consumer),
    };
  }

  get #recentFailure(): unknown {
    const { error, at = -Infinity } = this.#failure ?? {};
    return this.#consumer.clock.monotonic() - at < FAILURE_TTL_MS ? error : undefined;
  }

  async #receive(message: IncomingMessage): Promise<void> {
    const arrived = readIncoming(this.#consumer, message, "broker");
    // Without `ordered`, a message that the database will never accept must not hold up its key.
    const keepsPlace = (error: unknown): boolean =>
      this.#consumer.policy.ordered || isDatabaseUnreachable(error) || isInterruption(error);
    await this.#order.run(arrived.columns, () => this.#process(arrived), keepsPlace);
  }

  async #process(arrived: ArrivedMessage): Promise<void> {
    const { topic } = arrived.message;
    const { outage } = this.#worker.claims;
    if (outage.over) {
      await outage.over;
      if (!outage.waits) throw new Interrupted("The consumer was stopped while it was waiting for the database");
    }
    try {
      const outcome = await this.#slots.shared(topic, () => receive(this.#consumer, arrived, this.#worker));
      this.#counts[outcome]++;
      this.#failure = undefined;
    } catch (error) {
      if (isDatabaseUnreachable(error)) this.#failure = { error, at: this.#consumer.clock.monotonic() };
      logStorageFailure(
        "consumer {consumer} could not record a message of {topic} ({error}); the broker keeps it",
        { consumer: this.#consumer.name, topic, error },
        this.#logThrottle,
      );
      throw error;
    }
  }
}

/** Escapes dots in the consumer's name, or "billing" + "eu.orders" would collide with "billing.eu" + "orders". */
function queueOf(consumer: string, topic: string): string {
  return `${consumer.replaceAll("%", "%25").replaceAll(".", "%2E")}.${topic}`;
}
