import { type Mutant, mutantsOf } from "./mutant.ts";

const POSTGRES = "tests/postgres/outbox/postgresjs.test.ts";
const SQLITE = "tests/core/outbox/virtual_time.test.ts";
const LOCKS = "tests/postgres/storage/erasure_locks.test.ts";
const RUNNING = "a running delivery keeps its key";
const LAPSED = "revoked once it lapses";
const REOPENED = "an erased event is never owed again";
const UNLISTED = "the only link to an unlisted event";

/** The guards that make an erasure safe beside running work. */
export const erasureMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/postgres/statements/erasure.ts", POSTGRES, [
    ["Postgres: an erasure skips a leased row", 'and ${hasNoLiveLease("delivery", now)}', "", RUNNING],
    [
      "Postgres: an erasure skips a locked row",
      "for no key update skip locked",
      "for no key update",
      "commits its work once, even if its lease",
    ],
    [
      "Postgres: an erasure clears a lapsed claim",
      "when ${delivery}.completed_at is not null then",
      "when true then",
      LAPSED,
    ],
    [
      "Postgres: an erasure skips an event that it did not mark",
      'not ${isErased("intact")}',
      "false",
      "an event that commits meanwhile",
      LOCKS,
    ],
    [
      "Postgres: an erased event is marked",
      "retention_seconds = ${mark}, delete_when",
      "delete_when",
      REOPENED,
    ],
    [
      "Postgres: an erasure stays open while a delivery remains",
      "delivery.event_id = marked.id",
      "false",
      RUNNING,
    ],
    ["Postgres: an erasure skips a locked message", "${strength} skip locked", "${strength}", "a locked dead", LOCKS],
    [
      "Postgres: an erasure skips a locked rank",
      "for update skip locked",
      "for update",
      "a locked dead",
      LOCKS,
    ],
  ]),
  ...mutantsOf("src/storage/sqlite/statements/erasure.ts", SQLITE, [
    ["SQLite: an erasure skips a leased row", 'and ${hasNoLiveLease("remaining", now)}', "", RUNNING],
    [
      "SQLite: an erasure clears a lapsed claim",
      "iif(${delivery}.completed_at is null, null, ${delivery}.claimed_by)",
      "claimed_by",
      LAPSED,
    ],
    [
      "SQLite: an erased event is marked",
      "retention_seconds = ${mark}, delete_when",
      "delete_when",
      REOPENED,
    ],
    [
      "SQLite: an erasure stays open while a delivery remains",
      '= event.id and ${needsErasing("delivery")}',
      "= event.id and false",
      RUNNING,
    ],
  ]),
  ...mutantsOf("src/operations/erase/erasure_run.ts", SQLITE, [
    ["maintenance records that effects are unreported", "hasEffects ? digests : undefined", "undefined", UNLISTED],
  ]),
  ...mutantsOf("src/operations/erase/erasure_run.ts", SQLITE, [
    ["a receipt replaces the key of a cause", "receipt !== undefined &&", "false &&", "a receipt finds the caused"],
  ]),
  ...mutantsOf("src/operations/erase/remainders.ts", SQLITE, [
    [
      "an erasure lists the events that it did not select",
      "!covered.hasEvent(id)",
      "false",
      "arrived after the preview",
    ],
  ]),
  ...mutantsOf("src/operations/erase/search_queries.ts", SQLITE, [
    ["an erasure's search reads every page", "rows.length === PAGE_ROWS", "false", "behind pages of longer keys"],
    [
      "an erasure's search skips no row between windows",
      "above = last!.rowId",
      "above = beyond.rowId",
      "on both sides",
    ],
  ]),
  ...mutantsOf("src/operations/prune/cleanup_plan.ts", SQLITE, [
    [
      "a prune searches again after a step",
      "this.#isOutdated = willRun",
      "this.#isOutdated = false",
      "work that one step creates",
    ],
  ]),
  ...mutantsOf("src/operations/prune/cleanup_queries.ts", SQLITE, [
    ["a prune runs a step whose probe is full", "count(*) = ${limit} or", "", "work behind the probed rows"],
  ]),
  ...mutantsOf("src/delivery/executor/decode.ts", SQLITE, [
    ["a claim cancels a row of an erased event", "isErased(event)", "false", "whose erasure left no request"],
  ]),
  ...mutantsOf("src/operations/erase/erasure_run.ts", POSTGRES, [
    ["an erasure stays open while a message is locked", "!locked.has(id)", "true", "found again by its event's actor"],
    ["an erasure stays open until its effects are reported", "effects.length > 0", "false", "events of every batch"],
    [
      "a confirmed erasure keeps to its preview",
      "confirmed?.includes(nameOf(row)) ?? true",
      "true",
      "erases only what",
    ],
  ]),
];
