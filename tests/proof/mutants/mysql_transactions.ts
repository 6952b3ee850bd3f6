import { type Mutant, mutantsOf } from "./mutant.ts";

const RACES = "tests/mysql/proof/races.slow.test.ts";
const FENCES = "tests/mysql/proof/fences.slow.test.ts";
const SUITE = "tests/mysql/storage/conformance.test.ts";
const POOLED = "tests/mysql/storage/pooled_state.slow.test.ts";
const TRANSACTIONS = "tests/mysql/storage/transactions.test.ts";

/** What keeps an event or acknowledgement from committing without its change on MySQL. */
export const mysqlTransactionMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/mysql/connection/managed_transaction.ts", TRANSACTIONS, [
    ["MySQL: transactions read committed rows", "'READ-COMMITTED'", "'REPEATABLE-READ'", "a prune and a replay", RACES],
    [
      "MySQL: a failed statement is remembered",
      "this.#failures.push({ cause: error, position });",
      "",
      "commits nothing after",
    ],
    ["MySQL: a savepoint forgives no earlier failure", "failure.position < setAt || ", "", "forgives a failure"],
    ["MySQL: a commit waits for running statements", "this.runningStatements > 0", "false", "commits nothing after"],
    [
      "MySQL: the server ends a hung transaction",
      'idleMs === undefined ? ""',
      'true ? ""',
      "a hung transaction is terminated",
      SUITE,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/connection/connections.ts", TRANSACTIONS, [
    [
      "MySQL: the application's statements run under XA",
      '"work", xaCommands()',
      '"work", ORDINARY',
      "commits nothing after",
    ],
    [
      "MySQL: the storage sends nothing behind a deadlock",
      "last = last.then(send, send)",
      "last = send()",
      "writes nothing behind a deadlock",
    ],
    ["MySQL: statements name the storage's database", "inDatabase(text, database)", "text", "after a USE", POOLED],
    [
      "MySQL: a lone statement needs autocommit",
      " && isAutocommitting(reply)",
      "",
      "is replaced if it was released",
      POOLED,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/connection/guarded_connection.ts", SUITE, [
    [
      "MySQL: a client is unusable after its transaction",
      "if (message !== null) throw new TypeError(message);",
      "",
      "the client is unusable after the transaction ends",
    ],
    [
      "MySQL: a client cannot be released",
      "!RESERVED.has(property)",
      "true",
      "from releasing its connection",
      TRANSACTIONS,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/connection/joined_transaction.ts", TRANSACTIONS, [
    [
      "MySQL: a marker detects a lost transaction",
      "digest = ${marker} and slot = ${KEY_SLOT})`",
      "digest = ${marker} and slot = ${KEY_SLOT}) is not null`",
      "a lost transaction fires nothing",
      FENCES,
    ],
    [
      "MySQL: nothing is sent after a joined transaction ends",
      "if (watched.isEnding) return",
      "if (false) return",
      "refuses a fire after",
    ],
    ["MySQL: a veto fails later writes", '"start transaction read only"', '"do 0"', "later writes after a veto"],
    ["MySQL: a veto fails the COMMIT", "    refuseCommit(connection);\n", "", "later writes after a veto"],
    [
      "MySQL: a fire's deadlock fails later writes",
      "void this.#replaceWithReadOnly();",
      "void 0;",
      "after a fire has deadlocked",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/connection/transaction_watch.ts", TRANSACTIONS, [
    [
      "MySQL: a joined transaction with events cannot commit implicitly",
      "implicitCommit !== undefined && tx.hasWritten",
      "false",
      "commits nothing after",
    ],
    [
      "MySQL: a COMMIT fails after a caught deadlock",
      "!tx.isEnding && watch.isAutocommitting !== false",
      "false",
      "follows a caught deadlock",
    ],
    [
      "MySQL: a reply shows that no transaction is open",
      " || replies.some(isOutsideTransaction)",
      "",
      "refuses a connection without a transaction",
    ],
    [
      "MySQL: a queued COMMIT ends a joined transaction",
      "tx.isEnding = ends;",
      "",
      "a fire behind a queued COMMIT",
      FENCES,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/transaction.ts", SUITE, [
    [
      "MySQL: a vetoed transaction does not commit",
      "this.#isRollbackOnly = true;",
      "",
      "an aborted transaction does not commit",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/fire.ts", FENCES, [
    [
      "MySQL: a fire depends on the joined transaction",
      " where ${tx.isCurrent}",
      "",
      "a lost transaction fires nothing",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/append.ts", FENCES, [
    [
      "MySQL: the fires of a transaction take dedupe keys in turn",
      "tx.oneAtATime(",
      "Promise.resolve().then(",
      "even if the first is slower",
    ],
    [
      "MySQL: half a fire is retracted",
      "await retract(session, tables, events.map(({ id }) => id))",
      "await Promise.resolve()",
      "removes an event whose deliveries were rejected",
      TRANSACTIONS,
    ],
    [
      "MySQL: deliveries are unique per event, receiver and target",
      "  requireDistinct(deliveries);\n",
      "",
      "rejects a duplicate delivery",
      SUITE,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/key_locks.ts", FENCES, [
    [
      "MySQL: a dedupe key depends on the joined transaction",
      "where ${tx.isCurrent}",
      "where true",
      "a lost transaction fires nothing",
    ],
    [
      "MySQL: a duplicate's key is read past the snapshot",
      "digests)}\n      for share",
      "digests)}",
      "newer than its snapshot",
    ],
    [
      "MySQL: a duplicate's event is read past the snapshot",
      "listed.id\n      for share",
      "listed.id",
      "newer than its snapshot",
    ],
    [
      "MySQL: a serialized key is locked exclusively",
      "insert into ${locks} ${newKeys} on duplicate key update used_at = new_key.value",
      "insert ignore into ${locks} ${newKeys}",
      "two fires of a serialized key",
      RACES,
    ],
    [
      "MySQL: guard rows confine the gap of a contested key",
      "[...guardSlots, KEY_SLOT]",
      "[KEY_SLOT]",
      "hold up no other fire",
      TRANSACTIONS,
    ],
    [
      "MySQL: keys are locked in order",
      "[...valueByDigest.keys()].sort()",
      "[...valueByDigest.keys()]",
      "dedupe keys in opposite order",
      TRANSACTIONS,
    ],
  ]),
];
