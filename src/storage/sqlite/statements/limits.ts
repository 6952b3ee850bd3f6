import { nowOr, type Tables } from "./fragments.ts";

/** The deliveries `d` that still hold a slot of record `l`. */
export function holdersOf(deliveries: string): string {
  return `from json_each(l.holders) h cross join ${deliveries} d not indexed on d.id = cast(h.value as integer)
      where d.completed_at is null and d.leased_until is not null`;
}

/** Builds the statements for global limits. */
export function limitStatements(
  { deliveries, limits }: Tables,
) {
  return {
    // ?1 JSON of receiver keys, ?2 now.
    readLimits: `
    select json_array(k.value, l.version, json(l.starts), ${nowOr(2)} / 1000, json((
      select json_group_array(json_array(h.value, d.leased_until <= ${nowOr(2)}))
      ${holdersOf(deliveries)}))) as row
    from json_each(?1) k left join ${limits} l on l.receiver_key = k.value`,

    // ?1 receiver, ?2 expected version, ?3 holders, ?4 starts.
    writeLimits: `
    insert into ${limits} (receiver_key, version, holders, starts) values (?1, ?2 + 1, ?3, ?4)
    on conflict (receiver_key) do update set version = ?2 + 1, holders = ?3, starts = ?4 where version = ?2
    returning receiver_key as row`,

    // ?1 JSON {key: {version, holders, starts, expires}}. A new record's version is random, so that a
    // writer who read a pruned record cannot match its successor.
    writeTargetLimits: `
    insert or replace into ${limits} (receiver_key, version, holders, starts, expires_at_ms)
    select r.key, coalesce(l.version, abs(random() >> 12)) + 1, r.value -> 'holders', r.value -> 'starts', r.value ->> 'expires'
    from json_each(?1) r left join ${limits} l on l.receiver_key = r.key
    where l.version is null or l.version = r.value ->> 'version'
    returning receiver_key as row`,
  };
}
