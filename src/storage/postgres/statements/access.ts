/**
 * The statements that ask what the current role may do, by its privileges and by row-level security. They lock no rows.
 */
import { flag, json, text } from "../../sql/columns.ts";
import { literal } from "../identifiers.ts";
import type { Grants } from "../roles.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/**
 * Why the current role cannot work: the server or session rejects writes, or a schema or table privilege is missing.
 */
export interface Obstacle {
  readonly kind: "standby" | "read only" | "schema" | "table";
  /** Empty unless the kind is `table`, as is `privilege`. */
  readonly table: string;
  readonly privilege: string;
  readonly quotedRole: string;
  readonly quotedSchema: string;
}

/** A policy's USING or WITH CHECK expression that applies to the current role. */
export interface PolicyCondition {
  /** The policy's quoted name. */
  readonly policy: string;
  readonly isPermissive: boolean;
  readonly clause: "using" | "with check";
  readonly sql: string;
  readonly dependsOnRow: boolean;
}

/** One JSON record for each privilege on each table. */
const PRIVILEGES: parameter.Type<Grants> = parameter.json((grants) =>
  grants.flatMap(([table, privileges]) => privileges.map((privilege) => ({ table_name: table, privilege })))
);

/** Builds the statements. `owed` is the schema's quoted name, and the `schema` parameter its unquoted one. */
export function accessStatements(owed: string) {
  return {
    /** Whether row-level security applies to the events, so that one which this role cannot see may still exist. */
    mayHideEvents: statement({
      name: "may_hide_events",
      sql: (_, columns) => `select ${columns}`,
      columns: { mayHide: flag(`row_security_active(${literal(`${owed}.events`)})`) },
    }),

    /** Lists what keeps this role from using the needed privileges. Ignores tables that do not exist. */
    missingPrivileges: statement({
      name: "missing_privileges",
      parameters: { schema: parameter.text, needed: PRIVILEGES },
      sql: ({ schema, needed }, columns) => `
        select ${columns}
        from (
          select 'standby' as kind, '' as table_name, '' as privilege
          where pg_is_in_recovery()
          union all
          select 'read only', '', ''
          where not pg_is_in_recovery() and current_setting('transaction_read_only')::bool
          union all
          select 'schema', '', ''
          from pg_namespace
          where pg_namespace.nspname = ${schema} and not has_schema_privilege(pg_namespace.oid, 'usage')
          union all
          select 'table', needed.table_name, needed.privilege
          from json_to_recordset(${needed}) as needed(table_name text, privilege text)
          join pg_class on pg_class.relname = needed.table_name and pg_class.relkind in ('r', 'p')
          join pg_namespace on pg_namespace.oid = pg_class.relnamespace and pg_namespace.nspname = ${schema}
          where not ${isGranted("pg_class.oid", "needed.privilege")}
        ) obstacle`,
      columns: ({ schema }) => ({
        kind: text<Obstacle["kind"]>("obstacle.kind"),
        table: text("obstacle.table_name"),
        privilege: text("obstacle.privilege"),
        quotedRole: text("quote_ident(current_user)"),
        quotedSchema: text(`quote_ident(${schema})`),
      }),
    }),

    /**
     * Lists the policy conditions for the commands that this role is granted, on tables whose policies apply to it.
     * `row_security_active` allows for owners, FORCE and BYPASSRLS. There is a row for each clause that a command must
     * pass, so an update has two: USING for the old row, and WITH CHECK for the new one.
     */
    rowSecurity: statement({
      name: "row_security",
      parameters: { schema: parameter.text, commands: PRIVILEGES },
      sql: ({ schema, commands }, columns) => `
        select ${columns}
        from json_to_recordset(${commands}) as listed(table_name text, privilege text)
        join (
          values ('select', 'r', 'using'),
            ('insert', 'a', 'with check'),
            ('update', 'w', 'using'),
            ('update', 'w', 'with check'),
            ('delete', 'd', 'using')
        ) command(name, catalogue_code, clause) on command.name = listed.privilege
        join pg_class on pg_class.relname = listed.table_name::name and pg_class.relrowsecurity
        join pg_namespace on pg_namespace.oid = pg_class.relnamespace and pg_namespace.nspname = ${schema}
        where row_security_active(pg_class.oid) and ${isGranted("pg_class.oid", "listed.privilege")}
        order by listed.table_name, listed.privilege`,
      columns: {
        role: text("current_user"),
        table: text("listed.table_name"),
        command: text("listed.privilege"),
        conditions: json<PolicyCondition[]>(`to_json(array(
          select json_build_object(
            'policy', quote_ident(pg_policy.polname),
            'isPermissive', pg_policy.polpermissive,
            'clause', command.clause,
            'sql', pg_get_expr(condition.parse_tree, pg_class.oid),
            'dependsOnRow', condition.parse_tree::text like '%{VAR %' -- A VAR node refers to a column.
          )
          from pg_policy
          cross join lateral (
            select case command.clause
              when 'using' then pg_policy.polqual
              else coalesce(pg_policy.polwithcheck, pg_policy.polqual) -- USING stands in for a missing WITH CHECK.
            end
          ) condition(parse_tree)
          where pg_policy.polrelid = pg_class.oid
            and pg_policy.polcmd::text in ('*', command.catalogue_code)
            and condition.parse_tree is not null
            and exists (
              select from unnest(pg_policy.polroles) policy_role(oid)
              where case when policy_role.oid = 0 then true else pg_has_role(policy_role.oid, 'usage') end -- 0 is PUBLIC.
            )
        ))`),
      },
    }),
  };
}

/** Whether this role has a privilege on a table. A grant on only some columns is taken as deliberate and sufficient. */
function isGranted(tableOid: string, privilege: string): string {
  return `case
    when ${privilege} = 'delete' then has_table_privilege(${tableOid}, ${privilege})
    else has_any_column_privilege(${tableOid}, ${privilege})
  end`;
}
