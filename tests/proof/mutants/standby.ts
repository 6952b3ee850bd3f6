import { type Mutant, mutantsOf } from "./mutant.ts";

const OVERDUE = "tests/clusters/standby_wait/overdue_commit.test.ts";
const OTHERS = "tests/clusters/standby_wait/other_requests.test.ts";
const DIAGNOSIS = "tests/clusters/standby_wait/diagnosis.test.ts";
const CANCELLED = "tests/clusters/standby_wait/cancelled_wait.test.ts";
const DONE = "tests/clusters/standby_wait/already_done.test.ts";
const MYSQL = "tests/clusters/standby_wait/mysql.slow.test.ts";

const RECEIVER = "of a receiver stays invisible";
const NO_FURTHER_WRITE = "no further write";
const GUARD = "if (this.standby.isGuarding && mayWrite(statement)) await this.standby.admitWrite(what);";

/** Commits that wait for a synchronous standby: what keeps them invisible, bounds their number, and names the cause. */
export const standbyMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/postgres/statements/acknowledge.ts", OTHERS, [
    [
      "Standby: a waiting COMMIT is not interrupted",
      "and not (${isCommitSent} and ${HAS_SYNCHRONOUS_STANDBY})",
      "and ${isCommitSent} is not null",
      RECEIVER,
      OVERDUE,
    ],
    [
      "Standby: a COMMIT that has yet to wait is not interrupted",
      "${isCommitSent} and ${HAS_SYNCHRONOUS_STANDBY}",
      "${isCommitSent} and ${activity}.wait_event = 'SyncRep'",
      "left alone even before",
    ],
    ["Standby: without one, a COMMIT is interrupted", " and ${HAS_SYNCHRONOUS_STANDBY})", ")", "but without such"],
  ]),
  ...mutantsOf("src/storage/postgres/acknowledgement/acknowledgement.ts", OVERDUE, [
    [
      "Standby: a hung statement is interrupted",
      "isCommitSent: scope.isKept",
      "isCommitSent: true",
      "hung statement",
      OTHERS,
    ],
    [
      "Standby: a receiver's overdue commit stops writes",
      "if (scope.isKept) connections.standby.onUnanswered();",
      "",
      RECEIVER,
    ],
  ]),
  ...mutantsOf("src/storage/postgres/statements/stalled_sessions.ts", OTHERS, [
    [
      "Standby: a waiting commit is not a stalled session",
      "and activity.wait_event = 'ClientRead'",
      "",
      "stalled sessions",
    ],
  ]),
  ...mutantsOf("src/storage/postgres/connection/connections.ts", OVERDUE, [
    [
      "Standby: an overdue commit stops writes",
      'if (isOpen && causeOf(error) === "noReply" && !isCallerError(error)) this.standby.onUnanswered();',
      "",
      NO_FURTHER_WRITE,
    ],
    ["Standby: a cancelled wait is logged", "warnIfWaitCancelled(notice);", "", "the wait was cancelled", CANCELLED],
    ["Standby: claims are refused", `${GUARD}\n    const work =`, "const work =", NO_FURTHER_WRITE],
    ["Standby: other writes are refused", `${GUARD}\n    const pool =`, "const pool =", NO_FURTHER_WRITE],
  ]),
  ...mutantsOf("src/storage/postgres/drivers/postgresjs/query_timeout.ts", CANCELLED, [
    ["Standby: a commit that timed out is no success", "if (!seconds)", "if (true)", "query_timeout"],
  ]),
  ...mutantsOf("src/storage/postgres/statements/fragments/session.ts", CANCELLED, [
    ["Standby: claims wait for it", " and not ${HAS_SYNCHRONOUS_STANDBY}", "", "is not delivered"],
    [
      "Standby: none is needed without WAL senders",
      " and current_setting('max_wal_senders') <> '0'",
      "",
      "without WAL senders",
      DIAGNOSIS,
    ],
  ]),
  ...mutantsOf("src/storage/postgres/connection/standby.ts", CANCELLED, [
    ["Standby: a shutdown is not a cancel", " || code === ADMIN_SHUTDOWN", "", "as in a shutdown"],
  ]),
  ...mutantsOf("src/storage/postgres/append.ts", DONE, [
    ["Standby: an ignored duplicate waits", "await tx.send(awaitStandby(), [], false)", "void 0", "may only fire"],
  ]),
  ...mutantsOf("src/firing/transaction.ts", DONE, [
    ["Standby: DuplicateEvent waits after a rollback", "else this.duplicateOn = server;", "", "a savepoint's"],
    [
      "Standby: DuplicateEvent waits in a join",
      "await confirmBesideJoined(this.core.storage, server)",
      "void 0",
      "may only fire",
    ],
  ]),
  ...mutantsOf("src/consuming/receive.ts", DONE, [
    ["Standby: a duplicate message waits", "if (standbyServer) await", "if (false) await", "a resent message"],
  ]),
  ...mutantsOf("src/operations/shared/unchanged.ts", DONE, [
    ["Standby: an operation without changes waits", "count === 0 && !dryRun", "false", "a requeue"],
  ]),
  ...mutantsOf("src/consuming/execute.ts", OVERDUE, [
    [
      "Standby: a consumer opens no transaction",
      'storage.standby.guard("open a transaction", run)',
      "run()",
      "of a consumer stays",
    ],
  ]),
  ...mutantsOf("src/delivery/completer/commit.ts", OTHERS, [
    ["Standby: a receiver's timeout uses no attempt", " || core.storage.standby.wasWaiting()", "", "hung statement"],
  ]),
  ...mutantsOf("src/consuming/settle.ts", OTHERS, [
    [
      "Standby: a consumer's timeout uses no attempt",
      " || isHeldUpByStandby(attempt, error)",
      "",
      "a consumer's timeout",
    ],
  ]),
  ...mutantsOf("src/storage/postgres/connection/standby.ts", DIAGNOSIS, [
    ["Standby: check finds one that is not connected", "hasSlowCommit || !isConnected", "hasSlowCommit", "any role"],
    [
      "Standby: check finds one that confirms nothing",
      "hasSlowCommit || !isConnected",
      "!isConnected",
      "confirms nothing",
    ],
    [
      "Standby: one whose state is hidden counts as connected",
      "standby.sync_state is null or ",
      "",
      "confirms nothing",
    ],
  ]),
  ...mutantsOf("src/storage/connection/own_requests.ts", DIAGNOSIS, [
    ["Standby: an overdue request names it", "await this.#storage.standby.isWaiting()", "false", "instead of a lock"],
  ]),
  ...mutantsOf("src/relay/lock_monitor.ts", DIAGNOSIS, [
    [
      "Standby: no advice to end a waiting session",
      "await this.#core.storage.standby.isWaiting()",
      "false",
      "replaces the lock",
    ],
  ]),
  ...mutantsOf("src/maintenance/heartbeat.ts", DIAGNOSIS, [
    ["Standby: a slow heartbeat asks the server", "void storage.standby.isWaiting()", "void 0", "an idle consumer"],
  ]),
  ...mutantsOf("src/storage/mysql/standby.ts", MYSQL, [
    [
      "Standby: MySQL's waiting commits are found",
      "if (first === null) return",
      "if (first !== undefined) return",
      "on MySQL",
    ],
    [
      "Standby: a hidden group is noted",
      'if (members === null) return "hidden";',
      "if (members === null) return;",
      "cannot see",
    ],
  ]),
];
