import { perMigrationTable } from "../../shared/migrations.ts";
import type { QuerySql } from "../../sql/runner.ts";
import { padToFlush } from "../rows.ts";
import type { Statement } from "../drivers/client.ts";
import { acknowledgeStatements } from "./acknowledge.ts";
import { claimStatements } from "./claim.ts";
import { orderedStatements } from "./claim_ordered.ts";
import { failureStatements } from "./failures.ts";
import { erasureStatements } from "./erasure.ts";
import { fireStatements } from "./fire.ts";
import { inboxStatements } from "./inbox.ts";
import { inspectStatements } from "./inspect.ts";
import { limitStatements } from "./limits.ts";
import { relayStatements } from "./relay.ts";
import { isMarked, schemaOf } from "./fragments.ts";
import { pruneTargetStatements } from "./prune_targets.ts";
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
import type { PostgresQueries } from "./statement.ts";
import { successStatements } from "./successes.ts";
import { channelOf, literal } from "../identifiers.ts";
import { followerStatements } from "./claim_followers.ts";
import { handOverStatements } from "./hand_over.ts";
import { turnStatements } from "./ordered_turns.ts";
import { nextDueStatements } from "./next_due.ts";

/** The payload of the listener's test notification. Wake-ups have an empty payload. */
export const SELF_TEST = "test";

/**
 * Every statement of this backend.
 *
 * Batches are sent as JSON, because a driver with type fetching disabled cannot send arrays. Keys and ids go through
 * `array(select ...)`, which the planner estimates at 10 rows instead of 100.
 */
export type Statements = Readonly<ReturnType<typeof statementsOf>>;

/** The statements over a schema. */
export function statementsOf(name: string) {
  const schema = schemaOf(name);
  const { owed, named } = schema;
  const channel = literal(channelOf(name));
  return {
    ...fireStatements(owed),
    ...claimStatements(owed),
    ...orderedStatements(owed),
    ...turnStatements(owed),
    ...handOverStatements(owed),
    ...followerStatements(owed),
    ...nextDueStatements(owed),
    ...limitStatements(owed),
    ...relayStatements(owed),
    ...targetStatements(owed),
    ...pruneTargetStatements(owed),
    ...backlogStatements(owed),
    ...settleStatements(owed),
    ...acknowledgeStatements(owed),
    ...failureStatements(schema),
    ...reopenStatements(schema),
    ...blockedKeyStatements(schema),
    ...operationStatements(schema),
    ...sampleStatements(owed),
    ...queryStatements(schema),
    ...erasureStatements(schema),
    ...inspectStatements(schema),
    ...pruneStatements(schema),
    ...successStatements(schema),
    ...inboxStatements(schema),
    ...messageStatements(schema),

    // Transaction-local. Reads history through its BRIN index, and groups it without a sort that would spill to disk.
    byHashing: named(
      "by_hashing",
      `select set_config('enable_seqscan', 'off', true), set_config('enable_sort', 'off', true),
  set_config('jit', 'off', true)`,
    ),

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
  } satisfies QuerySql<Statement> & PostgresQueries;
}
