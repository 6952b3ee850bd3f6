import assert from "node:assert/strict";
import { it } from "node:test";
import { createPool } from "mysql2/promise";
import {
  cancelDeliveries,
  checkOutbox,
  consumer,
  createOutbox,
  DuplicateEvent,
  fire,
  handle,
  joinTransaction,
  receiveMessage,
  receiver,
  requeueDead,
} from "../../../mod.ts";
import { coreOf } from "../../../src/core.ts";
import { checkWithNotes } from "../../../src/operations/checks/check.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { DEADLINE_MS } from "../../../src/storage/connection/deadline.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { passDeadlines, StoppedClock } from "../../support/manual_time.ts";
import { queryOnce } from "../../support/mysql.ts";
import { startMysql } from "../../support/mysql_server.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import { Booked, messageOf, Placed, untilWarned } from "./application.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

it("on MySQL, a missing semi-synchronous replica is named, and an overdue commit stays invisible", async () => {
  const logs = await recordLogs();
  const options = ["--plugin-load-add=semisync_source.so", "--rpl-semi-sync-source-timeout=100000000"];
  await using server = await startMysql({ options });
  const setWaiting = (value: "on" | "off") =>
    queryOnce(server.url, `set global rpl_semi_sync_source_enabled = ${value}`);
  const calls: string[] = [];
  const book = receiver(Placed, "book", async (order, ctx) => {
    calls.push("book");
    await ctx.transaction();
    await fire(ctx, Booked(order));
    await setWaiting("on");
  });
  const storage = backendOf(mysqlStorage((options) => createPool({ uri: server.url, ...options })));
  await using outbox = createOutbox({
    storage,
    receivers: [book, receiver(Booked, "charge", () => void calls.push("charge"))],
  });
  await storage.migrate();
  assert.deepEqual(await checkOutbox(outbox), []);
  await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
  await using _relay = await startRelay(outbox);
  await using _wait = { [Symbol.asyncDispose]: async () => void await setWaiting("off") };

  const committing = "select id from information_schema.processlist where info like 'xa commit%'";
  const isWaiting = async () => calls.length > 0 && (await queryOnce(server.url, committing)).length > 0;
  await waitFor(isWaiting, { what: "the commit to wait", everyMs: 100 });
  await untilWarned(
    logs,
    /commits wait for a synchronous standby that is not connected \(rpl_semi_sync_source_enabled/,
  );
  assert.deepEqual((await checkOutbox(outbox)).map(({ id, level }) => `${level} ${id}`), ["error D009"]);
  await passDeadlines(DEADLINE_MS);
  await untilWarned(logs, /receiver book lost the connection/);
  // The relay kills a session that it has given up, unless the connection was closed first. Neither ends the wait.
  for (const { id } of await queryOnce(server.url, committing)) await queryOnce(server.url, `kill ${id}`);
  assert.equal((await queryOnce(server.url, "select id from owed_events")).length, 1);
  const announcing = storage.inbox.announce("billing", [{ topic: Placed.name, version: 1 }]);
  await assert.rejects(announcing, /waits for a synchronous standby/);
  assert.equal(await outbox.transaction(() => "the application is not refused"), "the application is not refused");

  await setWaiting("off");
  const succeeded = "select id from owed_deliveries where status = 'succeeded' and attempts = 1";
  await waitFor(async () => (await queryOnce(server.url, succeeded)).length === 2, {
    what: "both deliveries",
    everyMs: 100,
  });
  assert.deepEqual(calls, ["book", "charge"]);
});

it("on MySQL, each answer of already done waits for the semi-synchronous replica", async () => {
  const options = ["--plugin-load-add=semisync_source.so", "--rpl-semi-sync-source-timeout=100000000"];
  await using server = await startMysql({ options });
  const url = Object.assign(new URL(server.url), { username: "shop" });
  await queryOnce(server.url, "create user shop");
  await queryOnce(server.url, `grant all on ${url.pathname.slice(1)}.* to shop`);
  await using stack = new AsyncDisposableStack();
  const pool = stack.adopt(createPool({ uri: url.href }), (pool) => pool.end());
  const storage = mysqlStorage(pool);
  await using outbox = createOutbox({ storage, receivers: [receiver(Placed, "mail", () => {})] });
  await storage.migrate();
  const billing = consumer("billing", { handlers: { [Placed.name]: handle(Placed, () => {}) }, storage });

  const setWaiting = (value: "on" | "off") =>
    queryOnce(server.url, `set global rpl_semi_sync_source_enabled = ${value}`);
  async function answerAfterWait(ask: () => Promise<unknown>): Promise<unknown> {
    await Promise.all(coreOf(outbox, "test").background);
    await setWaiting("on");
    let isAnswered = false;
    const answer = ask().catch((error) => error).finally(() => isAnswered = true);
    try {
      const waiting = "select id from information_schema.processlist where state like 'Waiting for semi-sync ACK%'";
      await waitFor(async () => isAnswered || (await queryOnce(server.url, waiting)).length, { what: "a wait" });
      assert.equal(isAnswered, false, "answered without the replica");
    } finally {
      await setWaiting("off");
    }
    return await answer;
  }
  const fireOwn = (onDuplicate: "throw" | "ignore") =>
    outbox.transaction((tx) => fire(tx, Placed({ id: 1 }), { dedupeKey: "order-1", onDuplicate }));
  const id = await fireOwn("throw");
  await receiveMessage(billing, messageOf(1));

  assert.equal(await answerAfterWait(() => fireOwn("ignore")), id);
  assert.ok(await answerAfterWait(() => fireOwn("throw")) instanceof DuplicateEvent);
  assert.equal(await answerAfterWait(() => receiveMessage(billing, messageOf(1))), "duplicate");
  assert.deepEqual(await answerAfterWait(() => requeueDead(outbox)), { requeued: 0 });
  const cancel = () => outbox.transaction((tx) => cancelDeliveries(tx, { key: "2", reason: "it was cancelled" }));
  assert.deepEqual(await answerAfterWait(cancel), { cancelled: 0 });
  assert.deepEqual(await queryOnce(server.url, "select slot from owed_locks"), []);

  const connection = stack.adopt(await pool.getConnection(), (connection) => connection.release());
  await connection.beginTransaction();
  // A joined transaction waits for only a few seconds.
  stack.use(new StoppedClock());
  const fireJoined = () => fire(joinTransaction(outbox, connection), Placed({ id: 1 }), { dedupeKey: "order-1" });
  assert.ok(await answerAfterWait(fireJoined) instanceof DuplicateEvent);
  await connection.rollback();
});

it("on MySQL, check notes an account that cannot see the replication group", async () => {
  const group = ["--plugin-load-add=group_replication.so", `--group-replication-group-name=${crypto.randomUUID()}`];
  await using server = await startMysql({ options: [...group, "--group-replication-start-on-boot=OFF"] });
  const url = Object.assign(new URL(server.url), { username: "shop" });
  await queryOnce(server.url, "create user shop");
  await queryOnce(server.url, `grant all on ${url.pathname.slice(1)}.* to shop`);
  const storage = mysqlStorage((options) => createPool({ uri: url.href, ...options }));
  await using outbox = createOutbox({ storage, receivers: [] });
  await storage.migrate();
  const levels = async () => (await checkWithNotes(outbox)).filter(({ id }) => id === "D012").map(({ level }) => level);

  assert.deepEqual(await levels(), ["info"]);
  assert.deepEqual((await checkOutbox(outbox)).filter(({ id }) => id === "D012"), []);
  await queryOnce(server.url, "grant select on performance_schema.replication_group_members to shop");
  assert.deepEqual(await levels(), []);
});
