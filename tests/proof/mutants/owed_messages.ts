import { type Mutant, mutantsOf } from "./mutant.ts";

const FORMS = "tests/core/dashboard/libsql.test.ts";
const STARTED = "started or ended after it was read";

/** The checks that keep an operator's change of owed messages to the rows that it was meant for. */
export const owedMessageMutants: readonly Mutant[] = [
  ...mutantsOf("src/operations/messages/inbox_queries.ts", FORMS, [
    ["retrying a message compares its due time", " and ${db.isOneOf(idAndTime, seen)}", "", "due time changed"],
    ["a waiting message is not retried", "${stateOf(db, now)} = 'parked' and ", "", "due time changed"],
    ["an ended message is not discarded", "sql`message.completed_at is null and ", "sql`", STARTED],
    ["a running message is not discarded", ' and ${hasNoLiveLease(db, "message", now)}`', "`", STARTED],
  ]),
  ...mutantsOf("src/operations/messages/owed_messages.ts", FORMS, [
    ["a confirmed retry skips a message's later failure", "claimedAt ?? undefined", "undefined", "failed again since"],
    ["a confirmed discard skips a requeued message", "=> receivedAt,", "=> undefined,", "been requeued since"],
    ["discarding a message passes its key's turn", "count > 0 && ", "false && ", "its parked message is discarded"],
  ]),
  ...mutantsOf("src/operations/messages/reconcile.ts", FORMS, [
    ["a confirmed reconciliation skips a later gap", "=> claimedAt,", "=> undefined,", "become one again since"],
  ]),
  ...mutantsOf("src/operations/inspect/shown_payload.ts", FORMS, [
    [
      "a payload with unknown private fields is withheld",
      "if (hasUnknownFields)",
      "if (false)",
      "whatever this process",
    ],
  ]),
];
