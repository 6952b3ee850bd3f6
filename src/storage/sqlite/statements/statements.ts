/**
 * All of this backend's SQL, except migrations.
 *
 * Results are one JSON column with integers as text, so the driver's integer mode is irrelevant and nothing above 2^53
 * is rounded. Batches are one JSON parameter, because preparing statements dominates the cost. A null `now` parameter
 * selects the database clock.
 */
import { type MigrationTable, perMigrationTable } from "../../shared/migrations.ts";
import type { Queries } from "../../sql/queries.ts";
import { portableReads } from "../../sql/reads.ts";
import type { Names } from "../identifiers.ts";
import { type CancelStatements, cancelStatements } from "./cancel.ts";
import { type ClaimStatements, claimStatements } from "./claim.ts";
import { type OrderedStatements, orderedStatements } from "./claim_ordered.ts";
import { type FailureStatements, failureStatements } from "./failures.ts";
import { eventLogStatements } from "./event_log.ts";
import { deliveryLogStatements } from "./delivery_log.ts";
import { erasureStatements } from "./erasure.ts";
import { type FireStatements, fireStatements } from "./fire.ts";
import { type InboxStatements, inboxStatements } from "./inbox.ts";
import { type InspectStatements, inspectStatements } from "./inspect.ts";
import { limitStatements } from "./limits.ts";
import { type HeartbeatStatements, heartbeatStatements } from "./heartbeats.ts";
import { pauseStatements } from "./pauses.ts";
import { CLOCK, type Provided, tablesOf } from "./shared.ts";
import { type TargetStatements, targetStatements } from "./targets.ts";
import { backlogStatements } from "./backlog.ts";
import { type QueryStatements, queryStatements } from "./queries.ts";
import { messageStatements } from "./messages.ts";
import { type PruneStatements, pruneStatements } from "./prune.ts";
import { type ReopenStatements, reopenStatements } from "./reopen.ts";
import { sampleStatements } from "./samples.ts";
import { type RequeueStatements, requeueStatements } from "./requeue.ts";
import { type SettleStatements, settleStatements } from "./settle.ts";
import { successStatements } from "./successes.ts";

/** The statements for one table prefix. SQLite has no equivalent of NOTIFY. */
export interface Statements
  extends
    Provided<keyof Queries>,
    FireStatements,
    ClaimStatements,
    OrderedStatements,
    HeartbeatStatements,
    TargetStatements,
    SettleStatements,
    FailureStatements,
    ReopenStatements,
    RequeueStatements,
    CancelStatements,
    QueryStatements,
    InspectStatements,
    PruneStatements,
    InboxStatements {
  readonly lock: string;
  readonly schemaOf: string;
  readonly appliedMigrations: Readonly<Record<MigrationTable, string>>;
  readonly recordMigration: Readonly<Record<MigrationTable, string>>;
}

/** Builds the statements for the tables of a prefix. */
export function statementsFor(names: Names): Statements {
  const tables = tablesOf(names);
  const { migrations } = tables;
  return {
    ...fireStatements(tables),
    ...claimStatements(tables),
    ...orderedStatements(tables),
    ...limitStatements(tables),
    ...heartbeatStatements(tables),
    ...pauseStatements(tables),
    ...targetStatements(tables),
    ...backlogStatements(tables),
    ...settleStatements(tables),
    ...failureStatements(tables),
    ...reopenStatements(tables),
    ...requeueStatements(tables),
    ...sampleStatements(tables),
    ...cancelStatements(tables),
    ...queryStatements(tables),
    ...eventLogStatements(tables),
    ...deliveryLogStatements(tables),
    ...erasureStatements(tables),
    ...inspectStatements(tables),
    ...pruneStatements(tables),
    ...successStatements(tables),
    ...inboxStatements(tables),
    ...messageStatements(tables),
    ...portableReads({
      table: names,
      owedRows: `${tables.deliveries} d indexed by ${tables.owedIndex} where d.completed_at is null`,
      columns: (...expressions) => `json_array(${expressions.join(", ")}) as row`,
      instant: (column) => `cast(${column} as text)`,
      bytewise: (column) => column,
    }),

    // Takes the write lock without changing anything. Fails if the schema is missing.
    lock: `delete from ${migrations} where false`,
    schemaOf: "select name as row from sqlite_master where type = 'table' and name = ?1",
    appliedMigrations: perMigrationTable((table) => `
    select json_object('version', version, 'name', name, 'checksum', checksum) as row
    from ${names(table)} order by version`),
    recordMigration: perMigrationTable((table) => `
    insert into ${names(table)} (version, name, checksum, applied_at) values (?1, ?2, ?3, ${CLOCK})`),
  };
}
