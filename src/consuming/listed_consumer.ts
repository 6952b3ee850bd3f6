import type { KeepRetryingOptions, ListedConsumer } from "../declaration/consumer_list.ts";
import { clampedConcurrency } from "../delivery/concurrency.ts";
import { isUnreadable } from "../messaging/decode_envelope.ts";
import type { BoundConsumer } from "./bound_consumer.ts";
import { transactionSlotsOf } from "./execute.ts";
import { ADVANCE_EVERY_MS } from "./maintenance.ts";
import { RetryLoop } from "./retry_loop.ts";
import { retryDue } from "./single_call.ts";
import { slotsFor } from "./slots.ts";
import { readStored } from "./stored_message.ts";

const MILLENNIUM_MS = 1000 * 365 * 86_400_000;

/** What the relays and `deliverPending` of a consumer's outbox call. */
export function listedConsumerOf(consumer: BoundConsumer): ListedConsumer {
  const { name, handlers } = consumer;
  return {
    name,
    events: new Map(handlers.entries().map(([topic, { event }]) => [topic, event])),
    decodeStored: consumer.policy.decode && ((message) => {
      const { read } = readStored(consumer, message);
      return isUnreadable(read) ? undefined : read;
    }),
    keepRetrying: (options) => keepRetrying(consumer, options),
    retryDue: (options) => retryDue(options.now === undefined ? consumer : consumer.at(options.now), options),
    nextDue: () => nextDue(consumer),
  };
}

async function nextDue({ name, storage, clock }: BoundConsumer): Promise<number | null> {
  const dueMs = await storage.inbox.nextDue(name, clock.now());
  // A message that is due so late waits for its key, which a later pass may have to advance.
  return dueMs !== null && dueMs > MILLENNIUM_MS ? ADVANCE_EVERY_MS : dueMs;
}

async function keepRetrying(consumer: BoundConsumer, options: KeepRetryingOptions): Promise<void> {
  const { worker: name, concurrency, signal, interrupt } = options;
  using _connections = consumer.policy.isOutside ? null : transactionSlotsOf(consumer).addWorker();
  const slots = slotsFor(consumer, clampedConcurrency(consumer.storage, concurrency));
  using retries = new RetryLoop(consumer, { name, slots, signal, interrupt, hasAnnounced: false });
  await retries.run();
}
