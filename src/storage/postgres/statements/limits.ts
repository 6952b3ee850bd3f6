import { clock, isAbsent, type Schema, tryLockKey } from "./fragments.ts";

/** The deliveries `d` that still hold a slot of record `l`. */
export function holdersOf(owed: string): string {
  return `from ${owed}.deliveries d
  where d.id = any(array(select v::bigint from json_array_elements_text(l.holders) v))
    and ${isAbsent("d.completed_at")} and d.leased_until is not null`;
}

/** Builds a schema's statements for global limits. */
export function limitStatements({ owed, named }: Schema) {
  const unlessLocked = (key: string): string => `where ${tryLockKey(`${owed}.receiver_limits`, key)}`;

  return {
    // $1 JSON of receiver keys, $2 now.
    readLimits: named(
      "read_limits",
      `
select json_build_array(k, l.version, l.starts, floor(extract(epoch from ${clock(2)}) * 1000), array(
  select json_build_array(d.id::text, d.leased_until <= ${clock(2)}) ${holdersOf(owed)}))::text
from unnest(array(select json_array_elements_text($1::text::json))) k
left join ${owed}.receiver_limits l on l.receiver_key = k`,
    ),

    // $1 receiver, $2 expected version, $3 holders, $4 starts. An upsert cannot skip locked rows, so the advisory lock
    // keeps a relay from waiting for a caller's open transaction.
    writeLimits: named(
      "write_limits",
      `
insert into ${owed}.receiver_limits as l (receiver_key, version, holders, starts)
select $1::text, $2::text::bigint + 1, $3::text::json, $4::text::json
${unlessLocked("$1::text")}
on conflict (receiver_key) do update
set version = excluded.version, holders = excluded.holders, starts = excluded.starts
where l.version = $2::text::bigint
returning 1`,
    ),

    // $1 JSON {key: {version, holders, starts, expires}}. A new record's version comes from the clock, so that a
    // writer who read a pruned record cannot match its successor.
    writeTargetLimits: named(
      "write_target_limits",
      `
insert into ${owed}.receiver_limits as l (receiver_key, version, holders, starts, expires_at_ms)
select key, extract(epoch from clock_timestamp()) * 1000000, value->'holders', value->'starts', (value->>'expires')::bigint
from json_each($1::text::json)
${unlessLocked("key")}
on conflict (receiver_key) do update
set version = l.version + 1, holders = excluded.holders, starts = excluded.starts, expires_at_ms = excluded.expires_at_ms
where l.version = ((select $1::text::jsonb)->l.receiver_key->>'version')::bigint
returning l.receiver_key`,
    ),
  };
}
