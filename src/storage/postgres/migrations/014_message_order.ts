// Dollar quotes longer than any schema name, so that no name can end them.
const BLOCK = "$migration_block_that_gives_a_small_inbox_some_empty_pages_for_the_planner$";
const NAME = "$qualified_name_of_an_object_in_the_schema_that_this_migration_changes$";

/**
 * Migration 14:
 *
 * - `blocks_key` and its index keep a key's messages in order; see `contract/message_order.ts`. On a large inbox,
 *   `concurrent_indexes.ts` builds the index beforehand.
 * - `copy_id` tells apart the copies of one event that were sent to different targets; see `consuming/identity.ts`.
 * - Rows that are inserted and rolled back leave a small inbox with empty pages. Every message is looked up in the new
 *   index, and a plan that was cached for a table of one page would scan the whole table as it grows.
 */
export const MESSAGE_ORDER = `
alter table {schema}.inbox add column if not exists blocks_key boolean;
alter table {schema}.inbox add column if not exists copy_id text;
create index if not exists inbox_keys on {schema}.inbox (consumer, key, available_at, id)
  where blocks_key and completed_at is null;

do ${BLOCK}
begin
if pg_relation_size(to_regclass(${NAME}{schema}.inbox${NAME})) > 400000 then return; end if;
insert into {schema}.inbox (id, consumer, message_id, received_at, available_at, completed_at, max_attempts, status)
  overriding system value
  select -n, '', n, now(), now(), now(), 1, 'dead' from generate_series(1, 3000) n;
raise exception 'rolls back the rows';
exception when others then null;
end
${BLOCK};
`;
