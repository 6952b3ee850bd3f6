/**
 * Monitor, inspect, recover, pause, prune and erase.
 *
 * @category Operations
 * @module
 */
export { catalogue, compareCatalogues, consumersSeen, renderCatalogue } from "../operations/catalogue.ts";
export { checkOutbox } from "../operations/checks/check.ts";
export { deadDeliveries } from "../operations/inspect/dead.ts";
export { failedDeliveries } from "../operations/inspect/failed.ts";
export { listDeliveries } from "../operations/inspect/list_deliveries.ts";
export { listEvents } from "../operations/inspect/list_events.ts";
export { listTargets } from "../operations/inspect/list_targets.ts";
export { showEvent } from "../operations/inspect/show.ts";
export { outboxHealth } from "../operations/monitor/health.ts";
export { quietReceivers } from "../operations/monitor/quiet.ts";
export { settled } from "../operations/monitor/settled.ts";
export { listWorkers } from "../operations/monitor/workers.ts";
export { listPauses, pause, resume } from "../operations/pause.ts";
export { backfill } from "../operations/replay/backfill.ts";
export { cancelDeliveries } from "../operations/cancel/cancel.ts";
export { dismissDeliveries } from "../operations/requeue/dismiss.ts";
export { notifyRelay } from "../operations/notify.ts";
export { replayEvents } from "../operations/replay/replay.ts";
export { replayDeliveries } from "../operations/replay/replay_deliveries.ts";
export { requeueDead } from "../operations/requeue/requeue.ts";
export { retryNow } from "../operations/requeue/retry.ts";
export { unblockKey } from "../operations/requeue/unblock.ts";
export { erase } from "../operations/erase/erase.ts";
export { pruneEvents } from "../operations/prune/prune.ts";

export type { DocumentInfo } from "../catalogue/asyncapi.ts";
export type {
  Catalogue,
  CataloguedDelivery,
  CataloguedEvent,
  CataloguedPublishing,
  CataloguedReceiver,
  CataloguedVersion,
  ConsumerSeen,
  LeftToFunction,
  LeftToSetting,
} from "../catalogue/catalogue.ts";
export type { JsonSchema } from "../catalogue/payload_schema.ts";
export type { BreakingChange, ChangeRule } from "../catalogue/rules.ts";
export type {
  CatalogueFormat,
  CompareCataloguesOptions,
  ConsumersSeenOptions,
  RenderCatalogueOptions,
} from "../operations/catalogue.ts";
export type { CheckOutboxOptions } from "../operations/checks/check.ts";
export type { Finding, FindingLevel } from "../operations/checks/finding.ts";
export type { FailedAttempt } from "../operations/inspect/attempt_history.ts";
export type { DeadDeliveriesOptions, DeadGroup, DeliveryExample } from "../operations/inspect/dead.ts";
export type { FailedDeliveriesOptions, FailedGroup } from "../operations/inspect/failed.ts";
export type { DeliveryPage, ListDeliveriesOptions } from "../operations/inspect/list_deliveries.ts";
export type { EventPage, ListedEvent, ListEventsOptions } from "../operations/inspect/list_events.ts";
export type {
  ListTargetsOptions,
  TargetCondition,
  TargetList,
  TargetSummary,
} from "../operations/inspect/list_targets.ts";
export type { EventSummary, ShowEventOptions, ShownDelivery, ShownEvent } from "../operations/inspect/show.ts";
export type { Waiting } from "../operations/inspect/waiting.ts";
export type { OutboxHealth, OutboxHealthOptions, ReceiverHealth } from "../operations/monitor/health.ts";
export type { QuietReceiver, QuietReceiversOptions } from "../operations/monitor/quiet.ts";
export type { SettledDelivery, SettledOptions } from "../operations/monitor/settled.ts";
export type { ListedWorker, ListWorkersOptions } from "../operations/monitor/workers.ts";
export type {
  ListPausesOptions,
  Pause,
  Paused,
  PauseOptions,
  PauseTarget,
  Resumed,
  ResumeOptions,
} from "../operations/pause.ts";
export type { Backfilled, BackfillOptions, BackfillProgress } from "../operations/replay/backfill.ts";
export type { CancelDeliveriesOptions, Cancelled } from "../operations/cancel/cancel.ts";
export type { DismissDeliveriesOptions, Dismissed } from "../operations/requeue/dismiss.ts";
export type { Replayed, ReplayEventsOptions, ReplayProgress } from "../operations/replay/replay.ts";
export type { ReplayDeliveriesOptions } from "../operations/replay/replay_deliveries.ts";
export type { Requeued, RequeueDeadOptions } from "../operations/requeue/requeue.ts";
export type { Retried, RetryNowOptions } from "../operations/requeue/retry.ts";
export type { Unblocked, UnblockKeyOptions } from "../operations/requeue/unblock.ts";
export type { Erased, EraseOptions } from "../operations/erase/erase.ts";
export type { Pruned, PruneEventsOptions, PruneProgress } from "../operations/prune/prune.ts";
export type { EventPeriod } from "../operations/shared/event_scan.ts";
export type { ErrorDetail, FailureRecord, MessageHistoryRecord, NewFailure } from "../storage/contract/failures.ts";
export type { ListedDelivery, TargetCounts } from "../operations/inspect/delivery_queries.ts";
export type { ListedStatus } from "../operations/inspect/delivery_search.ts";
export type { Progress } from "../util/progress.ts";
