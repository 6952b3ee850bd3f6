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
const FENCE = '${fence("$1::text::bigint", "$2::text", "$3::text::timestamptz")}';

/** The fences and locks of Postgres's statements. */
export const postgresMutants: readonly Mutant[] = [
  ...mutantsOf(`${STATEMENTS}/prune.ts`, OUTBOX, [
    [
      "Postgres: pruning keeps a dead row that blocks its key",
      "${isOver[arm](id)} and not ${blocksKey(id, stopping)}",
      "${isOver[arm](id)} and $${stopping}::text is distinct from ''",
      "dead delivery that blocks its key",
    ],
  ]),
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
      "Postgres: a claim skips live leases",
      "`(d.leased_until is null or d.leased_until <= ${now})`",
      "`(${now} is not null)`",
      cases("claim"),
    ],
    [
      "Postgres: a multi-receiver claim skips locked rows",
      "limit 1 for no key update skip locked) x\n",
      "limit 1 for no key update) x\n",
      cases("claim races"),
    ],
    [
      "Postgres: a single-receiver claim skips locked rows",
      "...ofOne, depth)} for no key update skip locked) x\n",
      "...ofOne, depth)} for no key update) x\n",
      cases("claim races"),
    ],
    [
      "Postgres: a single-receiver claim locks its rows",
      "...ofOne, depth)} for no key update skip locked) x\n",
      "...ofOne, depth)}) x\n",
      cases("claim races"),
    ],
    [
      "Postgres: a claim by id skips locked rows",
      "order by d.available_at, d.id for no key update skip locked) x),",
      "order by d.available_at, d.id for no key update) x),",
      cases("claimOnly"),
    ],
    [
      "Postgres: claims of a row have distinct timestamps",
      "claimed_at = greatest(${now}, d.claimed_at + interval '1 microsecond')",
      "claimed_at = ${now}",
      cases("claim"),
    ],
    [
      "Postgres: takeovers of a row have distinct timestamps",
      "claimed_at = greatest(${clock(6)}, d.claimed_at + interval '1 microsecond')",
      "claimed_at = ${clock(6)}",
      cases("take"),
    ],
    [
      "Postgres: a lapse is counted",
      "lapses = d.lapses + ${isLapsed}::int",
      "lapses = d.lapses",
      cases("claim"),
    ],
    [
      "Postgres: a takeover requires the exact claim",
      `where ${FENCE}\n  returning`,
      "where d.id = $1::text::bigint and d.completed_at is null and $2::text <> $3::text\n  returning",
      cases("take"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/fragments.ts`, SUITE, [
    [
      "Postgres: the fence checks the worker",
      "and d.claimed_by = ${by} and",
      "and ${by} is not null and",
      cases("(take|acknowledge)"),
    ],
    [
      "Postgres: the fence checks the claim time",
      "and d.claimed_at = ${at} and",
      "and ${at} is not null and",
      cases("(take|acknowledge)"),
    ],
    [
      "Postgres: the fence checks that the claim is active",
      'and ${isAbsent("d.completed_at")}\n      and d.leased_until is not null`',
      'and ${isAbsent("d.completed_at")}`',
      cases("(take|settle)"),
    ],
    [
      "Postgres: reopening a row invalidates its last claim",
      "owed_since = ${now}, claimed_by = null,",
      "owed_since = ${now},",
      cases("(reopen|requeue)"),
    ],
    [
      "Postgres: a marker detects an ended transaction",
      "return `coalesce(${stored} between left(${token}, 36) and ${token}, ${token} is null)`;",
      "return `(coalesce($${parameter}::text, '') is not null)`;",
      cases("(append|cancel)"),
    ],
    [
      "Postgres: a partly pruned event counts as deleted",
      "`coalesce(${event}.retention_seconds, 0) >= 0`",
      "`true`",
      cases("(prune|reopen|requeue)"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/settle.ts`, SUITE, [
    [
      "Postgres: only the claiming worker records a success",
      "and d.claimed_by = g.w\n",
      "and g.w is not null\n",
      cases("settle"),
    ],
    [
      "Postgres: a success is recorded under its own claim",
      "and d.claimed_at = g.c and ",
      "and g.c is not null and ",
      cases("settle"),
    ],
    [
      "Postgres: a success waits for no lock",
      "    for no key update skip locked) x),\n",
      "    for no key update) x),\n",
      cases("settle"),
    ],
    [
      "Postgres: a settlement waits for no lock",
      'settleOf(" skip locked", clock(2))',
      'settleOf("", clock(2))',
      cases("settle"),
    ],
    [
      "Postgres: an early success write requires a live lease",
      "and d.leased_until > statement_timestamp() and d.lapses = 0",
      "and d.lapses = 0",
      cases("acknowledge lapsed rows"),
    ],
    [
      "Postgres: a row that lapsed before gets no early success write",
      "and d.leased_until > statement_timestamp() and d.lapses = 0",
      "and d.leased_until > statement_timestamp()",
      cases("acknowledge lapsed rows"),
    ],
    [
      "Postgres: an early success write requires the claim",
      `where ${FENCE}\n    and d.leased_until`,
      "where d.id = $1::text::bigint and $2::text || $3::text <> ''\n    and d.leased_until",
      cases("acknowledge ahead of the work"),
    ],
    [
      "Postgres: an open acknowledgement keeps the row locked",
      `where ${FENCE} for no key update\``,
      `where ${FENCE}\``,
      cases("acknowledge"),
    ],
    [
      "Postgres: an open batch keeps its rows locked",
      '("s.i", "s.w", "s.c")} limit 1 for no key update) d`;',
      '("s.i", "s.w", "s.c")} limit 1) d`;',
      cases("acknowledgeAll"),
    ],
    [
      "Postgres: a batch needs every one of its claims",
      '${allHeld("$2::int")}, ${limitedSession(3)}',
      '${allHeld("least(count(*), $2::int)")}, ${limitedSession(3)}',
      cases("acknowledgeAll"),
    ],
    [
      "Postgres: a batch's work cannot commit without every record",
      '"1 / (count(*) = 0)::int"',
      '"count(*)::int"',
      cases("acknowledgeAll"),
    ],
    [
      "Postgres: a successful batch cannot commit without every record",
      "1 / (count(*) = $2::int)::int",
      "(count(*) = $2::int)::int",
      cases("acknowledgeAll"),
    ],
    [
      "Postgres: a successful batch is recorded only under its claims",
      '"g.w", "g.c")} offset 0',
      '"d.claimed_by", "d.claimed_at")} offset 0',
      cases("acknowledgeAll"),
    ],
    [
      "Postgres: work without its acknowledgement cannot commit",
      "select 1 / count(*)::int from",
      "select count(*)::int from",
      cases("acknowledge"),
    ],
    [
      "Postgres: a renewal skips locked rows",
      "} limit 1 for no key update skip locked) d ",
      "} limit 1 for no key update) d ",
      cases("renew"),
    ],
    [
      "Postgres: a renewal never shortens a lease",
      "greatest(d.leased_until, ${clock(2)} + r.ms * interval '1 millisecond') as until",
      "${clock(2)} + r.ms * interval '1 millisecond' as until",
      cases("renew"),
    ],
    [
      "Postgres: enqueued tasks are not released",
      "    and d.available_at <= d.claimed_at\n",
      "",
      cases("releaseUnknown"),
    ],
    [
      "Postgres: a worker releases only its own claims",
      "and d.claimed_by = $1::text\n",
      "and $1::text is not null\n",
      cases("releaseUnknown"),
    ],
    [
      "Postgres: a session within its timeout is not terminated",
      "s.silent > ((select $1::text::jsonb) ->> d.receiver_key)::float8 * interval '1 millisecond'",
      "$1::text is not null",
      "the delivery can be reclaimed",
      "tests/postgres/storage/stalled.test.ts",
    ],
    [
      "Postgres: a session is terminated only if it blocks a row",
      "    and d.xmax = any(array(select l.transactionid",
      "    and s.pid = any(array(select l.pid",
      "is left alone",
      "tests/postgres/storage/stalled.test.ts",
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
      "order by e.id for no key update`",
      "order by e.id`",
      cases("(reopen|prune) races"),
    ],
    [
      "Postgres: the SQL intake locks its events",
      "order by e.id for no key update)",
      "order by e.id)",
      "waits for an erasure",
      "tests/postgres/firing/from_sql/intake.test.ts",
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/claim_ordered.ts`, INTAKE_BATCHES, [
    ["Postgres: a follower does not count as running", 'chosen))", "null")', 'chosen))", "d.order_key")', "has lapsed"],
    ["Postgres: a follower is locked", "for no key update skip locked) free", ") free", "is locked"],
  ]),
  ...mutantsOf("src/delivery/sql_intake.ts", INTAKE_BATCHES, [
    ["Postgres: a follower waits for its predecessor", "!ended.has(predecessorId)", "false", "is retried"],
  ]),
  ...mutantsOf(`${STATEMENTS}/operations.ts`, SUITE, [
    [
      "Postgres: a requeue locks its events",
      "order by e.id for no key update`",
      "order by e.id`",
      "is being requeued",
      EVENT_LOCKS,
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/operations.ts`, SUITE, [
    [
      "Postgres: cancel skips running deliveries",
      "in ('pending', 'failed') and ${isFree(clock(2))} and",
      "in ('pending', 'failed') and ${clock(2)} is not null and",
      cases("cancel"),
    ],
    [
      "Postgres: cancel skips locked rows",
      "order by d.id for no key update skip locked)",
      "order by d.id for no key update)",
      cases("cancel races"),
    ],
    [
      "Postgres: cancel invalidates the last claim",
      "    claimed_by = null, leased_until = null\n",
      "    leased_until = null\n",
      cases("cancel"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/prune.ts`, SUITE, [
    [
      "Postgres: a prune locks its events",
      "order by e.id for update skip locked`",
      "order by e.id`",
      cases("prune races"),
    ],
    [
      "Postgres: pruning skips locked events",
      "order by e.id for update skip locked`",
      "order by e.id for update`",
      "does not wait",
      EVENT_LOCKS,
    ],
    [
      "Postgres: pruning keeps owed deliveries",
      'd.event_id = ${id} and ${isAbsent("d.completed_at")} offset 0)`',
      "d.event_id = ${id} and false offset 0)`",
      cases("prune"),
    ],
    [
      "Postgres: pruning keeps unsuccessful deliveries",
      "`not exists (select from ${owed}.deliveries d where d.event_id = ${id} offset 0)`",
      "`(${id} is not null)`",
      cases("prune"),
    ],
    [
      "Postgres: pruning rechecks for blocked keys before deleting",
      'as n from l where ${isPrunable(arm, "l.id", 3)})',
      "as n from l where ${isOver[arm](\"l.id\")} and $3::text is distinct from '')",
      "rechecks for a blocked key",
      "tests/postgres/storage/pruning.slow.test.ts",
    ],
    [
      "Postgres: pruning rechecks its candidates before deleting",
      'as n from l where ${isPrunable(arm, "l.id", 3)})',
      "as n from l)",
      cases("prune races"),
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
      '` where ${marked}` : ""}`;\n    if (deliveryCount === 0 &&',
      '` where (${marked}) is not null` : ""}`;\n    if (deliveryCount === 0 &&',
      cases("append"),
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/fire.ts`, SUITE, [
    [
      "Postgres: a fire after its transaction ends writes nothing",
      "from e where ${isMarked(4)}\n",
      "from e\n",
      cases("(append|cancel)"),
    ],
    [
      "Postgres: transactions that fire a key wait for each other",
      "select pg_advisory_xact_lock(l.h)::text",
      "select pg_advisory_xact_lock_shared(l.h)::text",
      "commit order only with serialize",
      OUTBOX,
    ],
  ]),
  ...mutantsOf(`${STATEMENTS}/claim_ordered.ts`, SUITE, [
    [
      "Postgres: ordered claims are serialized",
      "join held h using (receiver_key, turn)",
      "join held h using (receiver_key)",
      "has overtaken",
      "tests/postgres/storage/ordered_turns.test.ts",
    ],
    [
      "Postgres: an ordered claim never waits for the lock",
      "order by t.receiver_key\n  for no key update skip locked)",
      "order by t.receiver_key\n  for no key update)",
      cases("claimOrdered races"),
    ],
    [
      "Postgres: an ordered claim never waits for its receiver's first claim",
      'where ${tryLockKey(`${owed}.ordered_turns`, "k")}',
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
    [
      "Postgres: an ordered claim never waits for an earlier release's first claim",
      "and pg_try_advisory_xact_lock_shared(hashtextextended(k, 7301))",
      "",
      "first claim by release",
      "tests/postgres/storage/ordered_turns.test.ts",
    ],
    [
      "Postgres: one row per key runs at a time",
      "where d.receiver_key = ${k} and d.running_key = ${o} and d.completed_at is null and d.leased_until is not null",
      "where d.receiver_key = ${k} and d.running_key = ${o} and false",
      cases("claimOrdered"),
    ],
    [
      "Postgres: the head of a key is the oldest",
      "${filter} order by d.order_key, d.id limit 1`",
      "${filter} order by d.order_key, d.id desc limit 1`",
      cases("claimOrdered"),
    ],
    [
      "Postgres: a dead row blocks its key",
      "and z.status = 'dead' and z.passed_at is null)`",
      "and z.status = 'dead' and false)`",
      cases("(claimOrdered|blocked keys)"),
    ],
    [
      "Postgres: a hand-over is fenced",
      '${fence("s.i", "$2::text", "s.c")}',
      '${fence("s.i", "$2::text", "d.claimed_at")}',
      cases("handOver"),
    ],
    [
      "Postgres: a hand-over skips a locked row",
      "limit 1 for no key update skip locked) held))",
      "limit 1 for no key update nowait) held))",
      cases("handOver"),
    ],
    [
      "Postgres: a hand-over waits for another running row of the key",
      '"and d.id <> won.id")}) is null',
      '"and false")}) is null',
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
    ["Postgres: a lower rank is stale", "where r.rank <= excluded.rank returning 1", "returning 1", cases("inbox")],
    [
      "Postgres: message claims skip live leases",
      "`(d.leased_until is null or d.leased_until <= ${now})`",
      "`(${now} is not null)`",
      cases("inbox"),
    ],
    [
      "Postgres: message claims skip locked rows",
      "limit $3::int for no key update skip locked)",
      "limit $3::int for no key update)",
      cases("inbox"),
    ],
    ["Postgres: an open message keeps its row locked", "  for no key update) held`", "  ) held`", cases("inbox")],
    [
      "Postgres: claims of a message have distinct timestamps",
      "claimed_at = greatest(${clock(6)}, d.claimed_at + interval '1 microsecond')",
      "claimed_at = ${clock(6)}",
      cases("inbox"),
    ],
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
