import { nowOr, type Tables } from "./shared.ts";

/** Statements for heartbeats. */
export interface HeartbeatStatements {
  readonly hasHeartbeats: string;
  readonly writeHeartbeat: string;
  readonly expireHeartbeats: string;
  readonly removeHeartbeat: string;
  readonly readHeartbeats: string;
}

/** Builds the statements for heartbeats. */
export function heartbeatStatements({ heartbeats }: Tables): HeartbeatStatements {
  return {
    hasHeartbeats: `select name as row from sqlite_master where name = '${
      heartbeats.replaceAll('"', "")
    }' collate nocase`,

    // ?1 worker, ?2 report, ?3 now.
    writeHeartbeat: `insert or replace into ${heartbeats} (worker, report, seen_at) values (?1, ?2, ${nowOr(3)})`,

    // ?1 retention in ms, ?2 now.
    expireHeartbeats: `delete from ${heartbeats} where seen_at + ?1 * 1000 < ${nowOr(2)}`,

    removeHeartbeat: `delete from ${heartbeats} where worker = ?1`,

    // ?1 now.
    readHeartbeats: `
    select json_object('worker', worker, 'ageMs', (${nowOr(1)} - seen_at) / 1000, 'report', report) as row
    from ${heartbeats} order by worker`,
  };
}
