import type { Queue, Subscription } from "../../messaging/subscription.ts";
import { type Duration, millisecondsOf } from "../../util/duration.ts";
import { rejectUnknownOptions } from "../../util/validation.ts";
import { keepSubscribed, type SubscriptionStatus } from "../shared/retry.ts";
import { causeOf, isMissingQueue } from "./causes.ts";
import { type AwsSns, type AwsSqs, requireClient } from "./client.ts";
import { QueueReader } from "./queue_reader.ts";
import {
  awsName,
  declareQueue,
  declareTopic,
  isFifo,
  resolveAddresses,
  resolveTopicSettings,
  type SnsTopicOptions,
  TOPIC_OPTIONS,
} from "./resources.ts";

/** Options of {@linkcode sqsSubscription}. Give either `sns` or `queueUrl`. */
export interface SqsSubscriptionOptions extends SnsTopicOptions {
  /** An instance of `SNS`. With it, owed creates the consumer's queues and subscribes them to their topics. */
  readonly sns?: AwsSns;
  /**
   * The URL of an existing queue for each topic, or of one queue whose messages name their topics. Nothing is created
   * or subscribed.
   */
  readonly queueUrl?: string | Readonly<Record<string, string>>;
  /**
   * How long a crashed worker's messages stay hidden, from 1 second to 12 hours. Workers renew it every third of this
   * time. Default 30 seconds.
   */
  readonly visibilityTimeout?: Duration;
}

const ATTEMPT = "subscribe to SQS";

/**
 * Consumes from Amazon SQS, with raw or SNS-wrapped messages. A worker keeps a message hidden until its outcome
 * commits, even through a database outage, and releases the ones that it has not started when it stops. Messages of one
 * FIFO group are handled one at a time. Tested against the emulator moto, not AWS.
 *
 * @param sqs an instance of `SQS`, which extends `SQSClient`; the caller destroys it
 * @throws {TypeError | RangeError} for another client, or an option that is missing, unknown or invalid
 *
 * @example
 * ```ts no-run
 * import { SNS } from "@aws-sdk/client-sns";
 * import { SQS } from "@aws-sdk/client-sqs";
 * import { type Consumer, runConsumer } from "@owed/outbox";
 * import { sqsSubscription } from "@owed/outbox/aws";
 *
 * declare const billing: Consumer;
 * const config = { region: "eu-west-1" };
 * await runConsumer(billing, sqsSubscription(new SQS(config), { sns: new SNS(config) }));
 * ```
 */
export function sqsSubscription(sqs: AwsSqs, options: SqsSubscriptionOptions): Subscription {
  requireClient(sqs, "SQS", ATTEMPT);
  options ??= {}; // The missing option is reported below.
  rejectUnknownOptions(options, ["sns", "queueUrl", ...TOPIC_OPTIONS, "visibilityTimeout"], ATTEMPT);
  const urlOf = queueFinder(sqs, options);
  const what = "visibilityTimeout of an SQS subscription";
  const visibilityMs = millisecondsOf(options.visibilityTimeout ?? { seconds: 30 }, what);
  if (visibilityMs < 1000 || visibilityMs > 43_200_000) {
    throw new RangeError(`Cannot use ${what}: it must be from 1 second to 12 hours, got ${visibilityMs} ms`);
  }
  const visibilitySeconds = Math.ceil(visibilityMs / 1000);
  const isShared = typeof (options.queueUrl ?? options.topicArn) === "string";
  return {
    name: "sqs",
    async run(queues, receive, { concurrency, signal: stop, onReady, onOutage }) {
      const ended = new AbortController();
      const signal = AbortSignal.any([stop, ended.signal]);
      const readers = new Map<string, QueueReader>();
      const consume = async (status: SubscriptionStatus) => {
        const topics = new Map<string, string | null>();
        for (const queue of queues) {
          if (signal.aborted) return;
          const url = await urlOf(queue);
          topics.set(url, isShared || topics.has(url) ? null : queue.topic);
        }
        for (const [url, topic] of topics) {
          if (readers.has(url)) continue;
          readers.set(url, new QueueReader(url, topic, { sqs, receive, concurrency, visibilitySeconds, signal }));
        }
        // A first poll that does not wait shows that each queue exists and may be read.
        await untilFirstError(readers, signal, (reader) => reader.poll(0));
        status.up();
        await untilFirstError(readers, signal, (reader, failed) => reader.keepPolling(failed));
      };
      // AWS throttles workers that start together, and a new queue takes a moment to appear everywhere.
      const isTransient = (error: unknown, failures: number) =>
        causeOf(error) === "throttled" || (!!options.sns && isMissingQueue(error) && failures < 3);
      try {
        await keepSubscribed(consume, { broker: "SQS", signal, onReady, onOutage, causeOf, isTransient });
      } finally {
        ended.abort();
        await Promise.all([...readers.values()].map((reader) => reader.settled()));
      }
    },
  };
}

/**
 * Validates the options that locate queues. The result returns a queue's URL, and first declares it if owed owns it.
 */
function queueFinder(sqs: AwsSqs, options: SqsSubscriptionOptions): (queue: Queue) => string | Promise<string> {
  const { sns, queueUrl, topicArn, prefix, fifo } = options;
  if (queueUrl !== undefined) {
    if ([sns, topicArn, prefix, fifo].some((option) => option !== undefined)) {
      throw new TypeError(`Cannot ${ATTEMPT}: with queueUrl nothing is created; remove sns, topicArn, prefix and fifo`);
    }
    const urlOf = resolveAddresses(queueUrl, "queueUrl", ATTEMPT);
    return ({ topic }) => urlOf(topic);
  }
  if (sns === undefined) {
    throw new TypeError(
      `Cannot ${ATTEMPT}: pass { sns } to create and subscribe queues, or { queueUrl } to use your own`,
    );
  }
  requireClient(sns, "SNS", ATTEMPT);
  const settings = resolveTopicSettings(options, ATTEMPT);
  return async ({ topic, name }) => {
    const arn = settings.arnOf?.(topic) ?? await declareTopic(sns, settings, topic);
    // If one SNS topic carries every topic, the consumer gets a single queue, named after it. With a queue per topic,
    // it would receive each message once per queue.
    const queue = typeof topicArn === "string" ? name.split(".")[0]! : name;
    return await declareQueue(sqs, sns, awsName(settings.prefix, queue, isFifo(arn)), arn);
  };
}

/**
 * Runs `work` for every reader. The first error aborts the signal of the others, and is thrown once they have ended.
 */
async function untilFirstError(
  readers: ReadonlyMap<string, QueueReader>,
  stop: AbortSignal,
  work: (reader: QueueReader, signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const failed = new AbortController();
  const signal = AbortSignal.any([stop, failed.signal]);
  await Promise.all([...readers.values()].map((reader) => work(reader, signal).catch((error) => failed.abort(error))));
  failed.signal.throwIfAborted();
}
