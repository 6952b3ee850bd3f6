import { type Mutant, mutantsOf } from "./mutant.ts";

const OUTBOX = "tests/core/outbox/virtual_time.test.ts";
const CONSUMING = "tests/core/consuming/virtual_time.test.ts";
const OVERLAPS = "tests/postgres/outbox/overlapping_commits.test.ts";
const CRASHES = "tests/processes/e2e/crashing.test.ts";

/** Guards above the storage layer, which renew, end and confirm claims. */
export const ruleMutants: readonly Mutant[] = [
  ...mutantsOf("src/delivery/completer/commit.ts", OUTBOX, [
    [
      "an external acknowledgement is verified against the row",
      'if (row === undefined || row.status === "succeeded") {',
      "if (row === undefined || row.id !== undefined) {",
      "ctx.acknowledge",
    ],
    [
      "a scope finishes before its work commits",
      "  if (attempts.some(hasSucceeded)) await scope?.finish().catch(fail);\n",
      "",
      "(unawaited|inline receivers|ctx.transaction)",
    ],
  ]),
  ...mutantsOf("src/delivery/fetcher/hand_over.ts", OUTBOX, [
    [
      "a release of lost claims waits for a hand-over",
      "return this.#inTurn(async () => {\n      await release();",
      "return this.#latest = Promise.resolve().then(async () => {\n      await release();",
      "while a hand-over is in flight",
    ],
    [
      "a hand-over waits for a release of lost claims",
      "return this.#inTurn(async () => {\n      await release();",
      "return this.#latest.then(async () => {\n      await release();",
      "while lost claims are released",
    ],
    [
      "the rows of a hand-over without a reply are released",
      "      this.mayHaveLostClaims = true;\n",
      "",
      "a hand-over without a reply",
    ],
  ]),
  ...mutantsOf("src/delivery/attempt_runner.ts", OUTBOX, [
    ["a success is not held while middleware waits", " && !core.aroundDelivery;", ";", "keep a hook waiting"],
  ]),
  ...mutantsOf("src/delivery/concurrency.ts", OVERLAPS, [
    ["a single slot waits for its commit", "Math.floor(Math.min(", "Math.ceil(Math.min(", "a single slot waits"],
  ]),
  ...mutantsOf("src/storage/connection/guard.ts", "tests/core/storage/guard.test.ts", [
    [
      "a driver's savepoint refuses statements after its rollback",
      "        if (hasFailed) scope.end();\n",
      "",
      "a late write of the driver's savepoint",
      "tests/postgres/outbox/exactly_once.test.ts",
    ],
    [
      "only the outbox ends its transactions",
      "        if (RUNNERS.has(property)) inspect(args[0], state);\n",
      "",
      "rejects transaction control statements",
    ],
  ]),
  ...mutantsOf("src/storage/sql/settle.ts", "tests/core/storage/libsql_conformance.test.ts", [
    [
      "a batch names each row under its own claim",
      "if (last?.claimedAt !== claimedAt || last.claimedBy !== claimedBy) {",
      "if (last === undefined) {",
      "settle",
    ],
  ]),
  ...mutantsOf("src/delivery/executor/receiver_transaction.ts", "tests/postgres/outbox/pg.slow.test.ts", [
    [
      "an ordered receiver's own transaction cannot claim its key",
      "const writesSuccessFirst = !receiver?.policy.ordered &&",
      "const writesSuccessFirst =",
      "skips the next row of its key",
    ],
  ]),
  ...mutantsOf("src/retry/crash_suspect.ts", CRASHES, [
    [
      "a row that lapsed before runs alone",
      "return lapses >= threshold &&",
      "return lapses < 0 &&",
      "ends dead without affecting others",
    ],
  ]),
  ...mutantsOf("src/retry/crash_suspect.ts", OUTBOX, [
    ["a single lapse does not isolate a delivery", "SUSPECT_LAPSES = 2", "SUSPECT_LAPSES = 1", "after one lapse"],
    [
      "a delivery's last chance is isolated",
      "maxLapses > SUSPECT_LAPSES ? SUSPECT_LAPSES : 1",
      "SUSPECT_LAPSES",
      "last chance",
    ],
  ]),
  ...mutantsOf("src/delivery/admission/slot_pool.ts", OUTBOX, [
    ["slots are reserved for idle receivers", "this.#free - reserve", "this.#free", "beside hung receivers"],
  ]),
  ...mutantsOf("src/delivery/pipeline.ts", "tests/core/outbox/pglite.slow.test.ts", [
    ["after an outage, renewals come before claims", "await this.#yieldToLeaseHolders();", "void 0;", "renew first"],
  ]),
  ...mutantsOf("src/storage/postgres/statements/acknowledge.ts", "tests/postgres/storage/locked_tables.slow.test.ts", [
    [
      "a transaction locks history before its handler's work",
      "insert into ${owed}.history (id) select 0",
      "select 0",
      ".",
    ],
  ]),
  ...mutantsOf("src/delivery/attempt_runner.ts", OUTBOX, [
    [
      "a lease is renewed until its outcome is written",
      "const committing = commit(",
      "this.#leases.delete(attempt);\n    const committing = commit(",
      "keeps its lease, and is reported",
      "tests/core/outbox/virtual_time.test.ts",
    ],
    [
      "running deliveries renew their leases",
      "if (!this.#options.within) this.#leases.add(attempts, claimedAt);",
      "if (this.#options.within) this.#leases.add(attempts, claimedAt);",
      "leases",
      OUTBOX,
    ],
  ]),
  ...mutantsOf("src/delivery/executor/decode.ts", CRASHES, [
    [
      "a row that lapses too often is dead",
      "if (delivery.lapses > core.settings.maxLapses)",
      "if (delivery.lapses > core.settings.maxLapses + 1_000)",
      "a receiver that kills its process every time ends dead",
    ],
  ]),
  ...mutantsOf("src/retry/decide_settlement.ts", "tests/core/retry/decide_settlement.test.ts", [
    [
      "the attempt limit is enforced",
      "if (context.attempt >= context.maxAttempts) return",
      "if (context.attempt > context.maxAttempts) return",
      ".",
    ],
  ]),
  ...mutantsOf(
    "src/delivery/completer/settlement_batcher.ts",
    "tests/core/delivery/completer/settlement_batcher.test.ts",
    [
      [
        "an outcome whose row is locked is sent again",
        'if (answer === "busy" && !this.#givenUp) busy.push(one);',
        'if (answer === "busy" && this.#givenUp) busy.push(one);',
        ".",
      ],
      ["an outage waits for a locked row's outcome", "await requeued;", "", "."],
      ["an outage does not wait for a long lock", "this.#outageBusyWaits--;", "", "."],
    ],
  ),
  ...mutantsOf("src/delivery/attempt/lease_renewer.ts", "tests/core/delivery/attempt/lease_renewer.test.ts", [
    [
      "a lease that was not renewed is lost",
      "      else this.#lost(lease);\n",
      "      else lease.renewedAt = startedAt;\n",
      ".",
    ],
    ["a busy claim is kept", "busy.has(lease.fence.id) &&", "false &&", "."],
    ["a busy claim ends with its lease", " && startedAt < giveUpAt", "", "."],
    ["a busy claim is kept briefly after an outage", " + MIN_BUSY_MS", "", "."],
    ["a busy claim with an outcome is renewed again", "|| lease.isLocked)", "|| lease.isLocked || lease.outcome)", "."],
    ["a busy claim that has lapsed prolongs an outage", "now >= renewedAt + leaseMs", "false", "."],
    ["a busy claim that is gone no longer prolongs an outage", "if (this.#failing) return [...this.#held];", "", "."],
    [
      "reclaiming a row invalidates the earlier local claim",
      "if (latest === claims) return;",
      "if (latest !== null) return;",
      ".",
    ],
    [
      "a claim that may have lapsed is renewed before its receiver starts",
      "lease.leaseMs * 0.8",
      "lease.leaseMs * 80",
      ".",
    ],
  ]),
  ...mutantsOf("src/delivery/scheduler/ordering_key_guard.ts", OUTBOX, [
    [
      "a key waits for a timed-out handler",
      "    return [...this.#blocks.get(keyOf(delivery)) ?? []].some(({ until }) => now < until);",
      "    return [...this.#blocks.get(keyOf(delivery)) ?? []].some(({ until }) => now > until);",
      "ordered",
    ],
  ]),
  ...mutantsOf("src/storage/postgres/transaction.ts", OUTBOX, [
    [
      "a join does not match a later transaction",
      "++markCount",
      "markCount",
      "every join",
      "tests/postgres/firing/early_end.test.ts",
    ],
  ]),
  ...mutantsOf("src/storage/postgres/connection/transaction_watch.ts", "tests/postgres/firing/early_end.test.ts", [
    ["pg: the COMMIT of an aborted transaction rejects", 'commands[0] === "ROLLBACK"', "false", "stored whole"],
    ["pg: a COMMIT after an early end rejects", "watch?.takeEarlyEnd()", "false", "stored whole"],
    ["pg: a hidden client is found by its mark", "setsMark(text) &&", "false &&", "hides its client"],
    ["pg: only the marked client is watched", "setsMark(text) &&", "", "hides its client"],
    ["pg: a nested BEGIN rejects", "!watch?.forgetNestedBegin()", "true", "stored whole"],
  ]),
  ...mutantsOf("src/testing/test_tables.ts", "tests/core/testing/reset_outbox.test.ts", [
    ["a live consumer's tables are not reset", "kind === CONSUMES", "false", "has only called"],
  ]),
  ...mutantsOf("src/operations/missed/report.ts", "tests/core/outbox/virtual_time.test.ts", [
    ["a recent gap fails the check", "isRecent && !gap.listing.doubt", "false", "a gap fails the check"],
  ]),
  ...mutantsOf("src/firing/own_database.ts", "tests/postgres/storage/own_database.test.ts", [
    ["a join on another database is refused", "ours === theirs", "true", "refuses another database"],
  ]),
  ...mutantsOf("src/firing/nested_transaction.ts", "tests/mysql/firing/nested_transactions.test.ts", [
    [
      "a nested transaction that was rejected never commits",
      "    void scope!.markRollbackOnly(lockDeadlock);\n",
      "",
      "and never commits",
    ],
  ]),
  ...mutantsOf("src/firing/open_joins.ts", OUTBOX, [
    [
      "fire(outbox) is refused in an open joined transaction",
      "    latestOfTask.enterWith(new Map(running).set(this, id));\n",
      "",
      "retry loop",
      "tests/postgres/compatibility/joining.test.ts",
    ],
  ]),
  ...mutantsOf("src/firing/joining.ts", OUTBOX, [
    [
      "a joined transaction that ended early rejects",
      "    if (endedEarly()) throw new TransactionEndedEarly();\n",
      "",
      ".",
      "tests/postgres/firing/early_end.test.ts",
    ],
    [
      "a failed joining triggers follow-up work only for committed events",
      "runAfterCommit(core, committed)",
      "runAfterCommit(core, fired)",
      "an error of the work passes through",
    ],
    [
      "only committed events of a joined transaction trigger follow-up work",
      "committedSoFar(core as Core, all, state, mustVerify);",
      "Promise.resolve(all);",
      "joining",
    ],
  ]),
  ...mutantsOf("src/firing/after_commit.ts", OUTBOX, [
    [
      "events rolled back by a driver savepoint trigger no follow-up work",
      "(committed) => run(core, committed)",
      "() => run(core, fired)",
      ".",
      "tests/postgres/firing/driver_savepoints.test.ts",
    ],
  ]),
  ...mutantsOf("src/firing/transaction.ts", OUTBOX, [
    ["a caught veto still aborts the transaction", "    if (this.#veto) throw this.#veto.reason;\n", "", "inline"],
    [
      "a commit waits for unawaited fires",
      "    if (this.#tracker.open) await this.#tracker.finish();\n",
      "",
      "(firing|unawaited|inline receivers)",
    ],
    [
      "a rolled-back savepoint triggers no follow-up work",
      "return { result: await runScope(scope, work), fired: scope.afterCommit };",
      "return { result: await runScope(scope, work).finally(() => this.afterCommit.push(...scope.afterCommit)), fired: [] };",
      "savepoints",
    ],
  ]),
  ...mutantsOf("src/firing/keep_alive.ts", OUTBOX, [
    ["the host waits for events that receivers fire", "outer.until(keepAlive.ended);", "", "after the commit"],
    ["the host waits for housekeeping", "await Promise.all(core.housekeeping);", "", "after the commit"],
  ]),
  ...mutantsOf("src/firing/commit_watcher.ts", OUTBOX, [
    ["the host waits for a joined transaction", "keepAlive?.until(watching.promise);", "", "after the commit"],
  ]),
  ...mutantsOf("src/firing/tracker.ts", "tests/core/firing/tracker.test.ts", [
    ["an unhandled failure fails the transaction", "if (!running.observed) throw reason;", "void reason;", "."],
  ]),
  ...mutantsOf("src/consuming/receive.ts", CONSUMING, [
    [
      "a message is claimed before its work",
      "if (!await writes.follow(inbox.begin(tx, row, serverLimitMs(consumer), clock.now()))) return undefined;",
      "await inbox.begin(tx, row, serverLimitMs(consumer), clock.now());",
      "is processed once",
    ],
    [
      "a message is claimed before external work",
      "if (fence === null) return undefined;",
      "",
      "outside",
    ],
    [
      "a message of a lower rank is stale",
      "        if (await isStale(work, scope)) {\n          await inbox.markStale(tx, row, clock.now());",
      "        if (await isStale(work, scope) === null) {\n          await inbox.markStale(tx, row, clock.now());",
      "ranks",
    ],
  ]),
  ...mutantsOf("src/consuming/run_claimed.ts", CONSUMING, [
    [
      "processing a parked message requires its claim",
      "      if (!await writes.follow(inbox.open(scope.storageTx, fence, serverLimitMs(consumer)))) return false;\n",
      "      await inbox.open(scope.storageTx, fence, serverLimitMs(consumer));\n",
      "failure handling",
    ],
  ]),
  ...mutantsOf("src/consuming/slots.ts", CONSUMING, [
    ["slots are reserved for idle topics", "SlotPool(size, reserved,", "SlotPool(size, 0,", "a hung topic"],
  ]),
  ...mutantsOf("src/consuming/retry_loop.ts", CONSUMING, [
    ["a crash suspect is the only claimed message", "message !== suspect", "!message", "crash suspect"],
  ]),
  ...mutantsOf("src/consuming/timeout.ts", CONSUMING, [
    [
      "an abandoned handler loses its transaction",
      "    scope?.abandon();\n",
      "",
      "failure handling",
    ],
  ]),
  ...mutantsOf("src/publishing/also_as.ts", OUTBOX, [
    [
      "a publisher waits for every confirm",
      "if (failures.length === 0) return;",
      "if (failures.length < 1_000) return;",
      ".",
      "tests/core/publishing/confirms.test.ts",
    ],
  ]),
  ...mutantsOf("src/storage/sql/settle.ts", OUTBOX, [
    [
      "the latest claim of a row wins",
      "other.fence.claimedAt < item.fence.claimedAt) latest.set",
      "other.fence.claimedAt > item.fence.claimedAt) latest.set",
      "in a file (renew|settle) ",
      "tests/core/storage/libsql_conformance.test.ts",
    ],
  ]),
  ...mutantsOf("src/storage/sql/claimed.ts", OUTBOX, [
    [
      "a transaction cannot claim the row it acknowledges",
      "acknowledged.map((fence) => ({ fence, leaseMs: OWN_LEASE_MS }))",
      "acknowledged.slice(0, 0).map((fence) => ({ fence, leaseMs: OWN_LEASE_MS }))",
      "in a file acknowledge ",
      "tests/core/storage/libsql_conformance.test.ts",
    ],
  ]),
  ...mutantsOf("src/storage/postgres/acknowledgement/open.ts", "tests/postgres/storage/pg_conformance.test.ts", [
    [
      "Postgres: a lost claim opens no transaction",
      "if (result?.areAllLocked) return",
      "if (result) return",
      "with pg acknowledge ",
    ],
  ]),
  ...mutantsOf("src/storage/postgres/drivers/postgresjs/run.ts", "tests/postgres/storage/conformance.test.ts", [
    [
      "postgres.js 4: the lock on a delivery is outside of its receiver's savepoint",
      "return await query.values().then((rows) => rows as Row[]);",
      "return await query.values() as Row[];",
      "by URL acknowledge ",
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/acknowledgement.ts", "tests/core/storage/libsql_conformance.test.ts", [
    [
      "SQLite: a batch records all of its rows or none",
      "results.length === 1 || wereApplied(results) ? results",
      "results.length > 0 ? results",
      "in a file acknowledgeAll ",
    ],
  ]),
  ...mutantsOf("src/delivery/executor/receiver_transaction.ts", "tests/core/delivery/executor/batch.test.ts", [
    [
      "a batch that lost a claim opens no transaction",
      "this.attempts.some(({ interruption }) => interruption)",
      "this.attempts.length === 0",
      ".",
    ],
  ]),
  ...mutantsOf("src/storage/postgres/migrations/migrator.ts", "tests/postgres/storage/pg_conformance.test.ts", [
    [
      "Postgres: one process migrates at a time",
      "    await this.#lock(tx, isFirstAttempt);\n",
      "",
      "with pg migrate ",
    ],
  ]),
  ...mutantsOf("src/storage/postgres/append.ts", "tests/postgres/storage/pruning.slow.test.ts", [
    [
      "Postgres: a fire is retried if its dedupe key is freed",
      "if (retryIds.size === 0) return",
      "if (retryIds.size >= 0) return",
      "dedupe key",
    ],
  ]),
  ...mutantsOf("src/delivery/attempt/lease_renewer.ts", "tests/core/delivery/attempt/lease_renewer.test.ts", [
    [
      "enqueuing a task waits for a renewal in flight",
      "    await this.#renewing;\n",
      "",
      "task queue",
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/connection/database.ts", "tests/core/storage/sqlite/leases.test.ts", [
    ["SQLite: a claim that waited lets lease holders renew", "if (!yields) return", "return", "lapsed during a lock"],
    [
      "SQLite: a long transaction extends the leases whose renewal it blocked",
      "if (heldMs > LONG_TRANSACTION_MS)",
      "if (heldMs > 1_000 * LONG_TRANSACTION_MS)",
      "other processes",
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/connection/lease_tracker.ts", "tests/core/storage/sqlite/leases.test.ts", [
    [
      "SQLite: a commit renews its process's leases",
      "} else if (now - held.renewedAt >= held.leaseMs / 3) {",
      "} else if (now - held.renewedAt >= held.leaseMs * 300) {",
      ".",
    ],
    [
      "SQLite: an inactive holder's lease expires",
      "if (held.waiting === 0 && held.requestedAt + held.leaseMs < since) {",
      "if (held.waiting < 0) {",
      ".",
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/connection/write_queue.ts", "tests/core/storage/sqlite/queue.test.ts", [
    [
      "SQLite: one transaction of a process at a time",
      "if (this.#held) await new Promise<void>",
      "if (this.#held && this.#waiting.length > 0) await new Promise<void>",
      ".",
    ],
  ]),
];
