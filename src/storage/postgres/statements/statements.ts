import { type MigrationTable, perMigrationTable } from "../../shared/migrations.ts";
import { padToFlush } from "../rows.ts";
import type { Statement } from "../drivers/client.ts";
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
import { channelOf, literal } from "../identifiers.ts";
import { isMarked, schemaOf } from "./shared.ts";

/** The payload of the listener's test notification. Wake-ups have an empty payload. */
export const SELF_TEST = "test";

/**
 * Every statement of this backend.
 *
 * Batches are sent as JSON, because a driver with type fetching disabled cannot send arrays. Keys and ids go through
 * `array(select ...)`, which the planner estimates at 10 rows instead of 100.
 */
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
    SampleStatements<Statement>,
    CancelStatements,
    QueryStatements,
    EventLogStatements,
    DeliveryLogStatements,
    ErasureStatements,
    InspectStatements,
    PruneStatements,
    SuccessStatements,
    InboxStatements,
    MessageStatements {
  readonly wake: Statement;
  readonly wakeTest: Statement;
  readonly doom: Statement;
  readonly appliedMigrations: Readonly<Record<MigrationTable, Statement>>;
  readonly createMigrations: Statement;
  readonly recordMigration: Readonly<Record<MigrationTable, Statement>>;
}

/** The statements over a schema. */
export function statementsOf(name: string): Statements {
  const schema = schemaOf(name);
  const { owed, named } = schema;
  const channel = literal(channelOf(name));
  return {
    ...fireStatements(schema),
    ...claimStatements(schema),
    ...orderedStatements(schema),
    ...limitStatements(schema),
    ...heartbeatStatements(schema),
    ...pauseStatements(schema),
    ...targetStatements(schema),
    ...backlogStatements(schema),
    ...settleStatements(schema),
    ...failureStatements(schema),
    ...reopenStatements(schema),
    ...requeueStatements(schema),
    ...sampleStatements(schema),
    ...cancelStatements(schema),
    ...queryStatements(schema),
    ...eventLogStatements(schema),
    ...deliveryLogStatements(schema),
    ...erasureStatements(schema),
    ...inspectStatements(schema),
    ...pruneStatements(schema),
    ...successStatements(schema),
    ...inboxStatements(schema),
    ...messageStatements(schema),

    // Runs in its own transaction: NOTIFY takes a lock that would delay the caller's commit. Having no parameters saves
    // a round trip when unprepared. Commits asynchronously, since notifications do not survive a crash anyway.
    wake: named(
      "wake",
      padToFlush(`select set_config('synchronous_commit', 'off', true), pg_notify(${channel}, '')::text`),
    ),
    wakeTest: named("wake_test", `select pg_notify(${channel}, '${SELF_TEST}')::text`),

    // $1 mark. Raises an error to abort the transaction, unless the mark shows that it is a different one.
    doom: named(
      "doom",
      `select (case when ${isMarked(1)} then 'this transaction was refused and cannot commit' end)::int`,
    ),

    appliedMigrations: perMigrationTable((table) =>
      named("applied_migrations", `select version, name, checksum from ${owed}.${table} order by version`)
    ),
    // Roles from before the second table need no new grant to start. Reading it still requires usage on the schema.
    createMigrations: named(
      "create_migrations",
      `
create table if not exists ${owed}.migrations (
  version int primary key, name text not null, checksum text not null,
  applied_at timestamptz not null default statement_timestamp());
create table if not exists ${owed}.migrations_additive (like ${owed}.migrations including all);
grant select on ${owed}.migrations_additive to public`,
    ),
    recordMigration: perMigrationTable((table) =>
      named(
        "record_migration",
        `insert into ${owed}.${table} (version, name, checksum) values ($1::int, $2::text, $3::text)`,
      )
    ),
  };
}
