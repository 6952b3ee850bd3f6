// Dollar quotes longer than any schema name, so that no name can end them.
const BLOCK = "$migration_block_that_makes_a_duplicate_from_sql_wait_for_the_standby$";
const NAME = "$qualified_name_of_an_object_in_the_schema_that_this_migration_changes$";

/**
 * Migration 15: when the function `fire` finds a duplicate, the caller's commit waits for the synchronous standby, as
 * `../confirm.ts` explains. Replacing the function in place keeps its owner and grants.
 */
export const DURABLE_DUPLICATES = `
do ${BLOCK}
declare
  fire constant regprocedure :=
    to_regprocedure(${NAME}{schema}.fire(text, anycompatible, text, int, text, text, text)${NAME});
begin
if fire is null then return; end if;
execute replace(
  pg_get_functiondef(fire),
  'if on_duplicate = ''ignore'' then return existing_id; end if;',
  '-- A commit waits for the synchronous standby only if its transaction has written something, even in vain.
    if current_setting(''synchronous_standby_names'') <> '''' then
      begin
        perform pg_logical_emit_message(true, ''owed'', ''''::text);
        raise sqlstate ''OW001'';
      exception when sqlstate ''OW001'' then
        null;
      end;
    end if;
    if on_duplicate = ''ignore'' then return existing_id; end if;'
);
end
${BLOCK};
`;
