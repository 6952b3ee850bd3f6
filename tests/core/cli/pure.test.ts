import assert from "node:assert/strict";
import process from "node:process";
import { it } from "node:test";
import { textOf } from "../../../src/cli/commands/status.ts";
import { isDriverCrash } from "../../../src/cli/crashes.ts";

import { formatAge } from "../../../src/util/duration.ts";
import { redactSecrets, withoutSecrets } from "../../../src/cli/secrets.ts";
import { onStop } from "../../../src/relay/signals.ts";

it("a URL is shown without its password and its query", () => {
  const shown = {
    "postgres://ann:secret@db:5432/shop?sslmode=require": "postgres://ann@db:5432/shop",
    "postgres://ann:se@cret@db/shop": "postgres://ann@db/shop",
    "postgres://db/shop": "postgres://db/shop",
    "libsql://db.example?authToken=secret": "libsql://db.example",
    "postgres://ann:secret@db/shop?application_name=relay@host1": "postgres://ann@db/shop",
    "postgres://ann:12/secret@db/shop": "postgres://...",
    "postgres:/ann:secret@db/shop": "...",
    "postgres:///ann:secret@db/shop": "postgres://...",
    "postgres://ann:12#secret@db/shop": "postgres://...",
    "postgres://ann:secret#x@db/shop": "postgres://...",
    "libsql://db.example?authToken=se@cret": "libsql://db.example",
    "db.example?authToken=secret": "...",
    "ann:secret@db/shop": "...",
    "host=db password=secret": "...",
    "file:/owed@home/owed.db": "file:/owed@home/owed.db",
    "file:owed.db": "file:owed.db",
    ":memory:": ":memory:",
  };
  for (const [url, text] of Object.entries(shown)) assert.equal(withoutSecrets(url), text);
});

it("redacts passwords and tokens in third-party messages", () => {
  const said = {
    "Invalid URL: 'postgres://ann:secret#x@127.0.0.1/shop'": "Invalid URL: 'postgres://...'",
    "cannot reach amqp://ann:it's@mq/ now": "cannot reach amqp://mq/ now",
    "cannot reach nats://secret@mq": "cannot reach nats://mq",
    "GET https://store.example/a?X-Amz-Security-Token=secret&b=1": "GET https://store.example/a?...",
    "host=db user=ann password=secret": "host=db user=ann password=...",
    "The URL 'db.example?authToken=secret&tls=1' is not valid": "The URL 'db.example?...' is not valid",
    "connect ECONNREFUSED 127.0.0.1:5432": "connect ECONNREFUSED 127.0.0.1:5432",
    "POST https://partner.example:8443/orders?id=3 failed": "POST https://partner.example:8443/orders?... failed",
  };
  for (const [text, shown] of Object.entries(said)) assert.equal(redactSecrets(text), shown);
});

it("tolerates only uncaught errors from postgres.js itself", () => {
  const thrown = (message: string, stack: string, code?: string) =>
    Object.assign(new Error(message), { stack: `Error: ${message}\n${stack}` }, code ? { code } : {});
  const driver = "    at nextWrite (file:///shop/node_modules/postgres/src/connection.js:255:22)";
  const runtime = "    at Socket._writeAfterFIN [as write] (ext:deno_node/net.ts:1:10175)";
  const application = "    at receiver (file:///shop/stock.ts:3:9)";
  assert.equal(isDriverCrash(thrown("reading 'write'", driver)), true);
  assert.equal(isDriverCrash(thrown("This socket has been ended", `${runtime}\n${driver}`)), true);
  assert.equal(isDriverCrash(thrown("read ECONNRESET", runtime, "ECONNRESET")), true);
  assert.equal(isDriverCrash(thrown("connect ECONNREFUSED", runtime, "ECONNREFUSED")), true);
  assert.equal(isDriverCrash(thrown("connect ECONNREFUSED", application, "ECONNREFUSED")), false);
  assert.equal(isDriverCrash(thrown("reading 'write'", `${application}\n${driver}`)), false);
  assert.equal(isDriverCrash(thrown("a bug", runtime)), false);
  assert.equal(isDriverCrash("read ECONNRESET"), false);
});

it("suspends and restores existing signal handlers", () => {
  const before = () => {};
  process.on("SIGTERM", before);
  try {
    {
      using _stop = onStop(() => {});
      assert.equal(process.listeners("SIGTERM").includes(before), false);
    }
    assert.equal(process.listeners("SIGTERM").filter((listener) => listener === before).length, 1);
  } finally {
    process.off("SIGTERM", before);
  }
});

it("one signal stops all relays, and the last restores the handlers", () => {
  const count = process.listenerCount("SIGTERM");
  const told: string[] = [];
  const first = onStop(() => told.push("first"));
  const second = onStop(() => told.push("second"));
  process.emit("SIGTERM");
  const late = onStop(() => told.push("late"));
  first[Symbol.dispose]();
  second[Symbol.dispose]();
  assert.deepEqual(told, ["first", "second", "late"]);
  assert.equal(process.listenerCount("SIGTERM"), 1);
  late[Symbol.dispose]();
  assert.equal(process.listenerCount("SIGTERM"), count);
});

it("formats an age in its two largest units", () => {
  const ages = { 0: "0 s", 59: "59 s", 61: "1 min 1 s", 3600: "1 h", 93_784: "1 d 2 h" };
  for (const [seconds, text] of Object.entries(ages)) assert.equal(formatAge(Number(seconds)), text);
});

it("the health is a table on a terminal", () => {
  const since = new Date("2026-01-01T00:00:00Z");
  const none = {
    owed: 0,
    failing: 0,
    paused: false,
    pauses: [],
    scheduled: 0,
    claimed: 0,
    lapsed: 0,
    dead: 0,
    orphaned: 0,
    oldestOwedSince: null,
    blockedKeys: 0,
    consumers: [],
  };
  const owed = { ...none, owed: 12, failing: 4, claimed: 2, oldestOwedSince: since };
  const dead = { ...none, dead: 3 };
  const health = {
    ...owed,
    dead: 3,
    receivers: [
      { receiverKey: "stock.reserve", ...owed, firstBlockedKeys: [] },
      { receiverKey: "mail", ...dead, firstBlockedKeys: [] },
    ],
  };
  assert.equal(
    textOf(health, since.getTime() + 90_000).join("\n"),
    [
      "receiver       owed  failed  scheduled  claimed  lapsed  dead  orphaned      oldest",
      "stock.reserve    12       4          0        2       0     0         0  1 min 30 s",
      "mail              0       0          0        0       0     3         0           -",
      "all              12       4          0        2       0     3         0  1 min 30 s",
    ].join("\n"),
  );
  assert.equal(textOf({ ...none, receivers: [] }, 0).join("\n"), "Nothing owed.");
  const blocked = { ...dead, blockedKeys: 3 };
  const firstBlockedKeys = ["order-17", "two words"];
  assert.equal(
    textOf({ ...blocked, receivers: [{ receiverKey: "mail", ...blocked, firstBlockedKeys }] }, 0).join("\n"),
    [
      "receiver  owed  failed  scheduled  claimed  lapsed  dead  orphaned  blocked keys  oldest",
      "mail         0       0          0        0       0     3         0             3       -",
      "",
      "mail is blocked at order-17, 'two words' and 1 more: requeue the key's dead delivery, or continue without it:",
      "  owed unblock PATH/TO/outbox.ts mail KEY",
    ].join("\n"),
  );
  const blocker = {
    consumer: "crm",
    messageId: "1",
    topic: "t",
    key: "user 1",
    waiting: 2,
    error: null,
    receivedAt: since,
  };
  const consumers = [{ consumer: "crm", parked: 3, waiting: 2, claimed: 4, dead: 1, gap: 0, blocking: [blocker] }];
  assert.deepEqual(textOf({ ...none, receivers: [], consumers }, 0), [
    "No delivery is owed.",
    "",
    "consumer  parked  waiting  claimed  dead  gaps",
    "crm            3        2        4     1     0",
    "",
    "crm is blocked at 'user 1' (2 waiting). See why:",
    "  owed messages unblock PATH/TO/outbox.ts --consumer crm --dry-run",
  ]);
  assert.match(textOf({ ...none, receivers: [], consumers: null }, 0).at(-1)!, /this role may not read their tables/);
});
