import { SendBatcher } from "../shared/send_batcher.ts";
import { replyWithin, timeouts } from "../shared/timeouts.ts";
import { type AwsSqs, type BatchReply, entryError, MAX_MESSAGES, request } from "./client.ts";

/** Deletes messages from one queue. Those that finish during a request share the next one. */
export class Deleter {
  readonly #sqs: AwsSqs;
  readonly #url: string;
  readonly #batcher: SendBatcher<string>;

  constructor(sqs: AwsSqs, url: string) {
    this.#sqs = sqs;
    this.#url = url;
    this.#batcher = new SendBatcher((handles) => this.#deleteBatch(handles), () => 1, MAX_MESSAGES);
  }

  /** Resolves once SQS has deleted the message, and rejects if it may still have it. */
  async delete(receiptHandle: string): Promise<void> {
    if (!this.#sqs.deleteMessageBatch) {
      return await request(this.#sqs, "deleteMessage", { QueueUrl: this.#url, ReceiptHandle: receiptHandle });
    }
    const abandoned = new AbortController();
    // The limit covers the request in flight and then this message's own. Without it, a shutdown during an outage would
    // wait for every queued batch to time out in turn.
    await replyWithin(2 * timeouts.silenceMs, "a delete", this.#batcher.add(receiptHandle, abandoned.signal))
      .finally(() => abandoned.abort());
  }

  async #deleteBatch(handles: readonly string[]): Promise<(Error | undefined)[]> {
    const Entries = handles.map((ReceiptHandle, i) => ({ Id: String(i), ReceiptHandle }));
    const reply: BatchReply = await request(this.#sqs, "deleteMessageBatch", { QueueUrl: this.#url, Entries });
    return Entries.map(({ Id }) => entryError(reply, Id));
  }
}
