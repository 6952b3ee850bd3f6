import { type Mutant, mutantsOf } from "./mutant.ts";

const FAULTS = "tests/mysql/proof/faults.slow.test.ts";

/** Safeguards that matter only if a process dies, a connection is lost or a server is demoted. */
export const mysqlFaultMutants: readonly Mutant[] = [
  ...mutantsOf("src/storage/mysql/connection/connections.ts", FAULTS, [
    [
      "MySQL: a fire's inserts commit together",
      `"work", xaCommands()`,
      `"work", { ...ORDINARY, begin: "do 0" }`,
      "half a fire",
    ],
    [
      "MySQL: a shared pool leaves a demoted server",
      "if (isReadOnly(error)) this.#evict(",
      "if (false) this.#evict(",
      "follow a switchover",
      "tests/mysql/storage/switchover.slow.test.ts",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/connection/managed_transaction.ts", FAULTS, [
    [
      "MySQL: the outcome of an unanswered commit is unknown",
      "throw new CommitUnanswered(committed.reason)",
      "throw committed.reason",
      "an unanswered commit",
    ],
  ]),
  ...mutantsOf("src/storage/mysql/acknowledgement.ts", FAULTS, [
    [
      "MySQL: a receiver's work commits with its success",
      `const answers = this.#savepoint === undefined`,
      `await this.#commitOwn();
      await settle(this.#connections.session("settle", "relay"), this.#connections.tables, fenced, undefined);
      this.#end("finished");
      return fenced.map(() => "applied");
      const answers = this.#savepoint === undefined`,
      "does not commit without its success",
    ],
  ]),
];
