import type { DatabaseFault, Workload } from "../operations.ts";
import type { Connections } from "./connection/connections.ts";
import type { Row, Statement } from "./drivers/client.ts";
import { isStatementError } from "./drivers/errors.ts";
import { literal, quoted } from "./identifiers.ts";
import { highestId, type IdentityTable } from "./statements/inspect.ts";
import type { Statements } from "./statements/statements.ts";

/** Finds sequences that would hand out ids that are already in use. Logical replication copies rows, but no sequences. */
export async function laggingSequences(
  connections: Connections<unknown>,
  statements: Statements,
  schema: string,
  workload: Workload,
): Promise<DatabaseFault[]> {
  const faults: DatabaseFault[] = [];
  for (const row of await connections.onWorkPool("check sequences", statements.sequences, [schema])) {
    const [table, sequence, method] = row.map(String) as [IdentityTable, string, string];
    const [isBehind, overtakes] = method === "read"
      ? await read(connections, statements.readSequence[table])
      : await probe(connections, statements.probeSequence[table]);
    if (isBehind !== "true") continue;
    // Only a wrong order is silent. Otherwise the application works, apart from inserts that fail with an error.
    const isFatal = overtakes === "true" && workload !== "consumer" && workload.ordered;
    faults.push({
      level: isFatal ? "fatal" : "error",
      what: `the sequence ${sequence} is behind the ids in use, as after a move by logical replication: inserts ` +
        (table === "deliveries" ? "can fail, and ordered keys can be delivered out of order" : "can fail"),
      repair: repairOf(quoted(schema), table, sequence),
    });
  }
  return faults;
}

async function read(connections: Connections<unknown>, statement: Statement): Promise<Row> {
  try {
    return (await connections.onWorkPool("check sequences", statement, []))[0] ?? [];
  } catch (error) {
    // Other checks report a table that is missing or cannot be read.
    if (isStatementError(error)) return [];
    throw error;
  }
}

/** A role that may not read a sequence can still draw an id from it, by inserting a row and rolling back. */
async function probe(connections: Connections<unknown>, statement: Statement): Promise<Row> {
  const rollback = new Error("Roll back the probe");
  let lag: Row = [];
  try {
    await connections.transaction(async (tx) => {
      lag = (await tx.run(statement, [], false))[0] ?? [];
      throw rollback;
    });
  } catch (error) {
    // The application's own constraint or policy may reject the row, which says nothing about the sequence.
    if (error !== rollback && !isStatementError(error)) throw connections.translateError("check sequences", error);
  }
  return lag;
}

/** One statement that is safe to repeat and to run under load: the lock keeps inserts from passing the new value. */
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
 * Moves the deliveries that were fired since the move behind the copied ones. They have low ids but the newest events,
 * whose ids are time-ordered. A running delivery keeps its id, which its worker needs to record the outcome.
 */
function renumberDeliveries(owed: string): string {
  return `for low in select id from ${owed}.deliveries where id <= used and (leased_until > now()) is not true ` +
    `and event_id > (select event_id from ${owed}.every_delivery where id > used order by 1 desc limit 1) ` +
    `order by id loop update ${owed}.deliveries set id = default where id = low; end loop`;
}
