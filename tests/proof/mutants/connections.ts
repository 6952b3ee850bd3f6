import { type Mutant, mutantsOf } from "./mutant.ts";

const SLOTS = "tests/core/delivery/executor/transaction_slots.test.ts";
const POOLS = "tests/postgres/storage/pools.slow.test.ts";

/** Mutants of the code that shares connections. */
export const connectionMutants: readonly Mutant[] = [
  ...mutantsOf("src/delivery/executor/transaction_slots.ts", SLOTS, [
    [
      "Connections: some are reserved for idle receivers",
      "this.#reserved = reserved;",
      "this.#reserved = 0 * reserved;",
      "reserves slots",
    ],
    ["Connections: a slot is released once", "if (isReleased) return;", "", "keeps its capacity"],
    ["Connections: receivers wait outside the write queue", "singleWriter ? 1 : Infinity", "Infinity", "on libSQL"],
  ]),
  ...mutantsOf("src/storage/contract/pool.ts", "tests/postgres/storage/shared_pool.slow.test.ts", [
    [
      "Connections: the budget belongs to the pool",
      "storage.pool?.identity ?? ",
      "",
      "share a pool",
    ],
  ]),
  ...mutantsOf("src/delivery/executor/attempt_timeouts.ts", SLOTS, [
    [
      "Connections: waiting pauses the timeout",
      "attempts) this.delete(attempt);",
      "attempts) void attempt;",
      "a paused timeout",
    ],
  ]),
  ...mutantsOf("src/storage/postgres/connection/limited_client.ts", POOLS, [
    ["Connections: work that has begun is not retried", "!hasBegun && ", "", "does not repeat work"],
  ]),
  ...mutantsOf("src/storage/postgres/drivers/pg_transactions.ts", "tests/postgres/storage/begin.test.ts", [
    [
      "Connections: an acknowledgement is in the message of its BEGIN",
      "result = await runScript(on, `${BEGIN}; ",
      "await execute(on, BEGIN).catch(() => {}); result = await runScript(on, `select; ",
      "nothing is acknowledged",
    ],
  ]),
  ...mutantsOf(
    "src/storage/postgres/drivers/postgresjs/version3/closed_sockets.ts",
    "tests/postgres/storage/closed_socket.test.ts",
    [
      [
        "Connections: no rollback on a closed socket",
        "while (closing !== undefined) await closing;",
        "",
        "sends nothing",
      ],
    ],
  ),
];
