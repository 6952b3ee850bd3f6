/**
 * What the library throws, and what a receiver throws to steer its delivery.
 *
 * @category Errors
 * @module
 */
export {
  BrokerUnavailable,
  DatabaseUnreachable,
  DuplicateEvent,
  LeaseLost,
  MigrationsDiffer,
  MigrationsMissing,
  NoLongerNeeded,
  OutcomeUnknown,
  PayloadRefused,
  ReceiverTimeout,
  TaskRefused,
  TopicUnavailable,
  TransactionEndedEarly,
} from "../errors.ts";
export { RelayStopped } from "../relay/shutdown.ts";
export { NotYet, PermanentFailure, RetryAfter } from "../retry/control_errors.ts";

export type { NotYetOptions, RetryAfterOptions } from "../retry/control_errors.ts";
