import { type Mutant, mutantsOf } from "./mutant.ts";

const SQLITE_SUITE = "tests/core/storage/libsql_conformance.test.ts";
const SQLITE_OUTBOX = "tests/core/outbox/virtual_time.test.ts";
const POSTGRES_SUITE = "tests/postgres/storage/pg_conformance.test.ts";
const POSTGRES_OUTBOX = "tests/postgres/outbox/postgresjs.test.ts";
const EVENT_LOCKS = "tests/postgres/storage/event_locks.test.ts";
const MYSQL_RACES = "tests/mysql/proof/races.slow.test.ts";
const PARTLY_PRUNED = "a partly deleted event cannot be replayed";
const RESCHEDULED = "rescheduled after it was read";

/** The conditions of operator writes, which all databases share, and the locks and rechecks that each one adds. */
export const operatorWriteMutants: readonly Mutant[] = [
  ...mutantsOf("src/operations/prune/retention.ts", SQLITE_OUTBOX, [
    ["a prune keeps owed deliveries", "delivery.completed_at is null", "false", "in a file prune ", SQLITE_SUITE],
    [
      "a prune keeps unsuccessful deliveries",
      "delivery.status <> 'succeeded'",
      "false",
      "in a file prune ",
      SQLITE_SUITE,
    ],
    ["the default retention keeps dead deliveries", "and not ${expires}", "and false", "pruning undelivered work"],
    ["a prune keeps a dead row that blocks its key", "or ${blocksKey} or", "or", "dead delivery that blocks its key"],
    [
      "a prune keeps a delivery that has just died",
      " or ${awaitsRepair(db, settings)}",
      "",
      "pruning after a late failure",
    ],
  ]),
  ...mutantsOf("src/operations/prune/queries.ts", POSTGRES_SUITE, [
    [
      "a dry run counts only prunable events",
      "and ${isPrunable(db, rule, sql`event.id`, settings)}",
      "",
      "with pg prune ",
    ],
    [
      "a prune rechecks for blocked keys before deleting",
      "eventId, { ...request, now })",
      "eventId, { ...request, now, blockingReceivers: [] })",
      "rechecks for a blocked key",
      "tests/postgres/storage/pruning.slow.test.ts",
    ],
  ]),
  ...mutantsOf("src/storage/postgres/statements/prune.ts", POSTGRES_SUITE, [
    [
      "Postgres: a prune rechecks its events under the lock",
      'from locked_events locked\n          where ${isDeletable(raw("locked.id"))}',
      "from locked_events locked",
      "with pg prune races ",
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/statements/prune.ts", SQLITE_SUITE, [
    [
      "SQLite: a prune rechecks its events",
      'isDeletable(raw("chosen.value"))',
      'raw("true")',
      "in a file prune races ",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/prune.ts", MYSQL_RACES, [
    [
      "MySQL: a prune rechecks its events under the lock",
      'where ${isDeletable(raw("event.id"))}',
      "",
      "a prune and a requeue",
    ],
  ]),
  ...mutantsOf("src/operations/prune/stranded_queries.ts", SQLITE_OUTBOX, [
    [
      "a leased row without an event is kept",
      ' and ${hasNoLiveLease(db, "delivery", now)}',
      "",
      "a running delivery keeps its claim",
    ],
  ]),
  ...mutantsOf("src/operations/requeue/queries.ts", SQLITE_OUTBOX, [
    ["a requeue changes only dead rows", "delivery.status = 'dead'", "true", "in a file requeue ", SQLITE_SUITE],
    ["a requeue locks its events", "locksEvents: true,", "", "is being requeued", EVENT_LOCKS],
    ["a retry skips leased rows", 'and ${hasNoLiveLease(db, "delivery", now)}', "", RESCHEDULED],
    ["a retry skips due rows", "and delivery.available_at > ${currentTime}", "", RESCHEDULED],
    ["a retry skips rescheduled rows", "and ${db.isOneOf(idAndTime, seen)}", "", RESCHEDULED],
    ["a retry skips settled rows", "delivery.completed_at is null", "true", RESCHEDULED],
    ["a dismissal skips reopened rows", "delivery.status in ('dead', 'orphaned')", "true", "states", SQLITE_SUITE],
  ]),
  ...mutantsOf("src/operations/requeue/blocked_key_queries.ts", MYSQL_RACES, [
    ["an unblocking rechecks its rows", " and delivery.passed_at is null", "", "two unblockings"],
  ]),
  ...mutantsOf("src/operations/messages/queries.ts", "tests/core/consuming/virtual_time.test.ts", [
    ["a waiting message is not unblocked", "          and not (${isWaiting})\n", "", "is not unblocked"],
    [
      "a reconciliation rechecks its rows",
      'where: sql`message.completed_at is null and ${isGap(db, "message", now)}`',
      "where: sql`true`",
      "a reconciliation and",
      MYSQL_RACES,
    ],
  ]),
  ...mutantsOf("src/delivery/orphan_queries.ts", SQLITE_SUITE, [
    ["only orphans are reopened", "delivery.status = 'orphaned'", "true", "states"],
    ["reopening orphans locks their events", "locksEvents: true,", "", "orphan is being reopened", EVENT_LOCKS],
  ]),
  ...mutantsOf("src/storage/sqlite/statements/update.ts", SQLITE_SUITE, [
    ["SQLite: a requeue skips a partly pruned event", ' and ${isIntact("event")}', "", PARTLY_PRUNED],
  ]),
  ...mutantsOf("src/storage/postgres/statements/update.ts", EVENT_LOCKS, [
    [
      "Postgres: a requeue skips a partly pruned event",
      'and ${raw(isIntact("event"))}',
      "",
      PARTLY_PRUNED,
      POSTGRES_SUITE,
    ],
    ["Postgres: an update locks its events", "for no key update`", "`", "is being requeued"],
    [
      "Postgres: an update can skip locked rows",
      '? "skip locked"',
      '? ""',
      "does not wait for a locked row",
      POSTGRES_OUTBOX,
    ],
    [
      "Postgres: an update checks its condition",
      " and coalesce(${update.where}, false)",
      "",
      RESCHEDULED,
      POSTGRES_OUTBOX,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/update.ts", MYSQL_RACES, [
    ["MySQL: a retry rechecks that its rows wait", "ids, where, columns", "ids, columns", "a retry and an early claim"],
    [
      "MySQL: a row without an event is rechecked before it is cancelled",
      "ids, where, columns",
      "ids, columns",
      "the cancel of a row without an event",
    ],
    [
      "MySQL: orphans are rechecked under their locks",
      "ids, where, columns",
      "ids, columns",
      "a dismissal and the reopening",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/fragments/rows.ts", MYSQL_RACES, [
    [
      "MySQL: an unblocking locks its rows",
      'for update of ${row} ${raw(ifLocked === "skip" ? "skip locked" : "")}',
      "",
      "two unblockings",
    ],
    [
      "MySQL: a reconciliation locks its rows",
      'for update of ${row} ${raw(ifLocked === "skip" ? "skip locked" : "")}',
      "",
      "a reconciliation and",
    ],
  ]),
];
