import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { range } from "../../../suite/storage/samples.ts";
import { takeTime } from "../../../support/wait_for.ts";
import { claim, fire, GivenFile } from "./given.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";

describe("libSQL: the queue", () => {
  it("is first in, first out", async () => {
    await using given = await GivenFile.migrated();
    const storage = given.storage();
    const served: number[] = [];
    await Promise.all(
      range(20).map((n) =>
        storage.transaction(async () => {
          served.push(n);
          await takeTime(1);
        })
      ),
    );
    assert.deepEqual(served, range(20));
  });

  it("is shared by a process's clients of one file, avoiding busy errors", async () => {
    await using given = await GivenFile.migrated();
    const [one, other] = [given.storage(), given.storage()];
    await fire(one);
    await fire(other);
    const served: string[] = [];
    const long = one.transaction(async (tx) => {
      await (tx.client as { execute(sql: string): Promise<unknown> }).execute("create table notes (note)");
      await takeTime(100);
      served.push("first");
    });
    await takeTime(10);
    // Separate queues would let the first client's next transaction overtake.
    const second = other.transaction(() => Promise.resolve(served.push("second")));
    await Promise.all([second, long.then(() => one.transaction(() => Promise.resolve(served.push("third"))))]);
    assert.deepEqual(served, ["first", "second", "third"]);
  });

  it("allows reads during a transaction", async () => {
    await using given = await GivenFile.migrated();
    const storage = given.storage();
    await fire(storage);
    const [row] = await claim(storage);
    const opened = await storage.acknowledge(row!.fence, { timeoutMs: 30_000 });
    assert.equal((await storage.queries(monitorQueries).health()).owed, 1);
    assert.deepEqual(await claim(storage), [], "a poll that finds nothing does not ask for the lock");
    await opened!.finish({ kind: "succeeded" });
    assert.equal((await storage.queries(monitorQueries).health()).owed, 0);
  });

  it("lets reads wait for a transaction that has the client's only connection", async () => {
    await using given = await GivenFile.migrated();
    const storage = given.storage(given.client({ concurrency: 1 }));
    await fire(storage);
    const long = storage.transaction(() => takeTime(100));
    await takeTime(10);
    assert.equal((await storage.queries(monitorQueries).health()).owed, 1);
    await long;
  });

  it("rethrows any error from a transaction's work", async () => {
    await using given = await GivenFile.migrated();
    const storage = given.storage();
    const error = Object.assign(new TypeError("fetch failed"), { code: "ECONNREFUSED" });
    await assert.rejects(storage.transaction(() => Promise.reject(error)), (thrown) => thrown === error);
  });

  it("is held during an external transaction and released on failure", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client();
    const storage = given.storage(client);
    const order: string[] = [];
    const yielded = storage.yielding(async () => {
      const tx = await client.transaction("write");
      await takeTime(50);
      await tx.commit();
      order.push("theirs");
      throw new Error("after the commit");
    });
    const ours = fire(storage).then(() => order.push("ours"));
    await assert.rejects(yielded, /after the commit/);
    await ours;
    assert.deepEqual(order, ["theirs", "ours"]);
  });

  it("rejects a self-deadlock but allows background work", async () => {
    await using given = await GivenFile.migrated();
    const storage = given.storage();
    let later: Promise<void> | undefined;
    await storage.transaction(async () => {
      await assert.rejects(fire(storage), /would wait for itself/);
      later = takeTime(20).then(() => fire(storage));
    });
    await later;
    assert.equal((await claim(storage)).length, 1);
  });
});
