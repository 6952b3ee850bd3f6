import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { createPool, type Pool } from "mysql2/promise";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { targetDigest } from "../../../src/storage/contract/keys.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { aDelivery, anEvent } from "../../suite/storage/samples.ts";
import { freshMysqlDatabase, type MysqlDatabase, rowsOf } from "../../support/mysql.ts";

/** Each receiver has this many owed rows, and as many successes. */
const BACKLOG = 4000;

/** Far fewer than the backlog, and than the rows of one order key or target. */
const MAX_READS = 600;

const worker = "worker";
const leaseMs = 60_000;
const plain = { isOrdered: false, blocksOnDead: false };
const inOrder = { isOrdered: true, blocksOnDead: true };
const quotas = [{ target: "0", limit: 2 }, { target: "1", limit: 2 }];
const idle = Array.from({ length: 20 }, (_, n) => ({ key: `idle ${n}`, leaseMs }));
const receiver = (key: string) => ({ key, leaseMs, blocksOnDead: true });

// Each returns a number that shows that it did its work.
const calls: Record<string, [expected: number, call: (storage: Backend) => Promise<number>]> = {
  "a claim": [10, async (s) => (await s.claim({ worker, receivers: [receiver("plain")], limit: 10 })).length],
  "a claim for many receivers": [
    10,
    async (s) =>
      (await s.claim({ worker, receivers: [...idle, receiver("plain"), receiver("targets")], limit: 10 })).length,
  ],
  "claiming, renewing and settling": [10, async (s) => {
    const rows = await s.claim({ worker, receivers: [receiver("plain")], limit: 10 });
    await s.renew(rows.map(({ fence }) => ({ fence, leaseMs })));
    const failure = { kind: "retryAt", delayMs: 0, error: "no" } as const;
    const outcomes = rows.map(({ fence }, n) => ({
      fence,
      settlement: n % 2 ? failure : { kind: "succeeded" } as const,
    }));
    return (await s.settle(outcomes)).filter((answer) => answer === "applied").length;
  }],
  "an ordered claim of few keys": [4, async (s) => {
    const { rows } = await s.claimOrdered({ worker, receivers: [receiver("few keys")], limit: 10, window: 32 });
    await s.settle(rows.map(({ fence }) => ({ fence, settlement: { kind: "succeeded" } })));
    return rows.length;
  }],
  "an ordered claim of many keys": [
    10,
    async (s) =>
      (await s.claimOrdered({ worker, receivers: [receiver("many keys")], limit: 10, window: 32 })).rows.length,
  ],
  "a claim by target": [4, async (s) => {
    const request = { worker, receiver: { key: "targets", ...plain }, leaseMs, quotas, window: 32 };
    return (await s.targets!.claim(request)).rows.length;
  }],
  "an ordered claim by target": [2, async (s) => {
    const request = { worker, receiver: { key: "ordered targets", ...inOrder }, leaseMs, quotas, window: 32 };
    const { rows } = await s.targets!.claim(request);
    await s.settle(rows.map(({ fence }) => ({ fence, settlement: { kind: "succeeded" } })));
    return rows.length;
  }],
  "a sweep": [4, async (s) => (await s.targets!.sweep({ key: "targets", ...plain }, "", 32)).targets.length],
  "an ordered sweep": [
    4,
    async (s) => (await s.targets!.sweep({ key: "ordered targets", ...inOrder }, "", 32)).targets.length,
  ],
  "recent": [32, async (s) => (await s.targets!.recent([{ key: "ordered targets", ...inOrder }], 32)).length],
  "firstDue": [1, async (s) => (await s.firstDue(["plain"])).size],
  "nextDue": [0, async (s) => await s.nextDue(["plain"]) ?? NaN],
  "nextDueInOrder": [0, async (s) => await s.nextDueInOrder([receiver("few keys")]) ?? NaN],
  "a fire with a dedupe key": [0, async (s) => {
    const event = anEvent({ dedupeKey: crypto.randomUUID() });
    return (await s.transaction((tx) => s.append(tx, [event], [aDelivery(event)]))).duplicates.size;
  }],
};

describe("the relay's statements on MySQL", () => {
  let db: MysqlDatabase;
  let pool: Pool;
  let storage: Backend;

  const reads = async () =>
    rowsOf(await pool.query("show session status like 'Handler_read%'")).reduce(
      (sum, row) => sum + Number(row.Value),
      0,
    );

  before(async () => {
    db = await freshMysqlDatabase();
    // One session counts every read.
    pool = createPool({ uri: db.url, connectionLimit: 1 });
    storage = backendOf(mysqlStorage(pool));
    await storage.migrate();
    await db.query("alter table owed_deliveries stats_auto_recalc = 0");
    const digests = [0, 1, 2, 3].map((n) => `'${targetDigest(String(n))}'`);
    const byTarget = `n % 4, elt(n % 4 + 1, ${digests})`;
    const shapes = {
      "plain": "'', '', null",
      "few keys": "'', '', n % 4",
      "many keys": "'', '', n",
      "targets": `${byTarget}, null`,
      "ordered targets": `${byTarget}, n % 4`,
    };
    const numbers = `json_table('${
      JSON.stringify([...Array(2 * BACKLOG).keys()])
    }', '$[*]' columns (n int path '$')) t`;
    for (const [key, shape] of Object.entries(shapes)) {
      await db.query(
        `insert into owed_deliveries (event_id, receiver_key, target, target_digest, order_key, max_attempts,
          available_at, owed_since, status, completed_at)
        select n, '${key}', ${shape}, 5, n, n, if(n < ${BACKLOG}, 'succeeded', 'pending'), if(n < ${BACKLOG}, n, null)
        from ${numbers}`,
      );
    }
  });

  after(async () => {
    await pool.end();
    await db[Symbol.asyncDispose]();
  });

  for (const isAnalyzed of [false, true]) {
    describe(isAnalyzed ? "with current statistics" : "with the statistics of an empty table", () => {
      if (isAnalyzed) before(() => db.query("analyze table owed_deliveries"));
      for (const [name, [expected, call]] of Object.entries(calls)) {
        it(`${name} does not read the backlog`, async () => {
          const start = await reads();
          assert.equal(await call(storage), expected);
          const count = await reads() - start;
          assert.ok(count < MAX_READS, `${count} reads`);
        });
      }
    });
  }
});
