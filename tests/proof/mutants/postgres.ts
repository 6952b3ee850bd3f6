import { type Mutant, mutantsOf } from "./mutant.ts";

const STATEMENTS = "src/storage/postgres/statements";
const SUITE = "tests/postgres/storage/pg_conformance.test.ts";
const EVENT_LOCKS = "tests/postgres/storage/event_locks.test.ts";
const OUTBOX = "tests/postgres/outbox/pg.slow.test.ts";
const CONSUMING = "tests/postgres/consuming/pg.slow.test.ts";
const INTAKE_BATCHES = "tests/postgres/firing/from_sql/batches.test.ts";
const ONCE = "is processed once";
/** A title pattern for a storage method's cases on one driver. */
const cases = (methods: string) => `with pg ${methods} `;

/** The fences and locks of Postgres's statements. */
export const postgresMutants: readonly Mutant[] = [
  ...mutantsOf(
    "src/storage/postgres/drivers/postgresjs/version3/query_patches.ts",
    "tests/postgres/storage/dropped_statements.test.ts",
    [
      [
        "postgres.js 3: no statement is resent after its transaction ends",
        '  Object.defineProperty(query, "retried", REJECT_ON_RETRY);',
        "",
        "is not stored after",
      ],
      [
        "postgres.js 3: COMMIT is not prepared",
        "if (ENDINGS.has(start)) query.simple();",
        "if (ENDINGS.has(start)) void query;",
        "do not prevent a commit",
      ],
    ],
  ),
  ...mutantsOf(
    "src/storage/postgres/drivers/postgresjs/version3/query_patches.ts",
    "tests/postgres/storage/unawaited.test.ts",
    [
      [
        "postgres.js 3: a COMMIT that rolled back rejects",
        '  if (start === "commit") rejectIfRolledBack(query);',
        "",
        "undoes everything when it fails",
      ],
    ],
  ),
  ...mutantsOf("src/storage/postgres/run_transaction.ts", "tests/postgres/storage/deferred.test.ts", [
    [
      "Postgres: a transaction waits for all its statements",
      "    await tracker.awaitDeferred();\n",
      "",
      "does not report the rollback",
      "tests/postgres/storage/bun_sql.bun.test.ts",
    ],
    [
      "Postgres: a transaction never commits without an unawaited write",
      "        tracker.requireRun();\n",
      "",
      "never ran",
      "tests/postgres/storage/unawaited.test.ts",
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/claim.ts`, SUITE, [
    [
      "Postgres: a multi-receiver claim skips locked rows",
      "limit 1\n    for no key update skip locked",
      "limit 1\n    for no key update",
      cases("claim races"),
    ],
    [
      "Postgres: a single-receiver claim skips locked rows",
      "for no key update skip locked\n              ) oldest",
      "for no key update\n              ) oldest",
      cases("claim races"),
    ],
    [
      "Postgres: a single-receiver claim locks its rows",
      "for no key update skip locked\n              ) oldest",
      ") oldest",
      cases("claim races"),
    ],
    [
      "Postgres: a claim by id skips locked rows",
      "for no key update skip locked\n          ) listed",
      "for no key update\n          ) listed",
      cases("claimOnly"),
    ],
    [
      "Postgres: a claim by event skips locked rows",
      "for no key update skip locked\n          ) of_events",
      "for no key update\n          ) of_events",
      cases("claimOnly"),
    ],
    [
      "Postgres: takeovers of a row have distinct timestamps",
      "greatest(${now}, delivery.claimed_at + interval '1 microsecond')",
      "${now}",
      cases("take"),
    ],
    [
      "Postgres: a takeover requires the exact claim",
      '${isHeldByClaim("delivery", fence)}',
      "delivery.id = ${fence.id} and delivery.completed_at is null",
      cases("take"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/fragments/leases.ts`, SUITE, [
    [
      "Postgres: a claim skips live leases",
      "(${row}.leased_until is null or ${row}.leased_until <= ${now})",
      "true",
      cases("claim"),
    ],
    [
      "Postgres: claims of a row have distinct timestamps",
      "greatest(${claim.now}, ${row}.claimed_at + interval '1 microsecond')",
      "${claim.now}",
      cases("claim"),
    ],
    [
      "Postgres: a takeover waits for the holder's failure",
      'mayReserve = "true"',
      'mayReserve = "false"',
      "failures after the lease",
      OUTBOX,
    ],
    [
      "Postgres: claims of a message have distinct timestamps",
      "greatest(${claim.now}, ${row}.claimed_at + interval '1 microsecond')",
      "${claim.now}",
      cases("inbox"),
    ],
    [
      "Postgres: a lapse is counted",
      "${row}.lapses + (",
      "${row}.lapses + 0 * (",
      cases("claim"),
    ],
    [
      "Postgres: the fence checks the worker",
      "and ${row}.claimed_by = ${claimedBy}",
      "",
      cases("(take|acknowledge)"),
    ],
    [
      "Postgres: the fence checks the claim time",
      "and ${row}.claimed_at = ${claimedAt}",
      "",
      cases("(take|acknowledge)"),
    ],
    [
      "Postgres: the fence checks that the claim is active",
      "and ${row}.leased_until is not null`",
      "`",
      cases("(take|settle)"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/fragments/deliveries.ts`, SUITE, [
    [
      "Postgres: reopening a row invalidates its last claim",
      "owed_since = ${now}, claimed_by = null,",
      "owed_since = ${now},",
      cases("(reopen|requeue)"),
    ],
    [
      "Postgres: a partly pruned event counts as deleted",
      "`coalesce(${event}.retention_seconds, 0) >= 0`",
      "`true`",
      cases("(prune|reopen|requeue)"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/fragments/session.ts`, SUITE, [
    [
      "Postgres: a marker detects an ended transaction",
      "coalesce(${stored} between left(${mark}, 36) and ${mark}, ${mark} is null)",
      "true",
      cases("(append|cancel)"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/settle.ts`, SUITE, [
    [
      "Postgres: only the claiming worker records a success",
      'anyFenceIn("claim")',
      '{ ...anyFenceIn("claim"), claimedBy: "delivery.claimed_by" }',
      cases("settle"),
    ],
    [
      "Postgres: a success is recorded under its own claim",
      'anyFenceIn("claim")',
      '{ ...anyFenceIn("claim"), claimedAt: "delivery.claimed_at" }',
      cases("settle"),
    ],
    [
      "Postgres: a success waits for no lock",
      "for no key update skip locked\n    ) held",
      "for no key update\n    ) held",
      cases("settle"),
    ],
    [
      "Postgres: a settlement waits for no lock",
      'lock: "for no key update skip locked"',
      'lock: "for no key update"',
      cases("settle"),
    ],
    [
      "Postgres: a renewal skips locked rows",
      "for no key update skip locked\n          ) held",
      "for no key update\n          ) held",
      cases("renew"),
    ],
    [
      "Postgres: a renewal never shortens a lease",
      "greatest(held.leased_until, ",
      "(",
      cases("renew"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/acknowledge.ts`, SUITE, [
    [
      "Postgres: an early success write requires a live lease",
      "and ${delivery}.leased_until > statement_timestamp()",
      "",
      cases("acknowledge lapsed rows"),
    ],
    [
      "Postgres: a row that lapsed before gets no early success write",
      "and ${delivery}.lapses = 0",
      "",
      cases("acknowledge lapsed rows"),
    ],
    [
      "Postgres: an early success write requires the claim",
      "${isHeldByClaim(delivery, fence)}",
      "${delivery}.id = ${fence.id}",
      cases("acknowledge ahead of the work"),
    ],
    [
      "Postgres: an open acknowledgement keeps the row locked",
      "for no key update`",
      "`",
      cases("acknowledge"),
    ],
    [
      "Postgres: an open batch keeps its rows locked",
      "for no key update\n    ) held",
      ") held",
      cases("acknowledgeAll"),
    ],
    [
      "Postgres: a batch needs every one of its claims",
      "...lockColumns(count)",
      '...lockColumns("count(*)")',
      cases("acknowledgeAll"),
    ],
    [
      "Postgres: a batch's work cannot commit without every record",
      'abortUnless("count(*) filter (where not exceptions.is_cancelled) = 0")',
      '"count(*)"',
      cases("acknowledgeAll"),
    ],
    [
      "Postgres: a successful batch cannot commit without every record",
      "${abortUnless(`count(*) = ${count}`)} from archived",
      "count(*) from archived",
      cases("acknowledgeAll"),
    ],
    [
      "Postgres: a successful batch cannot commit without every record, if no history is kept",
      "${abortUnless(`count(*) = ${count}`)} from deleted",
      "count(*) from deleted",
      cases("deleted successes"),
    ],
    [
      "Postgres: a successful batch is recorded only under its claims",
      'anyFenceIn("claim")',
      '{ ...fenceIn("delivery"), id: anyFenceIn("claim").id }',
      cases("acknowledgeAll"),
    ],
    [
      "Postgres: work without its acknowledgement cannot commit",
      '${abortUnless("count(*) = 1")} from archived',
      "count(*) from archived",
      cases("acknowledge"),
    ],
    [
      "Postgres: work without its acknowledgement cannot commit, if no history is kept",
      '${abortUnless("count(*) = 1")} from deleted',
      "count(*) from deleted",
      cases("deleted successes"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/stalled_sessions.ts`, "tests/postgres/storage/stalled.test.ts", [
    [
      "Postgres: a session within its timeout is not terminated",
      "stalled.silent_for > (${afterMs} ->> delivery.receiver_key)::float8 * interval '1 millisecond'",
      "true",
      "the delivery can be reclaimed",
    ],
    [
      "Postgres: a session is terminated only if it blocks a row",
      "delivery.xmax = any(array(\n              select transactionid",
      "stalled.pid = any(array(select pid",
      "is left alone",
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/stalled_sessions.ts`, "tests/postgres/storage/stalled_other_login.test.ts", [
    ["Other login: a hidden session is found", "or activity.state is null and", "or false and", "is hidden"],
    ["Other login: a hidden session is not ended", "activity.state is not null\n", "true\n", "is hidden"],
    ["Other login: the right to end it is checked", "pg_has_role('pg_signal_backend', 'usage')", "true", "may not"],
  ]),
  ...mutantsOf("src/operations/checks/backlog.ts", OUTBOX, [
    ["Postgres: a frozen relay serves no lane", "!abandoned.has(key)", "true", "a silent worker's transaction"],
  ]),
  ...mutantsOf(`${STATEMENTS}/settle.ts`, SUITE, [
    [
      "Postgres: enqueued tasks are not released",
      "and delivery.available_at <= delivery.claimed_at",
      "",
      cases("releaseUnknown"),
    ],
    [
      "Postgres: a worker releases only its own claims",
      "and delivery.claimed_by = ${worker}",
      "",
      cases("releaseUnknown"),
    ],
    [
      "Postgres: a released claim is invalid",
      "set leased_until = null, claimed_by = null\n",
      "set leased_until = null\n",
      cases("releaseUnknown"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/reopen.ts`, SUITE, [
    [
      "Postgres: a replay locks its events",
      "for no key update`",
      "`",
      cases("(reopen|prune) races"),
    ],
    [
      "Postgres: the SQL intake locks its events",
      "order by event.id\n          for no key update\n",
      "order by event.id\n",
      "waits for an erasure",
      "tests/postgres/firing/from_sql/intake.test.ts",
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/claim_followers.ts`, INTAKE_BATCHES, [
    [
      "Postgres: a follower does not count as running",
      "running_key = null",
      "running_key = delivery.order_key",
      "has lapsed",
    ],
    ["Postgres: a follower is locked", "for no key update skip locked", "", "is locked"],
  ]),
  ...mutantsOf("src/delivery/fetcher/keyless_claims.ts", INTAKE_BATCHES, [
    [
      "Postgres: an event without a key waits for its turn",
      "if (row === undefined) break;",
      "if (row === undefined) continue;",
      "a claim has skipped",
    ],
  ]),
  ...mutantsOf("src/delivery/routing_batch.ts", INTAKE_BATCHES, [
    ["Postgres: a follower waits for its predecessor", "!ended.has(predecessorId)", "false", "is retried"],
  ]),
  ...mutantsOf(`${STATEMENTS}/prune.ts`, SUITE, [
    [
      "Postgres: a prune locks its events",
      "for update skip locked",
      "",
      cases("prune races"),
    ],
    [
      "Postgres: pruning skips locked events",
      "for update skip locked",
      "for update",
      "does not wait",
      EVENT_LOCKS,
    ],
  ]),
  ...mutantsOf("src/storage/postgres/migrations/001_tables.ts", SUITE, [
    [
      "Postgres: dedupe keys are unique",
      "create unique index events_dedupe on",
      "create index events_dedupe on",
      cases("append"),
    ],
    [
      "Postgres: deliveries are unique per event, receiver and target",
      "create unique index deliveries_event on {schema}.deliveries (event_id, receiver_key, target_digest) nulls not distinct;",
      "create index deliveries_event on {schema}.deliveries (event_id, receiver_key, target_digest);",
      cases("(append|reopen|reopen races)"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/append_one.ts`, SUITE, [
    [
      "Postgres: a plain fire after its transaction ends writes nothing",
      "isInMarkedTransaction(mark)",
      '"true"',
      cases("append"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/fire.ts`, SUITE, [
    [
      "Postgres: a fire after its transaction ends writes nothing",
      "where ${isInMarkedTransaction(mark)}\n          on conflict",
      "on conflict",
      cases("(append|cancel)"),
    ],
    [
      "Postgres: transactions that fire a key wait for each other",
      "select pg_advisory_xact_lock(sorted.hash)::text",
      "select pg_advisory_xact_lock_shared(sorted.hash)::text",
      "commit order only with serialize",
      OUTBOX,
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/ordered_turns.ts`, SUITE, [
    [
      "Postgres: ordered claims are serialized",
      "join latest_turns using (receiver_key, turn)",
      "join latest_turns using (receiver_key)",
      "has overtaken",
      "tests/postgres/storage/ordered_turns.test.ts",
    ],
    [
      "Postgres: an ordered claim never waits for the lock",
      "order by counter.receiver_key\n      for no key update skip locked",
      "order by counter.receiver_key\n      for no key update",
      cases("claimOrdered races"),
    ],
    [
      "Postgres: an ordered claim never waits for its receiver's first claim",
      'where ${tryLockKey(`${owed}.ordered_turns`, "receiver.key")}',
      "where true",
      "does not wait for the transaction",
      "tests/postgres/storage/ordered_turns.test.ts",
    ],
    [
      "Postgres: a receiver's first claim locks only its own schema",
      "tryLockKey(`${owed}.ordered_turns`,",
      'tryLockKey("ordered_turns",',
      cases("claimOrdered races"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/fragments/order_keys.ts`, SUITE, [
    [
      "Postgres: one row per key runs at a time",
      "and started.leased_until is not null",
      "and false",
      cases("claimOrdered"),
    ],
    [
      "Postgres: the head of a key is the oldest",
      "order by head.order_key, head.id",
      "order by head.order_key, head.id desc",
      cases("claimOrdered"),
    ],
    [
      "Postgres: a dead row blocks its key",
      "and dead.passed_at is null",
      "and false",
      cases("(claimOrdered|blocked keys)"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/hand_over.ts`, SUITE, [
    [
      "Postgres: a hand-over is fenced",
      'claimedAt: "success.claimed_at"',
      'claimedAt: "delivery.claimed_at"',
      cases("handOver"),
    ],
    [
      "Postgres: a hand-over skips a locked row",
      "skip locked\n              ) held",
      "nowait\n              ) held",
      cases("handOver"),
    ],
    [
      "Postgres: a hand-over waits for another running row of the key",
      "and (${otherStarted}) is null",
      "",
      cases("handOver"),
    ],
    [
      "Postgres: a hand-over stops at a dead row",
      "and not (jsonb_exists(",
      "and not (false and jsonb_exists(",
      cases("handOver"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/inbox.ts`, SUITE, [
    [
      "Postgres: a message is claimed once",
      '"on conflict on constraint inbox_message do nothing"',
      '"on conflict on constraint inbox_message do update set attempts = excluded.attempts"',
      ONCE,
      CONSUMING,
    ],
    ["Postgres: a lower rank is stale", "where highest.rank <= excluded.rank", "", cases("inbox")],
    [
      "Postgres: message claims skip live leases",
      'and ${hasNoLiveLease("message", now)}',
      "",
      cases("inbox"),
    ],
    [
      "Postgres: message claims skip locked rows",
      "${limit}\n          for no key update skip locked",
      "${limit} for no key update",
      cases("inbox"),
    ],
    ["Postgres: an open message keeps its row locked", "for no key update\n        ) held", ") held", cases("inbox")],
  ]),
  ...mutantsOf(
    "src/storage/postgres/connection/pending_transactions.ts",
    "tests/postgres/storage/pending_transactions.test.ts",
    [
      [
        "Postgres: a transaction retried on another pool does not run twice",
        "if (isGivenUp) throw new NoAnswer();",
        "",
        "a transaction waiting for BEGIN",
      ],
    ],
  ),
  ...mutantsOf("src/storage/postgres/sequences.ts", "tests/postgres/storage/sequences.slow.test.ts", [
    ["Postgres: a sequence's repair excludes inserts", "in exclusive mode", "in access share mode", "waits for a fire"],
  ]),
];
