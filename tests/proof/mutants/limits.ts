import { type Mutant, mutantsOf } from "./mutant.ts";

const POSTGRES = "tests/postgres/outbox/pg.slow.test.ts";
const SQLITE = "tests/core/outbox/virtual_time.test.ts";
const RACE = "loses the race for a limit";
const LAPSED = "keeps its global slot";
const VERSIONS = "writes limit records by their versions";
const SHARED = "share the caps";

/** The checks that enforce receivers' limits. */
export const limitMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/postgres/statements/limits.ts", POSTGRES, [
    ["Postgres: a limit's write checks the version", "where record.version = ${expectedVersion}", "", RACE],
    [
      "Postgres: a lapsed delivery keeps its slot",
      'where ${holdsSlot("delivery", "record")}',
      'where ${holdsSlot("delivery", "record")} and delivery.leased_until > ${now}',
      LAPSED,
    ],
    [
      "Postgres: a limit's write never waits",
      "where ${tryLockKey(limits, receiverKey)}",
      "",
      "transaction obeys limits",
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/statements/limits.ts", SQLITE, [
    ["SQLite: a limit's write checks the version", "where version = ${expectedVersion}", "", RACE],
    [
      "SQLite: a lapsed delivery keeps its slot",
      '"record")}) holder',
      '"record")}) holder where holder.leased_until > ${now}',
      LAPSED,
    ],
  ]),
  ...mutantsOf("src/storage/postgres/statements/limits.ts", "tests/postgres/storage/conformance.test.ts", [
    [
      "Postgres: a target's limit checks the version",
      "where record.version = ((",
      "where true or record.version = ((",
      VERSIONS,
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/statements/limits.ts", "tests/core/storage/libsql_conformance.test.ts", [
    ["SQLite: a target's limit checks the version", "where record.version is null", "where true", VERSIONS],
  ]),
  ...mutantsOf("src/delivery/limits/allowance.ts", SQLITE, [
    ["admission checks the global slots", "freeSlots(limits, others), ", "", SHARED],
    ["admission checks the rate", ", freeStarts(limits, usage));", ");", RACE],
  ]),
  ...mutantsOf("src/delivery/limits/local_slots.ts", SQLITE, [
    ["a local slot must be free", "if (this.free(receiver) <= 0) return false;", "", "wait for a local one"],
  ]),
  ...mutantsOf("src/delivery/limits/limiter.ts", SQLITE, [
    [
      "targets' global limits are charged",
      "this.#targetLimitsOf(receiver), local",
      "undefined, local",
      "obeys a target's limits",
    ],
    ["a late start is recorded again", "this.#receiverLedger.correct(row, true);", "", "lingering batch from its call"],
  ]),
  ...mutantsOf("src/delivery/fetcher/target_claims.ts", SQLITE, [
    ["a target's lapsed slot is taken over", "lapsed.slice(0, left.limit)", "[]", "fill every claim"],
  ]),
];
