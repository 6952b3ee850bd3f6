/**
 * Migration 4: `blocks_key` keeps a key's messages in order; see `contract/message_order.ts`. `blocked_key` is the key
 * of an owed row with that flag, and stands in for a partial index. `copy_id` tells apart the copies of one event that
 * were sent to different targets; see `consuming/identity.ts`.
 *
 * Each change is a statement of its own, because MySQL would copy the whole table to make them together.
 */
export function messageOrder(prefix: string): string {
  const inbox = `${prefix}inbox`;
  // MySQL has no `if not exists` for these changes, and an interrupted migration runs again from its start.
  const add = (kind: "column" | "index", name: string, definition: string): string =>
    `set @owed_change = if(
  exists (
    select 1 from information_schema.${kind === "column" ? "columns" : "statistics"}
    where table_schema = database() and table_name = '${inbox}' and ${kind}_name = '${name}'
  ),
  'do 0',
  'alter table \`${inbox}\` add ${kind} ${name} ${definition}'
);
prepare owed_change from @owed_change;
execute owed_change;
deallocate prepare owed_change;
`;

  return add("column", "blocks_key", "boolean") +
    add("column", "copy_id", "varchar(36)") +
    add("column", "blocked_key", "varchar(255) as (if(blocks_key and completed_at is null, `key`, null)) virtual") +
    add("index", "blocked_keys", "(blocked_key, consumer, queue_at)");
}
