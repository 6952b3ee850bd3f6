/**
 * All of this backend's SQL, except migrations.
 *
 * Results are one JSON column with integers as text, so the driver's integer mode is irrelevant and nothing above 2^53
 * is rounded. Batches are one JSON parameter, because preparing statements dominates the cost. A null `now` parameter
 * selects the database clock.
 */
import { perMigrationTable } from "../../shared/migrations.ts";
import type { QuerySql } from "../../sql/runner.ts";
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
import { CLOCK, tablesOf } from "./fragments.ts";
import { targetStatements } from "./targets.ts";
import { backlogStatements } from "./backlog.ts";
import { queryStatements } from "./queries.ts";
import { messageStatements } from "./messages.ts";
import { blockedKeyStatements } from "./blocked_keys.ts";
import { pruneStatements } from "./prune.ts";
import { reopenStatements } from "./reopen.ts";
import { sampleStatements } from "./samples.ts";
import { operationStatements } from "./operations.ts";
import { settleStatements } from "./settle.ts";
import type { SqliteQueries } from "./statement.ts";
import { successStatements } from "./successes.ts";

/** The statements for one table prefix. SQLite has no equivalent of NOTIFY. */
export type Statements = Readonly<ReturnType<typeof statementsFor>>;

/** Builds the statements for the tables of a prefix. */
export function statementsFor(names: Names) {
  const tables = tablesOf(names);
  const { migrations } = tables;
  return {
    ...fireStatements(tables),
    ...claimStatements(tables),
    ...orderedStatements(tables),
    ...limitStatements(tables),
    ...relayStatements(tables),
    ...targetStatements(tables),
    ...backlogStatements(tables),
    ...settleStatements(tables),
    ...failureStatements(tables),
    ...reopenStatements(tables),
    ...blockedKeyStatements(tables),
    ...operationStatements(tables),
    ...sampleStatements(tables),
    ...queryStatements(tables),
    ...erasureStatements(tables),
    ...inspectStatements(tables),
    ...pruneStatements(tables),
    ...successStatements(tables),
    ...inboxStatements(tables),
    ...messageStatements(tables),

    // Takes the write lock without changing anything. Fails if the schema is missing.
    lock: `delete from ${migrations} where false`,
    schemaOf: "select name as row from sqlite_master where type = 'table' and name = ?1",
    appliedMigrations: perMigrationTable((table) => `
    select json_object('version', version, 'name', name, 'checksum', checksum) as row
    from ${names(table)} order by version`),
    recordMigration: perMigrationTable((table) => `
    insert into ${names(table)} (version, name, checksum, applied_at) values (?1, ?2, ?3, ${CLOCK})`),
  } satisfies QuerySql<string> & SqliteQueries;
}
