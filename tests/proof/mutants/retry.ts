import { type Mutant, mutantsOf } from "./mutant.ts";

const SQLITE = "tests/core/outbox/virtual_time.test.ts";
const SCHEDULED = "scheduled deliveries early only";

/** The guards of `onFailure`, `retryNow` and `replayDeliveries`. */
export const retryMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/sql/queries/delivery_pages.ts", SQLITE, [
    [
      "a retry skips scheduled rows",
      'includeScheduled ? raw("false") : isScheduled(db, "delivery", now)',
      'raw("false")',
      SCHEDULED,
    ],
  ]),
  ...mutantsOf("src/delivery/completer/failure_reporter.ts", SQLITE, [
    ["onFailure hears of every death", ' && status !== "dead") return', ") return", "that no release accepts"],
  ]),
  ...mutantsOf("src/operations/requeue/retry.ts", SQLITE, [
    ["a confirmed retry skips a second failure", "row.id, row.changedAt", "row.id", "failed after the preview"],
  ]),
  ...mutantsOf("src/operations/replay/reopen_preview.ts", SQLITE, [
    [
      "a confirmed replay skips a second settlement",
      "(delivery), settledAt)",
      "(delivery))",
      "settled after the preview",
    ],
  ]),
];
