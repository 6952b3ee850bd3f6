import type { IncomingMessage } from "../../messaging/subscription.ts";
import { systemClock } from "../../util/clock.ts";
import { logger } from "../../util/log.ts";
import { untilAborted } from "../../util/timeout.ts";
import { describeWithCauses } from "../shared/errors.ts";
import { receiveWithRetry } from "../shared/retry.ts";
import { timeouts } from "../shared/timeouts.ts";
import { type AwsSqs, MAX_MESSAGES, request } from "./client.ts";
import { Deleter } from "./deleter.ts";
import { decodeMessage, type SqsMessage } from "./message.ts";
import { isFifo } from "./resources.ts";

const log = logger(["consuming"]);

/** What the readers of a subscription share. */
export interface ReaderOptions {
  readonly sqs: AwsSqs;
  readonly receive: (message: IncomingMessage) => Promise<void>;
  readonly concurrency: number;
  readonly visibilitySeconds: number;
  /** Stops handling. Messages that have not started are released. */
  readonly signal: AbortSignal;
}

/** Receives from one queue. Handlers outlive a failed poll, so a slow one does not delay recovery from an outage. */
export class QueueReader {
  readonly #url: string;
  readonly #topic: string | null;
  readonly #options: ReaderOptions;
  readonly #deleter: Deleter;
  /** One promise for each message group that is being handled. */
  readonly #running = new Set<Promise<void>>();
  /** One promise for each message that was handled and is being deleted. */
  readonly #deleting = new Set<Promise<void>>();

  /** @param topic the queue's only topic, or null if each message names its own */
  constructor(url: string, topic: string | null, options: ReaderOptions) {
    this.#url = url;
    this.#topic = topic;
    this.#options = options;
    this.#deleter = new Deleter(options.sqs, url);
  }

  /** Polls whenever a slot is free, until the signal aborts or a request fails. */
  async keepPolling(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      if (this.#running.size >= this.#options.concurrency) await untilAborted(Promise.race(this.#running), signal);
      // The long poll is kept short because a shutdown waits for it. It cannot be abandoned instead: SQS would still
      // give it messages, which would stay hidden until their visibility timeout.
      else await this.poll(Math.ceil(timeouts.pingMs / 1000));
    }
  }

  /** Receives once, and starts handling the messages. Does nothing while every slot is busy. */
  async poll(waitSeconds: number): Promise<void> {
    const { sqs, concurrency, visibilitySeconds } = this.#options;
    if (this.#running.size >= concurrency) return;
    const { Messages = [] } = await request<AwsSqs, { Messages?: SqsMessage[] }>(sqs, "receiveMessage", {
      QueueUrl: this.#url,
      MaxNumberOfMessages: Math.min(concurrency - this.#running.size, MAX_MESSAGES),
      WaitTimeSeconds: waitSeconds,
      VisibilityTimeout: visibilitySeconds,
      MessageAttributeNames: ["All"],
      // Unlike its successor, MessageSystemAttributeNames, this is known to every version of the SDK.
      AttributeNames: ["All"],
    }, waitSeconds * 1000 + timeouts.silenceMs);
    for (const group of Map.groupBy(Messages, (message) => this.#groupOf(message) ?? message).values()) {
      const handling = this.#handle(group).finally(() => this.#running.delete(handling));
      this.#running.add(handling);
    }
  }

  /** Resolves once every received message is deleted or released. */
  async settled(): Promise<void> {
    await Promise.all(this.#running);
    await Promise.all(this.#deleting);
  }

  /** On a standard queue, a group names a tenant and implies no order. */
  #groupOf({ Attributes }: SqsMessage): string | null {
    return isFifo(this.#url) ? Attributes?.MessageGroupId ?? null : null;
  }

  /**
   * Handles a group's messages in order, and removes each from `held`. SQS withholds the group's later ones meanwhile.
   */
  async #handle(held: SqsMessage[]): Promise<void> {
    const { receive, concurrency, signal } = this.#options;
    const deletions: Promise<void>[] = [];
    const finished = new AbortController();
    const renewing = this.#keepHidden(held, finished.signal);
    while (held.length > 0 && !signal.aborted) {
      const incoming = decodeMessage(held[0]!, this.#topic, this.#groupOf(held[0]!));
      if (!await receiveWithRetry(() => receive(incoming), signal)) break;
      // The next message need not wait: this one's outcome has committed.
      deletions.push(this.#delete(held.shift()!));
    }
    // The slot does not wait for its deletes, because one slow request may carry the messages of every slot. It does
    // wait once they pile up, and before a release, which must not let the rest of a group overtake them.
    if (held.length > 0 || this.#deleting.size > concurrency * MAX_MESSAGES) await Promise.all(deletions);
    finished.abort();
    // A renewal that arrived after the release would hide the messages again.
    await renewing;
    await this.#hide(held, 0);
  }

  #delete({ ReceiptHandle }: SqsMessage): Promise<void> {
    const deleting: Promise<void> = this.#deleter.delete(ReceiptHandle)
      .catch((error) => this.#warn("delete a message", error))
      .finally(() => this.#deleting.delete(deleting));
    this.#deleting.add(deleting);
    return deleting;
  }

  async #keepHidden(held: readonly SqsMessage[], signal: AbortSignal): Promise<void> {
    const { visibilitySeconds } = this.#options;
    const intervalMs = visibilitySeconds * 1000 / 3;
    // A request that hangs must not delay the next one.
    const renewals = new Set<Promise<void>>();
    for (;;) {
      await systemClock.sleep(intervalMs, signal);
      if (signal.aborted) break;
      const renewal = this.#hide(held, visibilitySeconds).finally(() => renewals.delete(renewal));
      renewals.add(renewal);
    }
    await Promise.all(renewals);
  }

  /** Sets how long messages stay invisible. An entry fails if its message is no longer ours, which needs no action. */
  async #hide(messages: readonly SqsMessage[], VisibilityTimeout: number): Promise<void> {
    if (messages.length === 0) return;
    const Entries = messages.map(({ ReceiptHandle }, i) => ({ Id: String(i), ReceiptHandle, VisibilityTimeout }));
    await request(this.#options.sqs, "changeMessageVisibilityBatch", { QueueUrl: this.#url, Entries })
      .catch((error) => this.#warn("change the visibility of messages", error));
  }

  /** These failures lose nothing: SQS redelivers the message, and the inbox deduplicates it. */
  #warn(action: string, error: unknown): void {
    const properties = { action, queue: this.#url, error: describeWithCauses(error) };
    log.warn("could not {action} in {queue} ({error}); SQS may deliver again", properties);
  }
}
