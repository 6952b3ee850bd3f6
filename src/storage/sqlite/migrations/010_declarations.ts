import type { Names } from "../identifiers.ts";

/** What each application has declared, so that other processes respect it. `DeclarationRecord` describes the columns. */
export function declarations(names: Names): string {
  return `create table ${names("declarations")} (
  app text not null,
  kind text not null,
  name text not null,
  last_seen integer not null,
  definition text not null,
  primary key (app, kind, name)
) strict;
`;
}
