import type { DatabaseFault, Workload } from "../contract/access.ts";
import type { NoArguments } from "../sql/statement.ts";
import type { Connections } from "./connection/connections.ts";
import type { Run } from "./drivers/client.ts";
import { isStatementError } from "./drivers/errors.ts";
import { literal, quoted } from "./identifiers.ts";
import { highestId, type IdentityTable, type SequenceLag } from "./statements/sequences.ts";
import { type PostgresStatement, query, runOn } from "./statements/statement.ts";
import type { Statements } from "./statements/statements.ts";

type LagTest = PostgresStatement<NoArguments, SequenceLag>;

/**
 * Finds sequences that would hand out ids that are already in use. Logical replication copies rows, but no sequences.
 */
export async function laggingSequences(
  connections: Connections<unknown>,
  statements: Statements,
  schema: string,
  workload: Workload,
): Promise<DatabaseFault[]> {
  const faults: DatabaseFault[] = [];
  const run: Run = (statement, parameters) => connections.onWorkPool("check sequences", statement, parameters);
  const sequences = await query(run, statements.sequences, { schema });
  const readable = sequences.filter(({ method }) => method === "read").map(({ table }) => table);
  const lags = await read(run, statements, readable);
  for (const { table, sequence, method } of sequences) {
    const lag = method === "read"
      ? lags.find((one) => one.table === table)
      : await probe(connections, statements.probeSequence(table));
    if (!lag?.isBehind) continue;
    // A wrong order would go unnoticed, so it is fatal. An insert that reuses an id at least fails with an error.
    const isFatal = lag.overtakesOrdered && workload !== "consumer" && workload.ordered;
    faults.push({
      level: isFatal ? "fatal" : "error",
      what: `the sequence ${sequence} is behind the ids in use, as after a move by logical replication: inserts ` +
        (table === "deliveries" ? "can fail, and ordered keys can be delivered out of order" : "can fail"),
      repair: repairOf(quoted(schema), table, sequence),
    });
  }
  return faults;
}

async function read(run: Run, statements: Statements, tables: readonly IdentityTable[]): Promise<SequenceLag[]> {
  if (tables.length === 0) return [];
  try {
    return await query(run, statements.readSequences(tables), {});
  } catch (error) {
    if (!isStatementError(error)) throw error;
    // Other checks report a table that is missing or cannot be read. It must not hide the other tables' results.
    if (tables.length === 1) return [];
    const lags: SequenceLag[] = [];
    for (const table of tables) lags.push(...await read(run, statements, [table]));
    return lags;
  }
}

/** A role that may not read a sequence can still draw an id from it, by inserting a row and rolling back. */
async function probe(connections: Connections<unknown>, test: LagTest): Promise<SequenceLag | undefined> {
  const rollback = new Error("Roll back the probe");
  let lag: SequenceLag | undefined;
  try {
    await connections.transaction(async (tx) => {
      [lag] = await query(runOn(tx, false), test, {});
      throw rollback;
    });
  } catch (error) {
    // The application's own constraint or policy may reject the row, which says nothing about the sequence.
    if (error !== rollback && !isStatementError(error)) throw connections.translateError("check sequences", error);
  }
  return lag;
}

/**
 * The statement that an operator runs to advance a sequence past the ids in use. It is safe to repeat, and to run under
 * load, because its lock keeps inserts from passing the new value. `used` is the last id that the sequence handed out.
 */
function repairOf(owed: string, table: IdentityTable, sequence: string): string {
  const steps = [
    `lock table ${owed}.${table} in exclusive mode`,
    `select last_value - (not is_called)::int into used from ${sequence}`,
    `perform setval(${literal(sequence)}, greatest(1, used, ${highestId(owed, table)}))`,
    ...table === "deliveries" ? [renumberDeliveries(owed)] : [],
  ];
  return `do ${literal(`declare used bigint; low bigint; begin ${steps.join("; ")}; end`)}`;
}

/**
 * Gives new ids to the deliveries that were fired since the database moved, so that they sort after the copied ones.
 * They are recognised by a low id (at most `used`) and an event that is newer than that of any higher id; event ids are
 * time-ordered. A running delivery keeps its id, which its worker needs to record the outcome.
 */
function renumberDeliveries(owed: string): string {
  return `for low in select id from ${owed}.deliveries where id <= used and (leased_until > now()) is not true ` +
    `and event_id > (select event_id from ${owed}.every_delivery where id > used order by 1 desc limit 1) ` +
    `order by id loop update ${owed}.deliveries set id = default where id = low; end loop`;
}
