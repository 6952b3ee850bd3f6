import { type Mutant, mutantsOf } from "./mutant.ts";

const POSTGRES = "tests/postgres/outbox/postgresjs.test.ts";
const SQLITE = "tests/core/outbox/virtual_time.test.ts";
const CHANGED = "rescheduled after it was read";
const SCHEDULED = "scheduled deliveries early only";

/** The guards of `retryNow` and `replayDeliveries`. */
export const retryMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/postgres/statements/operations.ts", POSTGRES, [
    ["a Postgres retry skips leased rows", "coalesce(delivery.leased_until <= ${now}, true)", "true", CHANGED],
    ["a Postgres retry skips due rows", "delivery.available_at > ${now}", "true", CHANGED],
    ["a Postgres retry skips rescheduled rows", "delivery.available_at = seen.available_at", "true", CHANGED],
    ["a Postgres retry skips settled rows", '${isNullWithoutIndex("delivery.completed_at")}', "true", CHANGED],
    [
      "a Postgres retry skips locked rows",
      " skip locked\n          ) waiting",
      ") waiting",
      "does not wait for a locked row",
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/statements/operations.ts", SQLITE, [
    ["a SQLite retry skips leased rows", "coalesce(leased_until <= ${now}, true)", "true", CHANGED],
    ["a SQLite retry skips due rows", "available_at > ${now}", "true", CHANGED],
    [
      "a SQLite retry skips rescheduled rows",
      "(id, available_at) in (select ${seen.id}, ${seen.availableAt}",
      "id in (select ${seen.id}",
      CHANGED,
    ],
    ["a SQLite retry skips settled rows", "and completed_at is null", "", CHANGED],
  ]),
  ...mutantsOf("src/storage/sql/operations.ts", SQLITE, [
    [
      "a retry skips scheduled rows",
      'includeScheduled ? raw("false") : isScheduled(db, "delivery", now)',
      'raw("false")',
      SCHEDULED,
    ],
  ]),
  ...mutantsOf("src/operations/requeue/retry.ts", SQLITE, [
    ["a confirmed retry skips a second failure", "row.id, row.changedAt", "row.id", "failed after the preview"],
  ]),
  ...mutantsOf("src/operations/replay/reopen_preview.ts", SQLITE, [
    [
      "a confirmed replay skips a second settlement",
      "(delivery), settledAt)",
      "(delivery))",
      "settled after the preview",
    ],
  ]),
];
