import assert from "node:assert/strict";
import process from "node:process";
import { event, notifyRelay, receiver, runRelay } from "../../../../mod.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { type Cases, type Given, upTo } from "../given.ts";
import { onOrder, order } from "../samples.ts";
import { aboutTime } from "../timing.ts";

const Keyed = event<{ orderId: number }>("orders.keyed", { key: ({ orderId }) => `order-${orderId}` });

/** The storage methods that a relay calls. */
const VERBS = [
  "claim",
  "settle",
  "renew",
  "nextDue",
  "unlistedReceivers",
  "announce",
  "releaseUnknown",
  "wake",
];

/** A storage that records how many rows each claim took. The relay may release them before a test can look. */
function recordingClaims(given: Given) {
  const claimSizes: number[] = [];
  const storage = given.changed({
    claim: async (...request) => {
      const claimed = await given.storage.claim(...request);
      claimSizes.push(claimed.length);
      return claimed;
    },
  });
  return { storage, claimSizes };
}

/** Relay startup, shutdown and error recovery. */
export const lifecycleCases: Cases = {
  "deleting a claimed event does not affect the rest of the claim": async (
    given,
  ) => {
    const ran: number[] = [];
    const { storage, claimSizes } = recordingClaims(given);
    const [started, deleted] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const outbox = given.outbox([
      onOrder("stock", async ({ orderId }) => {
        started.resolve();
        if (orderId === 1) await deleted.promise;
        ran.push(orderId);
      }),
    ], { storage });
    const [, second] = await given.fire(outbox, ...upTo(3).map(order));
    const relay = await given.relay(outbox, { concurrency: 1 });
    await started.promise;
    for (const [table, column] of [["deliveries", "event_id"], ["events", "id"]] as const) {
      await given.database.query(`delete from ${given.database.table(table)} where ${column} = '${second}'`);
    }
    deleted.resolve();
    await waitFor(() => ran.includes(3), { what: "the last of the batch" });
    await given.fire(outbox, order(4));
    await waitFor(() => ran.includes(4), { what: "what is fired afterwards" });
    await relay.stop();
    assert.equal(claimSizes[0], 3);
    assert.deepEqual(await given.outcomes(), Array(3).fill("stock succeeded 1"));
  },

  "releasing does not affect a row that another worker now holds": async (given) => {
    const { storage, claimSizes } = recordingClaims(given);
    const [started, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const outbox = given.outbox([onOrder("stock", () => {
      started.resolve();
      return gate.promise;
    })], { storage });
    await given.fire(outbox, ...upTo(3).map(order));
    const relay = await given.relay(outbox, { concurrency: 1 });
    await started.promise;
    for (const _ of upTo(3)) await given.steal("stock");
    const stopped = relay.stop();
    gate.resolve();
    await stopped;
    assert.equal(claimSizes[0], 3);
    for (const row of await given.rows()) assert.deepEqual([row.status, row.claimedBy], ["claimed", "thief"]);
  },

  "hung receivers' rows are released uncounted when the grace period ends": async (
    given,
  ) => {
    let running = 0;
    const hang = () => {
      running++;
      return new Promise<void>(() => {});
    };
    const outbox = given.outbox([onOrder("plain", hang), receiver(Keyed, "keyed", hang)]);
    await given.fire(outbox, order(1), Keyed({ orderId: 1 }), order(2), Keyed({ orderId: 1 }));
    const relay = await given.relay(outbox, { concurrency: 2, grace: { milliseconds: 20 } });
    await waitFor(() => running >= Math.min(2, given.storage.capabilities.maxConcurrency), {
      what: "receivers that hang",
    });
    await relay.stop();
    const ends: string[] = [];
    for (const row of await given.rows()) ends.push(`${row.status} ${row.attempts} ${row.lapses}`);
    assert.deepEqual(ends, Array(4).fill("pending 0 0"));
    const receivers = ["plain", "keyed"].map((key) => ({ key, leaseMs: 1000 }));
    const claimed = await given.storage.claim({ worker: "next", receivers, limit: 10 });
    assert.equal(claimed.length, 4, "All can be claimed at once");
  },

  "a write that outlasts the grace period is not logged as a release": aboutTime(async (given) => {
    let isRecording = false;
    const storage = given.changed({
      settle: async (...args) => {
        isRecording = true;
        await takeTime(200);
        return await given.storage.settle(...args);
      },
    });
    const outbox = given.outbox([onOrder("mail")], { storage });
    await given.fire(outbox, order());
    const relay = await given.relay(outbox, { grace: { milliseconds: 20 } });
    await waitFor(() => isRecording, { what: "the outcome's write" });
    assert.deepEqual(await relay.stop(), { succeeded: 1 });
    assert.deepEqual(given.logs.problems(), []);
  }),

  "100 immediate starts and stops leak nothing": async (given) => {
    let busy = 0;
    let asked = 0;
    const counted = Object.fromEntries(VERBS.map((verb) => [verb, async (...args: unknown[]) => {
      busy++;
      asked++;
      try {
        return await (given.storage as unknown as Record<string, (...args: unknown[]) => unknown>)[verb]!(...args);
      } finally {
        busy--;
      }
    }]));
    const storage = given.changed(counted);
    const outbox = given.outbox([onOrder("stock")], { storage, settings: { poll: { milliseconds: 10 } } });
    const ends = upTo(100).map(async () => {
      const stop = new AbortController();
      const ended = runRelay(outbox, { signal: stop.signal });
      stop.abort();
      return await ended;
    });
    assert.deepEqual(await Promise.all(ends), Array(100).fill({}));
    assert.equal(busy, 0, "A statement is on its way after the end");
    const before = asked;
    await given.fire(given.outbox([onOrder("stock")]), order());
    await waitFor(async () => (await given.outcomes()).length === 1, { what: "time to pass" });
    assert.equal(asked, before, "Something asks the database after the end");
    assert.deepEqual(await given.outcomes(), ["stock pending 0"]);
  },

  "100 restarts under load record each delivery once": async (given) => {
    const ran: number[] = [];
    const outbox = given.outbox([onOrder("stock", ({ orderId }) => ran.push(orderId))]);
    await given.fire(outbox, ...upTo(50).map(order));
    for (let times = 0; times < 100 && ran.length < 50; times++) {
      const relay = await given.relay(outbox, { concurrency: 1 });
      await relay.stop();
    }
    const relay = await given.relay(outbox);
    await waitFor(() => ran.length >= 50, { what: "the rest" });
    await relay.stop();
    assert.deepEqual([...ran].sort((a, b) => a - b), upTo(50));
    assert.ok(
      (await given.rows()).every((row) => row.status === "succeeded" && row.attempts === 1 && row.lapses === 0),
    );
  },

  "handles process signals only on request": async (given) => {
    const own = () => {};
    process.on("SIGTERM", own);
    try {
      const listeners = () => ["SIGTERM", "SIGINT"].map((signal) => process.rawListeners(signal as "SIGTERM").length);
      const before = listeners();
      const outbox = given.outbox([onOrder("stock")]);
      const quiet = await given.relay(outbox);
      assert.deepEqual(listeners(), before);
      await quiet.stop();
      const asked = await given.relay(outbox, { signals: true });
      assert.deepEqual(listeners(), [1, 1]);
      assert.ok(!process.rawListeners("SIGTERM").includes(own), "What was there is put aside");
      process.emit("SIGTERM", "SIGTERM");
      assert.deepEqual(await asked.stop(), {}, "The signal has stopped it");
      assert.deepEqual(listeners(), before);
      assert.ok(process.rawListeners("SIGTERM").includes(own), "What was there is back");
    } finally {
      process.off("SIGTERM", own);
    }
  },

  "notifyRelay wakes it for rows that became due by other means": async (given) => {
    const ran: number[] = [];
    const outbox = given.outbox([onOrder("stock", ({ orderId }) => ran.push(orderId), { due: () => dueLater })], {
      settings: { poll: { minutes: 5 } },
    });
    const dueLater = new Date(Date.now() + 3_600_000);
    await given.fire(outbox, order());
    await using _relay = await given.relay(outbox);
    await waitFor(async () => (await given.outcomes())[0] === "stock pending 0", { what: "the row" });
    const table = given.database.table("deliveries");
    const now = given.hasIntegerTimes ? "0" : "now()";
    await given.database.query(`update ${table} set available_at = ${now}, due_at = null`);
    notifyRelay(outbox);
    await waitFor(() => ran.length === 1, { what: "the delivery" });
  },

  "notifyRelay rejects an invalid outbox": (given) => {
    for (const wrong of [undefined, null, {}, given.storage]) {
      assert.throws(() => notifyRelay(wrong as never), /Cannot notify the relays/);
    }
    return Promise.resolve();
  },

  "with polling nothing is sent and nothing listens": async (given) => {
    const asked: string[] = [];
    const storage = given.changed({
      wake: () => Promise.resolve(void asked.push("wake")),
      listen: () => Promise.resolve(void asked.push("listen")),
    });
    const ran: number[] = [];
    const outbox = given.outbox([onOrder("stock", ({ orderId }) => ran.push(orderId))], {
      storage,
      settings: { wake: "poll", poll: { milliseconds: 20 } },
    });
    const relay = await given.relay(outbox);
    await given.fire(outbox, order());
    notifyRelay(outbox);
    await waitFor(() => ran.length === 1, { what: "the delivery" });
    await relay.stop();
    assert.deepEqual(asked, []);
  },

  "logs an outage and recovery once, and records every delivery once": aboutTime(async (given) => {
    let down = false;
    const failing = (verb: string) => async (...args: unknown[]) => {
      if (down) throw new Error("down");
      return await (given.storage as unknown as Record<string, (...args: unknown[]) => unknown>)[verb]!(...args);
    };
    const storage = given.changed(Object.fromEntries(VERBS.map((verb) => [verb, failing(verb)])));
    const ran: number[] = [];
    const outbox = given.outbox([onOrder("stock", ({ orderId }) => ran.push(orderId))], {
      storage,
      settings: { poll: { milliseconds: 5 } },
    });
    await using _relay = await given.relay(outbox);
    await given.fire(outbox, ...upTo(5).map(order));
    await waitFor(() => ran.length === 5, { what: "deliveries before the outage" });
    using outage = new DisposableStack();
    outage.defer(() => void (down = false));
    down = true;
    await given.fire(given.outbox([onOrder("stock")]), ...upTo(5).map((n) => order(n + 5)));
    const told = () =>
      given.logs.records.filter(({ category }) => category[1] === "relay").map(({ level, message }) =>
        `${level} ${message.map(String).join("")}`
      );
    const waits = () => told().filter((line) => line.includes("could not claim")).length;
    await waitFor(() => waits() >= 5, { what: "several failed claims" });
    assert.equal(told().filter((line) => line.startsWith("warning could not claim")).length, 1, told().join("\n"));
    outage.dispose();
    await waitFor(() => ran.length === 10, { what: "the rest" });
    await waitFor(async () => (await given.outcomes()).every((one) => one === "stock succeeded 1"), {
      what: "records",
    });
    await waitFor(() => told().filter((line) => line === "info can claim again").length === 1, { what: "its end" });
  }),
};
