import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient, type Transaction, type TransactionMode } from "@libsql/client";
import { queueOf } from "../../../../src/storage/sqlite/connection/queued_client.ts";
import type { Backend } from "../../../../src/storage/contract/backend.ts";
import { DatabaseUnreachable } from "../../../../src/errors.ts";
import { range } from "../../../suite/storage/samples.ts";
import { takeTime, waitFor, withinHangLimit } from "../../../support/wait_for.ts";
import { claim, fire, GivenFile } from "./given.ts";
import { StoppedClock } from "../../../support/manual_time.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";

/** Only timers release the lock, so a fire that blocked the event loop would time out instead. */
async function fireBehind(holder: Transaction, storage: Backend): Promise<void> {
  const order: string[] = [];
  const release = async () => {
    for (const _ of range(10)) await takeTime(10);
    order.push("released");
    await holder.commit();
  };
  await Promise.all([fire(storage).then(() => order.push("fired")), release()]);
  assert.deepEqual(order, ["released", "fired"]);
}

/** A storage, and a way to let time pass while it retries a lock. */
function retrying(given: GivenFile, clock: StoppedClock) {
  const client = given.client();
  const begin = client.transaction.bind(client);
  let attempts = 0;
  client.transaction = (mode?: TransactionMode) => (attempts++, begin(mode));
  const advance = async (ms: number) => {
    const before = attempts;
    await waitFor(() => attempts > before + 1, { what: "another attempt" });
    clock.advance(ms);
  };
  return { storage: given.storage(client), advance };
}

describe("libSQL: a busy database", () => {
  it("waits for another transaction without blocking the event loop", async () => {
    await using given = await GivenFile.migrated();
    const storage = given.storage();
    const holder = await given.client().transaction("write");
    await fireBehind(holder, storage);
    assert.equal((await claim(storage)).length, 1);
  });

  it("waits outside SQLite though the client was made with a long busy timeout", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client({ timeout: 120_000, concurrency: 1 });
    const storage = given.storage(client);
    const holder = await given.client().transaction("write");
    await fireBehind(holder, storage);
    const { rows } = await client.execute("pragma busy_timeout");
    assert.equal(rows[0]!.timeout, 120_000, "the caller's setting must be as it was");
  });

  it("leaves the client clean: a hundred transactions of the caller commit afterwards", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client();
    const storage = given.storage(client);
    await client.execute("create table notes (note)");
    const holder = await given.client().transaction("write");
    setTimeout(() => void holder.commit(), 100);
    await Promise.all([fire(storage), storage.announce({ app: "a", release: "1", receivers: ["r"] }), fire(storage)]);
    for (const n of range(100)) {
      const tx = await client.transaction("write");
      await tx.execute({ sql: "insert into notes values (?)", args: [n] });
      await tx.commit();
    }
    assert.equal((await client.execute("select count(*) as n from notes")).rows[0]!.n, 100);
  });

  it("does not break a transaction that the caller has open on the same client", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client();
    const storage = given.storage(client);
    await client.execute("create table notes (note)");
    const theirs = await client.transaction("write");
    await theirs.execute("insert into notes values ('before')");
    const ours = fire(storage);
    await takeTime(100);
    await theirs.execute("insert into notes values ('after')");
    await theirs.commit();
    await ours;
    assert.equal((await client.execute("select count(*) as n from notes")).rows[0]!.n, 2);
    assert.equal((await claim(storage)).length, 1);
  });

  it("recovers a connection broken by the caller's busy statement", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client({ concurrency: 1 });
    const storage = given.storage(client);
    await fire(storage);
    const holder = await given.client().transaction("write");
    await assert.rejects(queueOf(client).unqueued.transaction("write"), { code: "SQLITE_BUSY" });
    await holder.commit();
    await fire(storage);
    const opened = await storage.transaction(() => Promise.resolve("committed"));
    assert.equal(opened, "committed");
    assert.equal((await claim(storage)).length, 2);
  });

  it("detects a broken connection before running a transaction's work", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client({ concurrency: 1 });
    const storage = given.storage(client);
    await storage.queries(monitorQueries).health();
    const holder = await given.client().transaction("write");
    await assert.rejects(queueOf(client).unqueued.transaction("write"), { code: "SQLITE_BUSY" });
    await holder.commit();
    let runs = 0;
    await storage.transaction(() => Promise.resolve(runs++));
    assert.equal(runs, 1);
  });

  it("counts as an outage when a receiver's transaction cannot begin", async () => {
    using clock = new StoppedClock();
    await using given = await GivenFile.migrated();
    const { storage, advance } = retrying(given, clock);
    await fire(storage);
    const [row] = await claim(storage);
    const holder = await given.client().transaction("write");
    const refused = assert.rejects(storage.acknowledge(row!.fence, { timeoutMs: 30_000 }), DatabaseUnreachable);
    await advance(10_000);
    await refused;
    await holder.rollback();
    const opened = await storage.acknowledge(row!.fence, { timeoutMs: 30_000 });
    assert.equal(await opened!.finish({ kind: "succeeded" }), "applied");
  });

  it("continuous reads starve neither the event loop nor writers", async () => {
    await using given = await GivenFile.migrated();
    const storage = given.storage();
    let isDone = false;
    const firing = (async () => {
      for (const _ of range(5)) await takeTime(1).then(() => fire(storage));
      isDone = true;
    })();
    for (let reads = 0; !isDone && reads < 100_000; reads++) await storage.nextDue(["nobody"]);
    assert.ok(isDone, "the writer must finish while the reads continue");
    await firing;
  });

  it("sequential and concurrent transactions yield to the event loop", async () => {
    await using given = await GivenFile.migrated();
    const storage = given.storage();
    await fire(storage);
    let turns = 0;
    const timer = setInterval(() => turns++, 1);
    try {
      for (const _ of range(500)) await fire(storage);
      assert.ok(turns > 1, "timers must run between sequential transactions");
      turns = 0;
      await Promise.all(range(500).map(() => fire(storage)));
      assert.ok(turns > 1, "timers must run between concurrent transactions");
    } finally {
      clearInterval(timer);
    }
  });

  it("fails the writers that queued behind a timeout without another ten seconds each", async () => {
    using clock = new StoppedClock();
    await using given = await GivenFile.migrated();
    const { storage, advance } = retrying(given, clock);
    await storage.queries(monitorQueries).health();
    const holder = await given.client().transaction("write");
    const refused = range(3).map(() => assert.rejects(fire(storage), /it stayed locked for 10 s/));
    await advance(10_000);
    await withinHangLimit(Promise.all(refused));
    await holder.rollback();
  });

  for (const place of ["a file", "memory"]) {
    it(`lets a call inside the application's transaction pass those that wait for it, in ${place}`, async () => {
      using _clock = new StoppedClock();
      await using given = await GivenFile.migrated();
      const client = place === "memory" ? createClient({ url: ":memory:" }) : given.client();
      const storage = given.storage(client);
      await storage.queries(monitorQueries).health();
      const theirs = await client.transaction("write");
      const waiting = [
        storage.queries(monitorQueries).health(),
        fire(storage),
        ...place === "memory" ? [] : [client.execute("create table t (a)")],
      ];
      await takeTime(1);
      assert.equal(await withinHangLimit(storage.yielding(() => Promise.resolve("joined"))), "joined");
      await theirs.commit();
      await Promise.all(waiting);
      assert.equal((await claim(storage)).length, 1);
    });
  }

  it("times out after ten seconds with advice", async () => {
    using clock = new StoppedClock();
    await using given = await GivenFile.migrated();
    const { storage, advance } = retrying(given, clock);
    const holder = await given.client().transaction("write");
    const refused = assert.rejects(fire(storage), (error: Error) => {
      assert.equal(error.name, "DatabaseUnreachable");
      assert.match(
        error.message,
        /Cannot write to the database at .*test\.db: it stayed locked for 10 s/,
      );
      assert.match(error.message, /inside your own open transaction .*joinTransaction/);
      return true;
    });
    await advance(9_999);
    await advance(1);
    await refused;
    await holder.rollback();
    await fire(storage);
    assert.equal((await claim(storage)).length, 1);
  });
});
