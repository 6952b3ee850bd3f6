import { abortedCases, abortedReadCases } from "./operations/aborted_operations.ts";
import { acknowledgeCases } from "./delivery/acknowledge.ts";
import { afterCommitCases } from "./firing/after_commit.ts";
import { asyncContextCases } from "./delivery/async_context.ts";
import { batchCases } from "./delivery/batches.ts";
import { cancelCases } from "./operations/cancel.ts";
import { cancelClaimedCases } from "./operations/cancel_claimed.ts";
import { cancelByKeyCases } from "./operations/cancel_by_key.ts";
import { dismissCases } from "./operations/dismiss.ts";
import { stallCases } from "./relay/stalls.ts";
import { checkCases } from "./operations/check.ts";
import { deferredBacklogCases } from "./operations/deferred_backlogs.ts";
import { consumersSeenCases } from "./operations/consumers_seen.ts";
import { contextCases } from "./delivery/context.ts";
import { crashSuspectCases } from "./delivery/crash_suspects.ts";
import { cycleCases } from "./delivery/cycles.ts";
import { deadCases, failedCases, notifyRelayCases } from "./operations/dead.ts";
import { decodingCases } from "./delivery/decoding.ts";
import { dedupeCases } from "./firing/dedupe.ts";
import { deferralCases } from "./retry/deferrals.ts";
import { deliverOneCases } from "./delivery/deliver_one.ts";
import { deliverPendingCases, withinCases } from "./delivery/deliver_pending.ts";
import { deliverRequestCases } from "./http/deliver_request.ts";
import { dueCases } from "./delivery/due.ts";
import { eagerCases } from "./delivery/eager.ts";
import { errorCases } from "./retry/errors.ts";
import { exactlyOnceCases } from "./delivery/exactly_once.ts";
import { failureLogCases } from "./delivery/failure_log.ts";
import { firingCases } from "./firing/firing.ts";
import type { Cases } from "./given.ts";
import { inlineCases } from "./firing/inline.ts";
import { joiningCases } from "./firing/joining.ts";
import { fairLaneCases } from "./delivery/fair_lanes.ts";
import { laneCases } from "./delivery/lanes.ts";
import { lazyCases } from "./declaration/lazy.ts";
import { takeoverCases } from "./delivery/takeovers.ts";
import { leaseCases } from "./delivery/leases.ts";
import { metricsCases } from "./http/metrics.ts";
import { noLongerNeededCases } from "./retry/no_longer_needed.ts";
import { notYetCases } from "./retry/not_yet.ts";
import { lifecycleCases } from "./relay/lifecycle.ts";
import { lingeringCases } from "./delivery/lingering.ts";
import { onCommitCases } from "./firing/on_commit.ts";
import { orderCases } from "./delivery/order.ts";
import { handOverCases } from "./delivery/hand_over.ts";
import { orderedCases } from "./delivery/ordered.ts";
import { handlerMistakeCases } from "./retry/handler_mistakes.ts";
import { undefinedFilterCases } from "./operations/undefined_filters.ts";
import { unknownNameCases } from "./operations/unknown_names.ts";
import { lateFailureCases } from "./maintenance/late_failures.ts";
import { missedAdviceCases } from "./maintenance/missed_advice.ts";
import { missedEventCases } from "./maintenance/missed_events.ts";
import { sharedTableCases } from "./maintenance/shared_tables.ts";
import { undeliveredCases } from "./maintenance/undelivered.ts";
import { orphanCases } from "./maintenance/orphans.ts";
import { outcomeCases } from "./delivery/outcomes.ts";
import { rerunCases } from "./retry/reruns.ts";
import { rejectedOutcomeCases } from "./delivery/rejected_outcomes.ts";
import { outsideCases } from "./firing/outside.ts";
import { ownTransactionCases } from "./firing/own_transaction.ts";
import { breakerProbeCases } from "./retry/breaker_probes.ts";
import { throttlingCases } from "./publishing/throttling.ts";
import { downTargetCases } from "./delivery/down_targets.ts";
import { sharedErrorCases } from "./delivery/shared_errors.ts";
import { batchPerTargetCases } from "./delivery/batch_per_target.ts";
import { pauseCases } from "./delivery/circuit_breaker.ts";
import { payloadCases } from "./firing/payloads.ts";
import { pruneCases, sweepCases } from "./operations/prune.ts";
import { pruneStepCases } from "./operations/prune_steps.ts";
import { alsoAsCases } from "./publishing/also_as.ts";
import { publishingCases } from "./publishing/publishing.ts";
import { customerWebhookCases } from "./publishing/customer_webhooks.ts";
import { webhookCases } from "./publishing/webhooks.ts";
import { quietCases } from "./operations/quiet.ts";
import { probeCases } from "./http/probes.ts";
import { defaultRetryCases } from "./retry/defaults.ts";
import { partnerOutageCases } from "./retry/partner_outages.ts";
import { relayCases } from "./relay/relay.ts";
import { listEventsCases } from "./operations/list_events.ts";
import { listDeliveriesCases } from "./operations/list_deliveries.ts";
import { listTargetsCases } from "./operations/list_targets.ts";
import { retryNowCases } from "./operations/retry.ts";
import { eraseCases } from "./operations/erase.ts";
import { eraseCausedCases } from "./operations/erase_caused.ts";
import { deletedEventCases } from "./operations/deleted_events.ts";
import { privateErrorCases } from "./operations/private_errors.ts";
import { privateKeyCases } from "./operations/private_keys.ts";
import { storedSecretCases } from "./operations/stored_secrets.ts";
import { workerCases } from "./operations/workers.ts";
import { backfillCases } from "./operations/backfill.ts";
import { replayCases } from "./operations/replay.ts";
import { storedAdviceCases } from "./operations/stored_advice.ts";
import { requeueCases } from "./operations/requeue.ts";
import { retentionCases } from "./maintenance/retention.ts";
import { roundTripCases } from "./firing/round_trips.ts";
import { nestingCases } from "./firing/nesting.ts";
import { savepointCases } from "./firing/savepoints.ts";
import { schemaCases } from "./declaration/schemas.ts";
import { causationCases, scopeCases } from "./firing/scope.ts";
import { keepSettledCases } from "./delivery/keep_settled.ts";
import { settledCases } from "./operations/settled.ts";
import { attemptHistoryCases } from "./operations/attempt_history.ts";
import { showCases } from "./operations/show.ts";
import { signalCases } from "./relay/signals.ts";
import { stragglerCases } from "./delivery/missed_rows.ts";
import { plainProducerCases } from "./firing/plain_producer.ts";
import { suppressionCases } from "./firing/suppression.ts";
import { anyEventCases, targetCases } from "./firing/targets.ts";
import { anyInputCases } from "./firing/any_input.ts";
import { aroundCases } from "./delivery/around.ts";
import { onFailureCases } from "./delivery/on_failure.ts";
import { taskSiteCases } from "./delivery/task_site.ts";
import { resetCases } from "./reset.ts";
import { assertFiredCases, drainCases, rolledBackTestCases } from "./testing.ts";
import { thrownCases } from "./retry/control_errors.ts";
import { processCases } from "./relay/processes.ts";
import { timeoutCases } from "./delivery/timeouts.ts";
import { twoDatabaseCases } from "./firing/two_databases.ts";
import { unawaitedCases } from "./firing/unawaited.ts";
import { targetClaimCases } from "./delivery/target_claims.ts";
import { admissionCases } from "./delivery/admission.ts";
import { isolationCases } from "./delivery/isolation.ts";
import { starvationCases } from "./delivery/starvation.ts";
import { pausingCases } from "./operations/pause.ts";
import { waitingCases } from "./operations/waiting.ts";
import { limitCases } from "./delivery/limits.ts";
import { each, inRealTime } from "./timing.ts";

/**
 * The cases of some topics.
 *
 * @throws {Error} if a topic does not exist
 */
export function topicsOf(chosen: readonly string[]): Readonly<Record<string, Cases>> {
  return Object.fromEntries(chosen.map((topic) => {
    const cases = topics[topic];
    if (cases === undefined) throw new Error(`No topic is called "${topic}"`);
    return [topic, cases];
  }));
}

/** Every case, by topic. */
export const topics: Readonly<Record<string, Cases>> = {
  firing: firingCases,
  savepoints: savepointCases,
  nesting: nestingCases,
  payloads: payloadCases,
  schemas: schemaCases,
  "any input": anyInputCases,
  dedupe: dedupeCases,
  "unawaited fires": unawaitedCases,
  "firing outside a transaction": outsideCases,
  joining: joiningCases,
  signals: signalCases,
  publishing: publishingCases,
  "also as": alsoAsCases,
  "consumers seen": consumersSeenCases,
  webhooks: each(inRealTime, webhookCases),
  "customer webhooks": each(inRealTime, customerWebhookCases),
  targets: targetCases,
  anyEvent: anyEventCases,
  "the scope": scopeCases,
  causation: causationCases,
  suppression: suppressionCases,
  "plain producers": plainProducerCases,
  retention: retentionCases,
  listEvents: listEventsCases,
  listDeliveries: listDeliveriesCases,
  listTargets: listTargetsCases,
  retryNow: retryNowCases,
  erase: { ...eraseCases, ...eraseCausedCases },
  "deleted events": deletedEventCases,
  "private values in errors": privateErrorCases,
  "private values in keys": privateKeyCases,
  "secrets in errors": storedSecretCases,
  listWorkers: workerCases,
  backfill: backfillCases,
  replay: replayCases,
  requeue: requeueCases,
  cancel: cancelCases,
  "cancel by key": cancelByKeyCases,
  "cancel claimed": cancelClaimedCases,
  dismiss: dismissCases,
  "aborted operations": abortedCases,
  "aborted queries": abortedReadCases,
  "dead deliveries": deadCases,
  "failed deliveries": failedCases,
  notifyRelay: notifyRelayCases,
  settled: settledCases,
  "the setting keepSettled": keepSettledCases,
  "attempt history": attemptHistoryCases,
  "showing an event": showCases,
  stalls: stallCases,
  "checking the outbox": checkCases,
  "deferred backlogs": deferredBacklogCases,
  "advice in stored errors": storedAdviceCases,
  "two databases": twoDatabaseCases,
  "round trips": roundTripCases,
  "several processes": processCases,
  "lazy receivers": lazyCases,
  "inline receivers": inlineCases,
  "on-commit receivers": onCommitCases,
  "eager receivers": eagerCases,
  "after the commit": afterCommitCases,
  outcomes: outcomeCases,
  "reruns without an attempt": rerunCases,
  "rejected outcomes": rejectedOutcomeCases,
  "control errors": thrownCases,
  deferrals: deferralCases,
  pauses: pauseCases,
  "throttled endpoints": throttlingCases,
  "down targets": downTargetCases,
  "a batch for each target": batchPerTargetCases,
  "default retries": defaultRetryCases,
  circuitBreaker: partnerOutageCases,
  "circuitBreaker's probes": breakerProbeCases,
  lanes: laneCases,
  "claims by target": targetClaimCases,
  admission: admissionCases,
  isolation: isolationCases,
  "crash suspects": crashSuspectCases,
  starvation: starvationCases,
  "receiver limits": limitCases,
  pausing: pausingCases,
  "why a delivery waits": waitingCases,
  "fair lanes": fairLaneCases,
  due: dueCases,
  "not yet": notYetCases,
  "no longer needed": noLongerNeededCases,
  order: orderCases,
  "the last error": errorCases,
  decoding: decodingCases,
  orphans: orphanCases,
  "the context": contextCases,
  "ctx.transaction": ownTransactionCases,
  "exactly-once writes": exactlyOnceCases,
  "ctx.acknowledge": acknowledgeCases,
  batches: { ...batchCases, ...sharedErrorCases },
  "batches that linger": lingeringCases,
  leases: leaseCases,
  "failures after the lease": takeoverCases,
  timeouts: timeoutCases,
  deliverPending: deliverPendingCases,
  "deliverPending in a transaction": withinCases,
  deliverOne: deliverOneCases,
  drainOutbox: drainCases,
  assertFired: assertFiredCases,
  "tests that roll back": rolledBackTestCases,
  resetOutbox: resetCases,
  "the relay": relayCases,
  "mistakes in handlers": handlerMistakeCases,
  "undefined filters": undefinedFilterCases,
  "unknown names": unknownNameCases,
  pruneEvents: pruneCases,
  "the steps of a prune": pruneStepCases,
  "pruning after a late failure": lateFailureCases,
  "pruning undelivered work": undeliveredCases,
  "missed events": missedEventCases,
  "advice on missed events": missedAdviceCases,
  "applications that share tables": sharedTableCases,
  "the relay's prune": sweepCases,
  quietReceivers: quietCases,
  probes: probeCases,
  stragglers: stragglerCases,
  metrics: metricsCases,
  "POST /deliver": deliverRequestCases,
  "relay lifecycle": lifecycleCases,
  "the failure log": failureLogCases,
  onFailure: onFailureCases,
  "async context": asyncContextCases,
  aroundDelivery: aroundCases,
  "ordered receivers": orderedCases,
  "handing keys over": handOverCases,
  "site task": taskSiteCases,
  "cycles of receivers": cycleCases,
};
