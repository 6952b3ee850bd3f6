// Dollar quotes longer than any schema name, so that no name can end them.
const BLOCK = "$migration_block_that_grants_privileges_or_replaces_the_fire_function$";
const NAME = "$qualified_name_of_an_object_in_the_schema_that_this_migration_changes$";

/**
 * Migration 13:
 *
 * - Requests to cancel claimed deliveries; see `sql/cancellation.ts`. Each role gets the privileges that match those it
 *   has on `deliveries`, so that existing roles need no new grant.
 * - The function `fire` gives the intake's delivery 20 attempts. Replacing it in place keeps its owner and grants.
 */
export const SAFE_DEFAULTS = `
create table {schema}.cancellations (
  delivery_id bigint not null,
  request_id text not null,
  reason text not null,
  primary key (delivery_id, request_id)
);

do ${BLOCK}
declare
  existing record;
begin
for existing in
  select distinct
    case when privilege.grantee = 0 then 'public' else privilege.grantee::regrole::text end as grantee,
    case privilege.privilege_type when 'SELECT' then 'select' when 'UPDATE' then 'insert, delete' else 'delete' end as rights
  from pg_class deliveries, aclexplode(deliveries.relacl) privilege
  where deliveries.oid = to_regclass(${NAME}{schema}.deliveries${NAME})
    and privilege.privilege_type in ('SELECT', 'UPDATE', 'DELETE')
loop
  execute format('grant %s on %s to %s', existing.rights, ${NAME}{schema}.cancellations${NAME}, existing.grantee);
end loop;
end
${BLOCK};

do ${BLOCK}
declare
  fire constant regprocedure :=
    to_regprocedure(${NAME}{schema}.fire(text, anycompatible, text, int, text, text, text)${NAME});
begin
if fire is null then return; end if;
execute replace(pg_get_functiondef(fire), 'values (new_id, ''owed.fire'', 5,', 'values (new_id, ''owed.fire'', 20,');
end
${BLOCK};
`;
