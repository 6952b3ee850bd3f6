import assert from "node:assert/strict";
import {
  consumer,
  DatabaseUnreachable,
  event,
  fire,
  handle,
  type IncomingMessage,
  receiveMessage,
  receiver,
  RetryAfter,
  runConsumer,
} from "../../../mod.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { aboutTime } from "../outbox/timing.ts";
import { billing, type Cases, comeDue, inbox as inboxRows, noting, rejection, states, upTo } from "./given.ts";
import { message, OrderPlaced, OrderShipped } from "./samples.ts";
import { Source } from "./source.ts";
import { done, quick, type Running, start } from "./worker.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

/** Parks messages as due, in this order. */
async function park({ inbox }: Backend, messages: readonly IncomingMessage[]): Promise<void> {
  for (const each of messages) {
    const messageId: string = JSON.parse(new TextDecoder().decode(each.body)).event_id;
    const row = { ...each, consumer: "billing", messageId, version: 1 };
    await inbox.park(row, { attempts: 0, maxAttempts: 5, wait: { ms: 0 }, error: null });
  }
}

export const runningCases: Cases = {
  "a deferral delays only its own message, whatever it asks to pause": async (given) => {
    const scopes = [true, "target", false] as const;
    const source = new Source();
    const one = billing(given, ({ order_id }) => {
      const pauses = scopes[order_id];
      if (pauses !== undefined) throw new RetryAfter({ hours: 1 }, { counts: false, pauses });
    }, { retry: { giveUpAfter: { days: 2 } } });
    await using _running = await start(one, source, { concurrency: 1 });
    source.publish(...[0, 1, 2, 3].map((order_id) => message({ payload: { order_id } })));
    await done(source);
    assert.deepEqual(await states(given), ["parked 0", "parked 0", "parked 0", "processed 1"]);
  },

  "a deferral delays every message's call if a local event's receiver makes it": aboutTime(async (given) => {
    const ReceiptQueued = event<null>("receipts.queued");
    let calls = 0;
    const outbox = given.outbox([receiver(ReceiptQueued, "receipts.send", () => {
      calls++;
      throw new RetryAfter({ hours: 1 }, { counts: false, pauses: "target" });
    }, { giveUpAfter: { days: 2 } })]);
    const one = billing(given, (_order, ctx) => fire(ctx, ReceiptQueued(null)), { outbox });
    for (const _ of upTo(5)) assert.equal(await receiveMessage(one, message()), "processed");
    await using _relay = await given.relay(outbox, { concurrency: 1 });
    await takeTime(30_000);
    assert.deepEqual({ calls, deliveries: (await given.rows()).length }, { calls: 1, deliveries: 5 });
  }),

  "a hung topic delays neither the messages nor the retries of another topic": async (given) => {
    const concurrency = Math.min(4, given.storage.capabilities.maxConcurrency);
    const source = new Source();
    const gate = Promise.withResolvers<void>();
    // A single slot cannot be reserved.
    if (concurrency === 1) gate.resolve();
    let hung = 0;
    let healthy = 0;
    const one = consumer("billing", {
      storage: given.storage,
      settings: quick,
      site: given.oneWriter ? "outside" : "transaction",
      handlers: {
        "order.placed": handle(OrderPlaced, async () => {
          hung++;
          await gate.promise;
        }),
        "order.shipped": handle(OrderShipped, () => void healthy++),
      },
    });
    const ten = (topic: string) => upTo(10).map(() => message({ topic }));
    await park(given.storage, ten("order.placed"));
    await using _ = await start(one, source, { concurrency });
    try {
      source.publish(...ten("order.placed"));
      await waitFor(() => hung >= concurrency - 1, { what: "the hung handlers" });
      source.publish(...ten("order.shipped"));
      await park(given.storage, ten("order.shipped"));
      await waitFor(() => healthy === 20, { what: "the healthy topic" });
      if (concurrency > 1) assert.equal(hung, concurrency - 1);
    } finally {
      gate.resolve();
    }
    await waitFor(() => hung === 20, { what: "the backlog" });
  },

  "messages that lapsed once run at full concurrency": async (given) => {
    const concurrency = given.oneWriter ? 1 : 3;
    await park(given.storage, upTo(3).map(() => message()));
    await given.database.query(`update ${given.database.table("inbox")} set lapses = 1`);
    let begun = 0;
    const one = billing(given, async () => {
      begun++;
      await waitFor(() => begun >= concurrency, { what: "the other handlers" });
    }, { settings: quick });
    const running = await start(one, new Source(), { concurrency });
    await waitFor(() => begun === 3, { what: "every handler" }).finally(running.stop);
    assert.equal((await running.stop()).processed, 3);
  },

  "holds no other claim while a crash suspect runs": async (given) => {
    const table = given.database.table("inbox");
    await park(given.storage, upTo(3).map(() => message()));
    await given.database.query(`update ${table} set lapses = 2`);
    const claims: number[] = [];
    const one = billing(given, async () => {
      claims.push((await given.database.query(`select id from ${table} where leased_until is not null`)).length);
    }, { settings: quick, site: given.oneWriter ? "outside" : "transaction" });
    await using _ = await start(one, new Source());
    await waitFor(() => claims.length === 3, { what: "every handler" });
    assert.deepEqual(claims, [1, 1, 1]);
  },

  "retries other messages between crash suspects, and logs each suspect": aboutTime(async (given) => {
    const messages = upTo(4).map((order_id) => message({ payload: { order_id } }));
    await park(given.storage, messages.slice(0, 3));
    await given.database.query(`update ${given.database.table("inbox")} set lapses = 2`);
    await park(given.storage, messages.slice(3));
    const begun: number[] = [];
    const one = billing(given, async ({ order_id }) => {
      begun.push(order_id);
      await takeTime(1000);
    }, { site: "outside" });
    await using _ = await start(one, new Source(), { concurrency: 4 });
    await waitFor(() => begun.length === 4, { what: "every handler", everyMs: 100 });
    // A single slot keeps the order of the queue.
    assert.equal(begun.indexOf(4), given.storage.capabilities.maxConcurrency > 1 ? 1 : 3);
    assert.equal(given.logs.problems().filter((line) => /billing runs message .* alone/.test(line)).length, 3);
  }),

  "four consumers with two workers each all get every event once": async (given) => {
    const source = new Source();
    const { second = given.storage } = given.database;
    const names = ["billing", "notification", "analytics", "search"];
    const running: Running[] = [];
    for (const name of names) {
      for (const storage of [given.storage, second]) {
        const one = consumer(name, {
          storage,
          settings: quick,
          handlers: {
            "order.placed": handle(OrderPlaced, async (order, ctx) => {
              await given.note(ctx.client, `${ctx.consumer} ${order.order_id}`);
            }),
          },
        });
        running.push(await start(one, source, { concurrency: 2 }));
      }
    }
    assert.deepEqual([...source.queues.keys()].sort(), names.map((name) => `${name}.order.placed`).sort());
    source.publish(...upTo(5).map((order_id) => message({ payload: { order_id } })));
    await done(source);
    for (const one of running) await one.stop();
    const expected = names.flatMap((name) => upTo(5).map((n) => `${name} ${n}`)).sort();
    assert.deepEqual(await given.notes(), expected);
  },

  "no two consumers share a queue, whatever dots are in their names": async (given) => {
    const source = new Source();
    const named = (name: string, topic: string) =>
      consumer(name, {
        storage: given.storage,
        settings: quick,
        handlers: { [topic]: handle(OrderPlaced, noting(given)) },
      });
    await using _one = await start(named("billing", "eu.orders"), source);
    await using _two = await start(named("billing.eu", "orders"), source);
    assert.deepEqual([...source.queues.keys()], ["billing.eu.orders", "billing%2Eeu.orders"]);
  },

  "uses one queue per topic": async (given) => {
    const source = new Source();
    const two = consumer("search", {
      storage: given.storage,
      settings: quick,
      handlers: {
        "order.placed": handle(OrderPlaced, noting(given)),
        "order.shipped": handle(OrderShipped, noting(given)),
      },
    });
    await using _ = await start(two, source);
    assert.deepEqual([...source.queues.keys()], ["search.order.placed", "search.order.shipped"]);
    const seen = await given.storage.queries(monitorQueries).seenConsumers();
    assert.deepEqual(seen.map(({ consumer, topic, version }) => [consumer, topic, version]), [
      ["search", "order.placed", 1],
      ["search", "order.shipped", 1],
    ]);
  },

  "a failed message is parked, acknowledged and retried without blocking the queue": async (given) => {
    const source = new Source();
    const attempts: number[] = [];
    const one = billing(given, async (order, ctx) => {
      if (order.order_id === 1) attempts.push(ctx.attempt);
      if (order.order_id === 1 && ctx.attempt < 3) throw new Error("no luck");
      await noting(given)(order, ctx);
    }, { settings: quick, retry: { backoff: { base: { milliseconds: 20 }, cap: { milliseconds: 20 } } } });
    const running = await start(one, source);
    source.publish(...upTo(3).map((order_id) => message({ payload: { order_id } })));
    await done(source);
    await waitFor(async () => (await given.notes()).length === 3, { what: "the third attempt" });
    const counts = await running.stop();
    assert.deepEqual(attempts, [1, 2, 3]);
    assert.deepEqual([counts.processed, counts.parked], [3, 2]);
  },

  "messages stay on the broker during an outage and are processed afterwards": async (given) => {
    const source = new Source();
    let isAway = false;
    const away = given.changed({
      transaction: (work) => isAway ? Promise.reject(new Error("away")) : given.storage.transaction(work),
    });
    const running = await start(billing(given, noting(given), { storage: away, settings: quick }), source);
    isAway = true;
    source.publish(message());
    await waitFor(() => source.rejections > 1, { what: "the message to go back" });
    assert.equal(source.left, 1);
    assert.ok(given.logs.lines("warning", "consuming").some((line) => line.includes("the broker keeps it")));
    isAway = false;
    await done(source);
    assert.equal((await running.stop()).processed, 1);
    assert.deepEqual(await given.notes(), ["order 88"]);
  },

  "the retry loop survives a database outage": async (given) => {
    const source = new Source();
    let isAway = true;
    const inbox = new Proxy(given.storage.inbox, {
      get(target, verb) {
        if (verb === "claim" && isAway) return () => Promise.reject(new Error("away"));
        const value: unknown = Reflect.get(target, verb, target);
        return typeof value === "function" ? value.bind(target) : value;
      },
    });
    await given.storage.inbox.park(
      { ...message(), consumer: "billing", messageId: "1", version: 1, key: null },
      { attempts: 1, maxAttempts: 5, wait: { ms: 0 }, error: "x" },
    );
    const away = given.changed({ inbox });
    await using _ = await start(billing(given, noting(given), { storage: away, settings: quick }), source);
    await waitFor(() => given.logs.everything.includes("could not claim messages"), { what: "the outage" });
    const { wait, duration } = given.logs.propertiesOf("could not claim messages");
    assert.equal(duration, `${wait} ms`);
    isAway = false;
    await waitFor(async () => (await given.notes()).length === 1, { what: "the parked message" });
    assert.match(given.logs.everything, /can claim messages again/);
  },

  "stopping finishes running handlers and accepts no more": async (given) => {
    const source = new Source();
    const begun = Promise.withResolvers<void>();
    const finish = Promise.withResolvers<void>();
    const one = billing(given, async (order, ctx) => {
      begun.resolve();
      await finish.promise;
      await noting(given)(order, ctx);
    }, { settings: quick });
    const running = await start(one, source, { concurrency: 1 });
    source.publish(message(), message({ payload: { order_id: 2 } }));
    await begun.promise;
    const stopped = running.stop();
    finish.resolve();
    assert.equal((await stopped).processed, 1);
    assert.deepEqual(await given.notes(), ["order 88"]);
    assert.equal(source.left, 1, "The other is the broker's still");
  },

  "interrupts handlers after the grace period, and the message is redelivered": async (
    given,
  ) => {
    const source = new Source();
    const begun = Promise.withResolvers<void>();
    const one = billing(given, async (order, ctx) => {
      await noting(given)(order, ctx);
      begun.resolve();
      await new Promise((_, reject) => ctx.signal.addEventListener("abort", () => reject(ctx.signal.reason)));
    }, { settings: quick });
    const running = await start(one, source, { grace: { milliseconds: 30 } });
    source.publish(message());
    await begun.promise;
    assert.equal((await running.stop()).processed, 0);
    assert.deepEqual([await states(given), await given.notes(), source.left], [[], [], 1]);
    const again = await start(billing(given, noting(given), { settings: quick }), source);
    await done(source);
    assert.equal((await again.stop()).processed, 1);
  },

  "handles a redelivered message once, before the next message": async (given) => {
    const source = new Source();
    const handled: string[] = [];
    const one = billing(given, (_, { messageId }) => void handled.push(messageId));
    await using running = await start(one, source, { concurrency: 1 });
    source.publish(...["a", "a", "b"].map((id) => message({ id, redelivered: true })), message({ id: "c" }));
    await done(source);
    const { processed, duplicate, parked } = await running.stop();
    assert.deepEqual([handled, processed, duplicate, parked], [["a", "b", "c"], 3, 1, 0]);
    assert.deepEqual(await states(given), Array(3).fill("processed 1"));
  },

  "commits a claim before it handles a redelivered message, so a crash counts as a lapse": async (given) => {
    const { inbox } = given.storage;
    const crashing = {
      open: () => Promise.reject(new Error("the process has died")),
      settle: () => Promise.resolve(false),
    };
    const storage = given.changed({ inbox: given.changed(crashing as never, inbox as never) as never });
    const handlers = { "order.placed": handle(OrderPlaced, () => {}) };
    const source = new Source();
    await using running = await start(consumer("billing", { storage, handlers, lease: { minutes: 30 } }), source);
    source.publish(message({ id: "fatal", redelivered: true }));
    await done(source);
    await running.stop();
    const claim = { consumer: "billing", worker: "next", leaseMs: 60_000, limit: 1, outside: false };
    assert.deepEqual(await inbox.claim(claim), []);
    const [claimed] = await inbox.claim(claim, BigInt(Date.now() + 3_600_000) * 1000n);
    assert.deepEqual([claimed?.messageId, claimed?.attempts, claimed?.lapses], ["fatal", 0, 1]);
  },

  "stops during an outage although claimed messages are waiting for its end": async (given) => {
    const { inbox } = given.storage;
    const renewalFailed = Promise.withResolvers<void>();
    const unreachable = () => Promise.reject(new DatabaseUnreachable("write", "here", undefined));
    const failing = { settle: unreachable, renew: () => (renewalFailed.resolve(), unreachable()) };
    const storage = given.changed({ inbox: given.changed(failing as never, inbox as never) as never });
    const started = new Set<unknown>();
    const work = (_: unknown, ctx: unknown) => void started.add(ctx);
    // One slot is reserved for the second topic, so a claimed message has to wait.
    const handlers = { "order.placed": handle(OrderPlaced, work), "order.shipped": handle(OrderShipped, work) };
    const one = consumer("billing", { storage, handlers, site: "outside", lease: { seconds: 1 }, settings: quick });
    await park(given.storage, upTo(4).map(() => message()));
    const running = await start(one, new Source(), { concurrency: 4 });
    await renewalFailed.promise;
    const before = started.size;
    assert.equal((await running.stop()).processed, 0);
    assert.equal(started.size, before);
  },

  "releases an interrupted parked message without using an attempt": async (given) => {
    const source = new Source();
    const begun = Promise.withResolvers<void>();
    const one = billing(given, async (_, ctx) => {
      begun.resolve();
      await new Promise((_, reject) => ctx.signal.addEventListener("abort", () => reject(ctx.signal.reason)));
    }, { settings: quick });
    await given.storage.inbox.park(
      { ...message(), consumer: "billing", messageId: "1", version: 1, key: null },
      { attempts: 1, maxAttempts: 5, wait: { ms: 0 }, error: "x" },
    );
    const running = await start(one, source, { grace: { milliseconds: 30 } });
    await begun.promise;
    await running.stop();
    assert.deepEqual(await states(given), ["parked 1"]);
  },

  "a message that lapsed twice runs alone": async (given) => {
    const source = new Source();
    // With a single writer, an open transaction blocks other transactions and claims anyway.
    const others = given.oneWriter ? 1 : 3;
    const gate = Promise.withResolvers<void>();
    if (given.oneWriter) gate.resolve();
    const begun: number[] = [];
    let inside = 0;
    const beside: number[] = [];
    const one = billing(given, async ({ order_id }) => {
      begun.push(order_id);
      inside++;
      if (order_id === 1) beside.push(inside);
      else await gate.promise;
      if (order_id === 1) beside.push(inside);
      inside--;
    }, { settings: quick });
    const { inbox } = given.storage;
    const row = {
      ...message({ payload: { order_id: 1 } }),
      consumer: "billing",
      messageId: "1",
      version: 1,
      key: null,
    };
    await inbox.park(row, { attempts: 0, maxAttempts: 5, wait: { ms: 0 }, error: null });
    const hour = BigInt(Date.now() - 3_600_000) * 1000n;
    await comeDue(given);
    const [victim] = await inbox.claim(
      { consumer: "billing", worker: "victim", leaseMs: 1000, limit: 1, outside: false },
      given.dialect === "sqlite" ? hour : undefined,
    );
    assert.ok(victim);
    const past = given.hasIntegerTimes ? "1" : "now() - interval '1 hour'";
    await given.database.query(`update ${given.database.table("inbox")} set lapses = 1, leased_until = ${past}`);
    const running = await start(one, source, { concurrency: 10 });
    source.publish(...upTo(others).map((n) => message({ key: null, payload: { order_id: n + 1 } })));
    if (!given.oneWriter) {
      await waitFor(async () => (await inboxRows(given))[0]!.lapses === 2, { what: "the claim of the lapsed message" });
      await waitFor(() => begun.length === others, { what: "the others to begin" });
      assert.equal(begun.includes(1), false, "it does not begin beside others");
    }
    gate.resolve();
    source.publish(...upTo(10).map((n) => message({ key: null, payload: { order_id: n + 100 } })));
    await done(source);
    await waitFor(async () => (await states(given)).every((state) => state.startsWith("processed")), { what: "all" });
    await running.stop();
    assert.deepEqual(beside, [1, 1]);
  },

  "prunes old messages while idle": async (given) => {
    const source = new Source();
    const one = billing(given, noting(given), {
      settings: { ...quick, pruneEvery: { milliseconds: 20 } },
      window: { milliseconds: 1 },
    });
    const running = await start(one, source);
    source.publish(message());
    await done(source);
    await waitFor(async () => (await states(given)).length === 0, { what: "the message to be forgotten" });
    assert.equal((await running.stop()).processed, 1);
  },

  "does not start with an unreachable source or invalid options": async (given) => {
    const one = billing(given, noting(given), { settings: quick });
    const broken = { name: "broken", run: () => Promise.reject(new Error("Cannot declare the queue")) };
    assert.equal((await rejection(runConsumer(one, broken))).message, "Cannot declare the queue");
    const source = new Source();
    assert.match((await rejection(runConsumer(one, source, { concurrency: 0 }))).message, /the option concurrency/);
    assert.match((await rejection(runConsumer(one, {} as never))).message, /expected a broker subscription/);
    assert.match((await rejection(runConsumer({} as never, source))).message, /what consumer\(\) returned/);
    assert.match((await rejection(runConsumer(one, source, { lane: "x" } as never))).message, /unknown option "lane"/);
  },
};
