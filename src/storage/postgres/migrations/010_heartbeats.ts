/** One row per running relay or consumer. Only the key is indexed, so that heartbeats are heap-only updates. */
export const HEARTBEATS = `
create table {schema}.heartbeats (
  worker text primary key,
  seen_at timestamptz not null,
  report text not null
);
`;
