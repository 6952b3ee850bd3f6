import { type Mutant, mutantsOf } from "./mutant.ts";

const STATES = "states";
const OUTBOX = "tests/core/outbox/virtual_time.test.ts";

/** The guards of reopening orphans. */
export const orphanMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/postgres/statements/orphans.ts", "tests/postgres/storage/pg_conformance.test.ts", [
    ["Postgres: only orphans are reopened", "and orphan.status = 'orphaned'", "", STATES],
    [
      "Postgres: reopening orphans locks their events",
      "order by event.id\n          for no key update",
      "",
      "orphan is being reopened",
      "tests/postgres/storage/event_locks.test.ts",
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/statements/orphans.ts", "tests/core/storage/libsql_conformance.test.ts", [
    ["SQLite: only orphans are reopened", "and orphan.status = 'orphaned'", "", STATES],
  ]),
  ...mutantsOf("src/storage/mysql/statements/orphans.ts", "tests/mysql/proof/races.slow.test.ts", [
    [
      "MySQL: orphans are locked before they are reopened",
      "selectOrphans(true)",
      "selectOrphans(false)",
      "a dismissal and the reopening",
    ],
  ]),
  ...mutantsOf("src/delivery/orphan_reopener.ts", OUTBOX, [
    [
      "a claim waits for its key's orphans",
      "orderedKeys.length === 0",
      "orderedKeys.length >= 0",
      "orphans",
    ],
  ]),
];
