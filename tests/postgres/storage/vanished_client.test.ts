import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Pool } from "pg";
import { Connections } from "../../../src/storage/postgres/connection/connections.ts";
import { migrationsOf } from "../../../src/storage/postgres/migrations/migrations.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { runWrite } from "../../../src/storage/postgres/run_transaction.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { aMessage, succeeded } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { waitFor } from "../../support/wait_for.ts";
import { type DriverName, drivers, GivenSchema, migratorOf } from "./given.ts";

const timeoutMs = 100;
const lease = { worker: "w", leaseMs: 60_000, maxAttempts: 5 };
const IDLE_LIMIT = "current_setting('idle_in_transaction_session_timeout')";

function openStorage(driver: DriverName, url: string, schema: string): Backend {
  return driver === "pg"
    ? backendOf(postgresStorage((options) => new Pool({ connectionString: url, ...options }), { schema }))
    : backendOf(postgresStorage((options) => postgresJsVersions[driver](url, options), { schema }));
}

interface Opening {
  readonly table: string;
  /** Stores claimed rows in the table, and returns the call that locks them for a handler. */
  prepare(given: GivenSchema): Promise<(storage: Backend) => Promise<unknown>>;
}

const openings: Record<string, Opening> = {
  "a delivery whose success is written first": {
    table: "deliveries",
    async prepare(given) {
      await given.fire();
      const { fence } = (await given.claim())[0]!;
      return (storage) => storage.acknowledge(fence, { timeoutMs, success: succeeded });
    },
  },
  "a delivery": {
    table: "deliveries",
    async prepare(given) {
      await given.fire();
      const { fence } = (await given.claim())[0]!;
      return (storage) => storage.acknowledge(fence, { timeoutMs });
    },
  },
  "a batch": {
    table: "deliveries",
    async prepare(given) {
      await given.fire(2);
      const fences = (await given.claim()).map(({ fence }) => fence);
      return (storage) => storage.acknowledgeAll(fences, { timeoutMs });
    },
  },
  "a message": {
    table: "inbox",
    async prepare(given) {
      const fence = await given.storage.transaction((tx) => given.storage.inbox.hold(tx, aMessage("a"), lease));
      return (storage) => storage.transaction((tx) => storage.inbox.open(tx, fence!, timeoutMs));
    },
  },
};

// Postgres keeps the lock on a row that a statement waited for, even if the row no longer matches.
for (const { version, url } of postgresUrls()) {
  for (const driver of drivers) {
    describe(`a client that vanishes while it locks a lost claim, ${driver}, Postgres ${version}`, () => {
      for (const [subject, { table, prepare }] of Object.entries(openings)) {
        it(`has its session ended by the server, which frees ${subject}`, async () => {
          await using stack = new AsyncDisposableStack();
          const given = stack.use(await GivenSchema.migrated(url, driver));
          const proxy = stack.use(await tcpProxy(url));
          const vanishing = openStorage(driver, proxy.url, given.place.schema);
          stack.defer(() => vanishing.close());
          const open = await prepare(given);
          const rows = given.table(table);

          const pid = await given.place.sql.begin(async (tx) => {
            await tx.unsafe(`update ${rows} set claimed_by = 'another' where id = (select max(id) from ${rows})`);
            const [holder] = await tx`select pg_backend_pid() as pid`;
            open(vanishing).catch(() => {});
            const blocked = `select pid from pg_stat_activity where ${holder!.pid} = any(pg_blocking_pids(pid))`;
            const { pid } = await waitFor(async () => (await given.query(blocked))[0], { what: "the lock request" });
            proxy.mute();
            return pid;
          });

          const sessions = () => given.query(`select from pg_stat_activity where pid = ${pid}`);
          await waitFor(async () => (await sessions()).length === 0, { what: "the server to end the session" });
          await waitFor(() => given.query(`select from ${rows} for update nowait`).catch(() => false), {
            what: "the rows to be free",
          });
        });
      }
    });
  }
}

for (const { version, url } of postgresUrls()) {
  describe(`the idle limit of transactions without a handler, Postgres ${version}`, () => {
    it("is 15 seconds while a message is being claimed", async () => {
      await using given = await GivenSchema.migrated(url, "postgres.js 4");
      await given.storage.transaction(async (tx) => {
        await given.storage.inbox.hold(tx, aMessage("a"), lease);
        await given.say(tx.client, `insert into ${given.table("notes")} select ${IDLE_LIMIT}`);
      });
      assert.deepEqual(await given.notes(), ["15s"]);
    });

    it("is the handler's timeout for a duplicate message", async () => {
      await using given = await GivenSchema.migrated(url, "postgres.js 4");
      for (const isNew of [true, false]) {
        await given.storage.transaction(async (tx) => {
          assert.equal(await given.storage.inbox.begin(tx, aMessage("a"), 300_000), isNew);
          await given.say(tx.client, `insert into ${given.table("notes")} select ${IDLE_LIMIT}`);
        });
      }
      assert.deepEqual(await given.notes(), ["5min", "5min"]);
    });

    it("is 15 seconds in an operator's write, unless the session's is shorter, and ends with it", async () => {
      for (const [own, expected] of [["0", "15s"], ["1h", "15s"], ["14s", "14s"]]) {
        await using given = await GivenSchema.migrated(url, "postgres.js 4", 1);
        await given.say(given.client, `set idle_in_transaction_session_timeout = '${own}'`);
        const connections = new Connections<unknown>(given.client as never, null, null);
        const read = { name: "read", text: `select ${IDLE_LIMIT}` };
        assert.equal((await runWrite(connections, "read", (on) => on.run(read, [], false)))[0]![0], expected);
        assert.equal((await connections.onWorkPool("read", read, []))[0]![0], own);
      }
    });

    it("is a minute in a migration", async () => {
      await using given = await GivenSchema.migrated(url, "postgres.js 4");
      const { schema } = given.place;
      const sql = `insert into ${given.table("notes")} select ${IDLE_LIMIT}`;
      const step = { version: migrationsOf(schema).length + 1, name: "note", sql, checksum: "any" };
      const migrator = migratorOf(schema, undefined, [step]);
      await migrator.apply(new Connections<unknown>(given.client as never, null, null));
      assert.deepEqual(await given.notes(), ["1min"]);
    });
  });
}
