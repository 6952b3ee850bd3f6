import { nowOr, type Provided, type Tables } from "./shared.ts";

/** Builds the statements for pauses. */
export function pauseStatements({ pauses }: Tables): Provided<"hasPauses" | "readPauses" | "writePause"> {
  return {
    hasPauses: `select name as row from sqlite_master where name = '${pauses.replaceAll('"', "")}' collate nocase`,

    // ?1 now.
    readPauses: `
    select json_array(${nowOr(1)} / 1000, json_group_array(json_array(scope, name, version, json(state)))) as row
    from ${pauses}`,

    // ?1 scope, ?2 name, ?3 expected version, ?4 state.
    writePause: `
    insert into ${pauses} (scope, name, version, state) values (?1, ?2, ?3 + 1, ?4)
    on conflict (scope, name) do update set version = ?3 + 1, state = ?4 where version = ?3
    returning scope as row`,
  };
}
