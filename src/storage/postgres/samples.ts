import type { StorageSamples } from "../samples.ts";
import { samplesOf } from "../sql/samples.ts";
import type { Connections } from "./connection/connections.ts";
import type { Statement } from "./drivers/client.ts";
import { stamp } from "./rows.ts";
import { withSettings } from "./run_transaction.ts";
import type { Statements } from "./statements/statements.ts";

/** Transaction-local. Reads history through its BRIN index, and groups it without a sort that would spill to disk. */
const BY_HASHING: Statement = {
  name: "owed_by_hashing",
  text: `select set_config('enable_seqscan', 'off', true), set_config('enable_sort', 'off', true),
  set_config('jit', 'off', true)`,
};

/** `StorageSamples` on Postgres. Forces index scans, so that stale statistics cannot make a page read all of history. */
export function postgresSamples(connections: Connections<unknown>, statements: Statements): StorageSamples {
  return samplesOf(statements, (statement, args) => {
    const settings = statement === statements.sampleOutcomes ? BY_HASHING : statements.byIndexes;
    return withSettings(connections, settings, "summarize the outbox", async (run) => {
      const rows = await run(statement, args.map((value) => typeof value === "bigint" ? stamp(value) : value));
      return rows.map(([json]) => json);
    });
  });
}
