import assert from "node:assert/strict";
import { it } from "node:test";
import { createPool } from "mysql2/promise";
import { checkOutbox, createOutbox, fire, receiver } from "../../../mod.ts";
import { checkWithNotes } from "../../../src/operations/checks/check.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { DEADLINE_MS } from "../../../src/storage/connection/deadline.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { passDeadlines } from "../../support/manual_time.ts";
import { queryOnce } from "../../support/mysql.ts";
import { startMysql } from "../../support/mysql_server.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import { Booked, Placed, untilWarned } from "./application.ts";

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
  const storage = mysqlStorage((options) => createPool({ uri: server.url, ...options }));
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
