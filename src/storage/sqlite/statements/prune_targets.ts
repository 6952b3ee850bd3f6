/**
 * Deletes the limit records and pauses of idle fan-out targets, which would otherwise pile up as targets come and go.
 */
import { PRUNED_LIMITS } from "../../sql/targets.ts";
import { isOwedWithTarget } from "./fragments/targets.ts";
import { holdersOf } from "./limits.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

/**
 * Builds the statements of `LockingWrites.pruneTargets`. They run under the write lock, and return a row for each
 * deletion.
 */
export function pruneTargetStatements(tables: Tables) {
  const { deliveries, limits, pauses, targetIndex } = tables;
  return {
    /** Deletes a batch of expired limit records that have no holder. A receiver's own record never expires. */
    pruneTargetLimits: statement({
      parameters: { now: parameter.clock },
      sql: ({ now }) => `
        delete from ${limits}
        where receiver_key in (
          select record.receiver_key
          from ${limits} record
          where record.expires_at_ms * 1000 <= ${now}
            and not exists (${holdersOf(tables, "record")})
          limit ${PRUNED_LIMITS}
        )
        returning 1`,
    }),

    /**
     * Deletes targets' pauses that have ended. A pause stays while a delivery that waited through it is still owed,
     * because `giveUpAfter` must not count the paused time.
     */
    pruneTargetPauses: statement({
      parameters: { now: parameter.clock },
      sql: ({ now }) => `
        delete from ${pauses} as pause
        where pause.state -> 'target' is not null
          and (pause.state ->> 'untilMs') * 1000 <= ${now}
          and not exists (
            select 1
            from ${deliveries} delivery indexed by ${targetIndex}
            where ${isOwedWithTarget("delivery", "pause.state ->> '$.target.receiverKey'")}
              -- The name of the pause ends with the digest of its target.
              and delivery.target_digest = unhex(substr(pause.name, -64))
              and delivery.owed_since <= (pause.state ->> 'untilMs') * 1000
          )
        returning 1`,
    }),
  };
}
