// Dollar quotes longer than any schema name, so that no name can end them.
const BLOCK = "$migration_block_that_grants_the_declarations_to_existing_processes$";
const NAME = "$qualified_name_of_a_table_in_the_schema_that_this_migration_changes$";

/**
 * Migration 12: what each application has declared, so that other processes respect it. Every role that may announce
 * receivers may also declare, so that existing roles need no new grant.
 */
export const DECLARATIONS = `
create table {schema}.declarations (
  app text not null,
  kind text not null,
  name text not null,
  last_seen timestamptz not null,
  definition text not null,
  primary key (app, kind, name)
);

do ${BLOCK}
declare
  grantee text;
begin
for grantee in
  select distinct case when privilege.grantee = 0 then 'public' else privilege.grantee::regrole::text end
  from pg_class receivers, aclexplode(receivers.relacl) privilege
  where receivers.oid = to_regclass(${NAME}{schema}.receivers${NAME}) and privilege.privilege_type = 'INSERT'
loop
  execute format('grant select, insert, update on %s to %s', ${NAME}{schema}.declarations${NAME}, grantee);
end loop;
end
${BLOCK};
`;
