/**
 * The statements that track when each receiver last succeeded.
 *
 * An index on `history` by receiver would slow every delivery, while its BRIN index by time is nearly free. So each
 * receiver's last success is copied to `receiver_successes` at periodic checkpoints, and a query scans only the history
 * since the last one. The row with an empty receiver key holds the checkpoint's time.
 */
import { instant, nullable, text } from "../../sql/columns.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";

/** The longest that we expect between a success's timestamp and its commit. A checkpoint stays this far behind. */
const MAX_COMMIT_LAG = "interval '5 minutes'";

/** Builds the statements for last successes. `owed` is the schema's quoted name. */
export function successStatements(owed: string) {
  const selectCheckpoint = `
    select coalesce(
      (select saved.last_succeeded_at from ${owed}.receiver_successes saved where saved.receiver_key = ''),
      '-infinity'
    ) as saved_until`;

  return {
    /** Makes this transaction use the BRIN index. Without statistics, the planner would scan all of `history`. */
    byRanges: statement({
      name: "by_ranges",
      sql: () => "select set_config('enable_seqscan', 'off', true), set_config('jit', 'off', true)",
    }),

    /** Finds each receiver's last success. One more row, without a receiver, has the current time. Locks nothing. */
    lastSuccesses: statement({
      name: "last_successes",
      parameters: { receiverKeys: parameter.array("text"), now: parameter.clock },
      sql: ({ receiverKeys, now }, columns) => `
        with last_checkpoint as materialized (${selectCheckpoint}),
        requested as materialized (select ${receiverKeys} as receiver_keys),
        successes as (
          select saved.receiver_key, saved.last_succeeded_at as succeeded_at
          from ${owed}.receiver_successes saved
          where saved.receiver_key = any((select requested.receiver_keys from requested)::text[])
          union all
          select recent.receiver_key, recent.succeeded_at
          from ${owed}.history recent
          where recent.succeeded_at >= (select last_checkpoint.saved_until from last_checkpoint)
            and recent.receiver_key = any((select requested.receiver_keys from requested)::text[])
        )
        select ${columns}
        from (
          select null as receiver_key, ${now} as at
          union all
          select receiver_key, max(succeeded_at) from successes group by receiver_key
        ) latest`,
      columns: { receiverKey: nullable(text("latest.receiver_key")), at: instant("latest.at") },
    }),

    /** Saves the time of a success that leaves no row in `history`. Locks the receiver's row. */
    rememberSuccess: statement({
      name: "remember_success",
      parameters: { receiverKey: parameter.text, now: parameter.clock },
      sql: ({ receiverKey, now }) =>
        rememberFrom(owed, `(select ${receiverKey} as receiver_key, ${now} as succeeded_at) success`),
    }),

    /**
     * Takes a checkpoint, unless the last one is recent. Locks the receivers' rows in key order, to avoid deadlocks.
     */
    rememberSuccesses: statement({
      name: "remember_successes",
      parameters: { now: parameter.clock },
      sql: ({ now }) => `
        with last_checkpoint as materialized (${selectCheckpoint}),
        -- Empty if the checkpoint is recent, so that nothing is written.
        outdated as materialized (
          select saved_until from last_checkpoint where saved_until < ${now} - 2 * ${MAX_COMMIT_LAG}
        ),
        unsaved as (
          select recent.receiver_key, max(recent.succeeded_at) as succeeded_at
          from ${owed}.history recent
          where recent.succeeded_at >= (select outdated.saved_until from outdated)
          group by recent.receiver_key
        )
        insert into ${owed}.receiver_successes as saved (receiver_key, last_succeeded_at)
        select latest.receiver_key, latest.succeeded_at
        from (
          select receiver_key, succeeded_at from unsaved
          union all
          select '', ${now} - ${MAX_COMMIT_LAG} from outdated
        ) latest
        order by latest.receiver_key
        on conflict (receiver_key) do update
        set last_succeeded_at = greatest(saved.last_succeeded_at, excluded.last_succeeded_at)`,
    }),
  } satisfies SomeStatements;
}

/**
 * Saves each receiver's latest time among successes that `history` will not keep. Writes in key order to avoid
 * deadlocks, and never moves a time backwards.
 *
 * @param successes a table with the columns `receiver_key` and `succeeded_at`
 */
export function rememberFrom(owed: string, successes: string): string {
  return `
    insert into ${owed}.receiver_successes as saved (receiver_key, last_succeeded_at)
    select receiver_key, max(succeeded_at)
    from ${successes}
    group by receiver_key
    order by receiver_key
    on conflict (receiver_key) do update
    set last_succeeded_at = greatest(saved.last_succeeded_at, excluded.last_succeeded_at)`;
}
