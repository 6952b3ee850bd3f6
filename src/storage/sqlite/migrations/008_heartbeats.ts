import type { Names } from "../identifiers.ts";

/** One row per running relay or consumer. */
export function heartbeats(names: Names): string {
  return `create table ${names("heartbeats")} (
  worker text primary key,
  seen_at integer not null,
  report text not null
) strict;
`;
}
