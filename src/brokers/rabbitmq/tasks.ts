/**
 * Enqueues deliveries with `site: "task"` in a RabbitMQ work queue.
 *
 * ```ts no-run
 * import { connect } from "amqplib";
 * import { deliverTask, type Outbox } from "@owed/outbox";
 * import { rabbitmqTasks, workRabbitmqTasks } from "@owed/outbox/rabbitmq-tasks";
 *
 * declare const outbox: Outbox;
 * // In the relay: createOutbox({ tasks, ... }).
 * const tasks = rabbitmqTasks(async () => (await connect("amqp://localhost")).createConfirmChannel(), "deliveries");
 * // In the worker.
 * const open = async () => (await connect("amqp://localhost")).createChannel();
 * const stop = await workRabbitmqTasks(open, "deliveries", (message) => deliverTask(outbox, message));
 * ```
 *
 * @module
 */
import { Buffer } from "node:buffer";
import { closeChannel, handleConnectionErrors, isBlocked, openInTime, withConnectionCleanup } from "./amqplib.ts";
import type { Delivered, Settlement } from "./channel_consumer.ts";
import { consumerChannels } from "./consumer_channels.ts";
import { keepConsuming } from "./keep_consuming.ts";
import { declareTaskQueue } from "./queues.ts";
import { StallWatch } from "../shared/stall_watch.ts";
import { replyWithin, timeouts } from "../shared/timeouts.ts";
import { unlessAborted } from "../shared/unless_aborted.ts";
import { failureCauseOf, withFailureCause } from "../../util/failure_policy.ts";
import { systemClock } from "../../util/clock.ts";
import type { TaskBackend, TaskMessage } from "../../declaration/task.ts";
import { requireInteger, requireName } from "../../util/validation.ts";
import { TaskRefused } from "../../errors.ts";
import { errorType, logger } from "../../util/log.ts";

const log = logger(["tasks"]);
// Without a delay, a database outage would requeue the same message thousands of times per second.
const REQUEUE_DELAY_MS = 1000;

/** The required part of an `amqplib` confirm channel. */
export interface RabbitmqConfirmChannel {
  /** Declares a queue. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  assertQueue(queue: string, options?: any): Promise<any>;
  /** Publishes a message and calls back when the broker confirms it. */
  sendToQueue(
    queue: string,
    // deno-lint-ignore no-explicit-any -- a Buffer of node:buffer
    content: any,
    // deno-lint-ignore no-explicit-any -- typed by the client library
    options: any,
    // deno-lint-ignore no-explicit-any -- an Error, or null
    confirmed: (error: any) => void,
  ): boolean;
  /** Listens for `return`, `error` and `close` events. */
  // deno-lint-ignore no-explicit-any -- depends on the event
  on(event: string, listener: (value: any) => void): unknown;
}

/** The required part of an `amqplib` channel for consuming tasks. */
export interface RabbitmqChannel {
  /** Declares a queue. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  assertQueue(queue: string, options?: any): Promise<any>;
  /** Limits the number of unacknowledged messages. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  prefetch(count: number): Promise<any>;
  /** Starts consuming a queue. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  consume(queue: string, onMessage: (message: any) => void): Promise<{ consumerTag: string }>;
  /** Acknowledges a message. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  ack(message: any): void;
  /** Requeues or drops a message. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  nack(message: any, allUpTo?: boolean, requeue?: boolean): void;
  /** Stops consuming. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  cancel(consumerTag: string): Promise<any>;
  /** Listens for `error` and `close` events. */
  // deno-lint-ignore no-explicit-any -- depends on the event
  on?(event: string, listener: (value: any) => void): unknown;
}

/**
 * Creates a task backend for a durable work queue. Messages are persistent, and `enqueue` waits for the confirmation.
 *
 * @param channel a confirm channel, or a function that opens one. The function is called on first send and after the
 * channel closes or stops confirming, and should then try another node of a cluster first
 * @param queue the queue's name; declared on each channel's first send, as a quorum queue unless it exists
 * @throws {TypeError} for a blank name
 *
 * @example
 * ```ts no-run
 * import { connect } from "amqplib";
 * import { createOutbox, type Receiver, type Storage } from "@owed/outbox";
 * import { rabbitmqTasks } from "@owed/outbox/rabbitmq-tasks";
 *
 * declare const storage: Storage;
 * declare const renderInvoice: Receiver; // declared with site: "task"
 * const tasks = rabbitmqTasks(async () => (await connect("amqp://localhost")).createConfirmChannel(), "deliveries");
 * const outbox = createOutbox({ storage, receivers: [renderInvoice], tasks });
 * ```
 */
export function rabbitmqTasks(
  channel: RabbitmqConfirmChannel | (() => Promise<RabbitmqConfirmChannel>),
  queue: string,
): TaskBackend {
  requireName(queue, "make a task backend", "its queue");
  const open = typeof channel === "function" ? withConnectionCleanup(channel) : () => Promise.resolve(channel);
  const stalls = typeof channel === "function" ? new StallWatch("RabbitMQ", log) : undefined;
  // `open` may return the same channel again. Attach its listeners only once.
  const senders = new WeakMap<RabbitmqConfirmChannel, Sender>();
  const begin = async (): Promise<Sender> => {
    const opened = await openInTime(open);
    const sender = senders.get(opened) ?? new Sender(opened, queue, stalls);
    senders.set(opened, sender);
    return sender;
  };
  let sender: Sender | undefined;
  let opening: Promise<Sender> | undefined;
  return {
    async enqueue(message, { signal }) {
      // Keep the channel after a rejected message, because reopening may create another connection.
      if (sender === undefined || sender.hasEnded) {
        sender = await (opening ??= begin().finally(() => opening = undefined));
      }
      await sender.send(message, signal);
    },
  };
}

/** Sends tasks to the queue on one channel. */
class Sender {
  hasEnded = false;
  readonly #channel: RabbitmqConfirmChannel;
  readonly #queue: string;
  /** Undefined if the channel cannot be replaced. */
  readonly #stalls: StallWatch | undefined;
  readonly #work: string;
  readonly #returned = new Set<string>();
  #declared: Promise<unknown> | undefined;

  constructor(channel: RabbitmqConfirmChannel, queue: string, stalls: StallWatch | undefined) {
    this.#stalls = stalls;
    this.#work = `enqueueing tasks in "${queue}"`;
    this.#channel = channel;
    this.#queue = queue;
    handleConnectionErrors(channel);
    channel.on("return", ({ properties }) => void this.#returned.add(String(properties?.messageId)));
    // An unhandled error event would crash the process. In-flight sends are rejected separately.
    channel.on("error", (error) => {
      this.hasEnded = true;
      log.warn("the channel of the task queue {queue} failed ({error})", { queue, error: errorType(error) });
    });
    channel.on("close", () => this.hasEnded = true);
  }

  async send(message: TaskMessage, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const since = performance.now();
    // The time limit outlasts the signal, or a short lease would hide every stall.
    const sending = replyWithin(timeouts.silenceMs, "a task", this.#publish(message, signal));
    await unlessAborted(sending.catch((error) => Promise.reject(this.#onFailure(error, since))), signal);
  }

  /** Leaves a node that confirms nothing, and returns the error to throw. */
  #onFailure(error: unknown, since: number): unknown {
    if (this.hasEnded || failureCauseOf(error) !== "noReply") return error;
    // An alarm blocks every node of the cluster.
    if (isBlocked(this.#channel)) return withFailureCause(error as Error, "full");
    if (this.#stalls?.onSetback(this.#work, { reason: "it confirms no message", since })) {
      this.hasEnded = true;
      closeChannel(this.#channel);
    }
    return error;
  }

  async #publish(message: TaskMessage, signal: AbortSignal): Promise<void> {
    try {
      await (this.#declared ??= declareTaskQueue(this.#channel, this.#queue, log));
    } catch (error) {
      // A rejected declaration closes the channel, but the close event may arrive later.
      this.hasEnded = true;
      throw error;
    }
    const messageId = `${message.deliveryId}-${message.claimedAt}`;
    await new Promise<void>((resolve, reject) => {
      signal.throwIfAborted();
      const properties = { persistent: true, mandatory: true, contentType: "application/json", messageId };
      const confirmed = (error: unknown) => error ? reject(error) : resolve();
      this.#channel.sendToQueue(this.#queue, Buffer.from(JSON.stringify(message)), properties, confirmed);
    });
    this.#stalls?.onProgress(this.#work);
    // RabbitMQ also confirms an unroutable message, after returning it.
    if (this.#returned.delete(messageId)) {
      this.#declared = undefined;
      throw new Error(`Cannot hand a task over: the queue "${this.#queue}" is gone`);
    }
  }
}

/** Options of {@linkcode workRabbitmqTasks}. */
export interface WorkRabbitmqTasksOptions {
  /** Maximum number of concurrent tasks, 1 to 1000. Default 10. */
  readonly concurrency?: number;
}

/**
 * Consumes a task queue. A message is acknowledged after its delivery ran or no longer needs to. Malformed messages are
 * logged and dropped. After other errors, such as a database outage, the message is requeued a second later.
 * If the server cancels the consumer or closes the channel, as after its `consumer_timeout`, the worker logs why and
 * consumes again.
 *
 * @param channel a function that connects and opens a channel. It is called again after a failure, and should then
 * try another node of a cluster first. A channel also works, but the worker ends with its connection, and logs an error
 * @param work runs one task, usually `(message) => deliverTask(outbox, message)`
 * @returns a function that stops consuming and waits for running tasks. It leaves the connection open
 * @throws {Error} if the broker is unreachable at startup, or the queue exists with different properties
 *
 * @example
 * ```ts no-run
 * import { connect } from "amqplib";
 * import { deliverTask, type Outbox } from "@owed/outbox";
 * import { workRabbitmqTasks } from "@owed/outbox/rabbitmq-tasks";
 *
 * declare const outbox: Outbox;
 * const open = async () => (await connect("amqp://localhost")).createChannel();
 * const stop = await workRabbitmqTasks(open, "deliveries", (message) => deliverTask(outbox, message));
 * ```
 */
export async function workRabbitmqTasks(
  channel: RabbitmqChannel | (() => Promise<RabbitmqChannel>),
  queue: string,
  work: (message: TaskMessage) => Promise<unknown>,
  options: WorkRabbitmqTasksOptions = {},
): Promise<() => Promise<void>> {
  const { concurrency = 10 } = options;
  requireName(queue, "consume tasks", "the queue");
  requireInteger(concurrency, 1, 1000, "the option concurrency");
  const stopping = new AbortController();
  const ready = Promise.withResolvers<void>();
  const running = new Set<Promise<Settlement>>();
  const consuming = keepConsuming(consumerChannels(channel), {
    log,
    queues: [queue],
    prefetch: concurrency,
    signal: stopping.signal,
    onReady: ready.resolve,
    // One long task must not keep the other slots idle.
    mayOverlap: true,
    declare: (channel) => declareTaskQueue(channel, queue, log),
    async handle(message, _queue, signal) {
      // The prefetch limit does not count the tasks of an earlier consumer.
      while (running.size >= concurrency && !signal.aborted) {
        await unlessAborted(Promise.race(running), signal).catch(() => {});
      }
      if (signal.aborted) return "requeue";
      const task = runTask(message, work, signal).finally(() => running.delete(task));
      running.add(task);
      return await task;
    },
  });
  await Promise.race([ready.promise, consuming]);
  const ended = consuming.catch((error: Error) => {
    log.error("the worker of the task queue {queue} has stopped: {reason}", { queue, reason: error.message });
  });
  return async () => {
    stopping.abort();
    await ended;
  };
}

async function runTask(
  message: Delivered,
  work: (message: TaskMessage) => Promise<unknown>,
  stopping: AbortSignal,
): Promise<Settlement> {
  try {
    await work(parseTask(message));
    return "ack";
  } catch (error) {
    // Retrying a malformed message cannot help. Its delivery, if any, is claimed again when the lease lapses.
    const isMalformed = error instanceof TaskRefused;
    log.warn("a task message could not be processed ({error}); it is {fate}", {
      error: errorType(error),
      fate: isMalformed ? "dropped" : "given back to the broker",
    });
    if (isMalformed) return "drop";
    await systemClock.sleep(REQUEUE_DELAY_MS, stopping);
    return "requeue";
  }
}

function parseTask({ content }: Delivered): TaskMessage {
  try {
    return JSON.parse(new TextDecoder().decode(content));
  } catch {
    throw new TaskRefused("the message is not valid JSON");
  }
}
