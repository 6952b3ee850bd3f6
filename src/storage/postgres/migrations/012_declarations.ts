/** What each application has declared, so that other processes respect it. `DeclarationRecord` describes the columns. */
export const DECLARATIONS = `
create table {schema}.declarations (
  app text not null,
  kind text not null,
  name text not null,
  last_seen timestamptz not null,
  definition text not null,
  primary key (app, kind, name)
);
`;
