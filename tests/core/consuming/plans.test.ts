import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import type { Fence } from "../../../src/storage/contract/settlement.ts";
import { aMessage } from "../../suite/storage/samples.ts";
import { libsqlPlansOf, type StorageCall } from "../../support/sent_statements.ts";
import { GivenFile } from "../storage/sqlite/given.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";
import { messageOrderQueries } from "../../../src/storage/sql/queries/message_order.ts";

const CLAIM = { consumer: "billing", worker: "w", limit: 10, leaseMs: 60_000, outside: false };

/** Calls on a claimed message, with the index that each of their statements must use. */
function callsOn(fence: Fence): Record<string, [call: StorageCall, index: RegExp]> {
  return {
    claim: [async ({ inbox }) => assert.equal((await inbox.claim(CLAIM)).length, 10), /INDEX owed_inbox_owed/],
    open: [(storage) => storage.transaction((tx) => storage.inbox.open(tx, fence, 1_000)), /PRIMARY KEY/],
    renew: [({ inbox }) => inbox.renew([fence], 60_000), /PRIMARY KEY/],
    settle: [({ inbox }) => inbox.settle(fence, { kind: "processed" }), /PRIMARY KEY/],
    nextDue: [({ inbox }) => inbox.nextDue("billing"), /INDEX owed_inbox_owed \(consumer=\? AND available_at</],
    prune: [({ inbox }) => inbox.prune("billing", 1, 10), /INDEX owed_inbox_completed \(consumer=\? AND completed_at/],
    outrank: [
      (storage) => storage.transaction((tx) => storage.inbox.markStale(tx, aMessage("1"))),
      /INDEX sqlite_autoindex_owed_inbox/,
    ],
    gaps: [(storage) => storage.queries(messageQueries).gaps({ limit: 10 }), /INDEX owed_inbox_owed/],
  };
}

describe("an inbox on libSQL", () => {
  it("each statement reads through an index", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client({ concurrency: 1 });
    const { inbox } = given.storage(client);
    const rows = (count: number, status: string, completed: string, from: number) => `
      insert into owed_inbox (consumer, message_id, received_at, available_at, completed_at, max_attempts, status)
      with recursive n(n) as (select 1 union all select n + 1 from n where n < ${count})
      select 'billing', n + ${from}, 1, 1, ${completed}, 5, '${status}' from n`;
    await client.executeMultiple(`${rows(5_000, "processed", "n", 0)}; ${rows(50, "parked", "null", 100_000)}`);
    for (const statistics of ["without", "with"]) {
      if (statistics === "with") await client.execute("analyze");
      const [claimed] = await inbox.claim({ ...CLAIM, limit: 1 });
      for (const [name, [call, index]] of Object.entries(callsOn(claimed!.fence))) {
        for (const steps of await libsqlPlansOf(client, call)) {
          const what = `${name}, ${statistics} statistics:\n${steps.join("\n")}`;
          assert.ok(steps.some((step) => index.test(step)), what);
          assert.ok(!steps.includes("SCAN owed_inbox"), what);
        }
      }
    }
  });

  it("one key's backlog is not read for another key", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client({ concurrency: 1 });
    await client.execute(`
      insert into owed_inbox (consumer, message_id, key, blocks_key, received_at, available_at, max_attempts, status)
      with recursive n(n) as (select 1 union all select n + 1 from n where n < 5000)
      select 'billing', n, 'blocked', 1, 1, 1, 5, 'parked' from n`);
    const calls: StorageCall[] = [
      (storage) => storage.transaction((tx) => storage.inbox.begin(tx, { ...aMessage("new"), key: "free" }, 1_000)),
      (storage) => backendOf(storage).queries(messageOrderQueries).first({ consumer: "billing", key: "free" }),
    ];
    for (const statistics of ["select 'none'", "analyze"]) {
      await client.execute(statistics);
      for (const call of calls) {
        const steps = (await libsqlPlansOf(client, call)).flat().join("\n");
        assert.match(steps, /INDEX owed_inbox_keys \(consumer=\? AND key=\?\)/, `${statistics}: ${steps}`);
      }
    }
  });
});
