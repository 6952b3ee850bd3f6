import { randomUUID } from "node:crypto";
import { BrokerUnavailable, TopicUnavailable } from "../../errors.ts";
import type { OutgoingMessage } from "../../messaging/broker.ts";
import { describeCause, withFailureCause } from "../../util/failure_policy.ts";
import { describeClientError, tooLarge, unavailable } from "../shared/errors.ts";
import { SendBatcher } from "../shared/send_batcher.ts";
import { causeOf, isTooLarge } from "./causes.ts";
import { type BatchReply, entryError, MAX_MESSAGES } from "./client.ts";
import { type EncodedMessage, encodeMessage, type EncodeOptions } from "./message.ts";
import { digestOf, isFifo } from "./resources.ts";

/** The largest message that a topic or queue can be set to take. */
const MAX_MESSAGE_BYTES = 1_048_576;
/** What a topic takes by default in one request. A larger message is sent alone. */
const MAX_BATCH_BYTES = 262_144;
/** Each entry counts as at least this many bytes, so that the byte limit also keeps a batch to ten entries. */
const MIN_WEIGHT = Math.floor(MAX_BATCH_BYTES / MAX_MESSAGES);
/** Concurrent requests per topic or queue. A key always uses the same one, which keeps its messages in call order. */
const PARTITIONS = 8;

/** An entry of `PublishBatch` or `SendMessageBatch`, whose names for the body differ. */
export interface BatchEntry {
  readonly body: string;
  readonly fields: object;
}

/** Sends one batch to the topic or queue that `destination` identifies. */
export type SendEntries = (destination: string, entries: readonly BatchEntry[]) => Promise<BatchReply>;

interface Item extends EncodedMessage {
  readonly message: OutgoingMessage;
  readonly group: string;
}

/** Sends messages to SNS or SQS in batches, and gives each its own result. */
export class Sender {
  readonly #name: string;
  readonly #sendEntries: SendEntries;
  readonly #encoding: EncodeOptions;
  readonly #batchers = new Map<string, SendBatcher<Item>>();

  constructor(name: string, sendEntries: SendEntries, encoding: EncodeOptions = {}) {
    this.#name = name;
    this.#sendEntries = sendEntries;
    this.#encoding = encoding;
  }

  async send(destination: string, message: OutgoingMessage, signal: AbortSignal): Promise<void> {
    const encoded = encodeMessage(message, this.#encoding);
    if (encoded.bytes > MAX_MESSAGE_BYTES) {
      throw tooLarge(message, this.#name, `${MAX_MESSAGE_BYTES} at most, attributes included`);
    }
    const key = message.key ?? message.id;
    const digest = digestOf(key);
    const partition = `${parseInt(digest[0]!, 16) % PARTITIONS} ${destination}`;
    let batcher = this.#batchers.get(partition);
    if (!batcher) {
      const weigh = ({ bytes }: Item) => Math.max(bytes, MIN_WEIGHT);
      batcher = new SendBatcher((items) => this.#sendBatch(destination, items), weigh, MAX_BATCH_BYTES);
      this.#batchers.set(partition, batcher);
    }
    // A group id has up to 128 printable ASCII characters.
    await batcher.add({ ...encoded, message, group: /^[!-~]{1,128}$/.test(key) ? key : digest }, signal);
  }

  /** Returns one result per item: an error, or undefined for success. */
  async #sendBatch(destination: string, items: readonly Item[]): Promise<unknown[]> {
    const entries = items.map(({ body, attributes, group }, i) => ({
      body,
      fields: {
        Id: String(i),
        MessageAttributes: attributes,
        // AWS drops a repeated deduplication id for five minutes, so the message's id would swallow a replay. This one
        // covers the SDK's own retries, and the consumer's inbox covers the rest.
        ...isFifo(destination) && { MessageGroupId: group, MessageDeduplicationId: randomUUID() },
      },
    }));
    try {
      const reply = await this.#sendEntries(destination, entries);
      return items.map(({ message }, i) => {
        const error = entryError(reply, String(i));
        return error && failureOf(this.#name, message, error);
      });
    } catch (error) {
      if (items.length === 1 || causeOf(error) !== "rejected") {
        return items.map(({ message }) => failureOf(this.#name, message, error));
      }
      // AWS rejects a whole batch for some faults of one entry, so send each alone. If the broker or topic becomes
      // unavailable meanwhile, fail the rest too, so that they do not overtake the message that failed.
      const results: unknown[] = [];
      for (const item of items) {
        const wider = results.find((result) => result instanceof BrokerUnavailable);
        results.push(wider ?? (await this.#sendBatch(destination, [item]))[0]);
      }
      return results;
    }
  }
}

/** Turns an error of a request or of one entry into the message's failure. */
export function failureOf(broker: string, message: OutgoingMessage, error: unknown): Error {
  const { id, topic } = message;
  const cause = causeOf(error);
  const found = describeClientError(error);
  // Permissions, encryption keys and existence are those of one topic or queue, so the others continue.
  if (cause === "misconfigured") {
    const reason = `${describeCause(cause)} (${found})`;
    return withFailureCause(new TopicUnavailable(broker, topic, reason, error), cause);
  }
  if (cause !== "rejected") return unavailable(broker, cause, "the message was not confirmed", error);
  if (isTooLarge(error)) return tooLarge(message, broker, `less, attributes included (${found})`);
  return new Error(`Cannot publish event ${id} to topic "${topic}" of ${broker}: ${found}`);
}
