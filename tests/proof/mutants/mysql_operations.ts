import { type Mutant, mutantsOf } from "./mutant.ts";

const RACES = "tests/mysql/proof/races.slow.test.ts";
const SUITE = "tests/mysql/storage/conformance.test.ts";
const OUTBOX = "tests/mysql/outbox.test.ts";
const ERASURE = "tests/mysql/storage/erasure_locks.test.ts";
const INBOX = "tests/mysql/storage/inbox.test.ts";
const MIGRATING = "tests/mysql/storage/migrating.test.ts";

/** The locks and rechecks of MySQL's operations, pruning, erasure and inbox. */
export const mysqlOperationMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/mysql/statements/reopen.ts", RACES, [
    ["MySQL: a replay locks its events", "for update of event", "", "two replays that add"],
    [
      "MySQL: a dry run does not count a partly pruned event",
      'where ${isIntact("event")}`',
      "`",
      "a partly deleted event cannot be replayed",
      SUITE,
    ],
    [
      "MySQL: a partly pruned event counts as deleted",
      'where ${isIntact("event")}\n',
      "",
      "a partly deleted event cannot be replayed",
      SUITE,
    ],
    [
      "MySQL: reopening a row invalidates its last claim",
      "  claimed_by: null,\n",
      "",
      "rejects an outcome from before reopening",
      SUITE,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/event_locks.ts", RACES, [
    ["MySQL: a prune locks its events", "for update of event skip locked", "", "a prune and a replay"],
    [
      "MySQL: a prune skips locked events",
      "for update of event skip locked",
      "for update of event",
      "a prune and a replay",
    ],
    [
      "MySQL: a prune locks the dedupe keys of its events",
      "for update of key_row skip locked",
      "",
      "a prune and a duplicate fire",
    ],
    [
      "MySQL: a prune skips locked dedupe keys",
      "for update of key_row skip locked",
      "for update of key_row",
      "a prune and a duplicate fire",
    ],
    [
      "MySQL: a prune keeps an event whose key it missed",
      "!withBusyKey.has(id)",
      "true",
      "a prune and a duplicate fire",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/prune_targets.ts", RACES, [
    [
      "MySQL: a prune of limits checks the version",
      "versions.get(receiverKey) === version",
      "versions.has(receiverKey)",
      "a prune of a target's limit",
    ],
    ["MySQL: a prune of limits locks its records", ', "lock")', ', "read")', "a prune of a target's limit"],
    [
      "MySQL: a prune of limits keeps lapsed holders",
      "holders.has(id)",
      "holders.get(id)?.isLapsed === false",
      "whose holder's lease has lapsed",
      SUITE,
    ],
    [
      "MySQL: a prune of pauses checks the version",
      " and version = ${version}",
      "",
      "a prune of a target's pause",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/fragments/index_search.ts", RACES, [
    [
      "MySQL: a batch is rechecked under its locks",
      "{ ...search, ids }",
      '{ ...search, ids, where: raw("true") }',
      "two claims of a message",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/erasure.ts", RACES, [
    [
      "MySQL: an erasure skips a leased row",
      'and ${hasNoLiveLease("delivery", clock(now))}',
      "",
      "a claim and an erasure",
    ],
    [
      "MySQL: an erasure skips an event that it did not mark",
      'select ${isErased("event")} from',
      "select true from",
      "whose dedupe key a transaction holds",
      ERASURE,
    ],
    [
      "MySQL: an erasure waits for a locked event",
      "${id} for share",
      "${id}",
      "waits for an event that is locked",
      ERASURE,
    ],
    [
      "MySQL: an erased event is marked",
      "event.retention_seconds = ${mark}, event.delete_when",
      "event.delete_when",
      "an erased event is never owed again",
      OUTBOX,
    ],
    [
      "MySQL: an erasure stays open while a delivery remains",
      '  and ${hasNoDeliveryToErase(tables, "event")}',
      "",
      "a running delivery keeps its key",
      OUTBOX,
    ],
    [
      "MySQL: an erasure clears a lapsed claim",
      "if(${delivery}.completed_at is null, null, ${delivery}.claimed_by)",
      "${delivery}.claimed_by",
      "revoked once it lapses",
      OUTBOX,
    ],
    [
      "MySQL: an erasure skips a locked message",
      'idsOf(await lockRows(tx, { table, alias: "message", ids: idsOf(found), columns }))',
      "idsOf(found)",
      "a locked dead message or rank",
      ERASURE,
    ],
    [
      "MySQL: an erasure skips a locked rank",
      "${isThisRank} for update skip locked",
      "${isThisRank} for update",
      "a locked dead message or rank",
      ERASURE,
    ],
  ]),
  ...mutantsOf("src/storage/mysql/inbox.ts", RACES, [
    ["MySQL: message claims skip live leases", 'and ${hasNoLiveLease("message", at)}', "", "two claims of a message"],
    [
      "MySQL: claims of a message have distinct timestamps",
      "greatest(${at}, coalesce(message.claimed_at, 0) + 1)",
      "${at}",
      "fences are unique under a frozen clock",
      SUITE,
    ],
    [
      "MySQL: an open message keeps its row locked",
      "for update`",
      "`",
      "a message's claim and a late transaction",
    ],
    [
      "MySQL: a message's renewal requires the claim",
      "where: isHeld,",
      "",
      "a message's claim and a late renewal",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/statements/inbox.ts", RACES, [
    [
      "MySQL: a message's fence checks the claim",
      "(${message}.id, ${message}.claimed_by, ${message}.claimed_at) in (${claims})",
      "true",
      "a message's claim and a late settlement",
    ],
    [
      "MySQL: a message's fence checks that the claim is active",
      "and ${message}.completed_at is null and ${message}.leased_until is not null",
      "",
      "a settlement parks, completes or dead-letters",
      SUITE,
    ],
    [
      "MySQL: a copy of a message waits in a read",
      "for share\n  )`",
      ")`",
      "blocks no other message while a copy waits",
      INBOX,
    ],
    [
      "MySQL: a message's settlement locks its row",
      "[fence])}\n            for update",
      "[fence])}",
      "a message's claim and a late settlement",
    ],
    ["MySQL: a rank is locked", "${consumer}\n            for update", "${consumer}", "two later ranks"],
    ["MySQL: a lower rank is stale", "if (stored !== undefined && stored > rank) return [];", "", "two later ranks"],
    ["MySQL: a key's first rank is rechecked", "await lockRank() === rank", "true", "the first two ranks"],
  ]),
  ...mutantsOf("src/storage/mysql/statements/messages.ts", RACES, [
    [
      "MySQL: dead messages are locked",
      "(${integers(ids)})\n      for update",
      "(${integers(ids)})",
      "a replay and a discard",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/migrations/001_tables.ts", RACES, [
    ["MySQL: a message is recorded once", "unique index message", "index message", "two copies of a message"],
  ]),
  ...mutantsOf("src/storage/mysql/migrations/migrator.ts", MIGRATING, [
    [
      "MySQL: migrators exclude each other",
      "await this.#lock(session, lock);",
      "",
      "times out with advice behind another migrator",
    ],
  ]),
];
