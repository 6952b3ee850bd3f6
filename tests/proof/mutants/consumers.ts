import { type Mutant, mutantsOf } from "./mutant.ts";

const SQLITE = "tests/core/consuming/virtual_time.test.ts";
const POSTGRES = "tests/postgres/consuming/postgresjs.test.ts";
const PLANS = "tests/postgres/consuming/plans.test.ts";
const MYSQL = "tests/mysql/consuming.test.ts";

const HOLDS_BACK = "holds back its key, and only its key";
const NOT_RESCHEDULED = "is not rescheduled";
const REPLAYED = "replayed messages run one at a time";

/** The statements that Postgres and SQLite write alike. */
function statementMutants(backend: string, test: string): Mutant[] {
  const named = (what: string) => `${backend}: ${what}`;
  return mutantsOf(`src/storage/${backend.toLowerCase()}/statements/messages.ts`, test, [
    [named("rescheduling compares the due time"), "= ${availableAt}", ">= ${availableAt}", NOT_RESCHEDULED],
  ]);
}

/** The guards of consumers' order, identity, retries and privacy. */
export const consumerMutants: readonly Mutant[] = [
  ...statementMutants("Postgres", POSTGRES),
  ...statementMutants("SQLite", SQLITE),
  ...mutantsOf("src/storage/postgres/statements/inbox.ts", POSTGRES, [
    ["Postgres: an arrival respects a blocked key", "and earlier.blocks_key and", "and false and", HOLDS_BACK],
  ]),
  ...mutantsOf("src/storage/postgres/statements/inbox.ts", PLANS, [
    ["Postgres: an arrival keeps to the index of keys", "      ${AVOID_SORT}\n", "", "backlog is not read"],
    ["Postgres: a small inbox has no cached plans", "PAGES = 32", "PAGES = 0", "cached only while"],
  ]),
  ...mutantsOf("src/storage/postgres/statements/messages.ts", POSTGRES, [
    [
      "Postgres: a replayed message waits for its turn",
      "case when message.blocks_key then",
      "case when false then",
      REPLAYED,
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/statements/inbox.ts", SQLITE, [
    ["SQLite: an arrival respects a blocked key", "and key = ${key} and", "and key = ${key} || '?' and", HOLDS_BACK],
  ]),
  ...mutantsOf("src/storage/sqlite/statements/messages.ts", SQLITE, [
    ["SQLite: a replayed message waits for its turn", "iif(message.blocks_key,", "iif(false,", REPLAYED],
  ]),
  ...mutantsOf("src/storage/mysql/statements/inbox.ts", MYSQL, [
    [
      "MySQL: an arrival respects a blocked key",
      "blocked_key = ${key} and",
      "blocked_key = ${messageId} and",
      HOLDS_BACK,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/messages.ts", MYSQL, [
    ["MySQL: rescheduling compares the due time", "= ${availableAt}", ">= ${availableAt}", NOT_RESCHEDULED],
    ["MySQL: a replayed message waits for its turn", "if(message.blocks_key,", "if(false,", REPLAYED],
  ]),
  ...mutantsOf("src/operations/messages/advance_key.ts", SQLITE, [
    ["passing a turn locks the key", "    await lockKey(owner, tx, key);\n", "", "while it is being passed", POSTGRES],
    ["a replayed message takes the turn from a failing one", "isSecondOlder && !first.isClaimed", "false", REPLAYED],
    ["stalled keys are advanced", "if (await advanceKey(owner, key))", "if (!key)", "died before passing the turn"],
  ]),
  ...mutantsOf("src/consuming/retry_loop.ts", SQLITE, [
    ["a partial claim is not repeated", "claimed.length === limit", "claimed.length > 0", "drains a key's", POSTGRES],
  ]),
  ...mutantsOf("src/storage/postgres/inbox.ts", "tests/postgres/storage/multixacts.test.ts", [
    [
      "Postgres: a message is settled at the top level",
      "asPostgres(within).releaseSavepoints();",
      "",
      "ordered message",
    ],
  ]),
  ...mutantsOf("src/consuming/receive.ts", SQLITE, [
    [
      "an ordered arrival locks its key",
      "    await lockKey(consumer, tx, key);\n",
      "",
      "is not committed yet",
      POSTGRES,
    ],
    ["a newer version blocks its key", 'missingHandler(consumer, envelope) === "version"', "false", HOLDS_BACK],
    [
      "a waiting arrival advances its key",
      "if (await advanceKey(consumer, key)) worker.onDue();",
      "",
      "next message arrives",
    ],
    [
      "an announced topic is not ignored",
      "!await isAnnounced(consumer, columns.topic)",
      "true",
      "that a new worker has announced",
    ],
  ]),
  ...mutantsOf("src/consuming/key_turns.ts", SQLITE, [
    [
      "a message waits for its key's turn",
      "previous !== undefined && await previous",
      "false",
      "one at a time and in order",
    ],
    ["a message keeps its place in an outage", "if (keepsPlace(error))", "if (false)", "keeps its place"],
    ["no message overtakes one left to the broker", "if (turn.followsGap) {", "if (false) {", "does not come back"],
  ]),
  ...mutantsOf("src/consuming/identity.ts", SQLITE, [
    ["a distinct id outlives the plain one", "row.messageId === distinctId || ", "", "after the first has been pruned"],
    ["a row without a copy id may be any copy", "row.copyId !== null && ", "", "whose copy it was"],
  ]),
  ...mutantsOf("src/consuming/outside_transaction.ts", SQLITE, [
    [
      "a failed handler's transaction rolls back",
      "if (!hasSucceeded) throw",
      "if (false) throw",
      "failure of an outside handler",
    ],
    [
      "an outside transaction requires the claim",
      "if (!await writes.follow(inbox.open(",
      "if (void await writes.follow(inbox.open(",
      "has lost its claim gets no transaction",
    ],
  ]),
  ...mutantsOf("src/consuming/stored_headers.ts", SQLITE, [
    ["credentials are not stored", " && !CREDENTIAL.test(lowerCase)", "", "every header but credentials"],
  ]),
];
