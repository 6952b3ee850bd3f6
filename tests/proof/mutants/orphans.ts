import { type Mutant, mutantsOf } from "./mutant.ts";

const OUTBOX = "tests/core/outbox/virtual_time.test.ts";

/** The guards of reopening orphans. */
export const orphanMutants: readonly Mutant[] = [
  ...mutantsOf("src/delivery/orphan_reopener.ts", OUTBOX, [
    [
      "a claim waits for its key's orphans",
      "orderedKeys.length === 0",
      "orderedKeys.length >= 0",
      "orphans",
    ],
  ]),
];
