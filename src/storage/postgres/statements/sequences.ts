/**
 * The statements that test whether a table's id sequence is behind the ids in use.
 *
 * Each test takes its snapshot of the table before it reaches the sequence, which ignores snapshots. So a concurrent
 * insert cannot make the sequence look behind.
 */
import { type ColumnsOf, flag, text } from "../../sql/columns.ts";
import { variants } from "../../sql/statement.ts";
import * as parameter from "./parameter.ts";
import { statement } from "./statement.ts";

/** A table with an identity column. */
export type IdentityTable = "deliveries" | "inbox" | "dead_messages";

/** How a sequence's next id compares with the ids in use. */
export interface SequenceLag {
  readonly table: IdentityTable;
  readonly isBehind: boolean;
  /** Whether a new delivery would sort ahead of an owed one that has an ordering key. */
  readonly overtakesOrdered: boolean;
}

const LAG_COLUMNS: ColumnsOf<SequenceLag> = {
  table: text<IdentityTable>("tested.table_name"),
  isBehind: flag("tested.is_behind"),
  overtakesOrdered: flag("tested.overtakes_ordered"),
};

/** The columns and values with which to insert a minimal row. */
const PROBE_ROWS: Readonly<Record<IdentityTable, string>> = {
  deliveries: `(event_id, available_at, owed_since, max_attempts, receiver_key)
    values (gen_random_uuid(), now(), now(), 1, '')`,
  inbox: `(consumer, message_id, received_at, available_at, max_attempts)
    values ('', gen_random_uuid(), now(), now(), 1)`,
  dead_messages: `(consumer, message_id, reason, attempts, received_at, died_at)
    values ('', '', '', 0, now(), now())`,
};

/** Builds the statements. `owed` is the schema's quoted name, and the `schema` parameter its unquoted one. */
export function sequenceStatements(owed: string) {
  return {
    /**
     * Lists the sequences that this role can test, and whether by `readSequences` or `probeSequence`. A low id is
     * normal if it comes from a session's cache, or from a sequence that interleaves with other servers' sequences. So
     * a cached sequence is not probed, and one with another increment than 1 is not tested at all.
     */
    sequences: statement({
      name: "sequences",
      parameters: { schema: parameter.text },
      sql: ({ schema }, columns) => `
        select ${columns}
        from (
          select owning_table.relname as table_name,
            format('%I.%I', pg_namespace.nspname, id_sequence.relname) as sequence_name,
            case
              when id_sequence.relname = owning_table.relname || '_id_seq'
                and has_table_privilege(id_sequence.oid, 'select') then 'read'
              when pg_sequence.seqcache = 1
                and has_table_privilege(owning_table.oid, 'insert')
                and not current_setting('transaction_read_only')::bool then 'probe'
            end as method
          from pg_namespace
          join pg_class owning_table on owning_table.relnamespace = pg_namespace.oid
          -- The sequence of an identity column has an internal (i) dependency on its table.
          join pg_depend
            on pg_depend.refclassid = owning_table.tableoid and pg_depend.refobjid = owning_table.oid
            and pg_depend.classid = owning_table.tableoid and pg_depend.deptype = 'i'
          join pg_sequence on pg_sequence.seqrelid = pg_depend.objid and pg_sequence.seqincrement = 1
          join pg_class id_sequence on id_sequence.oid = pg_sequence.seqrelid
          where pg_namespace.nspname = ${schema}
            and owning_table.relname in ('deliveries', 'inbox', 'dead_messages')
            and has_table_privilege(owning_table.oid, 'select')
        ) found
        where found.method is not null
        order by found.table_name`,
      columns: {
        table: text<IdentityTable>("found.table_name"),
        sequence: text("found.sequence_name"),
        method: text<"read" | "probe">("found.method"),
      },
    }),

    /** Tests sequences by reading their next ids. Locks no rows. */
    readSequences: variants((tables: readonly IdentityTable[]) => {
      const tests = tables.map((table) => `
        ${selectLag(owed, table, "id_sequence.last_value + id_sequence.is_called::int")}
        from ${owed}.${table}_id_seq id_sequence`);
      return statement({
        name: "read_sequences",
        sql: (_, columns) => `select ${columns} from (${tests.join(" union all ")}) tested`,
        columns: LAG_COLUMNS,
      });
    }),

    /**
     * Tests a sequence by inserting a row, which the caller must roll back. An id that is already taken counts as 0.
     */
    probeSequence: variants((table: IdentityTable) =>
      statement({
        name: "probe_sequence",
        sql: (_, columns) => `
          with probe as (
            insert into ${owed}.${table} ${PROBE_ROWS[table]}
            on conflict (id) do nothing
            returning id
          )
          select ${columns}
          from (${selectLag(owed, table, "coalesce((select probe.id from probe), 0)")}) tested`,
        columns: LAG_COLUMNS,
      })
    ),
  };
}

/** The highest id that a table's rows use. Deliveries keep their ids in `history`. */
export function highestId(owed: string, table: IdentityTable): string {
  const inTable = `(select max(id) from ${owed}.${table})`;
  return table === "deliveries" ? `greatest(${inTable}, (select max(id) from ${owed}.history))` : inTable;
}

/** Selects the values of `LAG_COLUMNS` for one table. */
function selectLag(owed: string, table: IdentityTable, nextId: string): string {
  const isBehind = `${nextId} <= ${highestId(owed, table)}`;
  const overtakes = table !== "deliveries" ? "false" : `exists (
    select from ${owed}.deliveries delivery
    where delivery.id >= ${nextId} and delivery.completed_at is null and delivery.order_key is not null
  )`;
  // CASE skips the search of the deliveries if the sequence is healthy.
  return `
    select '${table}' as table_name,
      ${isBehind} as is_behind,
      case when ${isBehind} then ${overtakes} end as overtakes_ordered`;
}
