import { type Mutant, mutantsOf } from "./mutant.ts";

const TEST = "tests/proof/progress.slow.test.ts";
const UNIT_TEST = "tests/core/delivery/admission/policy.test.ts";

/** The admission rules that keep due deliveries moving. */
export const progressMutants: readonly Mutant[] = [
  ...mutantsOf("src/delivery/admission/slot_pool.ts", TEST, [
    ["a hung receiver leaves a slot free", "Math.min(this.reserved, owners)", "0", "a receiver beside a hung one"],
    [
      "a target's reserve is kept once",
      "other.hasTargets && this.reserved > 0",
      "false",
      "only one slot free",
      UNIT_TEST,
    ],
  ]),
  ...mutantsOf("src/delivery/admission/admission.ts", TEST, [
    ["a backlogged receiver gets its share", "state.pool.backlogged.add(state);", "return;", "beside a slow backlog"],
  ]),
  ...mutantsOf("src/delivery/fetcher/fetcher.ts", TEST, [
    ["a released key keeps its turn", "this.#options.keyCursor.rewind(row);", "", "two ordering keys beside"],
    ["no busy loop for a global slot", "reason.waitMs : SLOT_POLL_MS", "reason.waitMs : 1", "wait for a receiver's"],
    ["no busy loop for a rate limit", "? reason.waitMs :", "? 1 :", "wait for a rate limit"],
  ]),
  ...mutantsOf("src/delivery/admission/policy.ts", TEST, [
    [
      "no global slot waits behind its own receiver",
      "Math.min(state.cap, state.pool.size)",
      "state.cap",
      "has one slot",
    ],
    ["a target that may start is claimed first", "!state.targets!.mayStart(target)", "false", "beside many new ones"],
  ]),
  ...mutantsOf("src/delivery/admission/target_shares.ts", TEST, [
    ["a hung target leaves a slot free", "if (pool.reserved === 0) return", "return", "a target beside a hung one"],
    ["many new targets leave a slot free", "return cohort !== undefined &&", "return false &&", "twenty hung ones"],
  ]),
  ...mutantsOf("src/delivery/admission/target_shares.ts", UNIT_TEST, [
    ["slow targets yield to a fast one", "Math.ceil(capacity / 2)", "capacity - reserve", "twenty slow targets"],
    ["a slow target is tried alone", "this.#trial = slot;", "void 0;", "finds the slow target"],
    ["a fast target leaves slow batches", "this.#leaveSharedSlots(target);", "void 0;", "finds the slow target"],
  ]),
  ...mutantsOf("src/delivery/admission/policy.ts", UNIT_TEST, [
    ["claims take turns", "byTurn(a.states.at(-1)!, b.states.at(-1)!)", "0", "each kind of claim its turn"],
    ["only a kept slot changes the turns", "isLastSlotKept && ", "", "keeps a new target's turn"],
    ["targets take turns", "lastStart: target.lastStart", "lastStart: 0", "keeps a target's turn"],
  ]),
  ...mutantsOf("src/delivery/limits/limiter.ts", TEST, [
    ["global slots keep a reserve", "targets && this.#options.reservesForTargets", "false", "under a global limit"],
    [
      "full targets are read together",
      "left.size === 0 ? [...quotas.keys()] : candidates",
      "[...quotas.keys()]",
      "full targets together",
    ],
    [
      "no busy loop for a target's slot",
      "reached.waitMs : pollMs",
      "reached.waitMs : 20",
      "wait for a target's global",
    ],
  ]),
  ...mutantsOf("src/relay/poll_backoff.ts", TEST, [
    ["no busy loop in an idle relay", "null) return this.#pollMs", "null) return 1", "idle between two events"],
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
  ...mutantsOf("src/delivery/breaker/suspensions.ts", TEST, [
    [
      "only the receiver that deferred is probed",
      "requestedBy.size === 0 ||",
      "true ||",
      "slow delivery after a deferral",
    ],
    [
      "nothing waits for an outdated probe",
      "    suspension.probe = undefined;\n    if (rec",
      "    if (rec",
      "slow probe runs",
    ],
  ]),
  ...mutantsOf("src/delivery/executor/open_batches.ts", TEST, [
    ["linger ends within the rate period", "periodMs / 2", "Infinity", "a linger longer than"],
  ]),
  ...mutantsOf("src/delivery/scheduler/crash_suspects.ts", TEST, [
    [
      "a crash suspect keeps its turn",
      "byClaimOrder(delivery, suspect.delivery) < 0",
      "true",
      "a crash suspect runs before",
      "tests/core/outbox/virtual_time.test.ts",
    ],
  ]),
  ...mutantsOf("src/delivery/scheduler/scheduler.ts", TEST, [
    ["a crash suspect keeps its place in a rate limit", "periodMs / 2", "Infinity", "a crash suspect"],
  ]),
  ...mutantsOf("src/delivery/attempt_runner.ts", TEST, [
    ["a lingering batch obeys a pause", 'hold === "paused" || ', "", "a pause while a batch lingers"],
    ["a lingering batch rereads the pauses", "members.size > 0", "false", "before the next poll"],
    [
      "a lingering batch obeys a deferral",
      'hold === "suspended"',
      "false",
      "a deferral while a batch lingers",
    ],
  ]),
];
