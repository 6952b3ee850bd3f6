/** Requests to cancel claimed deliveries; see `sql/cancellation.ts`. */
export function safeDefaults(prefix: string): string {
  return `create table if not exists \`${prefix}cancellations\` (
  delivery_id bigint not null,
  request_id varchar(36) not null,
  reason text not null,
  primary key (delivery_id, request_id)
) engine = InnoDB, row_format = dynamic, character set utf8mb4, collate utf8mb4_0900_bin;
`;
}
