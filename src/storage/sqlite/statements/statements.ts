/**
 * All of this backend's SQL, except migrations.
 *
 * Results are one JSON column with integers as text, so the driver's integer mode is irrelevant and nothing above 2^53
 * is rounded. Batches are one JSON parameter, because preparing statements dominates the cost. A null `now` parameter
 * selects the database clock.
 */
import { type MigrationTable, perMigrationTable } from "../../shared/migrations.ts";
import type { Names } from "../identifiers.ts";
import { type CancelStatements, cancelStatements } from "./cancel.ts";
import { type ClaimStatements, claimStatements } from "./claim.ts";
import { type OrderedStatements, orderedStatements } from "./claim_ordered.ts";
import { type FailureStatements, failureStatements } from "./failures.ts";
import { type EventLogStatements, eventLogStatements } from "./event_log.ts";
import { type DeliveryLogStatements, deliveryLogStatements } from "./delivery_log.ts";
import { type ErasureStatements, erasureStatements } from "./erasure.ts";
import { type FireStatements, fireStatements } from "./fire.ts";
import { type InboxStatements, inboxStatements } from "./inbox.ts";
import { type InspectStatements, inspectStatements } from "./inspect.ts";
import { type LimitStatements, limitStatements } from "./limits.ts";
import { type HeartbeatStatements, heartbeatStatements } from "./heartbeats.ts";
import { type PauseStatements, pauseStatements } from "./pauses.ts";
import { type TargetStatements, targetStatements } from "./targets.ts";
import { type BacklogStatements, backlogStatements } from "./backlog.ts";
import { type QueryStatements, queryStatements } from "./queries.ts";
import { type MessageStatements, messageStatements } from "./messages.ts";
import { type PruneStatements, pruneStatements } from "./prune.ts";
import { type ReopenStatements, reopenStatements } from "./reopen.ts";
import type { SampleStatements } from "../../sql/samples.ts";
import { sampleStatements } from "./samples.ts";
import { type RequeueStatements, requeueStatements } from "./requeue.ts";
import { type SettleStatements, settleStatements } from "./settle.ts";
import { type SuccessStatements, successStatements } from "./successes.ts";
import { CLOCK, tablesOf } from "./shared.ts";

/** The statements for one table prefix. SQLite has no equivalent of NOTIFY. */
export interface Statements
  extends
    FireStatements,
    ClaimStatements,
    OrderedStatements,
    LimitStatements,
    HeartbeatStatements,
    PauseStatements,
    TargetStatements,
    BacklogStatements,
    SettleStatements,
    FailureStatements,
    ReopenStatements,
    RequeueStatements,
    SampleStatements<string>,
    CancelStatements,
    QueryStatements,
    EventLogStatements,
    DeliveryLogStatements,
    ErasureStatements,
    InspectStatements,
    PruneStatements,
    InboxStatements,
    MessageStatements,
    SuccessStatements {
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
