/**
 * A restart or a cancel makes commits visible that the standby lacks. owed cannot tell those from the others, so each
 * answer of "already done" must wait for the standby, although it writes nothing.
 */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { Pool } from "pg";
import postgres from "postgres3";
import {
  backfill,
  cancelDeliveries,
  consumer,
  createOutbox,
  deliverTask,
  discardMessages,
  DuplicateEvent,
  erase,
  fire,
  type FireInto,
  handle,
  joinTransaction,
  type Outbox,
  receiveMessage,
  receiver,
  replayEvents,
  requeueDead,
  resume,
  unblockKey,
} from "../../../mod.ts";
import { coreOf } from "../../../src/core.ts";
import { Preview } from "../../../src/operations/shared/preview.ts";
import { PING_TIMEOUT_MS } from "../../../src/storage/connection/deadline.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { passDeadlines, StoppedClock } from "../../support/manual_time.ts";
import { waitFor } from "../../support/wait_for.ts";
import { messageOf, Placed, startConsumer } from "./application.ts";
import { OWN_POOLS, Primary } from "./primary.ts";

const receivers = [receiver(Placed, "mail", () => {}, { ordered: true })];
const handlers = { [Placed.name]: handle(Placed, () => {}) };

function fireOnce(into: FireInto, onDuplicate: "throw" | "ignore" = "throw"): Promise<string | null> {
  return fire(into, Placed({ id: 1 }), { dedupeKey: "order-1", onDuplicate });
}

/** Also waits for the announcement that follows, which would take a connection while the standby is missing. */
async function fireOriginal(outbox: Outbox): Promise<string | null> {
  const id = await outbox.transaction((tx) => fireOnce(tx));
  await Promise.all(coreOf(outbox, "test").background);
  return id;
}

describe("an answer of already done", () => {
  let primary: Primary;
  before(async () => void (primary = await Primary.start()));
  after(() => primary[Symbol.asyncDispose]());

  /** Asks while the standby is missing, and returns the result or error, which must come only after its return. */
  async function answerAfterWait(ask: () => Promise<unknown>): Promise<unknown> {
    await using _wait = primary.endingWait();
    await primary.loseStandby();
    let isAnswered = false;
    const answer = ask().catch((error) => error).finally(() => isAnswered = true);
    // Not just any statement, because heartbeats and announcements wait too.
    const waiting = "pg_stat_activity where wait_event = 'SyncRep' and query ~* '^(commit|do |select .*fire\\()'";
    await waitFor(async () => isAnswered || await primary.count(waiting), { what: "a wait or an answer" });
    assert.equal(isAnswered, false, "answered without the standby");
    await primary.endWait();
    return await answer;
  }

  for (const setup of OWN_POOLS) {
    it(`to a repeated dedupe key waits for the standby, with ${setup}`, async () => {
      const { storage } = await primary.open(setup);
      await using outbox = createOutbox({ storage, receivers });
      const id = await fireOriginal(outbox);

      assert.equal(await answerAfterWait(() => outbox.transaction((tx) => fireOnce(tx, "ignore"))), id);
      assert.ok(await answerAfterWait(() => outbox.transaction((tx) => fireOnce(tx))) instanceof DuplicateEvent);
    });
  }

  it("waits when a savepoint's DuplicateEvent is replaced, even on a pool of one connection", async () => {
    const { storage, schema } = await primary.open();
    await storage.close();
    await using stack = new AsyncDisposableStack();
    const pool = stack.adopt(new Pool({ connectionString: primary.server.url, max: 1 }), (pool) => pool.end());
    const outbox = stack.use(
      createOutbox({ storage: postgresStorage(pool, { schema }), receivers: [], events: [Placed] }),
    );
    await fireOriginal(outbox);

    const conflict = new Error("the order exists");
    const ask = () =>
      outbox.transaction((tx) => tx.savepoint((inner) => fireOnce(inner)).catch(() => Promise.reject(conflict)));
    assert.equal(await answerAfterWait(ask), conflict);
  });

  it("in the application's transaction waits, for a role that may only fire", async () => {
    const { storage, schema } = await primary.open();
    await using _storage = storage;
    await primary.admin.unsafe(`${storage.rolesScript!()} create role ${schema}_shop login in role ${schema}_producer`);
    const url = primary.server.url.replace("postgres@", `${schema}_shop@`);
    await using stack = new AsyncDisposableStack();
    const sql = stack.adopt(postgres(url, { onnotice: () => {} }), (sql) => sql.end());
    const outbox = stack.use(createOutbox({ storage: postgresStorage(sql, { schema }), receivers }));
    const fireJoined = (onDuplicate: "throw" | "ignore") =>
      sql.begin((trx) => fireOnce(joinTransaction(outbox, trx), onDuplicate));
    const id = await fireOriginal(outbox);
    // A joined transaction waits for only a few seconds.
    stack.use(new StoppedClock());

    assert.equal(await answerAfterWait(() => fireJoined("ignore")), id);
    assert.ok(await answerAfterWait(() => fireJoined("throw")) instanceof DuplicateEvent);
    const fromSql = `select ${schema}.fire('${Placed.name}', '{}', dedupe_key => 'order-1', on_duplicate => 'ignore')`;
    assert.equal(await answerAfterWait(async () => (await sql.unsafe(fromSql))[0]!.fire), id);
    const caught = `do $$ begin
      perform ${schema}.fire('${Placed.name}', '{}', dedupe_key => 'order-1');
      exception when unique_violation then null;
    end $$`;
    assert.equal(await answerAfterWait(async () => (await sql.unsafe(caught)).command), "DO");
  });

  it("is refused if the application's transaction holds the only connection", async () => {
    const { storage, schema } = await primary.open();
    await storage.close();
    await using stack = new AsyncDisposableStack();
    const sql = stack.adopt(postgres(primary.server.url, { max: 1 }), (sql) => sql.end());
    const outbox = stack.use(
      createOutbox({ storage: postgresStorage(sql, { schema }), receivers: [], events: [Placed] }),
    );
    await fireOriginal(outbox);
    const fireJoined = () => sql.begin((trx) => fireOnce(joinTransaction(outbox, trx)));
    await assert.rejects(fireJoined(), DuplicateEvent);

    stack.use(primary.endingWait());
    await primary.loseStandby();
    let error: unknown;
    fireJoined().catch((thrown) => error = thrown);
    await waitFor(() => primary.count("pg_stat_activity where state = 'idle in transaction' and query ~ '^do '"), {
      what: "the duplicate to be found",
    });
    await waitFor(async () => (await passDeadlines(PING_TIMEOUT_MS), error), { what: "the refusal" });
    assert.match(String(error), /^DatabaseUnreachable: Cannot confirm a duplicate event: .*onDuplicate: "ignore"/);
  });

  it("to a resent message waits, whether or not it is readable", async () => {
    const { storage } = await primary.open();
    await using _storage = storage;
    const billing = consumer("billing", { handlers, storage });
    for (const message of [messageOf(1), { ...messageOf(2), body: new TextEncoder().encode("{") }]) {
      await receiveMessage(billing, message);
      assert.equal(await answerAfterWait(() => receiveMessage(billing, message)), "duplicate");
    }
  });

  it("to a broker's copy of a message waits", async () => {
    const { storage } = await primary.open();
    await using _storage = storage;
    await using running = await startConsumer(consumer("billing", { handlers, storage }));
    const untilAcknowledged = async (count: number) => {
      await running.send(1);
      return await waitFor(() => running.acknowledged.length === count, { what: "the acknowledgement" });
    };
    await untilAcknowledged(1);
    assert.equal(await answerAfterWait(() => untilAcknowledged(2)), true);
  });

  const unknownId = "01900000-0000-7000-8000-000000000000";
  const cancellation = { key: "1", reason: "the order was cancelled" };
  const withNothingToDo: Record<string, (outbox: Outbox) => Promise<unknown>> = {
    "a task": (outbox) => deliverTask(outbox, { v: 1, deliveryId: "1", claimedBy: "relay", claimedAt: "1" }),
    "a cancellation": (outbox) => cancelDeliveries(outbox, cancellation),
    "a cancellation in a transaction": (outbox) => outbox.transaction((tx) => cancelDeliveries(tx, cancellation)),
    "a requeue": (outbox) => requeueDead(outbox),
    "a replay": (outbox) => replayEvents(outbox, []),
    "a backfill": (outbox) => backfill(outbox, "mail"),
    "an unblocking": (outbox) => unblockKey(outbox, "mail", "1"),
    "a resumption": (outbox) => resume(outbox, { receiver: "mail" }),
    "a discarding of messages": (outbox) => discardMessages(outbox),
    "an erasure": (outbox) => erase(outbox, { eventIds: [unknownId] }),
    "a command's preview": (outbox) => Preview.take(outbox, (options) => requeueDead(outbox, options)),
  };
  for (const [name, ask] of Object.entries(withNothingToDo)) {
    it(`to ${name} with nothing to do waits`, async () => {
      const { storage } = await primary.open();
      await using outbox = createOutbox({ storage, receivers });
      // A first call may also write for other reasons.
      await ask(outbox);
      const answer = await answerAfterWait(() => ask(outbox));
      assert.ok(!(answer instanceof Error), String(answer));
    });
  }

  it("is not confirmed by another server than the one that has the original", async () => {
    const { storage } = await primary.open();
    await using _storage = storage;
    await assert.rejects(backendOf(storage).standby.confirm("confirm", { server: "the old primary" }), {
      name: "DatabaseUnreachable",
      message: /expected after a failover/,
    });
  });

  it("shows nothing to change data capture", async () => {
    const { storage } = await primary.open();
    await using outbox = createOutbox({ storage, receivers });
    await fireOriginal(outbox);
    await primary.admin`select pg_create_logical_replication_slot('capture', 'pgoutput')`;
    await primary.admin`create publication nothing`;
    await answerAfterWait(() => outbox.transaction((tx) => fireOnce(tx, "ignore")));
    await primary.admin.begin((tx) => [
      tx`set local synchronous_commit = on`,
      tx`select pg_logical_emit_message(true, 'control', '')`,
    ]);

    const messages = await primary.admin`
      select encode(data, 'escape') as text
      from pg_logical_slot_get_binary_changes(
        'capture', null, null, 'proto_version', '1', 'publication_names', 'nothing', 'messages', 'true'
      )
      where get_byte(data, 0) = ascii('M')`;
    assert.deepEqual(messages.map(({ text }) => /control|owed/.exec(text)?.[0]), ["control"]);
  });
});
