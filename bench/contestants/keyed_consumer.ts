import {
  type Consumer,
  consumer,
  type ConsumerContext,
  handle,
  type IncomingMessage,
  receiveMessage,
  RetryAfter,
  runConsumer,
  type Storage,
  type Subscription,
} from "../../mod.ts";
import { untilAborted } from "../../src/util/timeout.ts";
import { check } from "../harness/benchmark.ts";
import { type Job, jobOf } from "../harness/job.ts";
import { inParallel } from "../harness/parallel.ts";
import { CONCURRENCY, TIMEOUT_MS } from "./consumer.ts";
import { Fired, storageAt } from "./owed.ts";
import { messageOf } from "./publish_bare.ts";

type KeyOf = (id: number) => string;

/** A consumer without a broker. Its handler only verifies that each job runs once, in its key's order. */
export class KeyedConsumer implements AsyncDisposable {
  readonly #storage: Storage;
  readonly #consumer: Consumer;
  /** The last job that has run, by key. */
  readonly #latest = new Map<string | undefined, number>();
  #sent = 0;
  #handled = 0;
  #misplaced = 0;
  #onHandled = (): void => {};
  #failing: IncomingMessage | undefined;

  private constructor(storage: Storage, ordered: boolean) {
    this.#storage = storage;
    const handlers = { [Fired.name]: handle(Fired, (job, ctx) => this.#handle(job, ctx)) };
    this.#consumer = consumer("bench", { storage, ordered, handlers });
  }

  static async open(url: string, { ordered }: { readonly ordered: boolean }): Promise<KeyedConsumer> {
    const storage = storageAt(url);
    await storage.migrate();
    return new KeyedConsumer(storage, ordered);
  }

  /** Passes n messages to a running consumer, as a broker would. */
  subscribe(n: number, keyOf: KeyOf): Promise<void> {
    return this.#runUntil(this.#handled + n, (receive) => inParallel(CONCURRENCY, n, () => receive(this.#next(keyOf))));
  }

  /** Passes n messages to `receiveMessage` at once. */
  async receive(n: number, keyOf: KeyOf): Promise<void> {
    const goal = this.#handled + n;
    await inParallel(n, n, () => receiveMessage(this.#consumer, this.#next(keyOf)));
    this.#checkHandled(goal);
  }

  /** Parks n messages of a key, because the first fails until `drain` is called. */
  async park(n: number, key: string): Promise<void> {
    const first = this.#failing = this.#next(() => key);
    await inParallel(CONCURRENCY, n, async (index) => {
      const outcome = await receiveMessage(this.#consumer, index === 0 ? first : this.#next(() => key));
      check(outcome === "parked", `message ${index} was ${outcome}`);
    });
  }

  /** Runs the parked messages. A copy of the first makes it run without waiting for its retry. */
  async drain(): Promise<void> {
    const first = this.#failing!;
    this.#failing = undefined;
    await receiveMessage(this.#consumer, first);
    if (this.#handled < this.#sent) await this.#runUntil(this.#sent, () => Promise.resolve());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#storage.close();
  }

  #next(keyOf: KeyOf): IncomingMessage {
    const id = this.#sent++;
    return messageOf(jobOf(id), keyOf(id));
  }

  #handle({ id }: Job, { key, messageId }: ConsumerContext): void {
    if (messageId === this.#failing?.id) throw new RetryAfter({ hours: 1 });
    if (id <= (this.#latest.get(key) ?? -1)) this.#misplaced++;
    this.#latest.set(key, id);
    this.#handled++;
    this.#onHandled();
  }

  /** Runs the consumer until this many messages have been handled in all. */
  async #runUntil(
    goal: number,
    feed: (receive: Parameters<Subscription["run"]>[1]) => Promise<unknown>,
  ): Promise<void> {
    const stop = new AbortController();
    this.#onHandled = () => this.#handled === goal && stop.abort();
    const subscription: Subscription = {
      name: "bench",
      async run(_queues, receive, { onReady, signal }) {
        onReady();
        await feed(receive);
        await untilAborted(new Promise(() => {}), signal);
      },
    };
    const timer = setTimeout(() => stop.abort(), TIMEOUT_MS);
    await runConsumer(this.#consumer, subscription, { signal: stop.signal }).finally(() => clearTimeout(timer));
    this.#checkHandled(goal);
  }

  #checkHandled(goal: number): void {
    check(this.#handled === goal, `${this.#handled} of ${goal} messages were handled`);
    check(this.#misplaced === 0, `${this.#misplaced} messages ran twice or out of order`);
  }
}
