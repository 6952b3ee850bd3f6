import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Backend } from "../../../../src/storage/contract/backend.ts";
import { takeTime, withinHangLimit } from "../../../support/wait_for.ts";
import { claim, fire, GivenFile } from "./given.ts";
import { StoppedClock } from "../../../support/manual_time.ts";

/** Shorter than a transaction that extends every lease of the file. */
const LEASE_MS = 900;

/** Advances the process's clock. Returns a time of the database's clock that is later than every write so far. */
async function pass(clock: StoppedClock, ms: number): Promise<number> {
  clock.advance(ms);
  await takeTime(10);
  return Date.now() - 2;
}

/** Asserts that no rival can claim a row until a whole lease after this time. */
async function assertLeasedFrom(rival: Backend, time: number): Promise<void> {
  const receivers = [{ key: "stock.reserve", leaseMs: 60_000 }];
  const now = BigInt(time + LEASE_MS) * 1000n;
  assert.deepEqual(await rival.claim({ worker: "rival", receivers, limit: 10, now }), []);
}

describe("libSQL: leases of this process", () => {
  it("are renewed with the commit of a receiver's transaction that outlived them", async () => {
    using clock = new StoppedClock();
    await using given = await GivenFile.migrated();
    const [storage, rival] = [given.storage(), given.storage()];
    await fire(storage, 2);
    const [one, other] = await claim(storage, 2, LEASE_MS);
    const opened = await storage.acknowledge(one!.fence, { timeoutMs: 30_000 });
    const time = await pass(clock, LEASE_MS + 50);
    // The rival queues behind the transaction, so it would precede a separate renewal.
    const [, finished] = await Promise.all([assertLeasedFrom(rival, time), opened!.finish({ kind: "succeeded" })]);
    assert.equal(finished, "applied");
    const [answer] = await storage.settle([{ fence: other!.fence, settlement: { kind: "succeeded" } }]);
    assert.equal(answer, "applied");
  });

  it("and those of other processes outlive a transaction that kept them from renewing", async () => {
    using clock = new StoppedClock();
    await using given = await GivenFile.migrated();
    const [working, holding] = [given.storage(), given.storage()];
    await fire(working);
    const [row] = await claim(working, 1, LEASE_MS);
    const [before] = await working.findDeliveries({});
    await holding.transaction(() => pass(clock, 2_000));
    const [after] = await working.findDeliveries({});
    assert.equal(after!.leasedUntil! - before!.leasedUntil!, 2_000_000n);
    const [answer] = await working.settle([{ fence: row!.fence, settlement: { kind: "succeeded" } }]);
    assert.equal(answer, "applied");
  });

  it("start when the lock is acquired, not when the row is read", async () => {
    using clock = new StoppedClock();
    await using given = await GivenFile.migrated();
    const [storage, rival] = [given.storage(), given.storage()];
    await fire(storage);
    const holder = await given.client().transaction("write");
    const claiming = claim(storage, 1, LEASE_MS);
    await takeTime(50);
    const time = await pass(clock, LEASE_MS);
    await holder.commit();
    assert.equal((await claiming).length, 1);
    await assertLeasedFrom(rival, time);
  });

  it("are renewed when the renewal waited for a transaction", async () => {
    await using given = await GivenFile.migrated();
    const storage = given.storage();
    await fire(storage);
    const [row] = await claim(storage, 1, 200);
    const long = storage.transaction(() => takeTime(400));
    await takeTime(50);
    const asked = storage.renew([{ fence: row!.fence, leaseMs: 200 }]);
    await long;
    assert.deepEqual([...await asked], [row!.fence.id]);
  });

  it("are renewed only by the new holder after a takeover", async () => {
    using clock = new StoppedClock();
    await using given = await GivenFile.migrated();
    const [relay, task] = [given.storage(), given.storage()];
    await fire(relay);
    const [row] = await claim(relay, 1, LEASE_MS);
    const taken = await task.take({ fence: row!.fence, worker: "task", leaseMs: LEASE_MS });
    await assertLeasedFrom(relay, await task.transaction(() => pass(clock, LEASE_MS + 50)));
    const [answer] = await task.settle([{ fence: taken!.fence, settlement: { kind: "succeeded" } }]);
    assert.equal(answer, "applied");
  });

  it("are renewed along with a write without affecting its result", async () => {
    using clock = new StoppedClock();
    await using given = await GivenFile.migrated();
    const storage = given.storage();
    await fire(storage);
    const [row] = await claim(storage, 1, LEASE_MS);
    const time = await pass(clock, LEASE_MS / 2);
    const nobodys = { id: "1", claimedBy: "w", claimedAt: 1n };
    assert.equal(await storage.inbox.settle(nobodys, { kind: "processed" }), false);
    await assertLeasedFrom(given.storage(), time);
    assert.equal((await storage.settle([{ fence: row!.fence, settlement: { kind: "succeeded" } }]))[0], "applied");
  });

  it("are renewed after the transaction of their work was abandoned", async () => {
    using clock = new StoppedClock();
    await using given = await GivenFile.migrated();
    const [storage, rival] = [given.storage(), given.storage()];
    await fire(storage);
    const [row] = await claim(storage, 1, LEASE_MS);
    const opened = await storage.acknowledge(row!.fence, { timeoutMs: 30_000, success: { kind: "succeeded" } });
    await opened!.abandon();
    for (let times = 0; times < 2; times++) {
      const time = await pass(clock, LEASE_MS / 3);
      await fire(storage, 1, "other");
      await assertLeasedFrom(rival, time);
    }
  });

  it("expire if their holder is inactive", async () => {
    await using given = await GivenFile.migrated();
    const storage = given.storage();
    await fire(storage);
    await claim(storage, 1, 100);
    await takeTime(250);
    await storage.announce({ app: "a", release: "1", receivers: ["r"] });
    const [again] = await claim(storage, 1);
    assert.equal(again!.lapses, 1);
  });

  it("are not renewed once settled, released or lost", async () => {
    await using given = await GivenFile.migrated();
    const storage = given.storage();
    await fire(storage);
    const [row] = await claim(storage, 1, 300);
    await storage.settle([{ fence: row!.fence, settlement: { kind: "released" } }]);
    await takeTime(150);
    await storage.announce({ app: "a", release: "1", receivers: ["r"] });
    const [delivery] = await storage.findDeliveries({});
    assert.equal(delivery!.leasedUntil, null);
  });
});

describe("libSQL: a receiver's transaction", () => {
  it("is rolled back with an error if it hangs, and its failure can be recorded", async () => {
    await using given = await GivenFile.migrated();
    const storage = given.storage();
    await fire(storage);
    const [row] = await claim(storage);
    const opened = await storage.acknowledge(row!.fence, { timeoutMs: 50 });
    const client = opened!.tx.client as { execute(sql: string): Promise<unknown> };
    await client.execute("create table notes (note)");
    await fire(storage); // waits until the file is free
    await assert.rejects(async () => await client.execute("select 1"), /rolled back after 1050 ms/);
    await assert.rejects(opened!.finish({ kind: "succeeded" }), { name: "WorkFailed" });
    const answer = await opened!.finish({ kind: "retryAt", delayMs: 0, error: "Error: hung" });
    assert.equal(answer, "applied");
    const [delivery] = await storage.findDeliveries({});
    assert.deepEqual([delivery!.status, delivery!.attempts], ["failed", 1]);
  });

  it("cannot be ended by the receiver", async () => {
    await using given = await GivenFile.migrated();
    const storage = given.storage();
    await fire(storage);
    const [row] = await claim(storage);
    const opened = await storage.acknowledge(row!.fence, { timeoutMs: 30_000 });
    const client = opened!.tx.client as { commit(): unknown; rollback(): unknown; close(): unknown };
    for (const end of ["commit", "rollback", "close"] as const) {
      assert.throws(() => client[end](), /the outbox ends it/);
    }
    assert.equal(await opened!.finish({ kind: "succeeded" }), "applied");
  });

  it("fails on a deferred constraint", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client();
    const storage = given.storage(client);
    await client.executeMultiple(
      "create table parents (id integer primary key); " +
        "create table children (parent integer references parents deferrable initially deferred)",
    );
    await fire(storage);
    const [row] = await claim(storage);
    const opened = await storage.acknowledge(row!.fence, { timeoutMs: 30_000 });
    await (opened!.tx.client as { execute(sql: string): Promise<unknown> }).execute("insert into children values (1)");
    await assert.rejects(opened!.finish({ kind: "succeeded" }), { name: "WorkFailed" });
    assert.equal(await opened!.finish({ kind: "dead", error: "Error: no parent", counted: true }), "applied");
    assert.equal((await client.execute("select count(*) as n from children")).rows[0]!.n, 0);
    assert.equal((await storage.findDeliveries({}))[0]!.status, "dead");
  });
});

describe("libSQL: a lease that lapsed during a lock", () => {
  /** Returns once a rival's claim of the row has waited two seconds for the lock. */
  async function claimBehindLock(given: GivenFile, clock: StoppedClock) {
    const client = given.client();
    let onBegin = () => {};
    const begin = client.transaction.bind(client);
    client.transaction = (mode?: "write" | "read" | "deferred") => (onBegin(), begin(mode));
    const [holder, rival] = [given.storage(), given.storage(client)];
    await fire(rival);
    const [row] = await claim(holder, 1, 1);
    const lock = await given.client().transaction("write");
    await takeTime(10);

    const hasTried = Promise.withResolvers<void>();
    onBegin = hasTried.resolve;
    const claiming = claim(rival);
    await withinHangLimit(hasTried.promise);
    await pass(clock, 2_000);
    return { holder, rival, fence: row!.fence, lock, claiming };
  }

  it("stays with a holder whose renewal is queued behind the claim", async () => {
    using clock = new StoppedClock();
    await using given = await GivenFile.migrated();
    const { holder, fence, lock, claiming } = await claimBehindLock(given, clock);
    const renewing = holder.renew([{ fence, leaseMs: 60_000 }]);
    await lock.commit();
    assert.deepEqual([await renewing, await claiming], [new Set([fence.id]), []]);
  });

  it("is claimed if nobody renews it", async () => {
    using clock = new StoppedClock();
    await using given = await GivenFile.migrated();
    const { lock, claiming } = await claimBehindLock(given, clock);
    await lock.commit();
    assert.equal((await claiming).length, 1);
  });

  it("is not claimed by a storage that has been closed meanwhile", async () => {
    using clock = new StoppedClock();
    await using given = await GivenFile.migrated();
    const { holder, rival, lock, claiming } = await claimBehindLock(given, clock);
    await Promise.all([assert.rejects(claiming, /it was closed/), lock.commit(), rival.close()]);
    assert.equal((await claim(holder)).length, 1);
  });
});
