import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createPool, type Pool } from "mysql2/promise";
import {
  checkOutbox,
  consumer,
  createOutbox,
  deliverPending,
  erase,
  event,
  fire,
  fireAll,
  handle,
  pause,
  PermanentFailure,
  pruneEvents,
  publish,
  receiveMessage,
  receiver,
  replayEvents,
  replayMessages,
  requeueDead,
  resume,
  retryParked,
  type Storage,
} from "../../../mod.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { roleOf } from "../../../src/storage/mysql/roles.ts";
import { inProcessBroker } from "../../../src/testing/mod.ts";
import { retriesWithoutPruning } from "../../suite/consuming/pruning.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { freshMysqlDatabase, type MysqlDatabase, queryOnce } from "../../support/mysql.ts";
import { startMysql } from "../../support/mysql_server.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";
import { checkQueries } from "../../../src/operations/checks/queries.ts";
import { pauseQueries } from "../../../src/storage/sql/queries/pauses.ts";

const EVERYTHING = { prunes: true, ordered: true, limited: true };
const Placed = event<{ n: number }>("orders.placed", { key: ({ n }) => `order-${n}` });

interface Login extends AsyncDisposable {
  readonly database: MysqlDatabase;
  /** Unique on the server, as are the roles that it names. */
  readonly prefix: string;
  readonly role: string;
  readonly pool: Pool;
  readonly storage: Storage;
}

/** Migrates a database, runs its roles script, and connects as a user who has one of the roles. */
async function loginAs(kind: "producer" | "relay", edit = (script: string) => script): Promise<Login> {
  await using cleanup = new AsyncDisposableStack();
  const database = cleanup.use(await freshMysqlDatabase());
  const [prefix, user] = [`o${database.name.slice(-16)}_`, database.name];
  const owner = cleanup.adopt(createPool({ uri: database.url, multipleStatements: true }), (pool) => pool.end());
  const migrator = backendOf(cleanup.adopt(mysqlStorage(owner, { prefix }), (storage) => storage.close()));
  await migrator.migrate();
  const role = roleOf(prefix, kind);
  cleanup.defer(async () => {
    await owner.query(`drop user if exists ${user}, ${roleOf(prefix, "producer")}, ${roleOf(prefix, "relay")}`);
  });
  // Twice, because it must be safe to repeat.
  await owner.query(edit(migrator.rolesScript()!).repeat(2));
  await owner.query(`create user ${user}; grant ${role} to ${user}; set default role all to ${user}`);
  const url = new URL(database.url);
  url.username = user;
  url.password = "";
  const pool = cleanup.adopt(createPool(url.href), (pool) => pool.end());
  const storage = cleanup.adopt(mysqlStorage(pool, { prefix }), (storage) => storage.close());
  const owned = cleanup.move();
  return { database, prefix, role, pool, storage, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

async function count({ database, prefix }: Login, table: string): Promise<unknown> {
  return (await database.query(`select count(*) as n from ${prefix}${table}`))[0]!.n;
}

describe("generated roles, MySQL", () => {
  it("a producer can fire, and neither change nor deliver what it has fired", async () => {
    await using login = await loginAs("producer");
    const { storage, pool, prefix } = login;
    const logs = await recordLogs();
    await using outbox = createOutbox({ storage, receivers: [receiver(Placed, "note", () => {}, { ordered: true })] });
    assert.deepEqual(await backendOf(storage).pendingMigrations(), []);
    await outbox.transaction((tx) => fire(tx, Placed({ n: 1 }), { dedupeKey: "one" }));
    await outbox.transaction((tx) => fire(tx, Placed({ n: 1 }), { dedupeKey: "one", onDuplicate: "ignore" }));
    await outbox.transaction((tx) => fireAll(tx, [Placed({ n: 2 }), Placed({ n: 3 })]));
    await outbox.joining(async (join) => {
      const connection = await pool.getConnection();
      await connection.beginTransaction();
      await fire(join(connection), Placed({ n: 4 }));
      await connection.commit();
      connection.release();
    });
    await outbox.close();
    assert.deepEqual(logs.lines("warning"), []);
    assert.equal(await count(login, "deliveries"), 4);
    const claim = { worker: "producer", receivers: [{ key: "note", leaseMs: 1000 }], limit: 1 };
    await assert.rejects(backendOf(storage).claim(claim), /denied/);
    await assert.rejects(pool.query(`update ${prefix}events set payload = '{}'`), { errno: 1142 });
    await assert.rejects(pool.query(`delete from ${prefix}events`), { errno: 1142 });
  });

  it("the commented grants let a producer retract", async () => {
    await using login = await loginAs("producer", (script) => script.replaceAll(/^-- (grant .* on )/gm, "$1"));
    const { storage } = login;
    await using outbox = createOutbox({ storage, receivers: [receiver(Placed, "note", () => {})] });
    const id = await outbox.transaction((tx) => fire(tx, Placed({ n: 1 }), { dedupeKey: "one" }));
    await backendOf(storage).transaction((tx) => backendOf(storage).retract(tx, [id!]));
    assert.deepEqual([await count(login, "events"), await count(login, "deliveries")], [0, 0]);
  });

  it("a relay can deliver, consume and run the operators' commands", async () => {
    await using login = await loginAs("relay");
    const logs = await recordLogs();
    let isBroken = true;
    const work = (): void => {
      if (isBroken) throw new PermanentFailure("broken");
    };
    const broker = inProcessBroker();
    const receivers = [
      receiver(Placed, "ordered", work, { ordered: true, globalConcurrency: 2 }),
      receiver(Placed, "transactional", async (_, ctx) => void await ctx.transaction(), { targets: () => ["shop"] }),
      publish(broker, Placed),
    ];
    await using outbox = createOutbox({ storage: login.storage, receivers });
    const billing = consumer("billing", { outbox, handlers: { "orders.placed": handle(Placed, work) }, rank: () => 1 });
    const id = await outbox.transaction((tx) => fire(tx, Placed({ n: 1 }), { dedupeKey: "one" }));
    await pause(outbox, { receiver: "ordered" });
    await resume(outbox, { receiver: "ordered" });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2, dead: 1 });
    assert.equal(await receiveMessage(billing, broker.published[0]!), "dead");
    isBroken = false;
    await replayMessages(outbox, { reasons: ["permanent"] });
    assert.deepEqual(await retryParked(billing), ["processed"]);
    await requeueDead(outbox, { receivers: ["ordered"] });
    await replayEvents(outbox, [id!]);
    await using relay = await startRelay(outbox);
    await waitFor(async () => (await backendOf(login.storage).queries(monitorQueries).health()).owed === 0, {
      what: "the deliveries",
    });
    await relay.stop();
    assert.deepEqual((await checkOutbox(outbox)).filter(({ level }) => level === "error"), []);
    await erase(outbox, { key: "order-1" });
    await pruneEvents(outbox, { now: new Date(Date.now() + 400 * 86_400_000) });
    assert.deepEqual([await count(login, "events"), await count(login, "dedupe_keys")], [0, 0]);
    assert.doesNotMatch(logs.everything, /denied|may not/i);
  });

  it("a consumer that may not delete from its inbox still retries", async () => {
    const withoutDelete = (script: string) => script.replace(/, delete( on \S*inbox`? )/, "$1");
    await using login = await loginAs("relay", withoutDelete);
    await retriesWithoutPruning(backendOf(login.storage));
  });

  it("neither role may create, alter or drop anything", async () => {
    for (const kind of ["producer", "relay"] as const) {
      await using login = await loginAs(kind);
      const events = `${login.prefix}events`;
      const statements = [`drop table ${events}`, `alter table ${events} add more int`, `truncate ${events}`];
      for (const statement of [...statements, "create table more (id int)"]) {
        await assert.rejects(login.pool.query(statement), { errno: 1142 }, statement);
      }
      assert.deepEqual(await login.storage.migrate(), []);
    }
  });

  it("the roles of a long prefix fit the server's limit, and stay distinct", () => {
    const roles = ["a".repeat(24), "a".repeat(25), "a".repeat(36)].map((prefix) => roleOf(prefix, "producer"));
    assert.deepEqual(roles.map(({ length }) => length <= 32), [true, true, true]);
    assert.equal(new Set(roles).size, 3);
  });
});

describe("missing privileges, MySQL", () => {
  it("are named, with a statement that grants them", async () => {
    await using login = await loginAs("relay");
    const { database, prefix, role } = login;
    assert.deepEqual(await backendOf(login.storage).missingPrivileges(EVERYTHING), []);
    await database.query(`revoke update, delete on ${prefix}deliveries from ${role}`);
    await database.query(`revoke select, insert on ${prefix}ordered_turns from ${role}`);
    const missing = await backendOf(login.storage).missingPrivileges(EVERYTHING);
    assert.deepEqual(missing.map(({ what, hides }) => [what, hides]), [
      [`update and delete ${prefix}deliveries`, false],
      [`select and insert ${prefix}ordered_turns`, true],
    ]);
    assert.equal((await backendOf(login.storage).missingPrivileges({ prunes: false, ordered: false })).length, 1);
    for (const { remedy } of missing) await database.query(remedy.replace("Grant it: ", ""));
    assert.deepEqual(await backendOf(login.storage).missingPrivileges(EVERYTHING), []);
  });

  it("include select on declarations when pruning is off", async () => {
    await using login = await loginAs("relay");
    await login.database.query(`revoke select on ${login.prefix}declarations from ${login.role}`);
    const missing = await backendOf(login.storage).missingPrivileges({ prunes: false, ordered: false });
    assert.deepEqual(missing.map(({ what }) => what), [`select ${login.prefix}declarations`]);
  });

  it("are all that a relay needs to deliver and prune", async () => {
    await using login = await loginAs(
      "relay",
      (script) => script.replaceAll(/^grant .* on `(?!\w+_migrations`).*/gm, ""),
    );
    const { database, prefix, storage } = login;
    for (const { remedy } of await backendOf(storage).missingPrivileges(EVERYTHING)) {
      await database.query(remedy.replace("Grant it: ", ""));
    }
    const logs = await recordLogs();
    const receivers = [
      receiver(Placed, "ordered", () => {}, { ordered: true, globalConcurrency: 2 }),
      receiver(Placed, "transactional", async (_, ctx) => void await ctx.transaction(), { targets: () => ["shop"] }),
    ];
    await using producer = createOutbox({ storage: mysqlStorage(database.pool, { prefix }), receivers });
    await producer.transaction((tx) => fire(tx, Placed({ n: 1 }), { dedupeKey: "one" }));
    await using outbox = createOutbox({ storage, receivers });
    await using relay = await startRelay(outbox);
    await waitFor(async () => (await backendOf(producer.storage).queries(monitorQueries).health()).owed === 0, {
      what: "the deliveries",
    });
    await relay.stop();
    await pruneEvents(outbox, { now: new Date(Date.now() + 400 * 86_400_000) });
    assert.deepEqual([await count(login, "events"), await count(login, "dedupe_keys")], [0, 0]);
    assert.deepEqual(logs.lines("error"), []);
  });

  it("are what check reports for a producer", async () => {
    await using login = await loginAs("producer");
    await using outbox = createOutbox({ storage: login.storage, receivers: [receiver(Placed, "note", () => {})] });
    const findings = await checkOutbox(outbox);
    assert.deepEqual(new Set(findings.map(({ id }) => id)), new Set(["P001"]));
    assert.ok(findings.some(({ what }) => what.includes(`select, update and delete ${login.prefix}deliveries`)));
  });

  it("do not make a table seem missing, nor its pauses seem over", async () => {
    await using login = await loginAs("relay");
    for (const table of ["inbox", "pauses"]) {
      await login.database.query(`revoke all on ${login.prefix}${table} from ${login.role}`);
    }
    assert.deepEqual((await backendOf(login.storage).queries(checkQueries).inspect()).missing, []);
    await assert.rejects(backendOf(login.storage).queries(pauseQueries).read(), /denied/);
  });

  it("ignore tables that do not exist yet", async () => {
    await using database = await freshMysqlDatabase();
    await using cleanup = new AsyncDisposableStack();
    const storage = backendOf(cleanup.adopt(mysqlStorage(database.pool), (storage) => storage.close()));
    assert.deepEqual(await storage.missingPrivileges(EVERYTHING), []);
  });

  it("include a read-only server, database or session", async () => {
    await using server = await startMysql();
    await using database = await freshMysqlDatabase(server.url);
    const missing = async (): Promise<string[]> => {
      await using cleanup = new AsyncDisposableStack();
      const pool = cleanup.adopt(createPool(database.url), (pool) => pool.end());
      const storage = backendOf(cleanup.adopt(mysqlStorage(pool), (storage) => storage.close()));
      return (await storage.missingPrivileges(EVERYTHING)).map(({ what }) => what);
    };
    const owner = mysqlStorage(database.pool);
    await owner.migrate();
    await owner.close();
    for (
      const [setting, what] of [
        ["set global read_only", "write: the server is read-only"],
        ["set global transaction_read_only", "write: its transactions are read-only"],
        [`alter database ${database.name} read only`, "write: the database is read-only"],
      ]
    ) {
      await queryOnce(server.url, `${setting} = 1`);
      assert.deepEqual(await missing(), [what]);
      await queryOnce(server.url, `${setting} = 0`);
      assert.deepEqual(await missing(), []);
    }
  });
});
