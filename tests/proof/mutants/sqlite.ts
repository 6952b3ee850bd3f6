import { type Mutant, mutantsOf } from "./mutant.ts";

const STATEMENTS = "src/storage/sqlite/statements";
const SUITE = "tests/core/storage/libsql_conformance.test.ts";

const CONSUMING = "tests/core/consuming/virtual_time.test.ts";
const ONCE = "is processed once";
/** A title pattern for a storage method's cases. */
const cases = (methods: string) => `in a file ${methods} `;

/** The fences and guards of SQLite's statements. */
export const sqliteMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/sqlite/drivers/builtin_transaction.ts", "tests/core/storage/builtin_sqlite.test.ts", [
    ["built-in SQLite: statements end with their transaction", "this.#guard(result, state)", "result", "kept from"],
    ["built-in SQLite: nothing runs after a rollback", "if (!this.isOpen) throw transactionEnded();", "", "rolls back"],
  ]),
  ...mutantsOf("src/storage/sqlite/drivers/refused_transaction.ts", "tests/core/storage/builtin_sqlite.test.ts", [
    ["built-in SQLite: a veto blocks later writes", 'connection.exec(triggers.join(""));', "", "caught veto"],
    ["built-in SQLite: a veto fails the commit", "violation.run();", "", "caught veto"],
  ]),
  ...mutantsOf("src/storage/sqlite/drivers/libsql_transaction.ts", "tests/core/storage/sqlite/failed_fire.test.ts", [
    ["libSQL driver: a commit waits for an unawaited fire", "while (writes.size > 0)", "if (false)", "did not await"],
  ]),
  ...mutantsOf("src/storage/sqlite/connection/write_queue.ts", "tests/core/storage/sqlite/busy.test.ts", [
    ["SQLite: a blocked writer lends the queue", "if (this.#holderMayHaveLock) return;", "return;", "pass those"],
  ]),
  ...mutantsOf("src/storage/sqlite/append.ts", "tests/core/storage/sqlite/failed_fire.test.ts", [
    ["SQLite: a failed fire deletes its event", "if (written?.length)", "if (false)", "no event"],
    [
      "SQLite: a failed fire that cannot be undone prevents the commit",
      ".catch(() => tx.markRollbackOnly())",
      ".catch(() => {})",
      "rolls the",
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/append.ts", "tests/core/firing/fire_sync.test.ts", [
    [
      "SQLite: a failed fireSync deletes its event",
      "if (tx.isOpen) tx.runSync(",
      "if (false) tx.runSync(",
      "deletes an",
    ],
    [
      "SQLite: a failed fireSync that cannot be undone prevents the commit",
      "tx.markRollbackOnly().catch(() => {});",
      "",
      "cannot delete",
    ],
    [
      "SQLite: a failed fire on a synchronous driver does not yield",
      "if (tx.isSynchronous)",
      "if (false)",
      "deletes an",
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/drivers/libsql_local.ts", "tests/core/storage/sqlite/application_writes.test.ts", [
    [
      "libSQL driver: a batch never yields under the lock",
      "#isSynchronous = true",
      "#isSynchronous = false",
      "background",
    ],
    ["libSQL driver: a failed batch is not committed", '"release owed_done; commit"', '"commit"', "failed batch"],
  ]),
  ...mutantsOf("src/storage/sqlite/drivers/libsql_remote.ts", "tests/core/storage/sqlite/server_limits.test.ts", [
    ["libSQL driver: requests are sent one at a time", "this.#previous = result.catch(() => {});", "", "has ended"],
    ["libSQL driver: a joined transaction is checked first", "if (!this.#isJoined) return", "return", "has ended"],
  ]),
  ...mutantsOf("src/storage/sqlite/drivers/turso_serverless.ts", "tests/core/storage/sqlite/turso_serverless.test.ts", [
    ["libSQL driver: Turso's batch has its own stream", "copy.batch(", "client.batch(", "serverless client"],
    ["libSQL driver: Turso's aborted batch frees the lock", "copy.close();", "", "serverless client"],
  ]),
  ...mutantsOf("src/storage/sqlite/transaction.ts", "tests/core/storage/sqlite/server_limits.test.ts", [
    [
      "SQLite: a savepoint refuses statements before its rollback",
      "inner.state.invalidate(SAVEPOINT_ENDED);\n      await",
      "await",
      "being rolled back",
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/acknowledgement.ts", "tests/core/storage/sqlite/server_begin.test.ts", [
    [
      "SQLite: a receiver's transaction begins only under its claim",
      "own.rows.length !== fences.length",
      "false",
      "lost",
    ],
    [
      "SQLite: a batch's transaction needs every claim",
      "own.rows.length !== fences.length",
      "!own.rows.length",
      "lost",
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/claim.ts`, SUITE, [
    [
      "SQLite: a claim rechecks its candidates when writing",
      "and ${row}.completed_at is null and ${isReady(row, checkedAt, dueForMs)} and ${hasNoLiveLease(row, checkedAt)}",
      "",
      cases("claim races"),
    ],
    [
      "SQLite: a lease starts when the lock is acquired",
      "leased_until = ${claim.now} +",
      "leased_until = ${claim.foundAt} +",
      "start when the lock is acquired",
      "tests/core/storage/sqlite/leases.test.ts",
    ],
    [
      "SQLite: takeovers of a row have distinct timestamps",
      'claimed_at = ${nextClaimTime("delivery", now)}',
      "claimed_at = ${now}",
      cases("take"),
    ],
    [
      "SQLite: a takeover requires the exact claim",
      '${isHeldByClaim("delivery", fence)}',
      "delivery.id = ${fence.id} and delivery.completed_at is null",
      cases("take"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/fragments/leases.ts`, SUITE, [
    [
      "SQLite: a claim skips live leases",
      "`(${row}.leased_until is null or ${row}.leased_until <= ${now})`",
      "`(${now} is not null)`",
      cases("claim"),
    ],
    [
      "SQLite: claims of a row have distinct timestamps",
      "`max(${now}, coalesce(${row}.claimed_at, 0) + 1)`",
      "now",
      cases("claim"),
    ],
    [
      "SQLite: a lapse is counted",
      ".lapses + (${row}.leased_until is not null and not ${isParked(row)})",
      ".lapses",
      cases("claim"),
    ],
    [
      "SQLite: an outcome is recorded under a lease",
      "${row}.completed_at is null and ${row}.leased_until is not null",
      "${row}.completed_at is null",
      cases("settle"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/settle.ts`, SUITE, [
    [
      "SQLite: only the claiming worker records a success",
      ", ${row}.claimed_by) in (select id, claimed_at, claimed_by from",
      ") in (select id, claimed_at from",
      cases("settle"),
    ],
    [
      "SQLite: a success is reported as recorded only under its own claim",
      'claimedAt: "fence.claimed_at"',
      'claimedAt: "delivery.claimed_at"',
      cases("settle"),
    ],
    [
      "SQLite: only the claiming worker records an outcome",
      'isHeldByClaim("delivery", outcome)',
      'isHeldByClaim("delivery", { ...outcome, claimedBy: "delivery.claimed_by" })',
      cases("settle"),
    ],
    [
      "SQLite: an outcome is recorded under its own claim",
      'isHeldByClaim("delivery", outcome)',
      'isHeldByClaim("delivery", { ...outcome, claimedAt: "delivery.claimed_at" })',
      cases("settle"),
    ],
    [
      "SQLite: a success ahead of the work needs its claim",
      'null\n        where ${isHeldByClaim("delivery", fence)}',
      'null where delivery.id = ${fence.id} and ${isHeld("delivery")}',
      cases("acknowledge"),
    ],
    [
      "SQLite: a forgotten success ahead of the work needs its claim",
      'as delivery\n        where ${isHeldByClaim("delivery", fence)}',
      'as delivery where delivery.id = ${fence.id} and ${isHeld("delivery")}',
      cases("deleted successes"),
    ],
    [
      "SQLite: an acknowledgement needs its claim",
      'isHeldByClaim("delivery", FENCES.fieldsOf("listed.value"))',
      'isHeldByClaim("delivery", { ...FENCES.fieldsOf("listed.value"), claimedAt: "delivery.claimed_at" })',
      cases("acknowledge"),
    ],
    [
      "SQLite: a renewal needs its claim",
      'isHeldByClaim("delivery", renewal)',
      'isHeldByClaim("delivery", { ...renewal, claimedAt: "delivery.claimed_at" })',
      cases("renew"),
    ],
    [
      "SQLite: a renewal never shortens a lease",
      "set leased_until = ${leaseEnd},",
      "set leased_until = ${now} + (${renewal.lease}),",
      cases("renew"),
    ],
    [
      "SQLite: enqueued tasks are not released",
      "and claimed.available_at <= claimed.claimed_at",
      "",
      cases("releaseUnknown"),
    ],
    [
      "SQLite: a worker releases only its own claims",
      "and claimed.claimed_by = ${worker}",
      "",
      cases("releaseUnknown"),
    ],
    [
      "SQLite: a released claim is invalid",
      "set leased_until = null, claimed_by = null",
      "set leased_until = null",
      cases("releaseUnknown"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/fragments/deliveries.ts`, SUITE, [
    [
      "SQLite: reopening a row invalidates its last claim",
      "owed_since = ${now}, claimed_by = null,",
      "owed_since = ${now},",
      cases("(reopen|requeue)"),
    ],
    [
      "SQLite: a partly pruned event counts as deleted",
      "`coalesce(${event}.retention_seconds, 0) >= 0`",
      "`true`",
      cases("(prune|reopen|requeue)"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/reopen.ts`, SUITE, [
    [
      "SQLite: replay skips owed rows",
      "and delivery.completed_at is not null",
      "",
      cases("reopen"),
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/migrations/001_tables.ts", SUITE, [
    [
      "SQLite: dedupe keys are unique",
      '"(name, dedupe_key) where dedupe_key is not null", "unique ")',
      '"(name, dedupe_key) where dedupe_key is not null")',
      cases("append"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/inbox.ts`, SUITE, [
    [
      "SQLite: a message is claimed once",
      '"on conflict (consumer, message_id) do nothing"',
      '"on conflict (consumer, message_id) do update set attempts = excluded.attempts"',
      ONCE,
      CONSUMING,
    ],
    [
      "SQLite: a lower rank is stale",
      "where highest.rank <= excluded.rank",
      "",
      cases("inbox"),
    ],
    [
      "SQLite: message claims skip live leases",
      'and ${hasNoLiveLease("due", now)}',
      "",
      cases("inbox"),
    ],
    [
      "SQLite: claims of a message have distinct timestamps",
      "${nextClaimTime(inbox, now)}",
      "${now}",
      cases("inbox"),
    ],
    [
      "SQLite: a message's transaction needs its claim",
      '"message", fence)',
      '"message", { ...fence, claimedAt: "message.claimed_at" })',
      cases("inbox"),
    ],
    [
      "SQLite: a dead letter needs its claim",
      "claimedAt })}`",
      'claimedAt: "message.claimed_at" })}`',
      cases("inbox"),
    ],
    [
      "SQLite: a message's outcome needs its claim",
      "claimedAt })}\n      returning 1",
      'claimedAt: "message.claimed_at" })} returning 1',
      cases("inbox"),
    ],
  ]),
];
