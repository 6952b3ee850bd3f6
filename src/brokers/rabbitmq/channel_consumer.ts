import { systemClock } from "../../util/clock.ts";
import { withFailureCause } from "../../util/failure_policy.ts";
import type { StallWatch } from "../shared/stall_watch.ts";
import { keepPinging, replyWithin, timeouts } from "../shared/timeouts.ts";
import { closeChannel, openProbe } from "./amqplib.ts";
import { ChannelEnded, closingOf } from "./consumer_channels.ts";
import { NodeProbe } from "./node_probe.ts";

/** A quorum queue cancels its consumers shortly before its name is deleted. They declare it again after 500 ms. */
const DELETION_MS = 250;

export interface ConsumingChannel {
  prefetch(count: number): Promise<unknown>;
  consume(queue: string, onMessage: (message: Delivered | null) => void): Promise<{ consumerTag: string }>;
  ack(message: Delivered): void;
  nack(message: Delivered, allUpTo?: boolean, requeue?: boolean): void;
  cancel(consumerTag: string): Promise<unknown>;
  on?(event: string, listener: (error: unknown) => void): unknown;
}

export interface Delivered {
  readonly content: Uint8Array;
  readonly fields: { readonly exchange?: string; readonly redelivered?: unknown };
  readonly properties: {
    readonly messageId?: unknown;
    readonly contentType?: unknown;
    readonly headers?: Readonly<Record<string, unknown>>;
  };
}

export type Settlement = "ack" | "requeue" | "drop";

export interface ChannelConsumerOptions {
  readonly queues: readonly string[];
  /** The most unacknowledged messages of each queue. */
  readonly prefetch: number;
  readonly signal: AbortSignal;
  /** Returns an error for a message that must stay in its queue and stop the consumer. */
  readonly refuse?: (message: Delivered, queue: string) => Error | undefined;
  /** Never rejects. `stopping` aborts when this channel takes no more messages. */
  readonly handle: (message: Delivered, queue: string, stopping: AbortSignal) => Promise<Settlement>;
}

/** Consumes on one channel until it closes, the server cancels a consumer, or the signal aborts. */
export class ChannelConsumer {
  /** Resolves with the failure, if any, once it takes no more messages. */
  readonly stopped: Promise<Error | undefined>;
  /** Resolves once in-flight messages have finished too. */
  readonly ended: Promise<void>;
  readonly #channel: ConsumingChannel;
  readonly #options: ChannelConsumerOptions;
  readonly #inFlight = new Set<Promise<void>>();
  readonly #stopping = new AbortController();
  readonly #tags: string[] = [];
  #probe: NodeProbe | undefined;
  #isUsable = true;
  #failure: Error | Promise<Error> | undefined;

  constructor(channel: ConsumingChannel, options: ChannelConsumerOptions) {
    this.#channel = channel;
    this.#options = options;
    const closing = closingOf(channel);
    const [stop, end] = [() => this.stop(), () => this.#end(closing.reason)];
    options.signal.addEventListener("abort", stop);
    closing.addEventListener("abort", end);
    const stopping = new Promise((resolve) => this.#stopping.signal.addEventListener("abort", resolve));
    this.stopped = stopping.then(() => this.#failure);
    this.ended = stopping.then(() => this.#drain()).finally(() => {
      options.signal.removeEventListener("abort", stop);
      closing.removeEventListener("abort", end);
    });
    // Either may have aborted while the channel was opened.
    if (options.signal.aborted) stop();
    if (closing.aborted) end();
  }

  /** Whether in-flight messages can still be acknowledged or requeued. */
  get isUsable(): boolean {
    return this.#isUsable;
  }

  stop(failure?: Error | Promise<Error>): void {
    if (!this.#stopping.signal.aborted) this.#failure = failure;
    this.#stopping.abort();
  }

  /** Consumes the queues, which must exist. */
  async subscribe(): Promise<void> {
    const { signal } = this.#stopping;
    await this.#channel.prefetch(this.#options.prefetch);
    for (const queue of this.#options.queues) {
      if (signal.aborted) break;
      const { consumerTag } = await this.#channel.consume(queue, (message) => this.#onMessage(message, queue));
      this.#tags.push(consumerTag);
      // A stop during consume() did not see this tag.
      if (signal.aborted) await this.#channel.cancel(consumerTag);
    }
  }

  /**
   * Ends the consumer and rejects if its connection goes silent, which the default heartbeat takes up to three minutes
   * to notice, or if its node is cut off from the majority. Resolves when the consumer stops.
   */
  async watch(stalls: StallWatch): Promise<void> {
    const { queues, prefetch } = this.#options;
    const ping = async (): Promise<void> => {
      await replyWithin(timeouts.silenceMs, "a ping", this.#channel.prefetch(prefetch));
      if (this.#tags.length < queues.length) return;
      const reason = await (this.#probe ??= new NodeProbe(this.#channel, queues, stalls)).check();
      if (reason !== undefined) throw withFailureCause(new Error(reason), "noReply");
    };
    await keepPinging(ping, this.#stopping.signal).catch((error) => {
      this.#end(new ChannelEnded(error));
      throw error;
    });
  }

  #onMessage(message: Delivered | null, queue: string): void {
    if (message === null) return this.stop(this.#explainCancel(queue));
    this.#probe?.onDelivery();
    const refusal = this.#options.refuse?.(message, queue);
    if (refusal) this.stop(refusal);
    const working = this.#process(message, queue).finally(() => this.#inFlight.delete(working));
    this.#inFlight.add(working);
  }

  async #process(message: Delivered, queue: string): Promise<void> {
    const { signal } = this.#stopping;
    const settlement = signal.aborted ? "requeue" : await this.#options.handle(message, queue, signal);
    if (!this.#isUsable) return;
    try {
      if (settlement === "ack") this.#channel.ack(message);
      else this.#channel.nack(message, false, settlement === "requeue");
    } catch {
      // The channel closed. The message is redelivered, and the database shows that it was handled.
    }
  }

  /** AMQP gives no reason for a cancel. Since RabbitMQ 4.3, a timeout is one, besides the loss of the queue. */
  async #explainCancel(queue: string): Promise<Error> {
    const cancelled = `the server cancelled the consumer of the queue "${queue}"`;
    const isBusy = this.#inFlight.size > 0;
    const missing = await replyWithin(timeouts.silenceMs, "a lookup", this.#lookUp(queue)).catch(() => undefined);
    if (/no queue/.test(missing ?? "")) {
      return withFailureCause(new Error(`${cancelled}, which was deleted`), "misconfigured");
    }
    if (missing !== undefined || !isBusy) {
      return withFailureCause(new Error(`${cancelled}, which was replaced, or whose node is down`), "readOnly");
    }
    const text = `${cancelled}, as it does if a message is unacknowledged for too long; raise its consumer_timeout`;
    return withFailureCause(new Error(text), "serverTimeout");
  }

  /** Resolves with the server's error if it does not find the queue. */
  async #lookUp(queue: string): Promise<string | undefined> {
    await systemClock.sleep(DELETION_MS, this.#options.signal);
    const probe = await openProbe(this.#channel);
    if (probe === undefined) return undefined;
    const error = await probe.checkQueue(queue).then(() => closeChannel(probe), String);
    return error?.includes("NOT_FOUND") ? error : undefined;
  }

  async #drain(): Promise<void> {
    if (this.#isUsable) {
      const cancel = async (tag: string) =>
        await replyWithin(timeouts.silenceMs, "a cancel", this.#channel.cancel(tag));
      await Promise.allSettled(this.#tags.map(cancel));
    }
    await Promise.all(this.#inFlight);
  }

  /** The server redelivers the unacknowledged messages. */
  #end(failure: Error): void {
    this.#isUsable = false;
    this.stop(failure);
  }
}
