import { type AwsSqs, type BatchReply, entryError, MAX_MESSAGES, request } from "./client.ts";

/** How long a batch that is not full waits for a request in flight. Most requests take less. */
const MAX_WAIT_MS = 50;

interface Waiting {
  readonly receiptHandle: string;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Deletes messages from one queue. Each request is billed, so those that finish during a request share the next one.
 * Deletes need no order, so requests may overlap, and a slow one holds up only its own messages.
 */
export class Deleter {
  readonly #sqs: AwsSqs;
  readonly #url: string;
  readonly #waiting: Waiting[] = [];
  #inFlight = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(sqs: AwsSqs, url: string) {
    this.#sqs = sqs;
    this.#url = url;
  }

  /** Resolves once SQS has deleted the message, and rejects if it may still have it. */
  delete(receiptHandle: string): Promise<void> {
    if (!this.#sqs.deleteMessageBatch) {
      return request(this.#sqs, "deleteMessage", { QueueUrl: this.#url, ReceiptHandle: receiptHandle });
    }
    return new Promise((resolve, reject) => {
      this.#waiting.push({ receiptHandle, resolve, reject });
      if (this.#waiting.length === MAX_MESSAGES) void this.#sendWaiting();
      else if (this.#inFlight === 0) queueMicrotask(() => void this.#sendWaiting());
      else this.#timer ??= setTimeout(() => void this.#sendWaiting(), MAX_WAIT_MS);
    });
  }

  async #sendWaiting(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const batch = this.#waiting.splice(0);
    if (batch.length === 0) return;
    const Entries = batch.map(({ receiptHandle }, i) => ({ Id: String(i), ReceiptHandle: receiptHandle }));
    this.#inFlight++;
    try {
      const reply: BatchReply = await request(this.#sqs, "deleteMessageBatch", { QueueUrl: this.#url, Entries });
      for (const [i, { resolve, reject }] of batch.entries()) {
        const error = entryError(reply, String(i));
        if (error === undefined) resolve();
        else reject(error);
      }
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
    if (--this.#inFlight === 0) void this.#sendWaiting();
  }
}
