import { type Mutant, mutantsOf } from "./mutant.ts";

/** The guards of `dismissDeliveries`. */
export const dismissMutants: readonly Mutant[] = [
  ...mutantsOf("src/operations/requeue/dismiss.ts", "tests/core/dashboard/libsql.test.ts", [
    [
      "a dismissal keeps to its preview",
      "confirmed?.includes(row.id, row.completedAt) ?? true",
      "true",
      "dismisses no delivery",
    ],
  ]),
];
