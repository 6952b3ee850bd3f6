import { SKIP_FLUSH } from "./fragments/session.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";

/** Builds the statements for heartbeats and pauses. `owed` is the schema's quoted name. */
export function relayStatements(owed: string) {
  return {
    /**
     * Stores a relay's heartbeat, and deletes the expired ones of other relays. Skips those that are locked, so that
     * two relays that delete each other's heartbeat cannot deadlock.
     */
    writeHeartbeat: statement({
      name: "write_heartbeat",
      parameters: { worker: parameter.text, report: parameter.text, keepMs: parameter.duration, now: parameter.clock },
      sql: ({ worker, report, keepMs, now }) => `
        with expired as (
          delete from ${owed}.heartbeats
          where worker in (
            select other.worker
            from ${owed}.heartbeats other
            where other.worker <> ${worker}
              and other.seen_at < ${now} - ${keepMs}
            for update skip locked
          )
        )
        insert into ${owed}.heartbeats (worker, seen_at, report)
        select ${worker}, ${now}, ${report}
        where ${SKIP_FLUSH}
        on conflict (worker) do update
        set seen_at = excluded.seen_at, report = excluded.report`,
    }),

    /** Deletes the heartbeat of a relay that is stopping. */
    removeHeartbeat: statement({
      name: "remove_heartbeat",
      parameters: { worker: parameter.text },
      sql: ({ worker }) => `delete from ${owed}.heartbeats where worker = ${worker} and ${SKIP_FLUSH}`,
    }),

    /** Writes a pause, unless another writer has changed its version. Waits for such a writer's row lock. */
    writePause: statement({
      name: "write_pause",
      parameters: {
        scope: parameter.text,
        name: parameter.text,
        expectedVersion: parameter.bigint,
        state: parameter.jsonText,
      },
      sql: ({ scope, name, expectedVersion, state }) => `
        insert into ${owed}.pauses as pause (scope, name, version, state)
        values (${scope}, ${name}, ${expectedVersion} + 1, ${state})
        on conflict (scope, name) do update
        set version = excluded.version, state = excluded.state
        where pause.version = ${expectedVersion}
        returning 1`,
    }),
  } satisfies SomeStatements;
}
