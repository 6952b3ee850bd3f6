import { type Mutant, mutantsOf } from "./mutant.ts";

const RACES = "tests/proof/mysql_races.test.ts";
const FENCES = "tests/proof/mysql_fences.test.ts";
const SUITE = "tests/storage/mysql_conformance.test.ts";
const OUTBOX = "tests/outbox/mysql.test.ts";

/** The fences, locks and rechecks of MySQL's claims, settlements and limits. */
export const mysqlMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/mysql/lease.ts", RACES, [
    [
      "MySQL: a claim rechecks its candidates under the lock",
      "selected, isClaimable);",
      "selected);",
      "two claims of a delivery",
    ],
    ["MySQL: a claim skips settled rows", "d.completed_at is null and ${isFree", "${isFree", "a claim and a cancel"],
    [
      "MySQL: a claim leaves out the rows that its transaction acknowledges",
      "[...context.acknowledged]",
      "[]",
      "cannot cancel or claim the lapsed row",
      SUITE,
    ],
    [
      "MySQL: claims of a row have distinct timestamps",
      "greatest(${now}, coalesce(d.claimed_at, 0) + 1)",
      "${now}",
      "fences are unique under a frozen clock",
      SUITE,
    ],
    [
      "MySQL: a lapse is counted",
      "d.lapses = d.lapses + ${raw(IS_LAPSED)}",
      "d.lapses = d.lapses",
      "a row whose lease has lapsed is taken",
      SUITE,
    ],
    ["MySQL: a takeover locks its row", " for update of d`", "`", "two takeovers"],
    [
      "MySQL: ordered claims take turns",
      "${select} for update skip locked",
      "${select}",
      "an ordered claim and that of",
    ],
    [
      "MySQL: an ordered claim never waits for its turn",
      "${select} for update skip locked",
      "${select} for update",
      "an ordered claim and that of",
    ],
    [
      "MySQL: an ordered claim leases only the receivers whose turn it has",
      "held.has(receiverKey)",
      "true",
      "an ordered claim and that of",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/ordering.ts", SUITE, [
    ["MySQL: only a key's candidate is claimed", "d.id = ${candidate} and ", "", "an ordered claim and that of", RACES],
    ["MySQL: a dead row blocks its key", "blocking.length === 0 ?", "true ?", "a dead row blocks only its key"],
    [
      "MySQL: a lapsed row waits for its key's live lease",
      "r.id <> d.id and",
      "false and",
      "before the receiver became ordered",
      FENCES,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/claim.ts", FENCES, [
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
  ...mutantsOf("src/storage/mysql/queries/fragments.ts", RACES, [
    [
      "MySQL: a claim skips live leases",
      "d.leased_until is null or d.leased_until <= ${now}",
      "true",
      "a leased row is not taken",
      SUITE,
    ],
    ["MySQL: rows are locked before they are written", " for update of d skip locked", "", "two claims of a delivery"],
    ["MySQL: locked rows are skipped", "for update of d skip locked", "for update of d", "two claims of a delivery"],
    [
      "MySQL: one row per key runs at a time",
      "c.order_key, c.is_waiting, c.id limit 1",
      "c.order_key, c.id limit 1",
      "a reopened earlier row waits for the running row",
      SUITE,
    ],
    [
      "MySQL: the head of a key is the oldest",
      "c.is_waiting, c.id limit 1",
      "c.is_waiting, c.id desc limit 1",
      "the oldest row of each key is claimed",
      SUITE,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/settle.ts", SUITE, [
    ["MySQL: the fence checks the worker", "claimedBy === fence.claimedBy && ", "", "returns lost for another worker"],
    [
      "MySQL: the fence checks the claim time",
      " && claimedAt === String(fence.claimedAt)",
      "",
      "returns lost for the same worker",
    ],
    [
      "MySQL: the fence checks that the claim is active",
      " && row[3] !== null",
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
      ' for update ${raw(waits ? "" : "skip locked")}',
      "",
      "a claim and a late settlement",
      RACES,
    ],
    [
      "MySQL: a settlement waits for no lock",
      'waits ? "" : "skip locked"',
      '""',
      "a claim and a late settlement",
      RACES,
    ],
    [
      "MySQL: the fence in SQL checks the worker",
      " and d.claimed_by = ${claimedBy}",
      "",
      "rejects an incomplete or mismatched claim",
    ],
    [
      "MySQL: the fence in SQL checks the claim time",
      " and d.claimed_at = ${claimedAt}",
      "",
      "a message of an earlier claim of the same worker",
    ],
    [
      "MySQL: the fence in SQL checks that the claim is active",
      " and d.leased_until is not null`",
      "`",
      "a message that comes after the settlement",
    ],
    [
      "MySQL: an open acknowledgement keeps its rows locked",
      "=> id))}) for update",
      "=> id))})",
      "a claim and a late receiver",
      RACES,
    ],
    ["MySQL: a batch needs every one of its claims", "fences.every(", "fences.some(", "one lost claim opens nothing"],
    [
      "MySQL: a renewal requires the claim",
      "renewals.filter(({ fence }) => holds(rows.get(fence.id), fence))",
      "renewals.filter(({ fence }) => rows.has(fence.id))",
      "a claim and a late renewal",
      RACES,
    ],
    [
      "MySQL: a renewal never shortens a lease",
      "wanted > leasedUntil! ? wanted : leasedUntil!",
      "wanted",
      "never shortens a lease",
    ],
    [
      "MySQL: a success depends on the joined transaction",
      "successAssignments(now), isCurrent)",
      "successAssignments(now))",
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
    [
      "MySQL: a failure depends on the joined transaction",
      "one.settlement)), isCurrent)",
      "one.settlement)))",
      "a lost transaction settles nothing",
      FENCES,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/acknowledgement.ts", SUITE, [
    [
      "MySQL: an early success write requires the claim",
      "${isHeldBy(fences[0]!)} and",
      "d.id = ${BigInt(fences[0]!.id)} and",
      "a takeover and a receiver",
      RACES,
    ],
    [
      "MySQL: an early success write requires a live lease",
      " and d.leased_until > ${DATABASE_CLOCK}",
      "",
      "a lapsed row stays locked and is written only",
    ],
    [
      "MySQL: a row that lapsed before gets no early success write",
      " and d.lapses = 0",
      "",
      "a lapsed row stays locked and is written only",
    ],
    [
      "MySQL: an acknowledgement requires its claims",
      "if (!await lockClaims(session, tables, fences)) return null;",
      "await lockClaims(session, tables, fences);",
      "a lost claim opens nothing",
    ],
    [
      "MySQL: work cannot commit without its acknowledgement",
      'answer !== "applied"',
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
  ...mutantsOf("src/storage/mysql/queries/outbox.ts", RACES, [
    [
      "MySQL: a release rechecks the claim",
      'columns("d.id"), isClaimed)',
      'columns("d.id"))',
      "a takeover and a release",
    ],
    [
      "MySQL: a worker releases only its own claims",
      " and d.claimed_by = ${worker}",
      "",
      "keeps other workers' claims",
      SUITE,
    ],
    [
      "MySQL: enqueued tasks are not released",
      "and d.available_at <= d.claimed_at",
      "",
      "keeps rows enqueued as tasks",
      SUITE,
    ],
    ["MySQL: a released claim is invalid", ", d.claimed_by = null", "", "a released claim is reported as lost", SUITE],
    ["MySQL: a backfill of order keys rechecks its rows", "fields, lacksOrder)", "fields)", "two backfills"],
    [
      "MySQL: expired announcements are locked before they are deleted",
      "${stale} for update skip locked",
      "${stale}",
      "an expired release",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/queries/limits.ts", RACES, [
    [
      "MySQL: a limit's write checks the version",
      "locked.get(key) === version",
      "locked.has(key)",
      "two later writes of a limit",
    ],
    ["MySQL: a limit's write locks its record", "for update of l skip locked", "", "two later writes of a limit"],
    [
      "MySQL: a limit's write never waits",
      "for update of l skip locked",
      "for update of l",
      "two later writes of a limit",
    ],
    ["MySQL: a limit's first write yields to another", " for update of k nowait", "", "two first writes of a limit"],
    [
      "MySQL: a limit's first write rechecks for a record",
      "await absent(tx, tables, won)",
      "won",
      "two first writes of a limit",
    ],
    [
      "MySQL: a lapsed delivery keeps its slot",
      "and d.leased_until is not null`",
      "and d.leased_until > ${clock(now)}`",
      "keeps its global slot",
      OUTBOX,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/queries/relay.ts", RACES, [
    ["MySQL: a pause's write checks the version", " and version = ${expected}", "", "two later writes of a pause"],
    [
      "MySQL: an expired heartbeat is rechecked when it is deleted",
      "${expired} and ${isExpired}",
      "${expired}",
      "an expired worker",
    ],
  ]),
];
