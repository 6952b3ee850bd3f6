import type { Tables } from "./tables.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";

/** Builds the statements for heartbeats and pauses. */
export function relayStatements({ heartbeats, pauses }: Tables) {
  return {
    /** Returns a row if the migration that adds heartbeats has run. */
    hasHeartbeats: statement({ sql: () => findTable(heartbeats) }),

    /** Deletes the expired heartbeats, and stores a relay's new one. */
    writeHeartbeat: [
      statement({
        parameters: { keepMs: parameter.duration, now: parameter.clock },
        sql: ({ keepMs, now }) => `delete from ${heartbeats} where seen_at + ${keepMs} < ${now}`,
      }),
      statement({
        parameters: { worker: parameter.text, report: parameter.text, now: parameter.clock },
        sql: ({ worker, report, now }) => `
          insert or replace into ${heartbeats} (worker, report, seen_at)
          values (${worker}, ${report}, ${now})`,
      }),
    ],

    /** Deletes the heartbeat of a relay that is stopping. */
    removeHeartbeat: statement({
      parameters: { worker: parameter.text },
      sql: ({ worker }) => `delete from ${heartbeats} where worker = ${worker}`,
    }),

    /** Writes a pause, unless another writer has changed its version. */
    writePause: statement({
      parameters: {
        scope: parameter.text,
        name: parameter.text,
        expectedVersion: parameter.integer,
        state: parameter.text,
      },
      sql: ({ scope, name, expectedVersion, state }) => `
        insert into ${pauses} (scope, name, version, state)
        values (${scope}, ${name}, ${expectedVersion} + 1, ${state})
        on conflict (scope, name) do update
        set version = excluded.version, state = excluded.state
        where version = ${expectedVersion}
        returning 1`,
    }),
  } satisfies SomeStatements;
}

/** Selects a row if the table exists. SQLite ignores the case of table names. */
function findTable(quotedName: string): string {
  return `select 1 from sqlite_master where name = '${quotedName.replaceAll('"', "")}' collate nocase`;
}
