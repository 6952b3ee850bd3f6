import { type Mutant, mutantsOf } from "./mutant.ts";

const POSTGRES = "tests/postgres/storage/conformance.test.ts";
const SQLITE = "tests/core/storage/libsql_conformance.test.ts";
const MYSQL = "tests/mysql/storage/conformance.test.ts";
const OUTBOX = "tests/core/outbox/virtual_time.test.ts";

const KEEPS_CLAIM = "a row with a live lease keeps its claim";
const LAPSED = "invalidates a lapsed claim";
const OTHER_OUTCOME = "any other outcome of a cancelled claim";
const REPORTED = "a later claim report the request";
const UNCOMMITTED = "notices a cancellation that has not committed";

/** What keeps an attempt from starting after its cancellation, and a running one from being torn. */
export const cancellationMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/sql/cancellation.ts", OUTBOX, [
    ["a cancellation lets the start window pass", "realTimers.now() + START_WINDOW_MS", "0", "is claimed ahead"],
    [
      "a check of claims compares their fences",
      "row?.claimedBy !== claimedBy || row.claimedAt !== claimedAt",
      "!row",
      REPORTED,
      SQLITE,
    ],
    [
      "a cancellation leaves out the rows that its transaction acknowledges",
      "!ownIds.has(id)",
      "true",
      "cannot cancel or claim the lapsed row",
      POSTGRES,
    ],
  ]),
  ...mutantsOf("src/delivery/attempt/cancellation_check.ts", OUTBOX, [
    [
      "an attempt starts only within its window",
      "attempt.checkedAt >= START_WINDOW_MS",
      "0 < 0",
      "cancelled at random",
    ],
    [
      "a locked delivery does not start",
      'if (state.kind === "locked") attempt.end({ kind: "released" });',
      "",
      "does not start during a cancellation",
      "tests/postgres/outbox/postgresjs.test.ts",
    ],
  ]),
  ...mutantsOf("src/delivery/executor/batch.ts", OUTBOX, [
    [
      "a batch checks its members before it starts",
      "checkAll(this.#members)",
      "checkAll([])",
      "waits in an open batch",
    ],
  ]),
  ...mutantsOf("src/delivery/attempt/attempt.ts", OUTBOX, [
    ["a claim with a request does not start", "= delivery.cancelReason ?", "= false ?", "if its worker dies"],
  ]),
  ...mutantsOf("src/operations/cancel/cancel.ts", OUTBOX, [
    ["a receiver does not cancel itself", "[...ownIds, ", "[", "cancels its own deliveries"],
  ]),
  ...mutantsOf("src/operations/replay/replay.ts", OUTBOX, [
    [
      "a replay drops old requests",
      "await core.storage.queries(cancelQueries).pruneCancellations()",
      "void 0",
      "can be replayed",
    ],
  ]),
  ...mutantsOf("src/storage/postgres/statements/cancellation.ts", POSTGRES, [
    ["Postgres: cancel keeps a live claim", "when locked.is_idle then", "when true then", KEEPS_CLAIM],
    ["Postgres: cancel waits for no lock", " skip locked", "", "an open receiver transaction keeps its claim"],
    ["Postgres: cancel invalidates the last claim", " claimed_by = null,", "", LAPSED],
    ["Postgres: a check of claims sees locks", 'isLockedByTransaction("delivery")', '"false"', UNCOMMITTED],
    [
      "Postgres: a locked row gets a request",
      "and ${requestsSkipped}",
      "and not ${requestsSkipped} and false",
      "does not wait for a receiver's transaction",
      "tests/postgres/outbox/postgresjs.test.ts",
    ],
  ]),
  ...mutantsOf("src/storage/postgres/statements/settle.ts", POSTGRES, [
    ["Postgres: an outcome obeys a request", "when outcome.cancel_reason is null", "when true", OTHER_OUTCOME],
  ]),
  ...mutantsOf("src/storage/sqlite/statements/cancellation.ts", SQLITE, [
    ["SQLite: cancel keeps a live claim", '${hasNoLiveLease("delivery", now)}', "true", KEEPS_CLAIM],
    ["SQLite: cancel invalidates the last claim", " claimed_by = null,", "", LAPSED],
  ]),
  ...mutantsOf("src/storage/sqlite/statements/settle.ts", SQLITE, [
    ["SQLite: an outcome obeys a request", "when ${cancelReason} is null", "when true", OTHER_OUTCOME],
  ]),
  ...mutantsOf("src/storage/mysql/statements/cancellation.ts", MYSQL, [
    ["MySQL: cancel keeps a live claim", "row.isCancellable && row.isIdle", "row.isCancellable", KEEPS_CLAIM],
    ["MySQL: a cancel invalidates the last claim", "delivery.claimed_by = null, ", "", LAPSED],
    ["MySQL: a check of claims sees locks", " for share of delivery skip locked", "", UNCOMMITTED],
    [
      "MySQL: a cancel rechecks its rows under the lock",
      "flag(isCancellable)",
      'flag("true")',
      "a success and a cancel",
      "tests/mysql/proof/races.slow.test.ts",
    ],
    [
      "MySQL: a cancel depends on the joined transaction",
      "where: isCurrent,",
      "",
      "a lost transaction cancels nothing",
      "tests/mysql/proof/fences.slow.test.ts",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/settle.ts", MYSQL, [
    ["MySQL: an outcome obeys a request", "row.cancelReason === null ?", "true ?", OTHER_OUTCOME],
  ]),
];
