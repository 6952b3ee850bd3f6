import { literal } from "../identifiers.ts";
import { clock, type Schema } from "./fragments.ts";

/** Builds a schema's statements for heartbeats and pauses. */
export function relayStatements({ owed, named }: Schema) {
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

    hasPauses: named("has_pauses", `select 1 where to_regclass(${literal(`${owed}.pauses`)}) is not null`),

    // $1 scope, $2 name, $3 expected version, $4 state.
    writePause: named(
      "write_pause",
      `
insert into ${owed}.pauses as p (scope, name, version, state)
values ($1::text, $2::text, $3::text::bigint + 1, $4::text::json)
on conflict (scope, name) do update set version = excluded.version, state = excluded.state
where p.version = $3::text::bigint
returning 1`,
    ),
  };
}
