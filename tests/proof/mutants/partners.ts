import { type Mutant, mutantsOf } from "./mutant.ts";

const CASES = "tests/core/outbox/virtual_time.test.ts";
const SUSPENSIONS = "tests/core/delivery/breaker/suspensions.test.ts";
const POLICY = "tests/core/delivery/admission/policy.test.ts";

/** The rules that keep a throttled or hung partner from holding up healthy work. */
export const partnerMutants: readonly Mutant[] = [
  ...mutantsOf("src/brokers/webhook/protocol.ts", CASES, [
    ["a bare refusal suspends briefly", "return pauses && seconds === undefined", "return false", "a burst drains"],
    ["Retry-After is not shortened", "return pauses && seconds === undefined", "return pauses", "obeyed in full"],
  ]),
  ...mutantsOf("src/delivery/breaker/suspensions.ts", CASES, [
    ["refused probes back off", "suspension.doublings++", "", "probed twice a minute"],
    ["each refused probe doubles the wait", "doublings++", "doublings += 1 / 8", "counts refused requests"],
    ["a bad message does not double the wait", "if (!isDueToMessage) ", "", "do not lengthen the wait"],
    ["refusals in one wait count once", "suspension.until <= now", "true", "of one wait once", SUSPENSIONS],
  ]),
  ...mutantsOf("src/retry/decide_settlement.ts", CASES, [
    ["a refused key waits briefly", "!isOrdered ||", "true ||", "an ordered key follows a rate limit"],
    ["a refused message is not the probe", "!isOrdered ||", "", "always refused do not hold up"],
    ["a pass defers a refused retry in full", "!runsUntilStopped", "false", "does not suspend every pass"],
    [
      "late refused keys yield the probe",
      "LATE_RETRY_MS = 1_000",
      "LATE_RETRY_MS = Infinity",
      "do not take every probe",
    ],
    ["a refused key backs off", " && !isBareRefusal(outcome.error)", "", "always refused backs off"],
  ]),
  ...mutantsOf("src/delivery/breaker/circuit_breaker.ts", CASES, [
    ["refusals take slots", "? 1 : 0", "? 0 : 0", "a publisher sends fewer at once"],
    ["bare refusals take slots", "return 2;", "return 0;", "not flooded either"],
    ["a delivery takes one slot in all", "? 1 : 0", "? 1 : 1", "take no more slots"],
    ["a throttling broker gets fewer", '=== "throttled"', "=== null", "a broker that reports throttling"],
  ]),
  ...mutantsOf("src/delivery/admission/receiver_state.ts", CASES, [
    ["successes return slots", ".throttledCap++", "", "a publisher sends fewer at once"],
  ]),
  ...mutantsOf("src/delivery/admission/down_target_cap.ts", POLICY, [
    ["down targets are capped", "DOWN_SHARE = 0.3", "DOWN_SHARE = 1", "a slow endpoint keeps up", CASES],
    ["the cap on down targets ends", "this.#now() - this.#neededAt >= CAP_MS", "false", "caps each kind"],
    ["a down target returns its slot", "this.#held[kind]--;", "", "names the cap"],
  ]),
  ...mutantsOf("src/delivery/admission/target_shares.ts", CASES, [
    ["a target's refusals cap it", "Math.min(this.#cap, throttledCap)", "this.#cap", "a target is sent fewer"],
    ["a slow target keeps the cap on", "isSlow && !down", "false", "an ordered key keeps up"],
    ["slow errors make a target down", '"failed" ? isSlow', '"failed" ? false', "answer slowly with errors"],
    ["overlapping calls make no target down", "since >= target.failingSince", "true", "failed for ten seconds", POLICY],
    ["a brief outage makes no target down", "AFTER_MS = 10_000", "AFTER_MS = 0", "failed for ten seconds", POLICY],
    [
      "the cap on down targets is named",
      "target.down && this.#roomForDown",
      "false && this.#roomForDown",
      "names the cap",
      POLICY,
    ],
  ]),
  ...mutantsOf("src/delivery/scheduler/scheduler.ts", CASES, [
    ["failing targets share batches", "batch && !attempt.probesTarget", "false", "still share batches"],
    ["its own batches make a target down", " && !hasBatchPerTarget", "", "have their own batch"],
    ["failed probes make a target down", 'return "unavailable"', 'return "failed"', "beside open circuits"],
  ]),
  ...mutantsOf("src/delivery/admission/policy.ts", CASES, [
    ["one slot skips a throttled target", " || state.targets!.hasTargetAtThrottledCap", "", "does not hide others"],
    ["one slot claims whole batches", "runsUntilStopped && state.hasBatchPerTarget", "false", "claim whole batches"],
    ["a single pass claims every target", "runsUntilStopped && ", "", "more targets than it has slots"],
    ["batches queue for the only slot", "!isFair || mayQueue", "mayQueue", "a turn at the only slot"],
  ]),
];
