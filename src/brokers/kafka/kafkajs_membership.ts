import { withFailureCause } from "../../util/failure_policy.ts";
import { logger } from "../../util/log.ts";
import { completesWithin, untilAborted } from "../../util/timeout.ts";
import { StallWatch } from "../shared/stall_watch.ts";
import { timeouts } from "../shared/timeouts.ts";
import type { KafkaConsumer } from "./batch_consumer.ts";
import type { MemberListener } from "./member.ts";
import { describeGroup, sharedGroupError, subscribedTopics } from "./shared_group.ts";

/** How long a stop waits for a join. A member that disconnects during one keeps its partitions until its session ends. */
const JOIN_MS = 10_000;

/** Keeps a `kafkajs` consumer in its group, and out of it once it has stopped. */
export class KafkaJsMembership {
  readonly #consumer: KafkaConsumer;
  readonly #topic: string;
  /** Rejects when the consumer must be replaced. */
  readonly #failed = Promise.withResolvers<never>();
  #hasCrashed = false;
  #isClosed = false;

  constructor(consumer: KafkaConsumer, topic: string) {
    this.#consumer = consumer;
    this.#topic = topic;
    // Prevents an unhandled rejection before or after it is awaited.
    this.#failed.promise.catch(() => {});
  }

  /** Consumes until the signal aborts, or rejects if the consumer must be replaced. Either way, it then disconnects. */
  async run(config: object, { onJoined, onCrash }: MemberListener, signal: AbortSignal): Promise<void> {
    const consumer = this.#consumer;
    consumer.on("consumer.crash", ({ payload }: { payload: { error: unknown } }) => {
      this.#hasCrashed = true;
      if (!this.#isClosed) onCrash();
      this.#failed.reject(payload.error);
      // The client schedules its restart right after this event, even if it has been disconnected.
      queueMicrotask(() => this.#stayClosed());
    });
    let started: Promise<void> = Promise.resolve();
    try {
      await consumer.connect();
      await consumer.subscribe({ topic: this.#topic, fromBeginning: true });
      if (signal.aborted) return;
      this.#watchGroup();
      started = consumer.run({ ...config, autoCommit: false }).finally(() => this.#stayClosed());
      // run() also resolves if the consumer crashed while joining.
      started.then(async () => {
        if (this.#hasCrashed || signal.aborted) return;
        const error = sharedGroupError(this.#topic, subscribedTopics(await describeGroup(consumer)));
        this.#stayClosed();
        if (error) throw error;
        if (!this.#hasCrashed && !this.#isClosed) onJoined();
      }).catch(this.#failed.reject);
      await untilAborted(this.#failed.promise, signal);
    } finally {
      await completesWithin(started, JOIN_MS).catch(() => {});
      this.#isClosed = true;
      await consumer.disconnect().catch(() => {});
    }
  }

  /** A request that outlasts `disconnect()` connects the client again. */
  #stayClosed(): void {
    if (this.#isClosed) this.#consumer.disconnect().catch(() => {});
  }

  /**
   * A coordinator that is cut off from its cluster keeps accepting heartbeats, so an idle member asks whether it is still
   * in its group. The client sends that question to a random node. This also connects it to that node, without which it
   * may only ever load metadata from the cut-off one.
   */
  #watchGroup(): void {
    const stalls = new StallWatch("Kafka", logger(["consuming"]));
    const work = `consuming topic "${this.#topic}"`;
    const reason = "the coordinator accepts the heartbeats of a member that is no longer in the group";
    let [checkedAt, isChecking] = [performance.now(), false];
    this.#consumer.on("consumer.commit_offsets", () => {
      checkedAt = performance.now();
      stalls.onProgress(work);
    });
    // There are no heartbeats while the client rejoins, when the question would wait behind that request.
    this.#consumer.on("consumer.heartbeat", async ({ payload }: { payload: { memberId: string } }) => {
      if (isChecking || this.#isClosed || performance.now() - checkedAt < timeouts.pingMs) return;
      isChecking = true;
      const group = await describeGroup(this.#consumer);
      [checkedAt, isChecking] = [performance.now(), false];
      this.#stayClosed();
      if (!group || this.#isClosed) return;
      if (group.members.some(({ memberId }) => memberId === payload.memberId)) stalls.onProgress(work);
      else if (stalls.onSetback(work, { reason })) {
        this.#failed.reject(withFailureCause(new Error(reason), "sessionGone"));
      }
    });
  }
}
