/**
 * Configure receivers, and deliver by other means than a relay.
 *
 * @category Delivery
 * @module
 */
export { composeAround } from "../delivery/executor/compose_around.ts";
export { lazy } from "../declaration/lazy.ts";
export { deliverOne } from "../passes/deliver_one.ts";
export { deliverTask } from "../passes/deliver_task.ts";
export { isPayloadOf } from "../delivery/is_payload_of.ts";
export { withTransactionType } from "../typed.ts";

export type { AroundDelivery } from "../declaration/around.ts";
export type { BatchContext, BatchDelivery, Batching, BatchPolicy } from "../declaration/batch.ts";
export type { DeliveryLog } from "../declaration/context.ts";
export type { Lanes, LaneSettings } from "../declaration/lanes.ts";
export type { Handler } from "../declaration/lazy.ts";
export type { PayloadOf } from "../declaration/receiver.ts";
export type { ReceiverLimits } from "../declaration/receiver_limits.ts";
export type {
  Backoff,
  DeliveryFailure,
  DueFunction,
  Mode,
  OnDead,
  RateLimit,
  TargetLimits,
  TargetsFunction,
} from "../declaration/receiver_options.ts";
export type { Publishing, ReceiverPolicy } from "../declaration/receiver_policy.ts";
export type { TaskBackend, TaskMessage } from "../declaration/task.ts";
export type { DeliveryCounts } from "../delivery/completer/completer.ts";
export type { DeliverOneOptions } from "../passes/deliver_one.ts";
export type { DeliverPendingOptions } from "../passes/deliver_pending.ts";
export type { DeliverTaskOptions } from "../passes/deliver_task.ts";
export type { RunRelayOptions } from "../relay/options.ts";
export type { Migration, Storage } from "../storage/contract/storage.ts";
export type { Status } from "../storage/contract/states.ts";
export type { TransactionOf, TypedDeclarations } from "../typed.ts";
