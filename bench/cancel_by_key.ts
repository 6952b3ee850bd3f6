/**
 * Times a transaction that cancels one of 100,000 scheduled reminders, before and after 1,000,000 settled ones are
 * added. Run it with `bun bench/cancel_by_key.ts [postgres|sqlite|mysql]`.
 * @module
 */
import assert from "node:assert/strict";
import process from "node:process";
import { createClient } from "@libsql/client";
import { createPool } from "mysql2/promise";
import postgres from "postgres4";
import { cancelDeliveries, createOutbox, event, receiver, type Storage } from "../mod.ts";
import { mysqlStorage } from "../src/storage/mysql/mod.ts";
import { postgresStorage } from "../src/storage/postgres/mod.ts";
import { libsqlStorage, queuedClient } from "../src/storage/sqlite/mod.ts";
import { temporaryFile } from "../tests/support/databases.ts";
import { startMysql } from "../tests/support/mysql_server.ts";
import { startPostgres } from "../tests/support/postgres_server.ts";
import { insertReminders, type Reminders } from "../tests/support/reminder_rows.ts";
import { median } from "./harness/statistics.ts";

const [SCHEDULED, SETTLED] = [100_000, 1_000_000];
const ROUNDS = 15;

const SignedUp = event<{ id: number }>("users.signed_up", { key: ({ id }) => `user-${id}` });

const DATABASES = {
  postgres: {
    prefix: "owed.",
    analyze: "vacuum analyze",
    createIndex: "create index events_key on owed.events (key) where key is not null",
    dropIndex: "drop index owed.events_key",
  },
  sqlite: {
    prefix: "owed_",
    analyze: "pragma optimize",
    createIndex: "create index owed_events_key on owed_events (key) where key is not null",
    dropIndex: "drop index owed_events_key",
  },
  mysql: {
    prefix: "owed_",
    analyze: "analyze table owed_events, owed_deliveries",
    createIndex: "create index events_key on owed_events (`key`(255))",
    dropIndex: "drop index events_key on owed_events",
  },
};

type DatabaseName = keyof typeof DATABASES;

async function open(
  name: DatabaseName,
  cleanup: AsyncDisposableStack,
): Promise<{ storage: Storage; run(statement: string): Promise<unknown> }> {
  if (name === "postgres") {
    const { url } = cleanup.use(await startPostgres(18));
    const sql = cleanup.adopt(postgres(url, { onnotice: () => {} }), (sql) => sql.end());
    return { storage: postgresStorage(sql), run: (statement) => sql.unsafe(statement) };
  }
  if (name === "mysql") {
    const { url } = cleanup.use(await startMysql({ options: ["--innodb-buffer-pool-size=1G"] }));
    const pool = cleanup.adopt(createPool(url), (pool) => pool.end());
    return { storage: mysqlStorage(pool), run: (statement) => pool.query(statement) };
  }
  const client = cleanup.adopt(
    createClient({ url: cleanup.use(temporaryFile()).url, timeout: 5000 }),
    (client) => client.close(),
  );
  return { storage: libsqlStorage(queuedClient(client)), run: (statement) => client.execute(statement) };
}

async function measure(name: DatabaseName): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const { storage, run } = await open(name, cleanup);
  const { prefix, analyze, createIndex, dropIndex } = DATABASES[name];
  await storage.migrate();
  const outbox = cleanup.use(
    createOutbox({ storage, receivers: [receiver(SignedUp, "remind", () => {})] }),
  );

  let user = SETTLED;
  async function medianMs(): Promise<string> {
    const times: number[] = [];
    for (let round = 0; round < ROUNDS; round++) {
      const options = { key: `user-${user += 1000}`, receivers: ["remind"], reason: "activated" };
      const start = performance.now();
      assert.deepEqual(await outbox.transaction((tx) => cancelDeliveries(tx, options)), { cancelled: 1 });
      times.push(performance.now() - start);
    }
    return median(times).toFixed(1);
  }

  const stages: [settled: number, added: Reminders][] = [
    [0, { first: SETTLED, count: SCHEDULED, status: "pending" }],
    [SETTLED, { first: 0, count: SETTLED, status: "cancelled" }],
  ];
  for (const [settled, added] of stages) {
    for (const statement of [...insertReminders(name, prefix, added), analyze]) await run(statement);
    const withoutIndex = await medianMs();
    await run(createIndex);
    console.log(`| ${name} | ${settled.toLocaleString("en")} | ${withoutIndex} | ${await medianMs()} |`);
    await run(dropIndex);
  }
}

const names = (["postgres", "sqlite", "mysql"] as const).filter((name) => name === (process.argv[2] ?? name));
assert.ok(names.length > 0, "Name postgres, sqlite or mysql, or nothing for all");
console.log("| Database | Settled | Without the index, ms | With it, ms |\n| - | -: | -: | -: |");
for (const name of names) await measure(name);
