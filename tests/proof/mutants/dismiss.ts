import { type Mutant, mutantsOf } from "./mutant.ts";

const RECHECK = "delivery.status in ('dead', 'orphaned')";
const STATES = "states";

/** The guards of `dismissDeliveries`. */
export const dismissMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/postgres/statements/operations.ts", "tests/postgres/storage/pg_conformance.test.ts", [
    ["a Postgres dismissal skips reopened rows", RECHECK, "true", STATES],
  ]),
  ...mutantsOf("src/storage/sqlite/statements/operations.ts", "tests/core/storage/libsql_conformance.test.ts", [
    ["a SQLite dismissal skips reopened rows", RECHECK, "true", STATES],
  ]),
  ...mutantsOf("src/storage/mysql/statements/operations.ts", "tests/mysql/storage/conformance.test.ts", [
    ["MySQL: a dismissal skips reopened rows", RECHECK, "true", STATES],
  ]),
  ...mutantsOf("src/operations/requeue/dismiss.ts", "tests/core/dashboard/libsql.test.ts", [
    [
      "a dismissal keeps to its preview",
      "confirmed?.includes(row.id, row.completedAt) ?? true",
      "true",
      "dismisses no delivery",
    ],
  ]),
];
