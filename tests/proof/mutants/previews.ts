import { type Mutant, mutantsOf } from "./mutant.ts";

const FORMS = "tests/core/dashboard/libsql.test.ts";
/** Only a database with concurrent writers can commit a lower id later. */
const ON_POSTGRES = "tests/postgres/dashboard.slow.test.ts";
const REPLAYED = "fired or replayed after the preview";

/** The checks that keep a confirmed action to its preview. */
export const previewMutants: readonly Mutant[] = [
  ...mutantsOf("src/operations/shared/preview.ts", FORMS, [
    ["a preview includes only its own rows", "this.#rows.has(key)", "true", "a lower id that commits", ON_POSTGRES],
    ["a preview excludes a second death", "since > this.takenAt", "false", "died after the preview"],
  ]),
  ...mutantsOf("src/operations/cancel/cancel.ts", FORMS, [
    ["a confirmed cancel skips reopened rows", "confirmed?.takenAt", "undefined", REPLAYED],
  ]),
  ...mutantsOf("src/operations/requeue/unblock.ts", FORMS, [
    ["a confirmed unblock names its rows", "now(), ids)", "now())", "next dead delivery"],
  ]),
  ...mutantsOf("src/operations/prune/queries.ts", FORMS, [
    ["a confirmed prune keeps other events", " || only?.(id, name) === false", "", "events that expire later"],
  ]),
];
