/** What else could end a wait for the standby, or suffer from it. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import postgres from "postgres3";
import { consumer, createOutbox, deliverPending, fire, handle, receiver } from "../../../mod.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { DEADLINE_MS } from "../../../src/storage/connection/deadline.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { ManualTimeout, passDeadlines } from "../../support/manual_time.ts";
import { runOn } from "../../support/postgres_setups.ts";
import { waitFor } from "../../support/wait_for.ts";
import { Placed, startConsumer } from "./application.ts";
import { Primary } from "./primary.ts";

const BLOCKED = "pg_stat_activity where wait_event = 'advisory'";

describe("on a server with a synchronous standby", () => {
  let primary: Primary;
  before(async () => void (primary = await Primary.start()));
  after(() => primary[Symbol.asyncDispose]());

  /** Blocks the statements that ask for advisory lock 1, until disposal. */
  async function holdLock(): Promise<AsyncDisposable> {
    const holder = postgres(primary.server.url, { max: 1 });
    await holder`select pg_advisory_lock(1)`;
    return { [Symbol.asyncDispose]: () => holder.end() };
  }

  /** Lets a receiver's COMMIT pass its deadline in a deferred trigger, and returns how many sessions are then in it. */
  async function sessionsLeftInTrigger(beforeCommit: () => Promise<void>): Promise<number> {
    const { storage, schema } = await primary.open();
    await using _storage = storage;
    await using _wait = primary.endingWait();
    await using _lock = await holdLock();
    await primary.admin.unsafe(`
      create function ${schema}.block() returns trigger language plpgsql
        as 'begin perform pg_advisory_xact_lock(1); return null; end';
      create constraint trigger block after insert on ${schema}.work deferrable initially deferred
        for each row execute function ${schema}.block()`);
    const book = receiver(Placed, "book", async (_, ctx) => {
      await runOn((await ctx.transaction()).client, `insert into ${schema}.work (id) values (1)`);
      await beforeCommit();
    });
    const outbox = createOutbox({ storage, receivers: [book] });
    await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
    const delivering = deliverPending(outbox, { limit: 1 });
    await waitFor(() => primary.count(BLOCKED), { what: "the trigger" });
    await passDeadlines(DEADLINE_MS);
    await delivering;
    return await primary.count(BLOCKED);
  }

  it("an overdue COMMIT is left alone even before it waits, because a signal could stay pending", async () => {
    assert.equal(await sessionsLeftInTrigger(() => primary.loseStandby()), 1);
  });

  it("but without such a standby, an overdue COMMIT is cancelled", async () => {
    assert.equal(await sessionsLeftInTrigger(() => Promise.resolve()), 0);
  });

  it("a receiver's hung statement is cancelled, and its timeout uses no attempt while commits wait", async () => {
    const { storage, schema } = await primary.open();
    await using _storage = storage;
    await using _lock = await holdLock();
    await using _wait = primary.endingWait();
    using timeout = new ManualTimeout();
    const book = receiver(Placed, "book", async (_, ctx) => {
      await runOn((await ctx.transaction()).client, "select pg_advisory_xact_lock(1)");
    }, { timeout: timeout.duration });
    const outbox = createOutbox({ storage, receivers: [book] });
    await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
    const delivering = deliverPending(outbox, { limit: 1 });
    await waitFor(() => primary.count(BLOCKED), { what: "the statement" });
    await primary.loseStandby();
    await waitFor(() => backendOf(storage).standby.isWaiting(), { what: "the storage to notice" });

    timeout.expire();
    await waitFor(async () => await primary.count(BLOCKED) === 0, { what: "the statement to be cancelled" });
    await primary.endWait();
    await delivering;
    assert.equal(await primary.count(`${schema}.deliveries where attempts = 0 and completed_at is null`), 1);
  });

  it("a consumer's timeout uses no attempt while commits wait", async () => {
    const logs = await recordLogs();
    const { storage, schema } = await primary.open();
    await using _storage = storage;
    using timeout = new ManualTimeout();
    let calls = 0;
    const book = handle(Placed, async () => {
      if (calls++ > 0) return;
      await primary.loseStandby();
      await waitFor(() => backendOf(storage).standby.isWaiting(), { what: "the storage to notice" });
      await timeout.hang();
    });
    const billing = consumer("billing", {
      handlers: { [Placed.name]: book },
      storage,
      timeout: timeout.duration,
      retry: { maxAttempts: 1 },
    });
    await using running = await startConsumer(billing);
    await using _wait = primary.endingWait();
    await running.send(1);

    await primary.untilWaiting(`insert into .*inbox`);
    await primary.endWait();
    await waitFor(() => primary.count(`${schema}.inbox where completed_at is not null`), { what: "an outcome" });
    assert.equal(await primary.count(`${schema}.inbox where status = 'processed'`), 1);
    assert.deepEqual(logs.lines("error"), []);
  });

  it("neither the server's timeouts nor the search for stalled sessions ends a wait", async () => {
    const { storage, schema } = await primary.open();
    await using _storage = storage;
    await using _wait = primary.endingWait();
    const outbox = createOutbox({ storage, receivers: [receiver(Placed, "book", () => {})] });
    await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
    await primary.admin.unsafe(`update ${schema}.deliveries set leased_until = now() - interval '1 hour'`);
    await primary.loseStandby();

    // One message, so that the timeouts cannot expire between its statements.
    const holder = postgres(primary.server.url, { max: 1 });
    const committing = holder.unsafe(`
      begin;
      delete from ${schema}.deliveries;
      delete from ${schema}.inbox;
      select set_config(name, '3s', true)
      from pg_settings
      where name in ('statement_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout');
      commit`).execute();
    const overdue = "pg_stat_activity where wait_event = 'SyncRep' and query_start < now() - interval '4 seconds'";
    await waitFor(() => primary.count(overdue), { what: "the timeouts to pass", everyMs: 100 });
    assert.equal(await storage.endStalled({ book: 0 }), 0);
    assert.equal(await storage.inbox.endStalled(0), 0);
    assert.equal(await primary.count(`${schema}.deliveries`), 1);

    await primary.endWait();
    await committing;
    await holder.end();
  });
});
