import { type Mutant, mutantsOf } from "./mutant.ts";

const PREPARED = "tests/postgres/storage/pg_prepared.test.ts";

/** Mutants of the checks that make preparing safe on `pg`. */
export const pgPreparedMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/postgres/drivers/pg_prepared.ts", PREPARED, [
    [
      "pg: only a direct connection prepares",
      "pid === String(this.#client.processID)",
      "true",
      "another process id",
    ],
    ["pg: DISCARD ALL is noticed", "(?:DISCARD ALL|", "(?:", "after DISCARD ALL"],
    ["pg: DEALLOCATE is noticed", "|DEALLOCATE|", "|", "inside the transaction"],
    ["pg: a DO block may drop statements", "|DO$|", "|", "inside the transaction"],
    [
      "pg: nothing is prepared behind a running statement",
      "if (this.#client.readyForQuery !== true) return false;",
      "",
      "still on its way",
    ],
    [
      "pg: a pool that lost statements stops preparing",
      "if (forgetfulPools.has(this.#pool)) return false;",
      "",
      "stop the whole pool",
    ],
    ["pg: each copy and connection has its own names", "crypto.randomUUID().slice(0, 8)", '"0"', "two copies"],
  ]),
  ...mutantsOf("src/storage/postgres/drivers/pg_transactions.ts", PREPARED, [
    [
      "pg: a lost acknowledgement is sent again unprepared",
      "if (execution === undefined || !isUnusable(error)) throw error;",
      "throw error;",
      "nothing autocommit",
    ],
  ]),
  ...mutantsOf("src/storage/postgres/drivers/pg.ts", PREPARED, [
    ["pg: a lost claim is sent again unprepared", "if (!isUnusable(error)) throw error;", "throw error;", "a claim"],
    [
      "pg: plans are not pinned in the application's transaction",
      "isIdlePgConnection(connection) ?",
      "true ?",
      "left open",
    ],
    ["pg: only listed statements are inlined", "if (!statement.mayInline)", "if (false)", "out of SQL text"],
    ["pg: a shared pool's plans are pinned", "${PIN_TRANSACTION}; ", "", "pins the plan"],
  ]),
];
