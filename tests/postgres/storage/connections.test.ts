import assert from "node:assert/strict";
import process from "node:process";
import { after, before, describe, it } from "node:test";
import { Pool } from "pg";
import postgres, { type TransactionSql } from "postgres3";
import { Connections } from "../../../src/storage/postgres/connection/connections.ts";
import { STATEMENTS_WORTH_A_LOGIN } from "../../../src/storage/postgres/connection/relay_pools.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { postgresUrls } from "../../support/databases.ts";
import { StoppedClock } from "../../support/manual_time.ts";
import { ofEachPostgresJs } from "../../support/postgresjs.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { waitFor } from "../../support/wait_for.ts";
import { SESSION_ENDED } from "../../support/database_errors.ts";
import { MAY_SKIP_FLUSH } from "../../../src/storage/postgres/statements/fragments/session.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

const show = {
  name: "show",
  text: "select current_setting('enable_seqscan'), current_setting('jit'), current_setting('application_name')",
};

for (const { version, url } of postgresUrls()) {
  const passing = {
    ...ofEachPostgresJs((postgres) => (options: object) =>
      postgres(url, { ...options, connection: { application_name: "ours" } })
    ),
    "pg": (options: object) => new Pool({ connectionString: url, application_name: "ours", ...options }),
  };
  const deaf = {
    ...ofEachPostgresJs((postgres) => () => postgres(url, { max: 2, connection: { application_name: "ours" } })),
    "pg": () => new Pool({ connectionString: url, application_name: "ours", max: 2 }),
  };
  const throughProxy: Record<string, (url: string, options: object) => { end(): Promise<void> }> = {
    ...ofEachPostgresJs((postgres) => (url: string, options: object) =>
      postgres(url, { ...options, onnotice: () => {} })
    ),
    "pg": (url, options) => new Pool({ connectionString: url, ...options }).on("error", () => {}),
  };
  for (const [driver, factory] of Object.entries(passing)) {
    if (driver === "pg") continue; // it says nothing that it was not asked for
    it(`prints no server notices, Postgres ${version}, a factory of ${driver}`, async (t) => {
      const printed = t.mock.method(console, "log", () => {});
      const logs = await recordLogs();
      const connections = new Connections<unknown>(factory as never, null, null);
      await connections.onWorkPool(
        "remark",
        { name: "remark", text: "do $$ begin raise warning 'secret'; end $$" },
        [],
      );
      await connections.close();
      assert.deepEqual(logs.lines("debug", "storage"), ["server notice: WARNING 01000"]);
      assert.equal(printed.mock.callCount(), 0);
    });
  }

  for (const [way, factories] of Object.entries({ "that passes its options on": passing, "that does not": deaf })) {
    for (const [driver, factory] of Object.entries(factories)) {
      it(`fixes the plans of claims, Postgres ${version}, a factory of ${driver} ${way}`, async () => {
        const connections = new Connections<unknown>(factory as never, null, null);
        try {
          assert.deepEqual([...await connections.onRelayPool("look", show, [])], [["off", "off", "ours"]]);
          const [work] = await connections.onWorkPool("look", show, []);
          assert.deepEqual([work?.[0], work?.[2]], ["on", "ours"]);
        } finally {
          await connections.close();
        }
      });
    }
  }

  it(`only a long run of plain claims commits asynchronously, Postgres ${version}`, async () => {
    const asked: string[] = [];
    const storage = backendOf(postgresStorage((options) => {
      asked.push(options.options ?? "");
      return postgres(url, { ...options, onnotice: () => {} });
    }, { schema: "nowhere" }));
    const asynchronous = () => asked.filter((options) => options.includes(MAY_SKIP_FLUSH)).length;
    const receivers = [{ key: "a", leaseMs: 1000 }];
    const claimUpToThreshold = async () => {
      for (let i = 0; i < STATEMENTS_WORTH_A_LOGIN; i++) {
        await assert.rejects(storage.claim({ worker: "w", receivers, limit: 1 }), { name: "MigrationsMissing" });
      }
    };
    using clock = new StoppedClock();
    await claimUpToThreshold();
    clock.advance(60_000);
    await claimUpToThreshold();
    await assert.rejects(storage.renew([{ fence: { id: "1", claimedBy: "w", claimedAt: 1n }, leaseMs: 1000 }]), {
      name: "MigrationsMissing",
    });
    const ordered = [{ key: "b", leaseMs: 1000, blocksOnDead: false, keys: [] }];
    await assert.rejects(storage.claimOrdered({ worker: "w", receivers: ordered, limit: 1, window: 1 }), {
      name: "MigrationsMissing",
    });
    assert.equal(asynchronous(), 0);
    await assert.rejects(storage.claim({ worker: "w", receivers, limit: 1 }), { name: "MigrationsMissing" });
    assert.equal(asynchronous(), 1);
    await storage.close();
  });

  it(`retries a statement that gets another session's termination error, Postgres ${version}`, async () => {
    const sql = postgres(url, { max: 1 });
    const ended = Object.assign(new Error("terminating connection due to idle-in-transaction timeout"), {
      code: "25P03",
    });
    let calls = 0;
    // The server's termination message reaches a pooled connection at an unpredictable time.
    const unsafe = (...given: Parameters<typeof sql.unsafe>) =>
      calls++ === 0 ? { values: () => Promise.reject(ended) } : sql.unsafe(...given);
    const pooled = new Proxy(sql, {
      get: (target, name) => name === "unsafe" ? unsafe : Reflect.get(target, name),
    });
    const connections = new Connections<unknown>(pooled as never, null, null);
    assert.deepEqual([...await connections.onWorkPool("look", { name: "one", text: "select 1" }, [])], [[1]]);
    assert.equal(calls, 2);
    await sql.end();
  });

  describe(`losing connections, Postgres ${version}`, () => {
    const admin = postgres(url, { max: 1, onnotice: () => {} });
    before(async () => void await admin`select 1`);
    after(() => admin.end({ timeout: 1 }));

    for (const [driver, factory] of Object.entries(passing)) {
      it(`recovers after the server terminates a transaction's session, ${driver}`, async () => {
        const connections = new Connections<unknown>(factory as never, null, null);
        const pid = { name: "pid", text: "select pg_backend_pid()" };
        try {
          const lost = connections.transaction(async (tx) => {
            const [row] = await tx.run(pid, [], false);
            await admin`select pg_terminate_backend(${Number(row?.[0])}::int)`;
            await tx.run(pid, [], false);
          });
          await assert.rejects(lost, SESSION_ENDED);
          for (let times = 0; times < 20; times++) {
            await connections.transaction(async (tx) => void await tx.run(pid, [], false));
          }
        } finally {
          await connections.close();
        }
      });

      it(`connections refused by a pooler do not starve other callers, ${driver}`, async () => {
        await using proxy = await tcpProxy(url);
        const made: { end(): Promise<void> }[] = [];
        const make = (options: object) => {
          const pool = throughProxy[driver]!(proxy.url, options);
          made.push(pool);
          return pool;
        };
        const connections = new Connections<unknown>(make as never, null, null);
        proxy.refuse(8);
        const work = () =>
          connections.transaction((tx) => tx.run({ name: "nap", text: "select pg_sleep(0.1)" }, [], false));
        let done = 0;
        for (let times = 0; times < 16; times++) work().then(() => done++, () => {});
        // The others are refused, or wait for as long as their driver tries again.
        await waitFor(() => done >= 8, { what: "those that were let in to end" });
        await connections.close();
        assert.ok(made.length <= 3, `${made.length} pools`);
      });

      it(`does not replace a closed pool, ${driver}`, async () => {
        let pools = 0;
        const make = (options: object) => (pools++, factory(options));
        const connections = new Connections<unknown>(make as never, null, null);
        const begun = Promise.withResolvers<number>();
        const lost = connections.transaction(async (tx) => {
          const [row] = await tx.run({ name: "pid", text: "select pg_backend_pid()" }, [], false);
          begun.resolve(Number(row?.[0]));
          await tx.run({ name: "sleep", text: "select pg_sleep(60)" }, [], false);
        });
        const ended = assert.rejects(lost, SESSION_ENDED);
        const pid = await begun.promise;
        const closed = connections.close();
        await admin`select pg_terminate_backend(${pid}::int)`;
        await Promise.all([closed, ended]);
        assert.equal(pools, 1);
      });

      it(`moves waiting transactions to a new pool after every loss, ${driver}`, async () => {
        // The last loss must come within a second of the one before.
        using _clock = new StoppedClock();
        let pools = 0;
        const make = (options: { options?: string }) => (pools++, factory({ ...options, max: 2 }));
        const connections = new Connections<unknown>(make as never, null, null);
        const pid = { name: "pid", text: "select pg_backend_pid()" };
        const sleep = { name: "sleep", text: "select pg_sleep(60)" };
        const end = (pid: number) => admin`select pg_terminate_backend(${pid}::int)`;
        const hold = () => {
          const begun = Promise.withResolvers<number>();
          const ended = connections.transaction(async (tx) => {
            const [row] = await tx.run(pid, [], false);
            begun.resolve(Number(row?.[0]));
            await tx.run(sleep, [], false);
          });
          ended.catch(begun.reject);
          return { begun: begun.promise, ended: Promise.allSettled([ended]) };
        };
        const all = [hold(), hold()];
        try {
          for (const loss of [1, 2]) {
            const [first] = await Promise.all(all.slice(-2).map(({ begun }) => begun));
            // These must queue, since both connections stay held.
            const next = [hold(), hold()];
            await end(first!);
            await Promise.all(next.map(({ begun }) => begun));
            assert.equal(pools, 1 + loss);
            all.push(...next);
          }
          // Two pools are still draining, so no fourth may be created within a second.
          await all.at(-1)!.begun.then(end);
          await all.at(-1)!.ended;
          assert.equal(pools, 3);
        } finally {
          await Promise.all(all.map(({ begun }) => begun.then(end)));
          await Promise.all(all.map(({ ended }) => ended));
          await connections.close();
        }
      });
    }
  });
}

it("reveals no part of a password containing a slash", () => {
  const url = "postgres://somebody:12/secret@127.0.0.1/shop";
  for (const factory of Object.values(ofEachPostgresJs((postgres) => () => postgres(url)))) {
    assert.equal(backendOf(postgresStorage<unknown>(factory as () => never)).address, "postgres://127.0.0.1/shop");
  }
  assert.equal(backendOf(postgresStorage(new Pool({ connectionString: url }))).address, "postgres://127.0.0.1/shop");
});

it("names the database that a pg pool takes from the environment", () => {
  const variables = { PGUSER: "app", PGHOST: "127.0.0.1", PGPORT: "1", PGDATABASE: "shop" };
  const previous = { ...process.env };
  Object.assign(process.env, variables);
  try {
    assert.equal(backendOf(postgresStorage(new Pool())).address, "postgres://app@127.0.0.1:1/shop");
    assert.equal(
      backendOf(postgresStorage(new Pool({ port: 2, database: "crm" }))).address,
      "postgres://app@127.0.0.1:2/crm",
    );
  } finally {
    for (const name of Object.keys(variables)) {
      if (previous[name] === undefined) delete process.env[name];
      else process.env[name] = previous[name];
    }
  }
});

it("a pg connection lost right after connecting does not crash the process", async () => {
  const pool = new Pool({ connectionString: postgresUrls()[0]!.url });
  const storage = backendOf(postgresStorage(pool));
  // On checkout the pool removes its listener before the caller can add one.
  let listeners: number | undefined;
  pool.on("acquire", (connection) => queueMicrotask(() => listeners ??= connection.listenerCount("error")));
  await storage.transaction(() => Promise.resolve());
  assert.ok(listeners! > 0);
  await storage.close();
  await pool.end();
});

it("names the address without the password when nothing answers", async () => {
  const url = "postgres://somebody:secret@127.0.0.1:1/shop";
  const factories: Record<string, () => unknown> = {
    ...ofEachPostgresJs((postgres) => () => postgres(url, { connect_timeout: 2 })),
    "pg": () => new Pool({ connectionString: url }),
  };
  for (const factory of Object.values(factories)) {
    const storage = backendOf(postgresStorage<unknown>(factory as () => never));
    for (
      const attempt of [
        () => storage.queries(monitorQueries).health(),
        () => storage.claim({ worker: "w", receivers: [{ key: "a", leaseMs: 1000 }], limit: 1 }),
        () => storage.migrate(),
        () => storage.transaction(() => Promise.resolve()),
      ]
    ) {
      await assert.rejects(attempt, (error: Error) => {
        assert.equal(error.name, "DatabaseUnreachable");
        assert.match(error.message, /postgres:\/\/somebody@127\.0\.0\.1:1\/shop/);
        assert.doesNotMatch(error.message, /secret/);
        return true;
      });
    }
    await storage.wake();
    await storage.close();
  }
});

it("passes on the application's own connection error without replacing the pool", async () => {
  const { url } = postgresUrls()[0]!;
  const factories = {
    ...ofEachPostgresJs((postgres) => (options: object) => postgres(url, { ...options, onnotice: () => {} })),
    "pg": (options: object) => new Pool({ connectionString: url, ...options }),
  };
  for (const [name, make] of Object.entries(factories)) {
    let made = 0;
    const storage = backendOf(postgresStorage<unknown>(((options: object) => (made++, make(options))) as never));
    const refused = Object.assign(new Error("redis is away"), { code: "ECONNREFUSED" });
    const before = made;
    const failing = () => Promise.reject(refused);
    const where: Parameters<typeof storage.transaction>[0][] = [
      failing,
      (tx) => tx.savepoint(failing),
      ({ client }) => "savepoint" in (client as object) ? (client as TransactionSql).savepoint(failing) : failing(),
    ];
    for (const work of where) await assert.rejects(storage.transaction(work), (error) => error === refused, name);
    assert.equal(made, before, name);
    await storage.close();
  }
});
