import { padToFlush } from "./parameter.ts";
import { acknowledgeStatements } from "./acknowledge.ts";
import { claimStatements } from "./claim.ts";
import { orderedStatements } from "./claim_ordered.ts";
import { failureStatements } from "./failures.ts";
import { erasureStatements } from "./erasure.ts";
import { fireStatements } from "./fire.ts";
import { inboxStatements } from "./inbox.ts";
import { accessStatements } from "./access.ts";
import { sequenceStatements } from "./sequences.ts";
import { inspectStatements } from "./inspect.ts";
import { limitStatements } from "./limits.ts";
import { relayStatements } from "./relay.ts";
import { pruneTargetStatements } from "./prune_targets.ts";
import { isInMarkedTransaction, MARK } from "./fragments/session.ts";
import { migrationStatements } from "./migrations.ts";
import { strandedStatements } from "./stranded.ts";
import { targetStatements } from "./targets.ts";
import { backlogStatements } from "./backlog.ts";
import { queryStatements } from "./queries.ts";
import { messageStatements } from "./messages.ts";
import { blockedKeyStatements } from "./blocked_keys.ts";
import { reopenStatements } from "./reopen.ts";
import { sampleStatements } from "./samples.ts";
import { settleStatements } from "./settle.ts";
import { type PostgresQueries, prepared, statement } from "./statement.ts";
import { successStatements } from "./successes.ts";
import { channelOf, literal, quoted } from "../identifiers.ts";
import { followerStatements } from "./claim_followers.ts";
import { handOverStatements } from "./hand_over.ts";
import { turnStatements } from "./ordered_turns.ts";
import { nextDueStatements } from "./next_due.ts";
import { cancellationStatements } from "./cancellation.ts";
import { stalledSessionStatements } from "./stalled_sessions.ts";

/** The payload of the listener's test notification. Wake-ups have an empty payload. */
export const SELF_TEST = "test";

/** Every statement of this backend. `statement.ts` shows how one is written and run. */
export type Statements = Readonly<ReturnType<typeof statementsOf>>;

/** The statements over a schema. */
export function statementsOf(name: string) {
  const owed = quoted(name);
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
    ...failureStatements(owed),
    ...reopenStatements(owed),
    ...blockedKeyStatements(owed),
    ...cancellationStatements(owed),
    ...sampleStatements(owed),
    ...queryStatements(owed),
    ...erasureStatements(owed),
    ...stalledSessionStatements(owed),
    ...strandedStatements(owed),
    ...inboxStatements(owed),
    ...messageStatements(owed),
    ...inspectStatements(),
    ...accessStatements(owed),
    ...sequenceStatements(owed),
    ...successStatements(owed),
    ...migrationStatements(owed),

    /** Makes this transaction use plain index scans. Stale statistics after a bulk import would cause table scans. */
    byIndexes: statement({
      name: "by_indexes",
      sql: () => `
        select set_config('enable_seqscan', 'off', true),
          set_config('enable_bitmapscan', 'off', true),
          set_config('jit', 'off', true)`,
    }),

    /**
     * Planner settings for the rest of the transaction. A read of `history` then uses its BRIN index, and groups rows
     * by hashing instead of by a sort that would spill to disk.
     */
    byHashing: statement({
      name: "by_hashing",
      sql: () => `
        select set_config('enable_seqscan', 'off', true),
          set_config('enable_sort', 'off', true),
          set_config('jit', 'off', true)`,
    }),

    /**
     * Notifies the listening relays. It runs in its own transaction, because NOTIFY takes a lock that would delay the
     * caller's commit. It commits asynchronously, since notifications do not survive a crash anyway.
     *
     * It has no parameters, which saves a round trip when unprepared. So its text carries the padding of `padToFlush`,
     * which `statement` would trim.
     */
    wake: prepared(
      "wake",
      padToFlush(`select set_config('synchronous_commit', 'off', true), pg_notify(${channel}, '')::text`),
    ),

    /** Sends the notification with which a listener tests that notifications reach it. */
    wakeTest: statement({ name: "wake_test", sql: () => `select pg_notify(${channel}, '${SELF_TEST}')::text` }),

    /**
     * Makes the transaction unable to commit. Plain SQL cannot raise an error, so this casts a message to an integer.
     * It does nothing if it arrives late, in a transaction other than the marked one.
     */
    markRollbackOnly: statement({
      name: "mark_rollback_only",
      parameters: { mark: MARK },
      sql: ({ mark }) => `
        select (
          case when ${isInMarkedTransaction(mark)} then 'this transaction was refused and cannot commit' end
        )::int`,
    }),
  } satisfies Record<string, unknown> & PostgresQueries;
}
