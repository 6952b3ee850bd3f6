import type { Names } from "../identifiers.ts";

/** Requests to cancel claimed deliveries; see `sql/cancellation.ts`. */
export function safeDefaults(names: Names): string {
  return `create table ${names("cancellations")} (
  delivery_id integer not null,
  request_id text not null,
  reason text not null,
  primary key (delivery_id, request_id)
) strict;
`;
}
