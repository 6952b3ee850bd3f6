import { nowOr, type Provided, type Tables } from "./shared.ts";

/** Statements for heartbeats. */
export interface HeartbeatStatements extends Provided<"writeHeartbeat" | "removeHeartbeat" | "readHeartbeats"> {
  readonly hasHeartbeats: string;
}

/** Builds the statements for heartbeats. */
export function heartbeatStatements({ heartbeats }: Tables): HeartbeatStatements {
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

    // ?1 now.
    readHeartbeats: `
    select json_array(worker, (${nowOr(1)} - seen_at) / 1000, report) as row from ${heartbeats} order by worker`,
  };
}
