import { type Mutant, mutantsOf } from "./mutant.ts";

const TEST = "tests/proof/rehearsal.test.ts";

/** Missing diagnoses and false ones, which the rehearsal must notice. */
export const diagnosisMutants: readonly Mutant[] = [
  ...mutantsOf("src/delivery/executor/decode.ts", TEST, [
    [
      "a relay warns of deliveries that need another release",
      "log.warn(`deliveries of receiver {receiver} are waiting",
      "log.debug(`deliveries of receiver {receiver} are waiting",
      "after a rollback",
    ],
  ]),
  ...mutantsOf("src/maintenance/missed_events.ts", TEST, [
    [
      "a relay looks for missed events",
      "if (isIdle && !this.#isUnfinished)",
      "if (isIdle || !this.#isUnfinished)",
      "a new receiver missed",
    ],
  ]),
  ...mutantsOf("src/operations/missed/queries.ts", TEST, [
    [
      "a receiver has not missed the events from before it was listed",
      " and fired.recorded_at > ${listedAt}",
      "",
      "a new receiver missed",
    ],
  ]),
  ...mutantsOf("src/operations/checks/check.ts", TEST, [
    [
      "check reports no lock or outage of a healthy database",
      "...receiverFindings(inspection, declarations, core),",
      `...receiverFindings(inspection, declarations, core),
      { id: "D007", level: "warning", what: "a relay is waiting for the database: DatabaseUnreachable", hint: "" },
      { id: "D008", level: "info", what: "the table deliveries is locked by another session", hint: "" },`,
      "after a rollback",
    ],
  ]),
];
