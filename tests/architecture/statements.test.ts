import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { namesOf } from "../../src/storage/sqlite/identifiers.ts";
import { statementsOf } from "../../src/storage/postgres/statements/statements.ts";
import { schemaOf } from "../../src/storage/postgres/statements/shared.ts";
import { statementsFor } from "../../src/storage/sqlite/statements/statements.ts";
import { tablesOf } from "../../src/storage/sqlite/statements/shared.ts";
import { sourceFiles } from "./source_files.ts";

const backends = ["postgres", "sqlite"] as const;
type Backend = typeof backends[number];

// What only one backend has, and why. All others are in both, in this order.
const alone: Record<Backend, Record<string, string[]>> = {
  postgres: {
    "one lock at a time: rows are locked before the statement that must see what was committed until then": [
      "lockEvents",
      "lockDead",
      "lockPrunable",
    ],
    "a plan of its own for one receiver": ["claimOfOne"],
    "successes leave the unique index, so a backfill has to check history too": ["addMissing"],
    "rows are locked, and a batch of them in the order of their ids": [
      "openBatch",
      "lockBatch",
      "succeedBatch",
      "forgetBatch",
      "settleBatch",
    ],
    "settings of one transaction, against statistics that are old": ["byIndexes", "byRanges"],
    "several connections: of a transaction that somebody else opened, or that has to end": [
      "markJoined",
      "isJoined",
      "endedTransactions",
      "openAcknowledgement",
      "succeedWithin",
      "forgetWithin",
      "settleWithin",
      "cancelBackend",
      "terminateBackend",
      "endStalled",
      "endStalledMessages",
      "doom",
    ],
    "several writers: those of a key wait for each other, and claims of an ordered receiver take turns": [
      "serialize",
      "giveTurns",
    ],
    "a conflict that aborts the transaction is looked for first": ["duplicates"],
    "successes are in history, which has no index by receiver": ["rememberSuccesses"],
    "wakes go through the database": ["wake", "wakeTest"],
    "what its catalogue knows": [
      "encoding",
      "heldSnapshots",
      "deadRows",
      "missingRights",
      "mayPruneTargets",
      "withoutReplicaIdentity",
    ],
    "sequences that a copy can leave behind": ["sequences", "readSequence", "probeSequence"],
    "row-level security": ["rowSecurity", "mayHideEvents"],
    "a schema has no table of migrations until one is made": ["createMigrations"],
  },
  sqlite: {
    "one statement writes one table: the rest of what Postgres does in the one of that name": [
      "appendDeliveries",
      "appendScheduled",
      "appendMissing",
      "appendOnce",
      "retractDeliveries",
      "rememberReopened",
      "rememberPruned",
      "pruneDeliveries",
      "beginPrune",
      "forget",
      "buryBody",
      "settleDead",
      "forgetReplayed",
      "forgetDiscarded",
      "expireHeartbeats",
    ],
    "a missing table has no error code": ["hasHeartbeats"],
    "nothing is locked by a look: it finds, a guarded write leases, and the events are read by themselves": [
      "claimOfManyIgnoringBackoff",
      "claimTargetsIgnoringBackoff",
      "leaseDue",
      "leaseIgnoringBackoff",
      "leaseNamed",
      "leaseOrdered",
      "leaseDeliveriesInOrder",
      "leaseEventsInOrder",
      "eventsById",
      "eventOfDelivery",
      "dueMessages",
      "heldMessages",
    ],
    "what a write returns costs more than the write: one row ahead of it tells": ["unheld"],
    "prepared for each message, which to choose between two clocks would slow": ["beginMessageAt"],
    "the write lock, which is for those who have something to write": ["lacksOrder"],
    "the write lock, which keeps others from renewing": ["extend"],
    "the write lock, taken before what must not fail half-way": ["lock"],
    "what no client tells alike": ["changes", "schemaOf"],
  },
};

const namesAlone = (backend: Backend) => Object.values(alone[backend]).flat();
const filesOf = (backend: Backend) =>
  sourceFiles(`src/storage/${backend}/statements`).map(({ path }) => path.split("/").at(-1)!);

/** The names of a file's statements, in their order. */
async function namesIn(backend: Backend, file: string): Promise<string[]> {
  const module = await import(`../../src/storage/${backend}/statements/${file}`);
  const [, make] = Object.entries(module).find(([name]) => name.endsWith("Statements")) ?? [];
  if (make === undefined) return [];
  const from = backend === "postgres" ? schemaOf("owed") : tablesOf(namesOf("owed_"));
  return Object.keys((make as (from: unknown) => object)(from));
}

const shared = (names: string[]) => names.filter((name) => !backends.flatMap(namesAlone).includes(name));

describe("the statements of the backends", () => {
  it("have the same files, names and order", async () => {
    assert.deepEqual(filesOf("postgres"), filesOf("sqlite"));
    for (const file of filesOf("postgres")) {
      assert.deepEqual(shared(await namesIn("postgres", file)), shared(await namesIn("sqlite", file)), file);
    }
    const together = [statementsOf("owed"), statementsFor(namesOf("owed_"))].map((all) => shared(Object.keys(all)));
    assert.ok(together[0]!.length > 25);
    assert.deepEqual(together[0], together[1], "statements.ts");
  });

  it("are listed as exceptions only if specific to one backend", () => {
    const all = { postgres: Object.keys(statementsOf("owed")), sqlite: Object.keys(statementsFor(namesOf("owed_"))) };
    for (const [own, other] of [["postgres", "sqlite"], ["sqlite", "postgres"]] as const) {
      const names = namesAlone(own);
      assert.deepEqual(names.filter((name) => !all[own].includes(name) || all[other].includes(name)), [], own);
    }
  });

  it("are prepared under their source names", () => {
    const misnamed = Object.entries(statementsOf("owed")).flatMap(([name, statement]) => {
      const made = typeof statement === "function" ? [] : "text" in statement ? [statement] : Object.values(statement);
      const verb = name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
      return made.filter((one) => !one.name.startsWith(`owed_${verb}_`)).map((one) => one.name);
    });
    assert.deepEqual(misnamed, []);
  });
});
