import { type Mutant, mutantsOf } from "./mutant.ts";

const CASES = "tests/core/outbox/virtual_time.test.ts";
const COMPARISON = "tests/core/delivery/breaker/comparison.test.ts";

/** The rules that keep `circuitBreaker` from making things worse. */
export const circuitBreakerMutants: readonly Mutant[] = [
  ...mutantsOf("src/delivery/breaker/outage_detector.ts", CASES, [
    ["a breaker weighs earlier failures", "EARLIER_FAILURE = 3", "EARLIER_FAILURE = 0", "with its uncommitted"],
    ["a breaker also probes the oldest", "PROBE_INTERVAL = 3", "PROBE_INTERVAL = Infinity", "in case the newest are"],
    ["a breaker forgets an ended outage", "window.failedProbes > 0", "false", "each of several outages"],
  ]),
  ...mutantsOf("src/delivery/breaker/recent_deliveries.ts", CASES, [
    ["a breaker spares only over a third", "> MIN_FAILING_SHARE", ">= MIN_FAILING_SHARE", "only a third of the newest"],
    ["a breaker spares under a half", "SHARE = 1 / 3", "SHARE = 1 / 2", "among the newest 14"],
    ["a breaker sees a recovery", "successesInARow >=", "successesInARow >", "after 20 successes"],
  ]),
  ...mutantsOf("src/delivery/breaker/circuit_breaker.ts", COMPARISON, [
    [
      "a breaker suspends no healthy target",
      "(circuitBreaker && isUnavailable)",
      "(circuitBreaker && isUnavailable && !state.hasTargets)",
      "a clean outage",
    ],
  ]),
  ...mutantsOf("src/delivery/breaker/breaker_claims.ts", CASES, [
    ["a breaker probes the newest", "forProbes.size === 0", "true", "newest due deliveries"],
    ["a new breaker reads stored failures", "await this.#loadStoredFailures(rows);", "", "spares last attempts"],
    ["an open breaker reads once", "admission.outageDetector.isOpen(row!)", "false", "do not repeat the search"],
    ["a breaker counts failures first", "< MIN_FAILING", "< 0", "start no search"],
  ]),
  ...mutantsOf("src/delivery/executor/open_batches.ts", CASES, [
    ["a target's probe runs alone", "attempt.probesTarget || ", "", "in a batch of its own"],
    ["a target's probe shrinks no batch", "if (probesTarget) return;", "", "shrink other targets"],
  ]),
  ...mutantsOf("src/delivery/scheduler/scheduler.ts", CASES, [
    ["a target's probe needs a slot", " && !queue.probesTarget", "", "in a batch of its own"],
  ]),
  ...mutantsOf("src/delivery/breaker/queries.ts", CASES, [
    ["a breaker probes only due rows", "and ${availableAt} <= ${db.clock(now)}", "", "newest due deliveries"],
    ["a breaker probes only heads of keys", "due.order_key is null or", "true or", "keeps the order of its key"],
    ["a breaker reads one target's successes", "and target = ${destination.target}", "", "another target's successes"],
  ]),
  ...mutantsOf("src/retry/decide_settlement.ts", COMPARISON, [
    ["a breaker spares last attempts", "(isLast && isDegraded)", "false", "the same traffic"],
  ]),
];
