import type { Instant } from "../util/instant.ts";
import type { AnyEventDefinition } from "./event.ts";

/**
 * What an outbox needs from one of its consumers. The consumer supplies the code, so that an application without
 * consumers loads none of it.
 */
export interface ListedConsumer {
  readonly name: string;
  /** The consumer's declaration of each topic's event. */
  readonly events: ReadonlyMap<string, AnyEventDefinition>;
  /** If it has its own `decode`, reads a stored message with that. Returns undefined for an unreadable one. */
  readonly decodeStored: ((message: StoredBody) => DecodedPayload | undefined) | undefined;
  /** Retries its parked messages and maintains its inbox until `signal` aborts. Outlasts outages. */
  keepRetrying(options: KeepRetryingOptions): Promise<void>;
  /** Retries due messages one at a time and maintains its inbox. Returns how many ran, or 0 after a failure, which it logs. */
  retryDue(options: RetryDueOptions): Promise<number>;
  /** Milliseconds until a parked message can be retried, or null if there is none. */
  nextDue(): Promise<number | null>;
}

/** A message as the inbox stores it. */
interface StoredBody {
  readonly consumer: string;
  readonly messageId: string;
  readonly topic: string;
  readonly version: number | null;
  readonly key: string | null;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

/** A message's payload, before its upgrade. */
export interface DecodedPayload {
  readonly payload: unknown;
  readonly version: number;
}

/** Options of {@linkcode ListedConsumer.keepRetrying}. */
export interface KeepRetryingOptions {
  readonly worker: string;
  readonly concurrency: number;
  /** Stops claiming. Running handlers finish. */
  readonly signal: AbortSignal;
  /** Interrupts running handlers. */
  readonly interrupt: AbortSignal;
}

/** Options of {@linkcode ListedConsumer.retryDue}. */
export interface RetryDueOptions {
  readonly limit: number;
  /** Stops claiming. A running handler finishes. */
  readonly signal?: AbortSignal | undefined;
  /** The time that a test has set. */
  readonly now?: Instant | undefined;
  /** The rows to run no more, to which it adds those that it runs. At a set time, a postponed message is due at once. */
  readonly attempted?: Set<string> | undefined;
}

/** The consumers of one outbox. Those that are made with the outbox join it later, perhaps while a relay runs. */
export class ConsumerList {
  readonly #byName = new Map<string, ListedConsumer>();
  /** How many calls of `runConsumer` are running, by consumer name. */
  readonly #workers = new Map<string, number>();
  #change = new AbortController();

  /** Adds a consumer, in place of any earlier one of its name. */
  add(consumer: ListedConsumer): void {
    this.#byName.set(consumer.name, consumer);
    this.#notify();
  }

  /** The consumer with this name, if it is listed. */
  get(name: string): ListedConsumer | undefined {
    return this.#byName.get(name);
  }

  /** The consumers' declarations of a topic's event. */
  eventsOf(topic: string): AnyEventDefinition[] {
    return [...this.#byName.values()].flatMap(({ events }) => events.get(topic) ?? []);
  }

  /** The consumers whose messages no worker in this process retries. */
  get withoutWorker(): ListedConsumer[] {
    return this.#byName.values().filter(({ name }) => !this.#workers.get(name)).toArray();
  }

  /** Retries up to `limit` due messages of each of those consumers, and returns how many ran. */
  async retryDue(options: RetryDueOptions): Promise<number> {
    let count = 0;
    for (const consumer of this.withoutWorker) if (!options.signal?.aborted) count += await consumer.retryDue(options);
    return count;
  }

  /** Aborts when `withoutWorker` next changes. */
  get changed(): AbortSignal {
    return this.#change.signal;
  }

  /** Leaves a consumer's retries to its own worker, which keeps to its concurrency, until the result is disposed. */
  addWorker(name: string): Disposable {
    const count = (change: 1 | -1): void => {
      this.#workers.set(name, (this.#workers.get(name) ?? 0) + change);
      this.#notify();
    };
    count(1);
    return { [Symbol.dispose]: () => count(-1) };
  }

  #notify(): void {
    const change = this.#change;
    this.#change = new AbortController();
    change.abort();
  }
}
