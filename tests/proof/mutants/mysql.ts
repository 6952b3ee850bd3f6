import { type Mutant, mutantsOf } from "./mutant.ts";

const RACES = "tests/mysql/proof/races.slow.test.ts";
const FENCES = "tests/mysql/proof/fences.slow.test.ts";
const SUITE = "tests/mysql/storage/conformance.test.ts";
const OUTBOX = "tests/mysql/outbox.test.ts";

/** The fences, locks and rechecks of MySQL's claims, settlements and limits. */
export const mysqlMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/mysql/takeover.ts", OUTBOX, [
    ["MySQL: a takeover waits for the holder's failure", "early.length > 0", "false", "failures after the lease"],
  ]),
  ...mutantsOf("src/storage/mysql/claim.ts", RACES, [
    [
      "MySQL: a claim leaves out the rows that its transaction acknowledges",
      "[...context.acknowledged]",
      "[]",
      "cannot claim the lapsed row",
      FENCES,
    ],
    [
      "MySQL: an ordered claim leases only the receivers whose turn it has",
      "held.has(receiverKey)",
      "true",
      "an ordered claim and that of",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/claim.ts", RACES, [
    ["MySQL: a claim rechecks its candidates under the lock", "where: isClaimable,", "", "two claims of a delivery"],
    ["MySQL: a claim skips settled rows", "delivery.completed_at is null", "true", "a claim and a cancel"],
    [
      "MySQL: claims of a row have distinct timestamps",
      "greatest(${now}, coalesce(delivery.claimed_at, 0) + 1)",
      "${now}",
      "fences are unique under a frozen clock",
      SUITE,
    ],
    [
      "MySQL: a lapse is counted",
      "delivery.lapses = ${LAPSES_AFTER_CLAIM}",
      "delivery.lapses = delivery.lapses",
      "a row whose lease has lapsed is taken",
      SUITE,
    ],
    ["MySQL: a takeover locks its row", "for update of delivery", "", "two takeovers"],
  ]),
  ...mutantsOf("src/storage/mysql/statements/claim_ordered.ts", RACES, [
    ["MySQL: ordered claims take turns", "for update skip locked", "", "an ordered claim and that of"],
    [
      "MySQL: an ordered claim never waits for its turn",
      "for update skip locked",
      "for update",
      "an ordered claim and that of",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/fragments/order_keys.ts", RACES, [
    [
      "MySQL: only a key's candidate is claimed",
      "${delivery}.id = ${candidate} and ",
      "",
      "an ordered claim and that of",
    ],
    ["MySQL: a dead row blocks its key", "blocking.length === 0", "true", "a dead row blocks only its key", SUITE],
    [
      "MySQL: a lapsed row waits for its key's live lease",
      "sibling.id <> ${delivery}.id",
      "false",
      "before the receiver became ordered",
      FENCES,
    ],
    [
      "MySQL: one row per key runs at a time",
      "of_key.is_waiting, of_key.id",
      "of_key.id",
      "a reopened earlier row waits for the running row",
      SUITE,
    ],
    [
      "MySQL: the head of a key is the oldest",
      "of_key.is_waiting, of_key.id",
      "of_key.is_waiting, of_key.id desc",
      "the oldest row of each key is claimed",
      SUITE,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/next_due.ts", FENCES, [
    ["MySQL: a locked lapsed row is not due", " for share skip locked", "", "a lapsed row is not due while"],
  ]),
  ...mutantsOf("src/storage/mysql/storage.ts", FENCES, [
    [
      "MySQL: a joined transaction cannot claim",
      "if (tx?.isJoined)",
      "if (false)",
      "a joined transaction cannot claim",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/fragments/leases.ts", SUITE, [
    [
      "MySQL: a claim skips live leases",
      "${row}.leased_until is null or ${row}.leased_until <= ${now}",
      "true",
      "a leased row is not taken",
    ],
    [
      "MySQL: the fence in SQL checks the worker",
      "and ${row}.claimed_by = ${claimedBy}",
      "",
      "rejects an incomplete or mismatched claim",
    ],
    [
      "MySQL: the fence in SQL checks the claim time",
      "and ${row}.claimed_at = ${claimedAt}",
      "",
      "a message of an earlier claim of the same worker",
    ],
    [
      "MySQL: the fence in SQL checks that the claim is active",
      "and ${row}.leased_until is not null",
      "",
      "a message that comes after the settlement",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/fragments/rows.ts", RACES, [
    [
      "MySQL: rows are locked before they are written",
      'for update of ${row} ${raw(ifLocked === "skip" ? "skip locked" : "")}',
      "",
      "two claims of a delivery",
    ],
    [
      "MySQL: locked rows are skipped",
      '? "skip locked"',
      '? ""',
      "two claims of a delivery",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/settle.ts", SUITE, [
    ["MySQL: the fence checks the worker", "claimedBy === fence.claimedBy && ", "", "returns lost for another worker"],
    [
      "MySQL: the fence checks the claim time",
      " && claimedAt === fence.claimedAt",
      "",
      "returns lost for the same worker",
    ],
    [
      "MySQL: the fence checks that the claim is active",
      " && row.leasedUntil !== null",
      "",
      "returns already for a repeated settlement",
    ],
    [
      "MySQL: a row is settled once in a batch",
      " && !applied.has(fence.id)",
      "",
      "a claim is settled once in a batch",
      FENCES,
    ],
    [
      "MySQL: a settlement locks its rows",
      'lock: ifLocked === "wait" ? "for update" : "for update skip locked",',
      "",
      "a claim and a late settlement",
      RACES,
    ],
    [
      "MySQL: a settlement waits for no lock",
      'lock: ifLocked === "wait" ? "for update" : "for update skip locked",',
      'lock: "for update",',
      "a claim and a late settlement",
      RACES,
    ],
    [
      "MySQL: an open acknowledgement keeps its rows locked",
      'CLAIM_COLUMNS, lock: "for update"',
      "CLAIM_COLUMNS",
      "a claim and a late receiver",
      RACES,
    ],
    ["MySQL: a batch needs every one of its claims", "fences.every(", "fences.some(", "one lost claim opens nothing"],
    [
      "MySQL: a renewal requires the claim",
      "=> isHeld(locked.get(fence.id), fence));\n    const rows",
      "=> locked.has(fence.id));\n    const rows",
      "a claim and a late renewal",
      RACES,
    ],
    [
      "MySQL: a renewal never shortens a lease",
      "requestedEnd > row.leasedUntil! ? requestedEnd : row.leasedUntil!",
      "requestedEnd",
      "never shortens a lease",
    ],
    [
      "MySQL: a failure depends on the joined transaction",
      "rows, where: isCurrent",
      "rows",
      "a lost transaction settles nothing",
      FENCES,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/settle.ts", SUITE, [
    [
      "MySQL: a success depends on the joined transaction",
      "where: isCurrent,",
      "",
      "a lost transaction settles nothing",
      FENCES,
    ],
    [
      "MySQL: a deleted success depends on the joined transaction",
      " and ${isCurrent}`",
      "`",
      "a lost transaction settles nothing",
      FENCES,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/acknowledge.ts", SUITE, [
    [
      "MySQL: an early success write requires the claim",
      '${isHeldByClaim("delivery", success.fence)}',
      "delivery.id = ${BigInt(success.fence.id)}",
      "a takeover and a receiver",
      RACES,
    ],
    [
      "MySQL: an early success write requires a live lease",
      "and delivery.leased_until > ${DATABASE_CLOCK}",
      "",
      "a lease that never lapsed",
      FENCES,
    ],
    [
      "MySQL: a row that lapsed before gets no early success write",
      "and delivery.lapses = 0",
      "",
      "a lease that never lapsed",
      FENCES,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/acknowledgement.ts", SUITE, [
    [
      "MySQL: an acknowledgement requires its claims",
      "if (!await lockClaims(session, tables, fences)) return null;",
      "await lockClaims(session, tables, fences);",
      "a lost claim opens nothing",
    ],
    [
      "MySQL: work cannot commit without its acknowledgement",
      "!answers.every(wasWritten)",
      "false",
      "work that removes one of its rows",
    ],
    [
      "MySQL: a failed statement fails the receiver's work",
      "if (failure) throw new WorkFailed(failure.cause);",
      "",
      "a caught statement error fails the work",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/queries.ts", RACES, [
    [
      "MySQL: a release rechecks the claim",
      "where: isClaimed, ",
      "",
      "a takeover and a release",
    ],
    [
      "MySQL: a worker releases only its own claims",
      "and delivery.claimed_by = ${worker}",
      "",
      "keeps other workers' claims",
      SUITE,
    ],
    [
      "MySQL: enqueued tasks are not released",
      "and delivery.available_at <= delivery.claimed_at",
      "",
      "keeps rows enqueued as tasks",
      SUITE,
    ],
    [
      "MySQL: a released claim is invalid",
      ", delivery.claimed_by = null",
      "",
      "a released claim is reported as lost",
      SUITE,
    ],
    ["MySQL: a backfill of order keys rechecks its rows", "where: lacksOrderKey,", "", "two backfills"],
    [
      "MySQL: expired announcements are locked before they are deleted",
      "${selectExpired(columns)} for update skip locked",
      "${selectExpired(columns)}",
      "an expired release",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/limits.ts", RACES, [
    [
      "MySQL: a limit's write checks the version",
      "lockedVersions.get(write.receiverKey) === write.expectedVersion",
      "lockedVersions.has(write.receiverKey)",
      "two later writes of a limit",
    ],
    ["MySQL: a limit's write locks its record", "for update of record skip locked", "", "two later writes of a limit"],
    [
      "MySQL: a limit's write never waits",
      "for update of record skip locked",
      "for update of record",
      "two later writes of a limit",
    ],
    [
      "MySQL: a limit's first write yields to another",
      " for update of announcement nowait",
      "",
      "two first writes of a limit",
    ],
    [
      "MySQL: a limit's first write rechecks for a record",
      "await withoutRecord(tx, tables, uncontested)",
      "[...uncontested]",
      "two first writes of a limit",
    ],
    [
      "MySQL: a lapsed delivery keeps its slot",
      "and delivery.leased_until is not null`",
      "and delivery.leased_until > ${clock(now)}`",
      "keeps its global slot",
      OUTBOX,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/relay.ts", RACES, [
    ["MySQL: a pause's write checks the version", " and version = ${expected}", "", "two later writes of a pause"],
    [
      "MySQL: an expired heartbeat is rechecked when it is deleted",
      "${expired.worker} and ${isExpired}",
      "${expired.worker}",
      "an expired worker",
    ],
  ]),
];
