import { type Mutant, mutantsOf } from "./mutant.ts";

const SQLITE = "tests/core/outbox/virtual_time.test.ts";
const RACE = "a pause that loses a race";
const ENTRY_POINTS = "no entry point claims";
const CLAIMED = "rows claimed before a pause";

/** The checks that enforce pauses. */
export const pauseMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/postgres/statements/relay.ts", "tests/postgres/outbox/pg.slow.test.ts", [
    ["Postgres: a pause's write checks the version", "where pause.version = ${expectedVersion}", "", RACE],
  ]),
  ...mutantsOf("src/storage/sqlite/statements/relay.ts", SQLITE, [
    ["SQLite: a pause's write checks the version", "where version = ${expectedVersion}", "", RACE],
  ]),
  ...mutantsOf("src/delivery/admission/admission.ts", SQLITE, [
    ["claims omit paused receivers", "this.inputs.isPaused(key) || ", "", ENTRY_POINTS],
  ]),
  ...mutantsOf("src/delivery/fetcher/fetcher.ts", SQLITE, [
    ["claims by id omit paused receivers", "unpaused = pauses.unpaused(keys, now())", "unpaused = keys", ENTRY_POINTS],
  ]),
  ...mutantsOf("src/delivery/scheduler/scheduler.ts", SQLITE, [
    [
      "a paused row does not start",
      "releaseReasonOf(this.#admission, state, attempt.delivery.target)",
      "false",
      CLAIMED,
    ],
    ["old pauses are reread before a start", "this.#dependencies.pauses.refreshForStart()", "undefined", CLAIMED],
  ]),
  ...mutantsOf("src/delivery/pauses/pause_cache.ts", "tests/core/delivery/pauses.test.ts", [
    ["an older read of the pauses is ignored", "if (read < this.#latestRead) return;", "", "a slow read"],
  ]),
];
