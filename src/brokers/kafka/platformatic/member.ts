import type { Queue } from "../../../messaging/subscription.ts";
import { systemClock } from "../../../util/clock.ts";
import { completesWithin, untilAborted } from "../../../util/timeout.ts";
import { timeouts } from "../../shared/timeouts.ts";
import {
  type ConsumeOptions,
  type GroupMember,
  type MemberListener,
  NO_LEADER,
  offlineError,
  UnusableConsumer,
} from "../member.ts";
import { sharedGroupError } from "../shared_group.ts";
import { Assignment } from "./assignment.ts";
import { assignedPartitions, type Consumer, type PlatformaticConsumer, type TopicMetadata } from "./consumer.ts";
import { rootError } from "./errors.ts";
import { MetadataRequests } from "./metadata_requests.ts";
import type { MetadataSource } from "./metadata_source.ts";
import { skipOfflinePartitions } from "./offline_partitions.ts";
import { requireReply, Silence } from "./silence.ts";

const RETRY_MS = 1000;
/** The longest wait to leave the group. A member that has not left keeps its partitions until its session ends. */
const LEAVE_MS = 5000;

/**
 * A consumer of `@platformatic/kafka`, which sends heartbeats and rejoins its group by itself.
 *
 * It is kept through an outage for as long as it is in its group. A replacement would have to wait for the old member's
 * session to end, if that member cannot reach the cluster to leave.
 */
export class PlatformaticMember implements GroupMember {
  readonly #consumer: Consumer;
  readonly #queue: Queue;
  readonly #topic: string;
  readonly #options: ConsumeOptions;
  readonly #source: MetadataSource;
  /** Aborts, with the error, when the consumer must be replaced. */
  readonly #crashed = new AbortController();
  /** Aborts when the member stops or crashes. */
  readonly #signal: AbortSignal;

  constructor(consumer: PlatformaticConsumer, queue: Queue, options: ConsumeOptions, source: MetadataSource) {
    this.#consumer = consumer as unknown as Consumer;
    this.#queue = queue;
    this.#topic = options.prefix + queue.topic;
    this.#options = options;
    this.#source = source;
    this.#signal = AbortSignal.any([options.signal, this.#crashed.signal]);
  }

  async run(listener: MemberListener): Promise<void> {
    const consumer = this.#consumer;
    consumer.on("error", (error) => this.#crashed.abort(error));
    consumer.on("consumer:heartbeat:stalled", () => this.#crashed.abort(new Error("Request timed out: heartbeat")));
    // The client does not show a group's other members, so only another topic's partitions give them away.
    consumer.on("consumer:group:join", () => {
      const error = sharedGroupError(this.#topic, consumer.assignments?.map(({ topic }) => topic) ?? []);
      if (error) this.#crashed.abort(error);
    });
    // Otherwise the end of each stream would unsubscribe, and the next stream would start a rebalance.
    consumer.topics.track(this.#topic);
    const requests = new MetadataRequests(consumer);
    this.#source.steer(consumer);
    skipOfflinePartitions(consumer, this.#topic);
    try {
      const metadata = await untilAborted(this.#loadMetadata(), this.#signal);
      if (metadata === undefined) return;
      void this.#watchMetadata(metadata.partitions.length, listener);
      void this.#source.watch(consumer, requests, this.#signal);
      while (!this.#signal.aborted) await this.#consumeUntilRebalance(listener);
      if (this.#options.signal.aborted) return;
      listener.onCrash();
      throw this.#crashed.signal.reason;
    } catch (error) {
      if (error instanceof Silence) this.#source.reset();
      throw rootError(error);
    } finally {
      this.#crashed.abort();
      // The client keeps its connections if Kafka refuses the request to leave, or while it does not answer.
      const isClosed = await completesWithin(consumer.close(true), LEAVE_MS).catch(() => false);
      if (!isClosed) await consumer.connections.close();
    }
  }

  async #consumeUntilRebalance({ onJoined, onOutage }: MemberListener): Promise<void> {
    const options = { ...this.#options, signal: this.#signal };
    const onLost = (error: unknown): void => this.#crashed.abort(error);
    try {
      await new Assignment(this.#consumer, this.#queue, options, { onReceiving: onJoined, onLost }).run();
    } catch (error) {
      if (error instanceof UnusableConsumer || !this.#consumer.isActive()) return onLost(error);
      onOutage(rootError(error));
      await systemClock.sleep(RETRY_MS, this.#signal);
    }
  }

  /** Looks for a frozen host, for offline partitions, and for new ones, which nobody would read. */
  async #watchMetadata(partitionCount: number, { onJoined, onOutage }: MemberListener): Promise<void> {
    const consumer = this.#consumer;
    let wasOffline = false;
    while (true) {
      await systemClock.sleep(timeouts.pingMs, this.#signal);
      if (this.#signal.aborted) return;
      const metadata = await this.#loadMetadata().catch((error) => {
        // During a rebalance, the request may wait behind the one to rejoin. The stream reports other errors.
        if (error instanceof Silence && consumer.isActive()) this.#crashed.abort(error);
      });
      if (!metadata || !consumer.isActive()) continue;
      const { partitions } = metadata;
      const offline = assignedPartitions(consumer).filter((partition) => partitions[partition]?.leader === NO_LEADER);
      if (offline.length > 0) onOutage(offlineError(this.#topic, offline));
      else if (wasOffline) onJoined();
      wasOffline = offline.length > 0;
      if (partitions.length === partitionCount) continue;
      partitionCount = partitions.length;
      await consumer.joinGroup().catch((error) => this.#crashed.abort(error));
    }
  }

  async #loadMetadata(): Promise<TopicMetadata> {
    const { topics } = await requireReply(this.#consumer.metadata({ topics: [this.#topic], forceUpdate: true }));
    return topics.get(this.#topic)!;
  }
}
