import { type Mutant, mutantsOf } from "./mutant.ts";

const POSTGRES = "tests/postgres/outbox/pg.slow.test.ts";
const SQLITE = "tests/core/outbox/virtual_time.test.ts";
const POSTGRES_STORAGE = "tests/postgres/storage/conformance.test.ts";
const SQLITE_STORAGE = "tests/core/storage/libsql_conformance.test.ts";
const RACE = "loses the race for a limit";
const LAPSED = "keeps its global slot";
const VERSIONS = "writes limit records by their versions";
const LAPSED_HOLDER = "whose holder's lease has lapsed";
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
    [
      "Postgres: the write of a target's limit never waits",
      'where ${tryLockKey(limits, "proposed.key")}',
      "",
      "no worker waits for a target's limit",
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
  ...mutantsOf("src/storage/postgres/statements/limits.ts", POSTGRES_STORAGE, [
    [
      "Postgres: a target's limit checks the version",
      "where record.version = ((",
      "where true or record.version = ((",
      VERSIONS,
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/statements/limits.ts", SQLITE_STORAGE, [
    ["SQLite: a target's limit checks the version", "where record.version is null", "where true", VERSIONS],
  ]),
  ...mutantsOf("src/storage/postgres/statements/prune_targets.ts", POSTGRES_STORAGE, [
    [
      "Postgres: a prune of limits keeps lapsed holders",
      '${holdsSlot("delivery", "record")}',
      '${holdsSlot("delivery", "record")} and delivery.leased_until > ${now}',
      LAPSED_HOLDER,
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/statements/prune_targets.ts", SQLITE_STORAGE, [
    [
      "SQLite: a prune of limits keeps lapsed holders",
      '${holdersOf(tables, "record")}',
      '${holdersOf(tables, "record")} and delivery.leased_until > ${now}',
      LAPSED_HOLDER,
    ],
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
