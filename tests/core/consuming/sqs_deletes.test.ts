// How an SQS worker deletes messages when SQS is slow. What needs a server is in tests/brokers/aws.
import assert from "node:assert/strict";
import { describe } from "node:test";
import { type AwsSqs, sqsSubscription } from "../../../src/brokers/aws/mod.ts";
import { itInVirtualTime, untilIdle } from "../../support/virtual_time.ts";
import { waitFor } from "../../support/wait_for.ts";

interface Entry {
  readonly Id: string;
  readonly ReceiptHandle: string;
}

interface WorkerOptions {
  readonly messages: number;
  readonly concurrency: number;
  /** Selects the delete requests that get no reply before `answer` is called. */
  readonly isSlow: (request: number) => boolean;
  readonly canBatch?: boolean;
}

/** A worker on a mock of a standard queue. */
class Worker implements AsyncDisposable {
  handled = 0;
  deleted = 0;
  /** The size of each delete request. */
  readonly requests: number[] = [];
  readonly #answered = Promise.withResolvers<void>();
  readonly #stopped = Promise.withResolvers<void>();
  readonly #stop = new AbortController();
  readonly #running: Promise<void>;

  constructor({ messages, concurrency, isSlow, canBatch = true }: WorkerOptions) {
    const queued = Array.from(
      { length: messages },
      (_, n) => ({ MessageId: `${n}`, ReceiptHandle: `${n}`, Body: "1" }),
    );
    const remove = async (count: number): Promise<void> => {
      if (isSlow(this.requests.push(count) - 1)) await this.#answered.promise;
      this.deleted += count;
    };
    const sqs = {
      sendMessageBatch: () => {},
      changeMessageVisibilityBatch: () => Promise.resolve({}),
      receiveMessage: async ({ MaxNumberOfMessages }: { MaxNumberOfMessages: number }) => {
        if (queued.length === 0) await this.#stopped.promise;
        return { Messages: queued.splice(0, MaxNumberOfMessages) };
      },
      deleteMessage: () => remove(1),
      ...canBatch && {
        deleteMessageBatch: ({ Entries }: { Entries: Entry[] }) =>
          remove(Entries.length).then(() => ({ Successful: Entries })),
      },
    };
    this.#running = sqsSubscription(sqs as unknown as AwsSqs, { queueUrl: "http://127.0.0.1:1/0/orders" }).run(
      [{ topic: "orders", name: "billing.orders" }],
      () => Promise.resolve(void this.handled++),
      { concurrency, signal: this.#stop.signal, onReady: () => {} },
    );
  }

  answer(): void {
    this.#answered.resolve();
  }

  stop(): Promise<void> {
    this.#stop.abort();
    this.#stopped.resolve();
    return this.#running;
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.answer();
    return this.stop();
  }
}

describe("an SQS worker's deletes", () => {
  for (const concurrency of [1, 10]) {
    for (const canBatch of [true, false]) {
      const way = `concurrency ${concurrency}, ${canBatch ? "in batches" : "one by one"}`;
      itInVirtualTime(`go on beside a slow one, and so do its handlers: ${way}`, async () => {
        await using worker = new Worker({ messages: 205, concurrency, canBatch, isSlow: (request) => request === 0 });
        await waitFor(() => worker.deleted === 205 - worker.requests[0]!, { what: "the other deletes" });
        assert.equal(worker.handled, 205);
      });
    }
  }

  itInVirtualTime("share requests, and a full one does not wait for another", async () => {
    await using worker = new Worker({ messages: 50, concurrency: 50, isSlow: () => true });
    await untilIdle();
    assert.deepEqual(worker.requests, [10, 10, 10, 10, 10]);
  });

  itInVirtualTime("stop the polling while all are slow, so that they do not pile up", async () => {
    await using worker = new Worker({ messages: 500, concurrency: 3, isSlow: () => true });
    await waitFor(() => worker.requests.reduce((sum, size) => sum + size, 0) === 33, { what: "the requests" });
    await untilIdle();
    assert.equal(worker.handled, 33);
    worker.answer();
    await waitFor(() => worker.deleted === 500, { what: "the rest" });
  });

  itInVirtualTime("end before the worker stops", async () => {
    await using worker = new Worker({ messages: 15, concurrency: 10, isSlow: () => true });
    await waitFor(() => worker.handled === 15, { what: "the messages" });
    const deletedAtStop = worker.stop().then(() => worker.deleted);
    await untilIdle();
    worker.answer();
    assert.equal(await deletedAtStop, 15);
  });
});
