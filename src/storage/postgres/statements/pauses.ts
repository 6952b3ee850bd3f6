import { literal } from "../identifiers.ts";
import { clock, type Provided, type Schema } from "./shared.ts";

/** Builds a schema's statements for pauses. */
export function pauseStatements({ owed, named }: Schema): Provided<"hasPauses" | "readPauses" | "writePause"> {
  return {
    hasPauses: named("has_pauses", `select 1 where to_regclass(${literal(`${owed}.pauses`)}) is not null`),

    // $1 now.
    readPauses: named(
      "read_pauses",
      `
select json_build_array(floor(extract(epoch from ${clock(1)}) * 1000), array(
  select json_build_array(p.scope, p.name, p.version, p.state) from ${owed}.pauses p order by p.scope, p.name))::text`,
    ),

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
