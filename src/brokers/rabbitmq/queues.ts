/**
 * Declares durable quorum queues that keep a message however often it is redelivered; by default, RabbitMQ 4 drops it
 * after 20 redeliveries. An existing queue's type and arguments cannot change, so it is used as it is, with a warning.
 * @module
 */
import type { Logger } from "../../util/log.ts";
import { THIS_PROCESS, warnOnce } from "../../util/once.ts";
import { openProbe, type QueueChannel } from "./amqplib.ts";

/** In effect unlimited. RabbitMQ 4 also accepts -1, but 3.10 then drops a message at its first redelivery. */
const DELIVERY_LIMIT = 2 ** 31 - 1;
const PRECONDITION_FAILED = 406;

const QUORUM = { durable: true, arguments: { "x-queue-type": "quorum" } };
const UNLIMITED_QUORUM = { durable: true, arguments: { ...QUORUM.arguments, "x-delivery-limit": DELIVERY_LIMIT } };

/** Declares a consumer's queue. Rejects if it exists and is no quorum queue. */
export async function declareQueue(channel: QueueChannel, queue: string, log: Logger): Promise<void> {
  if (await tryDeclaring(channel, queue, UNLIMITED_QUORUM)) return;
  await channel.assertQueue(queue, QUORUM);
  warnOfDeliveryLimit(queue, log);
}

/**
 * Declares a task queue. An existing one may be a classic queue, because AMQP does not show whether the server is a
 * cluster, and the relay enqueues a lost task again.
 */
export async function declareTaskQueue(channel: QueueChannel, queue: string, log: Logger): Promise<void> {
  if (await tryDeclaring(channel, queue, UNLIMITED_QUORUM)) return;
  if (await tryDeclaring(channel, queue, QUORUM)) return warnOfDeliveryLimit(queue, log);
  await channel.assertQueue(queue, { durable: true });
  warnOnce(THIS_PROCESS, "classic task queue", queue, () => {
    log.warn(
      "the task queue {queue} is not known to be a quorum queue, so on a cluster its tasks stop while its node is " +
        "down; switch to a new queue name, and keep a worker on this one until it is empty",
      { queue },
    );
  });
}

/** Returns false if the queue exists with other options, or if there is no second channel to try them on. */
async function tryDeclaring(channel: QueueChannel, queue: string, options: object): Promise<boolean> {
  const probe = await openProbe(channel);
  if (probe === undefined) return false;
  try {
    await probe.assertQueue(queue, options);
    // Not awaited: amqplib never settles this if the connection is lost meanwhile.
    probe.close().catch(() => {});
  } catch (error) {
    if ((error as { code?: unknown }).code === PRECONDITION_FAILED) return false;
    // Callers abandon their channel after a failure, so fail on that one too: the server then closes it.
    await channel.assertQueue(queue, options);
  }
  return true;
}

function warnOfDeliveryLimit(queue: string, log: Logger): void {
  log.warn(
    "queue {queue} has no x-delivery-limit, so RabbitMQ 4 drops a message after 20 redeliveries unless a policy raises " +
      "the limit; add delivery-limit to the queue's policy. If it has none, add --vhost unless the queue is in the " +
      "default virtual host, and run: {command}",
    { queue, command: policyCommand(queue) },
  );
}

function policyCommand(queue: string): string {
  const pattern = `^${queue.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")}$`;
  const quoted = [`owed-${queue}`, pattern, JSON.stringify({ "delivery-limit": DELIVERY_LIMIT })]
    .map((word) => `'${word.replaceAll("'", "'\\''")}'`);
  return `rabbitmqctl set_policy --apply-to queues ${quoted.join(" ")}`;
}
