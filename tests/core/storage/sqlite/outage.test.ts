import assert from "node:assert/strict";
import { copyFileSync, existsSync, renameSync, rmSync } from "node:fs";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { createOutbox, event, fireAll, type Outbox, receiver, runRelay } from "../../../../mod.ts";
import { DatabaseUnreachable } from "../../../../src/errors.ts";
import { libsqlStorage, queuedClient } from "../../../../src/storage/sqlite/mod.ts";
import { recordLogs } from "../../../suite/outbox/logs.ts";
import { startProcess } from "../../../support/processes.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { aDelivery, anEvent } from "../../../suite/storage/samples.ts";
import { claim, fire, GivenFile } from "./given.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";

const Fired = event<{ n: number }>("outage.fired");

function outboxOn(given: GivenFile, ran: number[]): Outbox {
  return createOutbox({
    storage: libsqlStorage(() => queuedClient(createClient({ url: given.file.url }))),
    receivers: [receiver(Fired, "count", ({ n }) => void ran.push(n))],
    settings: { poll: { milliseconds: 50 } },
  });
}

const upTo = (count: number) => Array.from({ length: count }, (_, n) => n);

/** Moves the database with its sidecar files. */
function move(from: string, to: string): void {
  for (const suffix of ["", "-wal", "-shm"]) if (existsSync(from + suffix)) renameSync(from + suffix, to + suffix);
}

function remove(path: string): void {
  for (const suffix of ["", "-wal", "-shm"]) rmSync(path + suffix, { force: true });
}

/**
 * Replaces a database and its sidecar files with another migrated one. Uses a copy, because libSQL keeps state for
 * opened files until garbage collection.
 */
async function replace({ file: { path } }: GivenFile, how: "renamed over" | "deleted and made anew"): Promise<void> {
  const made = `${path}.new`;
  await using other = await GivenFile.migrated();
  await other.client().execute("pragma wal_checkpoint(truncate)");
  copyFileSync(other.file.path, made);
  if (how === "renamed over") {
    for (const suffix of ["-wal", "-shm"]) rmSync(path + suffix, { force: true });
    renameSync(made, path);
  } else {
    remove(path);
    copyFileSync(made, path);
  }
}

describe("libSQL: losing the database", () => {
  it("a long external write lock causes no event loop stall, failure or loss", async () => {
    await using given = await GivenFile.migrated();
    const logs = await recordLogs();
    const ran: number[] = [];
    const outbox = outboxOn(given, ran);
    const stop = new AbortController();
    const relay = runRelay(outbox, { signal: stop.signal });
    await outbox.transaction((tx) => fireAll(tx, upTo(20).map((n) => Fired({ n }))));
    await waitFor(() => ran.length === 20, { what: "deliveries before" });
    const script = new URL("./lock_holder.ts", import.meta.url);
    const fired = 40;
    await using holder = startProcess(script, { args: [given.file.url, "120000"] });
    await holder.line("locked");
    // Only timers end the lock, so a wait inside SQLite would make the transaction time out.
    const release = async () => {
      for (const _ of upTo(50)) await takeTime(20);
      assert.equal(ran.length, 20);
      holder.kill("SIGKILL");
    };
    await Promise.all([outbox.transaction((tx) => fireAll(tx, upTo(20).map((n) => Fired({ n: n + 20 })))), release()]);
    await waitFor(() => ran.length === fired, { what: "deliveries afterwards" });
    await waitFor(async () => (await backendOf(outbox.storage).queries(monitorQueries).health()).owed === 0, {
      what: "the records",
    });
    stop.abort();
    assert.deepEqual(await relay, { succeeded: fired });
    assert.deepEqual([...ran].sort((a, b) => a - b), upTo(fired));
    assert.deepEqual([...logs.lines("warning"), ...logs.lines("error")], []);
    await outbox.close();
  });

  it("concurrent reads do not create an empty file in place of a moved one", async () => {
    await using given = await GivenFile.migrated();
    await using outbox = outboxOn(given, []);
    await backendOf(outbox.storage).queries(monitorQueries).health();
    move(given.file.path, `${given.file.path}.away`);
    await Promise.all(
      upTo(5).map(() => assert.rejects(backendOf(outbox.storage).findEvents({}), /the file was moved or deleted/)),
    );
    assert.equal(existsSync(given.file.path), false);
  });

  it("a moved file is an outage, and its replacement is then used", async () => {
    await using given = await GivenFile.migrated();
    await using other = await GivenFile.migrated();
    const logs = await recordLogs();
    const ran: number[] = [];
    const outbox = outboxOn(given, ran);
    const stop = new AbortController();
    const relay = runRelay(outbox, { signal: stop.signal });
    await outbox.transaction((tx) => fireAll(tx, [Fired({ n: 1 })]));
    await waitFor(
      async () => (await backendOf(outbox.storage).queries(monitorQueries).health()).owed === 0 && ran.length === 1,
      {
        what: "a delivery",
      },
    );
    const { path } = given.file;
    move(path, `${path}.away`);
    const told = () => logs.lines("warning", "relay").filter((line) => line.includes("could not claim"));
    await waitFor(() => told().length > 0, { what: "the outage" });
    await assert.rejects(backendOf(outbox.storage).queries(monitorQueries).health(), (error: Error) => {
      assert.ok(error instanceof DatabaseUnreachable);
      assert.match(error.message, /the file was moved or deleted; restore it, or put a migrated database there/);
      return true;
    });
    assert.equal(existsSync(path), false, "nobody has made an empty one");
    await takeTime(300);
    const elsewhere = createOutbox({
      storage: other.storage(),
      receivers: [receiver(Fired, "count", () => {})],
      settings: { wake: "poll" },
    });
    await elsewhere.transaction((tx) => fireAll(tx, [Fired({ n: 2 })]));
    await elsewhere.close();
    move(other.file.path, path);
    await waitFor(() => ran.length === 2, { what: "what the new file owes" });
    await outbox.transaction((tx) => fireAll(tx, [Fired({ n: 3 })]));
    await waitFor(
      async () => (await backendOf(outbox.storage).queries(monitorQueries).health()).owed === 0 && ran.length === 3,
      {
        what: "the next one",
      },
    );
    stop.abort();
    await relay;
    assert.deepEqual(ran, [1, 2, 3]);
    const rows = await backendOf(outbox.storage).findDeliveries({});
    assert.deepEqual(rows.map(({ status }) => status), ["succeeded", "succeeded"]);
    assert.equal(logs.lines("warning", "storage").filter((line) => line.includes("was replaced")).length, 1);
    await outbox.close();
  });

  it("detects a file replaced while idle before the next write", async () => {
    await using given = await GivenFile.migrated();
    await using other = await GivenFile.migrated();
    const storage = backendOf(libsqlStorage(() => queuedClient(createClient({ url: given.file.url }))));
    await fire(storage, 3);
    move(given.file.path, `${given.file.path}.away`);
    move(other.file.path, given.file.path);
    await takeTime(300);
    await fire(storage, 1);
    assert.equal((await storage.queries(monitorQueries).health()).owed, 1);
    await storage.close();
  });

  for (const how of ["renamed over", "deleted and made anew"] as const) {
    it(`a transaction whose file is ${how} while it is open is refused, and the next one is in the new file`, async () => {
      await using given = await GivenFile.migrated();
      const storage = backendOf(libsqlStorage(() => queuedClient(createClient({ url: given.file.url }))));
      await fire(storage, 3);
      await assert.rejects(
        storage.transaction(async (tx) => {
          const rolledBack = anEvent();
          await storage.append(tx, [rolledBack], [aDelivery(rolledBack)]);
          await replace(given, how);
        }),
        (error: Error) => {
          assert.ok(error instanceof DatabaseUnreachable, String(error));
          assert.match(error.message, /test\.db: its file was replaced by another one while the transaction was open/);
          return true;
        },
      );
      // This client's commit exists only in the new file's WAL. Closing the old file must not delete it.
      const others = createClient({ url: given.file.url });
      const theirs = backendOf(libsqlStorage(others));
      await fire(theirs, 2);
      await fire(storage, 1);
      assert.equal((await storage.queries(monitorQueries).health()).owed, 3);
      assert.equal((await given.storage().queries(monitorQueries).health()).owed, 3);
      assert.equal((await theirs.queries(monitorQueries).health()).owed, 3);
      others.close();
      await storage.close();
    });
  }

  it("a transaction whose file is deleted while it is open is refused", async () => {
    await using given = await GivenFile.migrated();
    const storage = backendOf(libsqlStorage(() => queuedClient(createClient({ url: given.file.url }))));
    const work = storage.transaction(async (tx) => {
      const rolledBack = anEvent();
      await storage.append(tx, [rolledBack], [aDelivery(rolledBack)]);
      remove(given.file.path);
    });
    await assert.rejects(work, /the file was moved or deleted/);
    await assert.rejects(storage.queries(monitorQueries).health(), /the file was moved or deleted/);
    await storage.close();
  });

  it("replacing the file during a receiver's transaction discards it as an outage", async () => {
    await using given = await GivenFile.migrated();
    const storage = backendOf(libsqlStorage(() => queuedClient(createClient({ url: given.file.url }))));
    await fire(storage);
    const [row] = await claim(storage);
    const opened = await storage.acknowledge(row!.fence, { timeoutMs: 30_000 });
    await replace(given, "renamed over");
    await assert.rejects(opened!.finish({ kind: "succeeded" }), DatabaseUnreachable);
    await fire(storage);
    assert.deepEqual((await storage.findDeliveries({})).map(({ status }) => status), ["pending"]);
    await storage.close();
  });

  it("queued writes go to the replacement file", async () => {
    await using given = await GivenFile.migrated();
    const storage = backendOf(libsqlStorage(() => queuedClient(createClient({ url: given.file.url }))));
    await fire(storage);
    const begun = Promise.withResolvers<void>();
    const end = Promise.withResolvers<void>();
    const work = storage.transaction(async () => {
      begun.resolve();
      await end.promise;
      await replace(given, "renamed over");
    });
    await begun.promise;
    const announced = storage.announce({ app: "shop", release: "1", receivers: ["stock.reserve"] });
    end.resolve();
    await assert.rejects(work, DatabaseUnreachable);
    await announced;
    const { rows } = await given.client().execute("select count(*) as n from owed_receivers");
    assert.equal(rows[0]!.n, 1);
    await storage.close();
  });

  it("a migration reports waiting for the lock", async () => {
    await using given = new GivenFile();
    const logs = await recordLogs();
    const holder = await given.client().transaction("write");
    const storage = given.storage();
    const migrating = storage.migrate();
    await waitFor(
      () =>
        logs.lines("warning", "storage").some((line) => /waiting for the lock of .*test\.db, to migrate/.test(line)),
      {
        what: "the line",
      },
    );
    await holder.commit();
    assert.equal((await migrating).length, storage.migrations.length);
  });

  it("a hundred transactions commit after many that met a busy file", async () => {
    await using given = await GivenFile.migrated();
    const storage = given.storage();
    const holder = await given.client().transaction("write");
    const waiting = upTo(20).map(() => fire(storage));
    await takeTime(200);
    await holder.commit();
    await Promise.all(waiting);
    for (const _ of upTo(100)) await fire(storage);
    assert.equal((await storage.queries(monitorQueries).health()).owed, 120);
  });
});
