/** Keeps a subscription or task worker consuming, whatever ends its consumer, channel or connection. */
import type { SubscriptionRunOptions } from "../../messaging/subscription.ts";
import type { Logger } from "../../util/log.ts";
import { keepSubscribed, type SubscriptionStatus } from "../shared/retry.ts";
import { StallWatch } from "../shared/stall_watch.ts";
import { handleConnectionErrors } from "./amqplib.ts";
import { causeOf } from "./causes.ts";
import { ChannelConsumer, type ChannelConsumerOptions, type ConsumingChannel } from "./channel_consumer.ts";
import type { ConsumerChannels } from "./consumer_channels.ts";

const STARTUP_ATTEMPTS = 5;
const INTERNAL_ERROR = 541;

/** A message that no later attempt can handle, and that must stay in its queue. It ends the consuming. */
export class RefusedMessage extends Error {}

export interface KeepConsumingOptions<C> extends ChannelConsumerOptions, Omit<SubscriptionRunOptions, "concurrency"> {
  readonly log: Logger;
  /** Declares the queues, each time that consuming starts. */
  readonly declare: (channel: C) => Promise<void>;
  /** Whether consuming may start again while earlier messages are being handled, so that later ones overtake them. */
  readonly mayOverlap: boolean;
  /** Runs after a `RefusedMessage`, once nothing is in flight. Never rejects. */
  readonly onRefusal?: (channel: C) => Promise<void>;
}

/**
 * Consumes until the signal aborts, and then waits for the messages in flight.
 *
 * @throws {Error} if subscribing fails at startup, a message is refused, or no channel is left
 */
export async function keepConsuming<C extends ConsumingChannel>(
  channels: ConsumerChannels<C>,
  options: KeepConsumingOptions<C>,
): Promise<void> {
  const { log, signal, onReady, onOutage, declare, mayOverlap, onRefusal } = options;
  const stalls = new StallWatch("RabbitMQ", log);
  const finishing = new Set<Promise<void>>();

  const fatalReason = (error: unknown): string | undefined => {
    if (error instanceof RefusedMessage) return error.message;
    if (!channels.isExhausted) return undefined;
    return "the channel was closed; pass a function that opens one to allow reconnecting";
  };
  const finish = (channel: C, consumer: ChannelConsumer): Promise<void> => {
    // The server takes messages back only when their channel closes, so a silent one is closed at once.
    const { isUsable } = consumer;
    if (!isUsable) channels.release(channel);
    const finished = consumer.ended.then(async () => {
      if (await consumer.stopped instanceof RefusedMessage) await onRefusal?.(channel);
      if (isUsable) channels.release(channel);
      finishing.delete(finished);
    });
    finishing.add(finished);
    return finished;
  };
  const consume = async (status: SubscriptionStatus): Promise<void> => {
    const channel = await channels.next();
    if (channels.canReconnect) handleConnectionErrors(channel);
    const consumer = new ChannelConsumer(channel, options);
    // Watch only a connection that can be replaced. Any other relies on AMQP heartbeats.
    const watching = channels.canReconnect ? consumer.watch(stalls) : Promise.resolve();
    try {
      const subscribing = declare(channel).then(() => consumer.subscribe());
      await Promise.race([subscribing, watching.then(() => subscribing)]);
      status.up();
    } catch (error) {
      consumer.stop();
      void finish(channel, consumer);
      throw error;
    }
    const failure = await consumer.stopped;
    if (failure === undefined) return await consumer.ended;
    // Report it at once, because running handlers may take minutes.
    if (fatalReason(failure) === undefined) status.down(failure);
    const finished = finish(channel, consumer);
    if (!mayOverlap) await finished;
    if (!signal.aborted) throw failure;
  };
  try {
    await keepSubscribed(consume, {
      broker: "RabbitMQ",
      signal,
      onReady,
      onOutage,
      causeOf,
      isTransient: (error, failures) =>
        channels.canReconnect && (isInternal(error) || causeOf(error) === "noReply") && failures < STARTUP_ATTEMPTS,
      fatalReason,
    });
  } finally {
    await Promise.all(finishing);
  }
}

// Concurrent declarations of one quorum queue can cause an internal server error. It closes the channel or the whole
// connection, so other pending calls see only a "closed" error.
function isInternal(error: unknown): boolean {
  const { code, message } = (error ?? {}) as { code?: unknown; message?: unknown };
  return code === INTERNAL_ERROR || /^(Channel|Connection) (ended|closed)/.test(String(message));
}
