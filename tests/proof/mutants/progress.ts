import { type Mutant, mutantsOf } from "./mutant.ts";

const TEST = "tests/proof/progress.test.ts";

/** The admission rules that keep due deliveries moving. */
export const progressMutants: readonly Mutant[] = [
  ...mutantsOf("src/delivery/admission/slot_pool.ts", TEST, [
    ["slots are reserved for idle receivers", "Math.min(this.reserved, owners)", "0", "a receiver beside a hung one"],
  ]),
  ...mutantsOf("src/delivery/admission/admission.ts", TEST, [
    ["a backlogged receiver gets its share", "state.pool.backlogged.add(state);", "", "beside a slow backlog"],
  ]),
  ...mutantsOf("src/delivery/admission/target_shares.ts", TEST, [
    ["slots are reserved for idle targets", "if (pool.reserved === 0) return", "return", "a target beside a hung one"],
  ]),
  ...mutantsOf("src/delivery/eager.ts", TEST, [
    ["eager delivery releases waiting rows", "slotWaitTimeoutMs: SLOT_WAIT_TIMEOUT_MS,", "", "more eager deliveries"],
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
