import { type Mutant, mutantsOf } from "./mutant.ts";

const CASES = "tests/core/outbox/virtual_time.test.ts";
const COMPARISON = "tests/core/delivery/breaker/comparison.test.ts";

/** The rules that keep `circuitBreaker` from making things worse. */
export const circuitBreakerMutants: readonly Mutant[] = [
  ...mutantsOf("src/delivery/breaker/outage_detector.ts", CASES, [
    ["a breaker weighs earlier failures", "EARLIER_FAILURE = 3", "EARLIER_FAILURE = 0", "with its uncommitted"],
    ["a breaker also probes the oldest", "PROBE_INTERVAL = 3", "PROBE_INTERVAL = Infinity", "in case the newest are"],
  ]),
  ...mutantsOf("src/delivery/breaker/breaker_claims.ts", CASES, [
    ["a breaker probes the newest", "forProbes.size === 0", "true", "newest due deliveries"],
    ["a new breaker reads stored failures", "await this.#loadStoredFailures(rows);", "", "spares last attempts"],
  ]),
  ...mutantsOf("src/delivery/executor/open_batches.ts", CASES, [
    ["a target's probe runs alone", "attempt.probesTarget || ", "", "in a batch of its own"],
    ["a target's probe shrinks no batch", "if (probesTarget) return;", "", "shrink other targets"],
  ]),
  ...mutantsOf("src/delivery/scheduler/scheduler.ts", CASES, [
    ["a target's probe needs a slot", " && !queue.probesTarget", "", "in a batch of its own"],
  ]),
  ...mutantsOf("src/storage/sql/destinations.ts", CASES, [
    ["a breaker probes only due rows", "and ${availableAt} <= ${db.clock(now)}", "", "newest due deliveries"],
    ["a breaker probes only heads of keys", "due.order_key is null or", "true or", "keeps the order of its key"],
  ]),
  ...mutantsOf("src/retry/decide_settlement.ts", COMPARISON, [
    ["a breaker spares last attempts", "(isLast && isDegraded)", "false", "the same traffic"],
  ]),
];
