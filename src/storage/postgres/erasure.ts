import type { StorageErasure } from "../erasure.ts";
import { type ErasureCall, erasureOf } from "../sql/erasure.ts";
import type { Connections } from "./connection/connections.ts";
import type { Run, Statement } from "./drivers/client.ts";
import { stamp } from "./rows.ts";
import { withSettings } from "./run_transaction.ts";
import type { Statements } from "./statements/statements.ts";

const WHAT = "erase or clean up rows";

/** `StorageErasure` on Postgres. */
export function postgresErasure(connections: Connections<unknown>, statements: Statements): StorageErasure {
  const write = (...calls: ErasureCall<Statement>[]): Promise<unknown[][]> =>
    withSettings(connections, statements.byIndexes, WHAT, async (run) => {
      const results: unknown[][] = [];
      for (const call of calls) results.push(await columnOf(run, call));
      return results;
    });
  const scan = (call: ErasureCall<Statement>): Promise<unknown[]> =>
    columnOf((statement, parameters) => connections.cold(WHAT, statement, parameters), call);
  return {
    ...erasureOf(statements, { read: async (call) => (await write(call))[0]!, scan, write }),
    mayHideEvents: async () => (await scan([statements.mayHideEvents]))[0] === "true",
  };
}

async function columnOf(run: Run, [statement, ...args]: ErasureCall<Statement>): Promise<unknown[]> {
  const rows = await run(statement, args.map((value) => typeof value === "bigint" ? stamp(value) : value));
  return rows.map(([json]) => json);
}
