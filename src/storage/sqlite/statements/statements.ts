/**
 * All of this backend's SQL, except migrations.
 *
 * libSQL prepares a statement each time it runs, which often costs more than running it. So statements are kept few and
 * short, and a batch is passed as one JSON parameter; see `shapes.ts`.
 *
 * Three idioms fix a statement's plan: `indexed by` names the index to use, `not indexed` allows only lookups by id,
 * and `cross join` makes its left side the outer loop.
 */
import type { Names } from "../identifiers.ts";
import { claimStatements } from "./claim.ts";
import { orderedStatements } from "./claim_ordered.ts";
import { failureStatements } from "./failures.ts";
import { erasureStatements } from "./erasure.ts";
import { fireStatements } from "./fire.ts";
import { inboxStatements } from "./inbox.ts";
import { inspectStatements } from "./inspect.ts";
import { limitStatements } from "./limits.ts";
import { relayStatements } from "./relay.ts";
import { migrationStatements } from "./migrations.ts";
import { tablesOf } from "./tables.ts";
import { strandedStatements } from "./stranded.ts";
import { targetStatements } from "./targets.ts";
import { backlogStatements } from "./backlog.ts";
import { nextDueStatements } from "./next_due.ts";
import { queryStatements } from "./queries.ts";
import { messageStatements } from "./messages.ts";
import { blockedKeyStatements } from "./blocked_keys.ts";
import { pruneTargetStatements } from "./prune_targets.ts";
import { reopenStatements } from "./reopen.ts";
import { sampleStatements } from "./samples.ts";
import { settleStatements } from "./settle.ts";
import { type SqliteQueries, statement } from "./statement.ts";
import { successStatements } from "./successes.ts";
import { cancellationStatements } from "./cancellation.ts";
import { integer } from "../../sql/columns.ts";

/** The statements for one table prefix. SQLite has no equivalent of NOTIFY. */
export type Statements = Readonly<ReturnType<typeof statementsFor>>;

/** Builds the statements for the tables of a prefix. */
export function statementsFor(names: Names) {
  const tables = tablesOf(names);
  return {
    ...fireStatements(tables),
    ...claimStatements(tables),
    ...orderedStatements(tables),
    ...limitStatements(tables),
    ...relayStatements(tables),
    ...targetStatements(tables),
    ...pruneTargetStatements(tables),
    ...backlogStatements(tables),
    ...settleStatements(tables),
    ...failureStatements(tables),
    ...reopenStatements(tables),
    ...blockedKeyStatements(tables),
    ...cancellationStatements(tables),
    ...sampleStatements(tables),
    ...queryStatements(tables),
    ...nextDueStatements(tables),
    ...erasureStatements(tables),
    ...strandedStatements(tables),
    ...inspectStatements(),
    ...successStatements(tables),
    ...inboxStatements(tables),
    ...messageStatements(tables),
    ...migrationStatements(names),

    /** The number of rows that the previous write changed. */
    changes: statement({ sql: (_, columns) => `select ${columns}`, columns: { count: integer("changes()") } }),

    /**
     * Takes the write lock and changes nothing. Fails if the schema is missing. It is plain text, for use in scripts.
     */
    lock: `delete from ${tables.migrations} where false`,
  } satisfies Record<string, unknown> & SqliteQueries;
}
