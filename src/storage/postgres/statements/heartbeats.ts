import { clock, type Provided, type Schema } from "./shared.ts";

/** Builds a schema's statements for heartbeats. */
export function heartbeatStatements(
  { owed, named }: Schema,
): Provided<"writeHeartbeat" | "removeHeartbeat" | "readHeartbeats"> {
  return {
    // $1 worker, $2 report, $3 retention in ms, $4 now.
    writeHeartbeat: named(
      "write_heartbeat",
      `
with expired as (
  delete from ${owed}.heartbeats where worker in (
    select h.worker from ${owed}.heartbeats h
    where h.worker <> $1::text and h.seen_at < ${clock(4)} - $3::text::float8 * interval '1 millisecond'
    for update skip locked))
insert into ${owed}.heartbeats (worker, seen_at, report) values ($1::text, ${clock(4)}, $2::text)
on conflict (worker) do update set seen_at = excluded.seen_at, report = excluded.report`,
    ),

    removeHeartbeat: named("remove_heartbeat", `delete from ${owed}.heartbeats where worker = $1::text`),

    // $1 now.
    readHeartbeats: named(
      "read_heartbeats",
      `
select h.worker, floor(extract(epoch from ${clock(1)} - h.seen_at) * 1000)::text, h.report
from ${owed}.heartbeats h order by h.worker`,
    ),
  };
}
