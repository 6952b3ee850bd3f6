/**
 * owed: a transactional outbox and domain events. `fire` writes an event and one delivery per receiver in the caller's
 * transaction. A relay runs each delivery at least once, and effectively once when the work is in the same database.
 *
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { createOutbox, type DeliveryContext, deliverPending, event, fire, receiver } from "@owed/outbox";
 * import { libsqlStorage } from "@owed/outbox/libsql";
 *
 * const OrderPlaced = event<{ orderId: number; total: string }>("orders.placed", { version: 1 });
 *
 * const emailReceipt = receiver(OrderPlaced, "email.receipt", (order, ctx) => {
 *   console.log(`attempt ${ctx.attempt}: receipt of ${order.total} for order ${order.orderId}`);
 * });
 *
 * await using outbox = createOutbox({
 *   storage: libsqlStorage(createClient({ url: ":memory:" })),
 *   receivers: [emailReceipt],
 * });
 *
 * await outbox.transaction(async (tx) => {
 *   // ... the change itself, with tx.client ...
 *   await fire(tx, OrderPlaced({ orderId: 1, total: "49.00" }));
 * });
 *
 * await deliverPending(outbox); // in production, a relay does this continuously
 * ```
 *
 * @module
 */
export type { PayloadOf, Receiver } from "./src/declaration/receiver.ts";
export type {
  Backoff,
  DeliveryFailure,
  DueFunction,
  Mode,
  OnDead,
  RateLimit,
  ReceiverOptions,
  TargetLimits,
  TargetsFunction,
} from "./src/declaration/receiver_options.ts";
export type { ReceiverLimits } from "./src/declaration/receiver_limits.ts";
export type { BatchContext, BatchDelivery, Batching, BatchPolicy } from "./src/declaration/batch.ts";
export type { Publishing, ReceiverPolicy } from "./src/declaration/receiver_policy.ts";
export type { TransactionOf, TypedDeclarations } from "./src/typed.ts";
export { withTransactionType } from "./src/typed.ts";
export type { DeliveryContext, DeliveryLog, Tx } from "./src/declaration/context.ts";
export type { Handler } from "./src/declaration/lazy.ts";
export type {
  AnyEvent,
  AnyEventDefinition,
  EventDefinition,
  EventInstance,
  EventOptions,
} from "./src/declaration/event.ts";
export type { Retention, StoredRetention } from "./src/declaration/retention.ts";
export type { Json, JsonOf, NotJson } from "./src/declaration/json.ts";
export type { InputOf, OutputOf, SchemaIssue, SchemaResult, StandardSchema } from "./src/declaration/schema.ts";
export type { Lanes, LaneSettings } from "./src/declaration/lanes.ts";
export type { Settings } from "./src/declaration/settings.ts";
export type { AroundDelivery } from "./src/declaration/around.ts";
export type { Attribution, Scope, SuppressedOptions } from "./src/firing/scope.ts";
export type { DeliverTaskOptions } from "./src/delivery/deliver_task.ts";
export type { NotYetOptions, RetryAfterOptions } from "./src/retry/control_errors.ts";
export type { Replayed, ReplayEventsOptions, ReplayProgress } from "./src/operations/replay.ts";
export type { Backfilled, BackfillOptions, BackfillProgress } from "./src/operations/backfill.ts";
export type { CancelDeliveriesOptions, Cancelled } from "./src/operations/cancel.ts";
export type { FailedDeliveriesOptions, FailedGroup } from "./src/operations/failed.ts";
export type { DeadDeliveriesOptions, DeadGroup, DeliveryExample } from "./src/operations/dead.ts";
export type {
  DeadMessageExample,
  DeadMessageGroup,
  DeadMessagesOptions,
  DiscardMessagesOptions,
  ReplayMessagesOptions,
} from "./src/operations/dead_messages.ts";
export type { Gap, Reconciled, ReconcileMessagesOptions } from "./src/operations/reconcile.ts";
export type { MessageSelection } from "./src/operations/message_selection.ts";
export type {
  ListPausesOptions,
  Pause,
  Paused,
  PauseOptions,
  PauseTarget,
  Resumed,
  ResumeOptions,
} from "./src/operations/pause.ts";
export type { EventPeriod } from "./src/operations/event_scan.ts";
export type { EventPage, ListedEvent, ListEventsOptions } from "./src/operations/list_events.ts";
export type { Erased, EraseOptions } from "./src/operations/erase.ts";
export type { DeliveryPage, ListDeliveriesOptions } from "./src/operations/list_deliveries.ts";
export type { ListTargetsOptions, TargetCondition, TargetList, TargetSummary } from "./src/operations/list_targets.ts";
export type { ReplayDeliveriesOptions } from "./src/operations/replay_deliveries.ts";
export type { Retried, RetryNowOptions } from "./src/operations/retry.ts";
export type { ListedWorker, ListWorkersOptions } from "./src/operations/workers.ts";
export type { Waiting } from "./src/operations/waiting.ts";
export type { Requeued, RequeueDeadOptions } from "./src/operations/requeue.ts";
export type { Unblocked, UnblockKeyOptions } from "./src/operations/unblock.ts";
export type { SettledDelivery, SettledOptions } from "./src/operations/settled.ts";
export type { TaskBackend, TaskMessage } from "./src/declaration/task.ts";
export type { DeliverOneOptions } from "./src/delivery/deliver_one.ts";
export type { DeliverPendingOptions } from "./src/delivery/deliver_pending.ts";
export type { DeliveryCounts } from "./src/delivery/completer/completer.ts";
export type { DrainOutboxOptions } from "./src/delivery/drain_outbox.ts";
export type { Duration } from "./src/util/duration.ts";
export type { FireInto } from "./src/firing/fire.ts";
export type { FireAllOptions, FireOptions } from "./src/firing/options.ts";
export type { Progress } from "./src/util/progress.ts";
export type { Instant, InstantLike } from "./src/util/instant.ts";
export type { Join, Outbox, TransactionOptions } from "./src/core.ts";
export type { CreateOutboxOptions } from "./src/outbox.ts";
export type { OutboxHealth, OutboxHealthOptions, ReceiverHealth } from "./src/operations/health.ts";
export type { ConsumersSeenOptions } from "./src/operations/consumers_seen.ts";
export type { ConsumerSeen } from "./src/catalogue/catalogue.ts";
export type { CatalogueFormat, RenderCatalogueOptions } from "./src/operations/catalogue.ts";
export type { DocumentInfo } from "./src/catalogue/asyncapi.ts";
export type {
  Catalogue,
  CataloguedDelivery,
  CataloguedEvent,
  CataloguedPublishing,
  CataloguedReceiver,
  CataloguedVersion,
  LeftToFunction,
  LeftToSetting,
} from "./src/catalogue/catalogue.ts";
export type { JsonSchema } from "./src/catalogue/payload_schema.ts";
export type { BreakingChange, ChangeRule } from "./src/catalogue/rules.ts";
export type { CheckOutboxOptions } from "./src/operations/check.ts";
export type { Finding, FindingLevel } from "./src/operations/checks/finding.ts";
export type { FailedAttempt, ShowMessageOptions, ShownMessage } from "./src/operations/attempt_history.ts";
export type { ErrorDetail, FailureRecord, MessageHistoryRecord, NewFailure } from "./src/storage/failures.ts";
export type { EventSummary, ShowEventOptions, ShownDelivery, ShownEvent } from "./src/operations/show.ts";
export type { Pruned, PruneEventsOptions, PruneProgress } from "./src/operations/prune.ts";
export type { QuietReceiver, QuietReceiversOptions } from "./src/operations/quiet.ts";
export type { PublishedEvent, PublishOptions } from "./src/publishing/publish.ts";
export type { AlsoAs } from "./src/publishing/also_as.ts";
export type { EnvelopeFormat } from "./src/messaging/encode_envelope.ts";
export type { RunRelayOptions } from "./src/relay/options.ts";
export type { Broker, BrokerDefaults, OutgoingMessage, SendOptions } from "./src/messaging/broker.ts";
export type {
  Acknowledgement,
  AcknowledgementLimits,
  AnnouncedReceiver,
  Announcement,
  Answer,
  Appended,
  BlockedKeys,
  Burial,
  CancelFilter,
  Capabilities,
  ClaimedDelivery,
  ClaimedInOrder,
  ClaimedMessage,
  ClaimedReceiver,
  ClaimedTargets,
  ClaimOnlyRequest,
  ClaimOrderedRequest,
  ClaimRequest,
  ClaimTargetsRequest,
  ConsumerHealthRecord,
  DatabaseFault,
  DeadMessageRecord,
  DeadReason,
  DeadRows,
  DeleteWhen,
  DeliveryError,
  DeliveryFilter,
  DeliveryMatch,
  DeliveryRecord,
  DeliverySearch,
  DueTarget,
  EndedFilter,
  EndedRecord,
  EndedStatus,
  ErasureCounts,
  EventFilter,
  EventHeader,
  EventMatch,
  EventRange,
  EventRecord,
  FailedFilter,
  FailedRecord,
  Fence,
  FencedSettlement,
  GapRecord,
  Heads,
  HealthRecord,
  HeartbeatRecord,
  HeldSnapshot,
  InboxClaim,
  InboxLease,
  InboxMessage,
  InboxSettlement,
  Inspection,
  KeptMessage,
  LastSuccesses,
  LimitRecord,
  LimitUsage,
  ListedDelivery,
  ListedStatus,
  MessageFilter,
  MessageReference,
  Migration,
  MissingRight,
  NewDelivery,
  NewEvent,
  OrderedReceiver,
  Owing,
  Parking,
  PauseRecord,
  PauseSnapshot,
  Position,
  Predecessor,
  Prunable,
  PruneArm,
  PruneBatch,
  PruneCandidate,
  PruneRequest,
  ReceiverHealthRecord,
  ReceiverSuccess,
  RecentDelivery,
  RelayNeeds,
  Renewal,
  Reopened,
  Reopening,
  RetryableRecord,
  RetryFilter,
  SeenConsumer,
  Settlement,
  Status,
  Storage,
  StorageBacklog,
  StorageDeliveryLog,
  StorageErasure,
  StorageEventLog,
  StorageFailover,
  StorageHeartbeats,
  StorageInbox,
  StorageLimits,
  StorageOperations,
  StoragePauses,
  StorageTargets,
  StorageTransaction,
  StrandedPage,
  StrandedPrune,
  SweptTargets,
  TakeRequest,
  TargetCounts,
  TargetedReceiver,
  TargetQuota,
  TargetRecord,
  Workload,
} from "./src/storage/mod.ts";
export type {
  ActivitySample,
  ChainEvent,
  DeliverySample,
  ErrorCount,
  ErrorCounts,
  MessageSample,
  OutcomeCount,
  QueueSample,
  StorageSamples,
  TimeBuckets,
} from "./src/storage/samples.ts";
export type { ConsumedMessage, ConsumerContext } from "./src/consuming/context.ts";
export type { Consumer } from "./src/consuming/consumer.ts";
export type { ConsumeOutcome } from "./src/consuming/report.ts";
export type {
  ConsumerOptions,
  ConsumerSettings,
  DeadMessage,
  RankedMessage,
  RetryOptions,
} from "./src/consuming/options.ts";
export type { DecodeContext, DecodedMessage, MessageDecoder } from "./src/messaging/decoder.ts";
export type { IncomingMessage, Queue, Subscription, SubscriptionRunOptions } from "./src/messaging/subscription.ts";
export type { MessageHandler } from "./src/consuming/handler.ts";
export type { ReceiveMessageOptions, RetryParkedOptions } from "./src/consuming/receive_message.ts";
export type { ConsumeCounts, RunConsumerOptions } from "./src/consuming/run_consumer.ts";
export type { AssertFiredOptions } from "./src/testing/assert_fired.ts";
export type { PartOf } from "./src/testing/matches.ts";

export { anyEvent, event } from "./src/declaration/event.ts";
export { assertFired } from "./src/testing/assert_fired.ts";
export { attributed, captureScope, causedBy, currentScope, suppressed } from "./src/firing/scope.ts";
export { backfill } from "./src/operations/backfill.ts";
export { cancelDeliveries } from "./src/operations/cancel.ts";
export { catalogue, compareCatalogues, renderCatalogue } from "./src/operations/catalogue.ts";
export { checkOutbox } from "./src/operations/check.ts";
export { composeAround } from "./src/declaration/around.ts";
export { consumer } from "./src/consuming/consumer.ts";
export { createOutbox } from "./src/outbox.ts";
export { consumersSeen } from "./src/operations/consumers_seen.ts";
export { deadDeliveries } from "./src/operations/dead.ts";
export { deadMessages, discardMessages, replayMessages } from "./src/operations/dead_messages.ts";
export { deliverOne } from "./src/delivery/deliver_one.ts";
export { deliverPending } from "./src/delivery/deliver_pending.ts";
export { deliverTask } from "./src/delivery/deliver_task.ts";
export { failedDeliveries } from "./src/operations/failed.ts";
export { drainOutbox } from "./src/delivery/drain_outbox.ts";
export {
  BrokerUnavailable,
  DatabaseUnreachable,
  DuplicateEvent,
  LeaseLost,
  MigrationsDiffer,
  MigrationsMissing,
  OutcomeUnknown,
  PayloadRefused,
  ReceiverTimeout,
  TaskRefused,
  TopicUnavailable,
  TransactionEndedEarly,
} from "./src/errors.ts";
export { fire, fireAll } from "./src/firing/fire.ts";
export { joinTransaction } from "./src/firing/join_transaction.ts";
export { handle } from "./src/consuming/handler.ts";
export { lazy } from "./src/declaration/lazy.ts";
export { NotYet, PermanentFailure, RetryAfter } from "./src/retry/control_errors.ts";
export { outboxHealth } from "./src/operations/health.ts";
export { publish } from "./src/publishing/publish.ts";
export { listPauses, pause, resume } from "./src/operations/pause.ts";
export { pruneEvents } from "./src/operations/prune.ts";
export { quietReceivers } from "./src/operations/quiet.ts";
export { receiver } from "./src/declaration/receiver.ts";
export { RelayStopped } from "./src/relay/shutdown.ts";
export { receiveMessage, retryParked } from "./src/consuming/receive_message.ts";
export { reconcileMessages } from "./src/operations/reconcile.ts";
export { replayEvents } from "./src/operations/replay.ts";
export { erase } from "./src/operations/erase.ts";
export { listDeliveries } from "./src/operations/list_deliveries.ts";
export { listTargets } from "./src/operations/list_targets.ts";
export { replayDeliveries } from "./src/operations/replay_deliveries.ts";
export { retryNow } from "./src/operations/retry.ts";
export { listWorkers } from "./src/operations/workers.ts";
export { listEvents } from "./src/operations/list_events.ts";
export { requeueDead } from "./src/operations/requeue.ts";
export { runConsumer } from "./src/consuming/run_consumer.ts";
export { unblockKey } from "./src/operations/unblock.ts";
export { runRelay } from "./src/relay/relay.ts";
export { notifyRelay } from "./src/operations/notify.ts";
export { settled } from "./src/operations/settled.ts";
export { showMessage } from "./src/operations/attempt_history.ts";
export { showEvent } from "./src/operations/show.ts";
