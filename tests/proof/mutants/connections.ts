import { type Mutant, mutantsOf } from "./mutant.ts";

const SLOTS = "tests/delivery/executor/transaction_slots.test.ts";
const POOLS = "tests/storage/postgres/pools.test.ts";

/** Mutants of the code that shares connections. */
export const connectionMutants: readonly Mutant[] = [
  ...mutantsOf("src/delivery/executor/transaction_slots.ts", SLOTS, [
    [
      "Connections: some are reserved for idle receivers",
      "SlotPool(capacity, reserved,",
      "SlotPool(capacity, 0,",
      "reserves slots",
    ],
    ["Connections: a slot is released once", "if (isReleased) return;", "", "keeps its capacity"],
  ]),
  ...mutantsOf("src/delivery/executor/open_transaction.ts", SLOTS, [
    ["Connections: receivers wait outside the write queue", "singleWriter ? 1 : Infinity", "Infinity", "on libSQL"],
  ]),
  ...mutantsOf("src/delivery/executor/attempt_timeouts.ts", SLOTS, [
    ["Connections: waiting pauses the timeout", "attempt.pausedAt !== undefined", "false", "a paused timeout"],
  ]),
  ...mutantsOf("src/storage/postgres/connection/limited_client.ts", POOLS, [
    ["Connections: work that has begun is not retried", "!hasBegun && ", "", "does not repeat work"],
  ]),
  ...mutantsOf("src/storage/postgres/drivers/connection_state.ts", "tests/storage/postgres/closed_socket.test.ts", [
    [
      "Connections: no rollback on a closed socket",
      "while (closing !== undefined) await closing;",
      "",
      "sends nothing",
    ],
  ]),
];
