import { systemClock } from "../../util/clock.ts";
import type { Queue } from "../../messaging/subscription.ts";
import { untilAborted } from "../../util/timeout.ts";
import { receiveWithRetry } from "../shared/retry.ts";
import type { ConfluentConsumer, KafkaConsumer } from "./batch_consumer.ts";
import { isConfluent, requireFromBeginning } from "./confluent.ts";
import { ConfluentLogin } from "./confluent_login.ts";
import { ConfluentTopic, type TopicReader } from "./confluent_topic.ts";
import { KafkaJsMembership } from "./kafkajs_membership.ts";
import { type Fetched, type FetchedRecord, TransactionFilter } from "./kafkajs_transactions.ts";
import {
  COMMIT_EVERY_MS,
  type ConsumeOptions,
  type GroupMember,
  type MemberListener,
  toIncomingMessage,
} from "./member.ts";
import { RetentionMonitor } from "./retention.ts";

/** The client throttles these calls to its own `heartbeatInterval`. */
const HEARTBEAT_EVERY_MS = 1000;

interface Batch extends Fetched<Delivered> {
  heartbeat(): Promise<void>;
  commitOffsetsIfNecessary(offsets: unknown): Promise<void>;
  isRunning(): boolean;
  isStale(): boolean;
}

interface BatchSummary {
  readonly partition: number;
  readonly lastOffset: string;
  /** Counts only the records that are handed over. */
  readonly batchSize: number;
}

interface Delivered extends FetchedRecord {
  readonly value: Uint8Array | null;
  readonly headers?: Readonly<Record<string, unknown>>;
}

/** A consumer of `kafkajs` or Confluent's client, which hand over one batch of a partition at a time. */
export class BatchMember implements GroupMember {
  readonly #consumer: KafkaConsumer | ConfluentConsumer;
  readonly #queue: Queue;
  readonly #topic: string;
  readonly #options: ConsumeOptions;
  /** By partition. They pass all records of Confluent's client, which have no producer. */
  readonly #filters = new Map<number, TransactionFilter>();
  /** Aborts when a heartbeat fails. Each partition finishes its current message, then the member rejoins. */
  #lost = new AbortController();

  constructor(consumer: KafkaConsumer | ConfluentConsumer, queue: Queue, work: ConsumeOptions) {
    this.#consumer = consumer;
    this.#queue = queue;
    this.#topic = work.prefix + queue.topic;
    this.#options = work;
  }

  async run(listener: MemberListener): Promise<void> {
    const consumer = this.#consumer;
    if (!isConfluentConsumer(consumer)) {
      this.#followPositions(consumer);
      return await new KafkaJsMembership(consumer, this.#topic).run(this.#runConfig(), listener, this.#options.signal);
    }
    try {
      await this.#runConfluent(consumer, listener);
    } finally {
      await consumer.disconnect().catch(() => {});
    }
  }

  /** Tells the filters when `kafkajs` changes a partition's position by itself. */
  #followPositions(consumer: KafkaConsumer): void {
    // It returns to the committed offsets, which other members may have moved far ahead.
    consumer.on("consumer.group_join", () => this.#filters.clear());
    consumer.on("consumer.end_batch_process", ({ payload }: { payload: BatchSummary }) => {
      if (payload.batchSize === 0) this.#filters.get(payload.partition)?.onHidden(payload.lastOffset);
    });
  }

  /** Confluent's client has no events: it logs errors and retries by itself. */
  async #runConfluent(consumer: ConfluentConsumer, listener: MemberListener): Promise<void> {
    const { signal } = this.#options;
    const rejected = Promise.withResolvers<never>();
    const login = new ConfluentLogin(consumer, rejected.reject);
    await untilAborted(Promise.race([login.connected, rejected.promise]), signal).finally(() => login.cancel());
    if (signal.aborted) return;
    requireFromBeginning(consumer);
    const topic = new ConfluentTopic(consumer as unknown as TopicReader, this.#topic);
    await consumer.subscribe({ topic: this.#topic });
    // Its auto-commit is safe either way: it covers only resolved offsets.
    await consumer.run(this.#runConfig(new RetentionMonitor(this.#topic, this.#queue.name, topic)));
    listener.onJoined();
    await topic.watch(listener, signal);
  }

  /** @param retention none for `kafkajs`, whose consumer can ask for neither a group's nor a partition's offsets */
  #runConfig(retention?: RetentionMonitor): object {
    return {
      eachBatchAutoResolve: false,
      partitionsConsumedConcurrently: this.#options.concurrency,
      eachBatch: (batch: Batch) => this.#processBatch(batch, retention),
    };
  }

  /** Processes one partition's batch in order and commits its offsets. */
  async #processBatch(given: Batch, retention: RetentionMonitor | undefined): Promise<void> {
    const lost = this.#lost;
    const { topic, partition } = given.batch;
    if (!this.#filters.has(partition)) this.#filters.set(partition, new TransactionFilter());
    const messages = this.#filters.get(partition)!.committedIn(given);
    let received: string | undefined;
    let committedAt = performance.now();
    const commit = async () => {
      if (received === undefined) return;
      const offset = `${BigInt(received) + 1n}`;
      received = undefined;
      committedAt = performance.now();
      if (isConfluentConsumer(this.#consumer)) await this.#consumer.commitOffsets([{ topic, partition, offset }]);
      else await given.commitOffsetsIfNecessary({ topics: [{ topic, partitions: [{ partition, offset }] }] });
    };
    for (const message of messages) {
      await retention?.check(partition, BigInt(message.offset));
      if (this.#options.signal.aborted || lost.signal.aborted || !given.isRunning() || given.isStale()) break;
      if (!await this.#process(message, given, lost)) break;
      received = message.offset;
      given.resolveOffset(received);
      if (performance.now() - committedAt >= COMMIT_EVERY_MS) await commit();
    }
    await commit();
    if (!lost.signal.aborted) return;
    if (this.#lost === lost) this.#lost = new AbortController();
    // Rethrowing the heartbeat's error makes the client rejoin. The partition's next owner gets the remaining messages.
    throw lost.signal.reason;
  }

  /** Processes a message while sending heartbeats. Returns whether its outcome was recorded. */
  async #process(message: Delivered, { heartbeat }: Batch, lost: AbortController): Promise<boolean> {
    const done = new AbortController();
    const beating = (async () => {
      // Heartbeats fail during a rebalance, but still keep the session, so that the group waits for this message.
      while (!done.signal.aborted) {
        await heartbeat().catch((error) => lost.abort(error));
        await systemClock.sleep(HEARTBEAT_EVERY_MS, done.signal);
      }
    })();
    const signal = AbortSignal.any([this.#options.signal, lost.signal]);
    try {
      return await receiveWithRetry(() => this.#options.receive(toIncomingMessage(message, this.#queue.topic)), signal);
    } finally {
      done.abort();
      await beating;
    }
  }
}

function isConfluentConsumer(consumer: KafkaConsumer | ConfluentConsumer): consumer is ConfluentConsumer {
  return isConfluent(consumer);
}
