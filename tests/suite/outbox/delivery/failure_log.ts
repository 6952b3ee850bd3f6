import assert from "node:assert/strict";
import { z } from "zod";
import {
  consumer,
  deliverOne,
  deliverPending,
  event,
  handle,
  NotYet,
  PermanentFailure,
  receiveMessage,
  receiver,
  ReceiverTimeout,
  RetryAfter,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { type Cases, later } from "../given.ts";
import { failing, onOrder, order } from "../samples.ts";

class SmtpServerDisconnected extends Error {
  override name = "SmtpServerDisconnected";
}

export const failureLogCases: Cases = {
  "each recorded failed attempt is logged once, in one shape": async (given) => {
    const outbox = given.outbox([
      failing("shop.email", { maxAttempts: 2 }, new SmtpServerDisconnected("secret")),
      onOrder("stock"),
    ]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    await deliverPending(outbox, { now: later({ hours: 1 }) });
    await deliverPending(outbox, { now: later({ hours: 2 }) });
    const { id } = await given.row("shop.email");
    assert.deepEqual(given.logs.problems(), [
      `warning: receiver shop.email failed to handle event orders.placed on attempt 1 of 2 (SmtpServerDisconnected); ` +
      `delivery ${id} will be retried in N s`,
      `error: receiver shop.email failed to handle event orders.placed on attempt 2 of 2 (SmtpServerDisconnected); ` +
      `delivery ${id} is dead and will not be retried`,
    ]);
    const [record] = given.logs.records.filter((one) => one.level === "warning");
    assert.deepEqual(record!.category, ["owed", "delivery"]);
    const { receiver, delivery, attempt, error, status } = record!.properties;
    assert.deepEqual([receiver, delivery, attempt, error, status], [
      "shop.email",
      id,
      1,
      "SmtpServerDisconnected",
      "failed",
    ]);
  },

  "a plain error is logged with the application's file and line, in a receiver and a consumer": async (given) => {
    const send = (): never => {
      const frames = [
        "s3cret, 12 Baker Street:1:2",
        "parse (node:internal/deps/undici/undici.js:1:2)",
        "post (/srv/node_modules/sdk/http.js:3:4)",
        "async send (file:///home/s3cret/mail.ts:12:9)",
        "/srv/main.ts:5:6",
      ];
      throw Object.assign(new Error("s3cret"), { stack: ["Error: s3cret", ...frames].join("\n    at ") });
    };
    const outbox = given.outbox([onOrder("mail", send), onOrder("stock", () => new TypeError("s3cret"))]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    const billing = consumer("billing", { outbox, handlers: { orders: handle(event("orders.placed"), send) } });
    const body = new TextEncoder().encode(JSON.stringify({ event_id: "1", version: 1, payload: {} }));
    await receiveMessage(billing, { topic: "orders", id: null, key: null, headers: {}, body });
    const lines = given.logs.lines("warning").join("\n");
    assert.match(lines, /receiver mail failed .* \(Error at mail\.ts:12\);/);
    assert.match(lines, /consumer billing failed .* \(Error at mail\.ts:12\);/);
    assert.match(lines, /receiver stock failed .* \(TypeError at failure_log\.ts:\d+\);/);
    const { error, location } = given.logs.propertiesOf("receiver mail failed");
    assert.deepEqual([error, location], ["Error", "mail.ts:12"]);
    assert.doesNotMatch(given.logs.everything, /s3cret/);
  },

  "an undecodable row is logged with the decoder's error": async (given) => {
    await given.fire(given.outbox([onOrder("stock")]), order(Number.MAX_SAFE_INTEGER));
    const Stricter = event("orders.placed", { schema: z.object({ orderId: z.string() }) });
    const outbox = given.outbox([receiver(Stricter, "stock", () => {})]);
    for (const minutes of [0, 1, 60]) await deliverPending(outbox, minutes ? { now: later({ minutes }) } : {});
    const failure = "receiver stock failed to handle event orders.placed on attempt 1 of 20 (PayloadUndecodable): " +
      `the event's schema rejected the payload; delivery ${(await given.row()).id}`;
    assert.deepEqual(given.logs.problems(), [
      `warning: ${failure} will be retried in N s, and this attempt does not count`,
      `error: ${failure} is dead and will not be retried`,
    ]);
    assert.ok(!given.logs.everything.includes(String(Number.MAX_SAFE_INTEGER)));
  },

  "a schema or upgrade that throws is named in the log of a receiver and of a consumer": async (given) => {
    function fail(): never {
      throw new RangeError("s3cret");
    }
    const causes = [
      [{ schema: z.object({}).refine(fail) }, "(RangeError): the payload could not be decoded"],
      [{ version: 2, upgrade: fail }, "(PayloadUpgradeFailed, caused by RangeError): the event's upgrade failed"],
    ] as const;
    for (const [index, [options, cause]] of causes.entries()) {
      const name = `stock${index}`;
      await given.fire(given.outbox([onOrder(name, () => {}, { maxAttempts: 1 })]), order());
      const Broken = event("orders.placed", { schema: z.object({}), ...options });
      const outbox = given.outbox([receiver(Broken, name, () => {})]);
      assert.deepEqual(await deliverPending(outbox), { dead: 1 });
      const stock = consumer(name, {
        outbox,
        handlers: { orders: handle(Broken, () => {}) },
        retry: { maxAttempts: 1 },
      });
      const body = new TextEncoder().encode(JSON.stringify({ event_id: "1", version: 1, payload: {} }));
      assert.equal(await receiveMessage(stock, { topic: "orders", id: null, key: null, headers: {}, body }), "dead");
      assert.deepEqual(given.logs.problems().slice(-2), [
        `error: receiver ${name} failed to handle event orders.placed on attempt 1 of 1 ${cause}; ` +
        `delivery ${(await given.row(name)).id} is dead and will not be retried`,
        `error: consumer ${name} failed to handle message 1 of orders on attempt 1 ${cause}; ` +
        "the message is dead and will not be retried",
      ]);
    }
    assert.ok(!given.logs.everything.includes("s3cret"));
  },

  "a row that was lost is logged as lost, not as an attempt": async (given) => {
    const outbox = given.outbox([
      onOrder("stock", async () => {
        await given.steal("stock");
        throw new Error("no luck");
      }),
    ]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    const lines = given.logs.lines("warning");
    assert.equal(lines.length, 1);
    assert.match(lines[0]!, /no longer holds delivery/);
    assert.ok(!lines[0]!.includes("on attempt"));
  },

  "an outcome that could not be written is not logged as an attempt": async (given) => {
    const storage = given.changed({
      acknowledge: async (...asked) => {
        const opened = await given.storage.acknowledge(...asked);
        return opened && {
          ...opened,
          tx: opened.tx,
          abandon: () => opened.abandon(),
          finish: async () => {
            await opened.abandon();
            throw new Error("the connection was lost");
          },
        };
      },
    });
    const outbox = given.outbox([onOrder("stock", (_, ctx) => ctx.transaction())], { storage });
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), {});
    const lines = given.logs.lines("warning", "delivery");
    assert.equal(lines.length, 1);
    assert.match(lines[0]!, /lost the connection of delivery .*; its lease will lapse/);
    assert.equal((await given.row()).attempts, 0);
    assert.deepEqual(await deliverPending(given.outbox([onOrder("stock")]), { now: later({ minutes: 2 }) }), {
      succeeded: 1,
    });
  },

  "logs deferrals and giving up in the same format": async (given) => {
    const throttled = new RetryAfter({ seconds: 60 }, { counts: false });
    const outbox = given.outbox([failing("mail", { giveUpAfter: { hours: 1 } }, throttled)]);
    await given.fire(outbox, order());
    for (const minutes of [1, 30, 62, 90]) await deliverPending(outbox, { now: later({ minutes }) });
    const line = "receiver mail failed to handle event orders.placed on attempt 1 of 20 (RetryAfter); " +
      `delivery ${(await given.row()).id}`;
    const deferred = `warning: ${line} will be retried in N s, and this attempt does not count`;
    assert.deepEqual(given.logs.problems("delivery"), [
      deferred,
      deferred,
      `error: ${line} is dead and will not be retried`,
    ]);
  },

  "identifies permanent failures and timeouts": async (given) => {
    const outbox = given.outbox([
      failing("gone", {}, new PermanentFailure("410")),
      onOrder("slow", () => new Promise(() => {}), { timeout: { milliseconds: 30 } }),
    ]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    const [gone, slow] = (await given.rows()).map((row) => row.id);
    assert.deepEqual(given.logs.problems("delivery"), [
      `error: receiver gone failed to handle event orders.placed on attempt 1 of 20 (PermanentFailure); ` +
      `delivery ${gone} is dead and will not be retried`,
      `warning: receiver slow failed to handle event orders.placed on attempt 1 of 20 (${ReceiverTimeout.name}); ` +
      `delivery ${slow} will be retried in N s`,
    ]);
  },

  "does not log orphans or NotYet as failed attempts": async (given) => {
    await given.fire(given.outbox([onOrder("gone"), onOrder("expire")]), order());
    const outbox = given.outbox([failing("expire", {}, new NotYet(later({ hours: 1 })))]);
    assert.deepEqual(await drainOutbox(outbox), { pending: 1, orphaned: 1 });
    assert.deepEqual(given.logs.lines("warning"), []);
  },

  "omits the attempt number if the receiver never ran": async (given) => {
    const Newer = event("orders.placed", { version: 2 });
    const newer = given.outbox([receiver(Newer, "stock", () => {})]);
    await given.fire(newer, Newer({ orderId: 1 }));
    await given.fire(given.outbox([onOrder("gone")]), order(2));
    const outbox = given.outbox([onOrder("stock")]);
    assert.deepEqual(await drainOutbox(outbox), { dead: 1, orphaned: 1 });
    const [stock, gone] = (await given.rows()).map(({ id }) => id);
    assert.equal(await deliverOne(outbox, stock!), null);
    await given.fire(newer, Newer({ orderId: 3 }));
    assert.deepEqual(await deliverPending(outbox), {});
    const rows = await given.rows();
    const notRun = (level: "error" | "info" | "debug") =>
      given.logs.lines(level, "delivery").filter((line) => line.includes("was not run"));
    const line = (id: string) =>
      `receiver stock was not run for event orders.placed: the event is of a newer release; delivery ${id}`;
    assert.deepEqual(notRun("error"), [`${line(stock!)} is dead and will not be retried`]);
    assert.deepEqual(notRun("info"), [
      `receiver gone was not run for event orders.placed: no process has listed it recently; ` +
      `delivery ${gone} is orphaned`,
    ]);
    assert.deepEqual(notRun("debug"), [
      `delivery ${stock} was not run: it is settled, not due, or held by another`,
      `${line(rows[2]!.id)} will be tried again`,
    ]);
    assert.deepEqual(rows.map(({ attempts }) => attempts), [0, 0, 0]);
  },

  "logged attempts match recorded attempts": async (given) => {
    const outbox = given.outbox([
      failing("a", { maxAttempts: 3 }),
      failing("b", { maxAttempts: 1 }),
      onOrder("c", (_, ctx) => {
        if (ctx.attempt < 3) throw new Error("no luck");
      }),
      onOrder("d"),
    ]);
    await given.fire(outbox, order(1), order(2));
    await drainOutbox(outbox);
    const failures = (await given.rows()).map((row) => row.attempts - (row.status === "succeeded" ? 1 : 0));
    const lines = given.logs.problems("delivery");
    assert.equal(lines.length, failures.reduce((sum, count) => sum + count, 0));
    assert.equal(lines.length, 12);
    for (const { id, receiverKey, status } of await given.rows()) {
      const own = lines.filter((line) => line.includes(`delivery ${id} `));
      for (const [index, line] of own.entries()) {
        const level = status === "dead" && index === own.length - 1 ? "error" : "warning";
        assert.ok(line.startsWith(`${level}: receiver ${receiverKey} failed`), line);
      }
    }
  },

  "does not log successes": async (given) => {
    const outbox = given.outbox([onOrder("stock"), onOrder("mail", (_, ctx) => ctx.transaction())]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    const lines = given.logs.records.filter((one) => one.level !== "debug");
    assert.deepEqual(lines, []);
  },

  "never logs payloads, error messages or event keys": async (given) => {
    const secret = "hunter2";
    const Secret = event<{ password: string }>("users.joined", { key: () => `user-${secret}` });
    const outbox = given.outbox([
      receiver(Secret, "a", ({ password }) => Promise.reject(new Error(password)), { eager: true }),
      receiver(Secret, "b", ({ password }) => Promise.reject(new Error(password)), { mode: "on-commit" }),
      receiver(Secret, "c", async ({ password }, ctx) => {
        await ctx.transaction();
        throw new TypeError(password);
      }),
    ]);
    await given.fire(outbox, Secret({ password: secret }));
    await deliverPending(outbox);
    assert.ok(given.logs.records.length >= 3);
    assert.ok(!given.logs.everything.includes(secret), given.logs.everything);
  },
};
