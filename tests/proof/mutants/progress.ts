import { type Mutant, mutantsOf } from "./mutant.ts";

const TEST = "tests/proof/progress.test.ts";
const UNIT_TEST = "tests/delivery/admission/admission.test.ts";

/** The admission rules that keep due deliveries moving. */
export const progressMutants: readonly Mutant[] = [
  ...mutantsOf("src/delivery/admission/slot_pool.ts", TEST, [
    ["a hung receiver leaves a slot free", "Math.min(this.reserved, owners)", "0", "a receiver beside a hung one"],
    ["a target's reserve is kept once", "other.hasTargets && this.reserved > 0", "false", "a busy target with a limit"],
  ]),
  ...mutantsOf("src/delivery/admission/admission.ts", TEST, [
    ["a backlogged receiver gets its share", "state.pool.backlogged.add(state);", "", "beside a slow backlog"],
    ["nothing is claimed ahead of slow handlers", "if (!isSlow)", "if (true)", "with one slot"],
  ]),
  ...mutantsOf("src/delivery/admission/target_shares.ts", TEST, [
    ["a hung target leaves a slot free", "if (pool.reserved === 0) return", "return", "a target beside a hung one"],
    ["many new targets leave a slot free", "return crowd !== undefined &&", "return false &&", "twenty hung ones"],
  ]),
  ...mutantsOf("src/delivery/admission/target_shares.ts", UNIT_TEST, [
    ["slow targets yield to a fast one", "Math.ceil(part / 2)", "part - reserve", "twenty slow targets"],
    ["a slow target is tried alone", "this.#trial = slot;", "void 0;", "finds the slow target"],
    ["a fast target leaves slow batches", "this.#leaveSharedSlots(target);", "void 0;", "finds the slow target"],
  ]),
  ...mutantsOf("src/delivery/fetcher/target_claims.ts", TEST, [
    ["a target whose row is released keeps its turn", "hasLostTurn = true", "hasLostTurn = false", "race for a global"],
  ]),
  ...mutantsOf("src/delivery/eager.ts", TEST, [
    ["eager delivery releases waiting rows", "slotWaitTimeoutMs: SLOT_WAIT_TIMEOUT_MS,", "", "more eager deliveries"],
    [
      "eager delivery yields to a backlog",
      "await withoutBacklog(core, receiverKeys)",
      "receiverKeys",
      "constant eager",
    ],
  ]),
  ...mutantsOf("src/delivery/admission/circuit_breaker.ts", TEST, [
    ["only the receiver that deferred is probed", "causes.size === 0 ||", "true ||", "slow delivery after a deferral"],
  ]),
  ...mutantsOf("src/delivery/executor/open_batches.ts", TEST, [
    ["linger ends within the rate period", "periodMs / 2", "Infinity", "a linger longer than"],
  ]),
  ...mutantsOf("src/delivery/scheduler/scheduler.ts", TEST, [
    ["a crash suspect keeps its turn", "isOlder(delivery, suspect.delivery)", "true", "a crash suspect beside"],
  ]),
  ...mutantsOf("src/delivery/pipeline.ts", TEST, [
    ["a lingering batch obeys a pause", 'hold === "paused" || ', "", "a pause while a batch lingers"],
    [
      "a lingering batch obeys a deferral",
      'hold === "suspended" && !probes',
      "false",
      "a deferral while a batch lingers",
    ],
  ]),
];
