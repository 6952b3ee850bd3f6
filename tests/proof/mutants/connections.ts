import { type Mutant, mutantsOf } from "./mutant.ts";

const SLOTS = "tests/delivery/executor/transaction_slots.test.ts";
const POOLS = "tests/storage/postgres/pools.test.ts";
const CHAINS = "tests/storage/postgres/transaction_chain.test.ts";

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
  ...mutantsOf("src/storage/postgres/connection/transaction_chain.ts", CHAINS, [
    [
      "Chains: an aborted transaction is not reported as committed",
      '"select 1; commit;',
      '"commit;',
      "only a callback",
    ],
    ["Chains: an acknowledgement never autocommits", "; begin isolation level read committed", "", "only their own"],
    ["Chains: the isolation level is fixed", "begin isolation level read committed", "begin", "inherit no"],
    [
      "Chains: the access mode is not inherited",
      "commit; begin isolation level read committed",
      "commit and chain",
      "inherit no",
    ],
    ["Chains: a cancelled commit has an unknown outcome", "codeOf(error) === QUERY_CANCELED", "false", "a hung commit"],
    ["Chains: a delivery lets go of its connection", "ended.resolve(undefined);", "", "a late abandon"],
    ["Chains: a spare ends by itself", "void this.#end(spare);", "void spare;", "nobody takes"],
    ["Chains: the end of a spare times out", "this.#connections.lost(pool, true);", "", "gets no response"],
    ["Chains: waiting transactions go first", " && connections.isUncontended(pool)", "", "yield the connection"],
  ]),
  ...mutantsOf("src/storage/postgres/acknowledgement.ts", CHAINS, [
    ["Chains: a failure ends the chain", "return !this.#tracker.isInDoubt && ", "return ", "only the driver remembers"],
    ["Chains: a savepoint ends the chain", " && !this.#scopes.wereUsed", "", "support savepoints"],
  ]),
];
