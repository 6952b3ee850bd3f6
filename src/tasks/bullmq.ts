/**
 * Enqueues deliveries with `site: "task"` in a BullMQ queue.
 *
 * ```ts no-run
 * import { Queue, Worker } from "bullmq";
 * import { Redis } from "ioredis";
 * import { createOutbox, deliverTask, type Outbox } from "@owed/outbox";
 * import { bullmqTasks } from "@owed/outbox/bullmq";
 *
 * declare const outbox: Outbox;
 * const connection = new Redis("redis://127.0.0.1:6379", { maxRetriesPerRequest: null });
 * const tasks = bullmqTasks(new Queue("deliveries", { connection })); // createOutbox({ tasks, ... })
 * new Worker("deliveries", (job) => deliverTask(outbox, job.data), { connection });
 * ```
 *
 * @module
 */
import { requireName } from "../util/validation.ts";
import type { TaskBackend } from "../declaration/task.ts";

/** The required part of a BullMQ `Queue`. */
export interface BullmqQueue {
  /** Adds a job. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  add(name: string, data: any, options?: any): Promise<unknown>;
}

/** Options of {@linkcode bullmqTasks}. */
export interface BullmqTasksOptions {
  /** The job's name. Default `"owed.delivery"`. */
  readonly jobName?: string;
}

/**
 * Creates a task backend for a BullMQ queue. The job id identifies the claim, so enqueuing twice creates one job. The
 * outbox handles retries, so jobs run once and are then removed. By default, enqueuing blocks during a Redis outage and
 * the delivery is released after its lease. Set `enableOfflineQueue: false` on the client to fail sooner.
 *
 * @throws {TypeError} for a blank job name
 *
 * @example
 * ```ts no-run
 * import { Queue } from "bullmq";
 * import { Redis } from "ioredis";
 * import { bullmqTasks } from "@owed/outbox/bullmq";
 *
 * const connection = new Redis("redis://127.0.0.1:6379", { maxRetriesPerRequest: null });
 * const tasks = bullmqTasks(new Queue("deliveries", { connection }));
 * ```
 */
export function bullmqTasks(queue: BullmqQueue, options: BullmqTasksOptions = {}): TaskBackend {
  const { jobName = "owed.delivery" } = options;
  requireName(jobName, "make a task backend", "its jobName");
  return {
    async enqueue(message) {
      await queue.add(jobName, message, {
        // Delivery ids repeat among outboxes that share the queue.
        jobId: [message.deliveryId, message.claimedAt, message.outbox].filter(Boolean).join("-"),
        attempts: 1,
        removeOnComplete: true,
        removeOnFail: true,
      });
    },
  };
}
