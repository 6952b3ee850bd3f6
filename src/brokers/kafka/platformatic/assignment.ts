import type { Queue } from "../../../messaging/subscription.ts";
import { systemClock } from "../../../util/clock.ts";
import { isInstance } from "../../../util/realm.ts";
import { completesWithin, untilAborted } from "../../../util/timeout.ts";
import { receiveWithRetry } from "../../shared/retry.ts";
import {
  COMMIT_EVERY_MS,
  type ConsumeOptions,
  type ReceivedRecord,
  toIncomingMessage,
  UnusableConsumer,
} from "../member.ts";
import { RetentionMonitor } from "../retention.ts";
import { assignedPartitions, type Consumer, EARLIEST, type Message, type MessageStream } from "./consumer.ts";
import { PartitionQueues } from "./partition_queues.ts";

/** How much of a partition one fetch returns. The client's default is 50 MB. A larger batch still arrives whole. */
const FETCH_BYTES = 256 * 1024;
/** The estimated memory that a message takes besides its bytes. */
const OVERHEAD_BYTES = 200;
const REJOIN_POLL_MS = 20;
/** The longest wait for the last commit. Without it, some messages are redelivered. */
const LAST_COMMIT_MS = 5000;

const STREAM_OPTIONS = {
  // The defaults start at the end of each partition, and commit messages as they are fetched. Both lose messages.
  mode: "committed",
  fallbackMode: "earliest",
  autocommit: false,
  maxBytesPerPartition: FETCH_BYTES,
  // The stream counts its buffer in messages, whatever their size, so owed limits the reading ahead.
  highWaterMark: 1,
  // Java's default, in milliseconds. An idle consumer is ready only after its first fetch.
  maxWaitTime: 500,
};

/** The first comes when the member learns of a rebalance, and the second when it has rejoined. */
const REBALANCE_EVENTS = ["consumer:group:rebalance", "consumer:group:join"];

export interface AssignmentListener {
  /** The cluster has answered a fetch, or has assigned nothing to fetch. */
  onReceiving(): void;
  /** The consumer is out of its group, and has stopped trying to rejoin. */
  onLost(error: unknown): void;
}

/**
 * Consumes from one rebalance to the next, on a stream of its own.
 *
 * The client keeps a stream open across rebalances. It would hand over the buffered messages of partitions that have
 * moved, and does not always fetch a message again if it is dropped. A new stream starts at the committed offsets.
 */
export class Assignment {
  readonly #consumer: Consumer;
  readonly #queue: Queue;
  readonly #topic: string;
  readonly #options: ConsumeOptions;
  readonly #listener: AssignmentListener;
  readonly #partitions: PartitionQueues;
  readonly #retention: RetentionMonitor;
  readonly #ended = new AbortController();
  /** Once it aborts, no further message is started. */
  readonly #signal: AbortSignal;
  /** Each partition's last recorded message, unless it is committed. */
  readonly #uncommitted = new Map<number, Message>();
  #committing: Promise<void> | undefined;
  #failure: { readonly error: unknown } | undefined;

  constructor(consumer: Consumer, queue: Queue, options: ConsumeOptions, listener: AssignmentListener) {
    const topic = options.prefix + queue.topic;
    this.#consumer = consumer;
    this.#queue = queue;
    this.#topic = topic;
    this.#options = options;
    this.#listener = listener;
    this.#partitions = new PartitionQueues(options.concurrency);
    this.#signal = AbortSignal.any([options.signal, this.#ended.signal]);
    this.#retention = new RetentionMonitor(topic, consumer.groupId, {
      async committed(partition): Promise<bigint | undefined> {
        const offsets = await consumer.listCommittedOffsets({ topics: [{ topic, partitions: [partition] }] });
        const offset = offsets.get(topic)?.[partition];
        return offset === -1n ? undefined : offset;
      },
      async earliest(partition): Promise<bigint | undefined> {
        const request = { topics: [topic], partitions: { [topic]: [partition] }, timestamp: EARLIEST };
        return (await consumer.listOffsets(request)).get(topic)?.[partition];
      },
    });
  }

  /** Processes messages until a rebalance, a failure or the signal. Then waits for the running ones, and commits. */
  async run(): Promise<void> {
    const stream = await untilAborted(this.#openStream(), this.#signal);
    if (stream !== undefined) {
      await this.#readUntilEnded(stream);
      await this.#partitions.drain();
      await this.#commitRest();
    }
    if (this.#failure) throw this.#failure.error;
  }

  /** Ends the run with this error, unless it has ended already. */
  #fail(error: unknown): void {
    if (!this.#signal.aborted) this.#failure = { error };
    this.#ended.abort();
  }

  /** Uses the callback, because a stream can emit an error before a promise's reaction has added a listener. */
  #openStream(): Promise<MessageStream> {
    return new Promise((resolve, reject) => {
      this.#consumer.consume({ ...STREAM_OPTIONS, topics: [this.#topic] }, (error, stream) => {
        if (!stream) return reject(error);
        let isReceiving = false;
        const report = (): void => {
          if (isReceiving || stream.destroyed) return;
          isReceiving = true;
          this.#listener.onReceiving();
        };
        stream.on("error", (error) => this.#fail(error));
        stream.on("offsets", () => assignedPartitions(this.#consumer).length === 0 && report());
        // A fetch that fails destroys the stream right after this event.
        stream.on("fetch", () => queueMicrotask(report));
        if (this.#signal.aborted) stream.destroy();
        else this.#signal.addEventListener("abort", () => stream.destroy(), { once: true });
        resolve(stream);
      });
    });
  }

  async #readUntilEnded(stream: MessageStream): Promise<void> {
    const onRebalance = (): void => {
      this.#ended.abort();
      // In the new group protocol, the member still has its partitions now. In the classic one, this commits nothing.
      void this.#startCommit();
    };
    for (const event of REBALANCE_EVENTS) this.#consumer.on(event, onRebalance);
    const assigned = assignedPartitions(this.#consumer).join();
    const timer = setInterval(() => {
      void this.#startCommit();
      // The new protocol adds partitions without an event, and the stream stops in silence if it cannot get their offsets.
      if (assignedPartitions(this.#consumer).join() !== assigned) this.#ended.abort();
    }, COMMIT_EVERY_MS);
    await untilAborted(this.#read(stream).catch((error) => this.#fail(error)), this.#signal);
    this.#ended.abort();
    clearInterval(timer);
    for (const event of REBALANCE_EVENTS) this.#consumer.off(event, onRebalance);
  }

  /**
   * Queues every fetched message, and pauses the fetching while there is enough work for each slot. It is not enough to
   * stop reading: each empty reply of an idle node would make the stream fetch more from the others.
   */
  async #read(stream: MessageStream): Promise<void> {
    const maxBufferedBytes = this.#options.concurrency * FETCH_BYTES;
    let bufferedBytes = 0;
    const countBytes = (change: number): void => {
      const wasFull = bufferedBytes > maxBufferedBytes;
      bufferedBytes += change;
      if (bufferedBytes > maxBufferedBytes) stream.pause();
      else if (wasFull && !stream.destroyed) stream.resume();
    };
    for await (const message of stream) {
      if (this.#signal.aborted) return;
      refuseDeserializers(message);
      const bytes = sizeOf(message);
      countBytes(bytes);
      this.#partitions.add(message.partition, async () => {
        await this.#process(message).catch((error) => this.#fail(error));
        countBytes(-bytes);
      });
    }
  }

  async #process(message: Message): Promise<void> {
    const signal = this.#signal;
    if (signal.aborted) return;
    await untilAborted(this.#retention.check(message.partition, message.offset), signal);
    if (signal.aborted) return;
    const incoming = toIncomingMessage(recordOf(message), this.#queue.topic);
    const isRecorded = await receiveWithRetry(() => this.#options.receive(incoming), signal);
    if (isRecorded) this.#uncommitted.set(message.partition, message);
  }

  async #commitRest(): Promise<void> {
    const { signal } = this.#options;
    while (!signal.aborted && !this.#consumer.isActive()) await systemClock.sleep(REJOIN_POLL_MS, signal);
    const previous = this.#committing ?? Promise.resolve();
    await completesWithin(previous.then(() => this.#startCommit()), LAST_COMMIT_MS);
  }

  /** Commits unless a commit is running. Never rejects. */
  #startCommit(): Promise<void> {
    return this.#committing ??= this.#commit()
      // The client rejoins if a commit meets a rebalance, and reports a failure to rejoin only here.
      .catch((error) => this.#consumer.isActive() ? this.#fail(error) : this.#listener.onLost(error))
      .finally(() => this.#committing = undefined);
  }

  async #commit(): Promise<void> {
    // A commit during a rebalance fails, and makes the client start another.
    if (!this.#consumer.isActive()) return;
    // Kafka would accept an offset for another member's partition, and so move that member's back.
    const messages = assignedPartitions(this.#consumer).flatMap((partition) => this.#uncommitted.get(partition) ?? []);
    if (messages.length === 0) return;
    const topic = this.#topic;
    await this.#consumer.commit({
      offsets: messages.map(({ partition, offset, leaderEpoch }) => ({
        topic,
        partition,
        offset: offset + 1n,
        leaderEpoch,
      })),
    });
    for (const message of messages) {
      if (this.#uncommitted.get(message.partition) === message) this.#uncommitted.delete(message.partition);
    }
  }
}

function partsOf({ key, value, headerEntries }: Message): (Uint8Array | undefined)[] {
  return [key, value, ...headerEntries.flat()];
}

function sizeOf(message: Message): number {
  return partsOf(message).reduce((sum, part) => sum + (part?.length ?? 0), OVERHEAD_BYTES);
}

function refuseDeserializers(message: Message): void {
  if (partsOf(message).every((part) => part === undefined || isInstance(part, Uint8Array))) return;
  throw new UnusableConsumer("owed reads bytes, so create the consumer without deserializers");
}

function recordOf({ key, value, headerEntries }: Message): ReceivedRecord {
  // Reversed, so that the first value of a repeated header wins.
  const headers = Object.fromEntries(headerEntries.map(([name, value]) => [String(name), value]).reverse());
  return { key, value, headers };
}
