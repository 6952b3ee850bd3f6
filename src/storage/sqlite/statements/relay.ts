import { nowOr, type Tables } from "./fragments.ts";

/** Builds the statements for heartbeats and pauses. */
export function relayStatements({ heartbeats, pauses }: Tables) {
  return {
    hasHeartbeats: `select name as row from sqlite_master where name = '${
      heartbeats.replaceAll('"', "")
    }' collate nocase`,

    // ?1 worker, ?2 report, ?3 retention in ms, ?4 now.
    writeHeartbeat: [
      `delete from ${heartbeats} where seen_at + ?3 * 1000 < ${nowOr(4)}`,
      `insert or replace into ${heartbeats} (worker, report, seen_at) values (?1, ?2, ${nowOr(4)})`,
    ],

    removeHeartbeat: `delete from ${heartbeats} where worker = ?1`,

    hasPauses: `select name as row from sqlite_master where name = '${pauses.replaceAll('"', "")}' collate nocase`,

    // ?1 scope, ?2 name, ?3 expected version, ?4 state.
    writePause: `
    insert into ${pauses} (scope, name, version, state) values (?1, ?2, ?3 + 1, ?4)
    on conflict (scope, name) do update set version = ?3 + 1, state = ?4 where version = ?3
    returning scope as row`,
  };
}
