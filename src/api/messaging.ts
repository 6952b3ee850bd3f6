/**
 * Publish to a broker, and consume through the inbox.
 *
 * @category Messaging
 * @module
 */
export { consumer } from "../consuming/consumer.ts";
export { handle } from "../consuming/handler.ts";
export { receiveMessage, retryParked } from "../consuming/receive_message.ts";
export { runConsumer } from "../consuming/run_consumer.ts";
export { showMessage } from "../operations/inspect/attempt_history.ts";
export { deadMessages, discardMessages, replayMessages } from "../operations/messages/dead_messages.ts";
export { reconcileMessages } from "../operations/messages/reconcile.ts";
export { unblockMessages } from "../operations/messages/unblock_messages.ts";
export { publish } from "../publishing/publish.ts";

export type { Consumer } from "../consuming/consumer.ts";
export type { ConsumedMessage, ConsumerContext } from "../consuming/context.ts";
export type { MessageHandler } from "../consuming/handler.ts";
export type {
  ConsumerOptions,
  ConsumerSettings,
  DeadMessage,
  RankedMessage,
  RetryOptions,
} from "../consuming/options.ts";
export type { ReceiveMessageOptions, RetryParkedOptions } from "../consuming/receive_message.ts";
export type { ConsumeOutcome } from "../consuming/report.ts";
export type { ConsumeCounts, RunConsumerOptions } from "../consuming/run_consumer.ts";
export type { Broker, BrokerDefaults, OutgoingMessage, SendOptions } from "../messaging/broker.ts";
export type { DecodeContext, DecodedMessage, MessageDecoder } from "../messaging/decoder.ts";
export type { EnvelopeFormat } from "../messaging/encode_envelope.ts";
export type { IncomingMessage, Queue, Subscription, SubscriptionRunOptions } from "../messaging/subscription.ts";
export type { ShowMessageOptions, ShownMessage } from "../operations/inspect/attempt_history.ts";
export type {
  DeadMessageExample,
  DeadMessageGroup,
  DeadMessagesOptions,
  DiscardMessagesOptions,
  ReplayMessagesOptions,
} from "../operations/messages/dead_messages.ts";
export type { MessageSelection } from "../operations/messages/message_selection.ts";
export type { Gap, Reconciled, ReconcileMessagesOptions } from "../operations/messages/reconcile.ts";
export type {
  BlockingMessage,
  UnblockedMessages,
  UnblockMessagesOptions,
} from "../operations/messages/unblock_messages.ts";
export type { AlsoAs } from "../publishing/also_as.ts";
export type { PublishedEvent, PublishOptions } from "../publishing/publish.ts";
export type { DeadReason } from "../storage/contract/inbox.ts";
