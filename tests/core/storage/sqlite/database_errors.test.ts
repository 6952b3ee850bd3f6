import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { type Client, createClient } from "@libsql/client";
import { DatabaseUnreachable, MigrationsMissing, OutcomeUnknown, WorkFailed } from "../../../../src/errors.ts";
import { libsqlStorage } from "../../../../src/storage/sqlite/mod.ts";
import { startHrana } from "../../../support/hrana_server.ts";
import { tcpProxy } from "../../../support/tcp_proxy.ts";
import { claim, fire, GivenFile } from "./given.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";

describe("libSQL: database errors", () => {
  it("reports a full database and loses nothing", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client({ concurrency: 1 });
    const storage = given.storage(client);
    await fire(storage);
    const { rows } = await client.execute("pragma page_count");
    await client.execute(`pragma max_page_count = ${rows[0]!.page_count}`);
    await assert.rejects(fire(storage, 5_000), /Cannot write to the database: .* is full .*max_page_count/);
    assert.equal((await storage.queries(monitorQueries).health()).owed, 1);
    await client.execute("pragma max_page_count = 100000");
    await fire(storage, 5_000);
    assert.equal((await storage.queries(monitorQueries).health()).owed, 5_001);
  });

  it("no success is recorded for work that a statement rolled back on a server", async () => {
    await using given = await GivenFile.migrated();
    const local = given.client();
    await local.executeMultiple(
      "create table codes (code unique on conflict rollback); insert into codes values ('a')",
    );
    await using server = await startHrana(given.file.path);
    const storage = given.storage(createClient({ url: server.url }));
    await fire(storage);
    const [row] = await claim(storage);
    const success = { kind: "succeeded" } as const;
    const opened = await storage.acknowledge(row!.fence, { timeoutMs: 30_000, success });
    // An error caught around a savepoint does not normally fail the transaction.
    await opened!.tx.savepoint((inner) => (inner.client as Client).execute("insert into codes values ('a')"))
      .catch(() => {});
    await assert.rejects(opened!.finish(success), WorkFailed);
    assert.equal((await storage.findDeliveries({}))[0]!.status, "claimed");
  });

  it("rolls back work that fills the database and reports an outage", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client({ concurrency: 1 });
    const storage = given.storage(client);
    await client.execute("create table notes (note)");
    await fire(storage);
    const [row] = await claim(storage);
    const { rows } = await client.execute("pragma page_count");
    await client.execute(`pragma max_page_count = ${rows[0]!.page_count}`);
    const opened = await storage.acknowledge(row!.fence, { timeoutMs: 30_000 });
    const tx = opened!.tx.client as { execute(sql: string): Promise<unknown> };
    await assert.rejects(tx.execute("insert into notes select hex(randomblob(1000000))"), { code: "SQLITE_FULL" });
    const finished = opened!.finish({ kind: "retryAt", delayMs: 0, error: "Error: full" });
    await assert.rejects(finished, /^DatabaseUnreachable: .* is full/);
    assert.equal((await storage.findDeliveries({}))[0]!.attempts, 0);
    assert.equal((await client.execute("select count(*) as n from notes")).rows[0]!.n, 0);
  });

  it("reports a read-only database, still reads it and loses nothing", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client({ concurrency: 1 });
    const storage = given.storage(client);
    await fire(storage);
    assert.deepEqual(await storage.missingPrivileges({ prunes: true, ordered: false }), []);
    await client.execute("pragma query_only = 1");
    assert.deepEqual(await storage.missingPrivileges({ prunes: true, ordered: false }), [{
      what: "write: the database is read-only",
      remedy: "Let this process write to the file and its directory",
      hides: false,
    }]);
    await assert.rejects(fire(storage), /Cannot write to the database: .* is read-only/);
    await assert.rejects(claim(storage), /read-only/);
    assert.equal((await storage.queries(monitorQueries).health()).owed, 1);
    await client.execute("pragma query_only = 0");
    assert.equal((await claim(storage)).length, 1);
  });

  it("reports a database that cannot be opened as unreachable", async () => {
    const storage = backendOf(libsqlStorage(() => createClient({ url: "file:/nowhere/at/all/shop.db" }), {
      address: "file:/nowhere/at/all/shop.db",
    }));
    await assert.rejects(storage.queries(monitorQueries).health(), (error: Error) => {
      assert.ok(error instanceof DatabaseUnreachable, String(error));
      assert.match(error.message, /\/nowhere\/at\/all\/shop\.db/);
      return true;
    });
    await storage.close();
  });

  it("reports a file that is not a database", async () => {
    await using given = new GivenFile();
    writeFileSync(given.file.path, "this is a shopping list, and it is long enough to be read as a header".repeat(20));
    const storage = backendOf(libsqlStorage(() => createClient({ url: given.file.url })));
    await assert.rejects(storage.queries(monitorQueries).health(), /not a SQLite database/);
    await storage.close();
  });

  it("asks for migrations if the schema is missing", async () => {
    await using given = new GivenFile();
    const storage = given.storage();
    await assert.rejects(storage.queries(monitorQueries).health(), MigrationsMissing);
    await assert.rejects(fire(storage), (error: Error) => {
      assert.ok(error instanceof MigrationsMissing, String(error));
      assert.match(error.message, /migrations 1 "tables", 2 "ordered"(, \d+ "[^"]+")* are missing/);
      return true;
    });
    await assert.rejects(claim(storage), MigrationsMissing);
  });

  it("reports a stopped server as unreachable and reconnects later", async () => {
    await using given = new GivenFile();
    const first = await startHrana(given.file.path);
    const client = createClient({ url: first.url });
    const storage = backendOf(libsqlStorage(client, { address: first.url }));
    await storage.migrate();
    await fire(storage);
    await first[Symbol.asyncDispose]();
    await assert.rejects(storage.queries(monitorQueries).health(), DatabaseUnreachable);
    await assert.rejects(fire(storage), DatabaseUnreachable);
    await using _ = await startHrana(given.file.path, Number(new URL(first.url).port));
    assert.equal((await claim(storage)).length, 1);
    await storage.close();
    client.close();
  });

  it("rejects an invalid prefix or client", () => {
    const client = createClient({ url: ":memory:" });
    for (const prefix of ["", "owed-", 'a"b', "1st_", "sqlite_", "x".repeat(41), "é_"]) {
      assert.throws(() => libsqlStorage(client, { prefix }), TypeError, prefix);
    }
    for (const source of [null, undefined, {}, "file:shop.db", 7]) {
      assert.throws(() => libsqlStorage(source as never), TypeError);
    }
    client.close();
  });

  it("two prefixes share a file and nothing else", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client();
    const [one, other] = [given.storage(client), libsqlStorage(client, { prefix: "shop_" })];
    await other.migrate();
    await fire(one);
    assert.equal((await backendOf(other).queries(monitorQueries).health()).owed, 0);
    assert.equal((await one.queries(monitorQueries).health()).owed, 1);
    await other.close();
  });

  it("reports an unknown outcome when the commit response is lost", async () => {
    await using given = await GivenFile.migrated();
    await using server = await startHrana(given.file.path);
    const proxy = await tcpProxy(server.url);
    const client = createClient({ url: proxy.url });
    const storage = backendOf(libsqlStorage(client));
    try {
      proxy.loseAnswerTo(/commit/i, "cut");
      await assert.rejects(fire(storage), (error) => {
        assert.ok(error instanceof OutcomeUnknown, String(error));
        assert.match(
          error.message,
          /^Cannot write to the database for certain: .* may have been committed or not; look/,
        );
        return true;
      });
      assert.equal((await given.storage().queries(monitorQueries).health()).owed, 1);
      proxy.refuse();
      proxy.cut("end");
      await assert.rejects(
        fire(storage),
        (error) => error instanceof DatabaseUnreachable && !(error instanceof OutcomeUnknown),
      );
    } finally {
      client.close();
      await proxy[Symbol.asyncDispose]();
    }
  });
});
