/**
 * Times a transaction that cancels one of 100,000 scheduled reminders, before and after 1,000,000 settled ones are
 * added. Run it with `bun bench/cancel_by_key.ts [postgres|sqlite|mysql]`.
 * @module
 */
import assert from "node:assert/strict";
import process from "node:process";
import { cancelDeliveries, createOutbox, event, receiver } from "../mod.ts";
import { insertReminders, type Reminders } from "../tests/support/reminder_rows.ts";
import { connect, type DatabaseName, databasesNamed, startDatabase } from "./harness/databases.ts";
import { median } from "./harness/statistics.ts";

const [SCHEDULED, SETTLED] = [100_000, 1_000_000];
const ROUNDS = 15;

const SignedUp = event<{ id: number }>("users.signed_up", { key: ({ id }) => `user-${id}` });

const INDEXES = {
  postgres: {
    createIndex: "create index events_key on owed.events (key) where key is not null",
    dropIndex: "drop index owed.events_key",
  },
  sqlite: {
    createIndex: "create index owed_events_key on owed_events (key) where key is not null",
    dropIndex: "drop index owed_events_key",
  },
  mysql: {
    createIndex: "create index events_key on owed_events (`key`(255))",
    dropIndex: "drop index events_key on owed_events",
  },
};

async function measure(name: DatabaseName): Promise<void> {
  await using cleanup = new AsyncDisposableStack();
  const { storage, run, prefix, analyze } = cleanup.use(await connect(cleanup.use(await startDatabase(name)).url));
  const { createIndex, dropIndex } = INDEXES[name];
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

const names = databasesNamed(process.argv[2]);
console.log("| Database | Settled | Without the index, ms | With it, ms |\n| - | -: | -: | -: |");
for (const name of names) await measure(name);
