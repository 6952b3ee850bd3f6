import assert from "node:assert/strict";
import { deliverPending, fire, MigrationsMissing, receiver, RelayStopped, runRelay } from "../../../../mod.ts";
import { turn, waitFor } from "../../../support/wait_for.ts";
import { type Cases, rejection, upTo } from "../given.ts";
import { clocked } from "../clocked.ts";
import { failing, onOrder, order, StockReserved } from "../samples.ts";
import { aboutTime } from "../timing.ts";

/** Polls so seldom that only a wake can explain what happens. */
const onlyWoken = { poll: { minutes: 5 } };

export const relayCases: Cases = {
  "delivers existing and new events": async (given) => {
    const ran: number[] = [];
    const outbox = given.outbox([onOrder("stock", ({ orderId }) => ran.push(orderId))]);
    await given.fire(outbox, order(1));
    const relay = await given.relay(outbox);
    await given.fire(outbox, order(2));
    await waitFor(() => ran.length === 2, { what: "both deliveries" });
    assert.deepEqual(await relay.stop(), { succeeded: 2 });
    assert.deepEqual(ran, [1, 2]);
  },

  "a fire wakes it": async (given) => {
    const ran: number[] = [];
    const outbox = given.outbox([onOrder("stock", ({ orderId }) => ran.push(orderId))], { settings: onlyWoken });
    await using _relay = await given.relay(outbox);
    for (const n of upTo(5)) {
      await given.fire(outbox, order(n));
      await waitFor(() => ran.length === n, { what: `delivery ${n}` });
    }
  },

  "a child event wakes it": async (given) => {
    const ran: number[] = [];
    const outbox = given.outbox([
      onOrder("again", ({ orderId }, ctx) => {
        ran.push(orderId);
        return orderId < 4 ? fire(ctx, order(orderId + 1)) : undefined;
      }),
    ], { settings: onlyWoken });
    await using _relay = await given.relay(outbox);
    await given.fire(outbox, order(1));
    await waitFor(() => ran.length === 4, { what: "the last child" });
  },

  "polling finds work without a wake": async (given) => {
    const ran: number[] = [];
    const outbox = given.outbox([onOrder("stock", ({ orderId }) => ran.push(orderId))], {
      settings: { wake: "poll", poll: { milliseconds: 50 } },
    });
    await using _relay = await given.relay(outbox);
    await given.fire(outbox, order());
    await waitFor(() => ran.length === 1, { what: "the delivery" });
  },

  "it wakes by itself when the next row is due": async (given) => {
    let runs = 0;
    const outbox = given.outbox([
      onOrder("mail", () => {
        if (++runs < 4) throw new Error("no luck");
      }, { backoff: { base: { milliseconds: 60 }, cap: { milliseconds: 60 } } }),
    ], { settings: onlyWoken });
    await given.fire(outbox, order());
    await using _relay = await given.relay(outbox);
    await waitFor(async () => (await given.row()).status === "succeeded", { what: "the retries" });
    assert.deepEqual(await given.outcomes(), ["mail succeeded 4"]);
  },

  "stopping finishes running deliveries and immediately frees the rest": async (given) => {
    const gate = Promise.withResolvers<void>();
    let signal: AbortSignal | undefined;
    const outbox = given.outbox([
      onOrder("stock", async (_, ctx) => {
        signal = ctx.signal;
        await gate.promise;
      }),
    ]);
    await given.fire(outbox, ...upTo(5).map(order));
    const relay = await given.relay(outbox, { concurrency: 1 });
    await waitFor(() => signal, { what: "the first receiver" });
    const stopped = relay.stop();
    await waitFor(async () => (await given.outcomes()).filter((o) => o === "stock pending 0").length === 4, {
      what: "the rest to be handed back while the first one runs",
    });
    assert.equal(signal!.aborted, false);
    gate.resolve();
    assert.deepEqual(await stopped, { succeeded: 1 });
    assert.deepEqual(await given.outcomes(), ["stock succeeded 1", ...Array(4).fill("stock pending 0")]);
    assert.deepEqual((await given.rows()).map((row) => row.lapses), [0, 0, 0, 0, 0]);
  },

  "logs receivers that hold all slots or delay shutdown": async (given) => {
    const gate = Promise.withResolvers<void>();
    let running = 0;
    const { outbox, clock } = clocked(given, [
      onOrder("slow", async () => {
        running++;
        await gate.promise;
      }),
      onOrder("stock"),
    ], { settings: { poll: { minutes: 10 } } });
    await given.fire(outbox, order());
    const relay = await given.relay(outbox, { concurrency: 1 });
    await waitFor(() => running === 1, { what: "the receiver to hang" });
    const told = async (line: string) => {
      await waitFor(() => {
        clock.advance({ seconds: 5 });
        return given.logs.lines("warning").some((one) => one.includes(line));
      }, { what: `the line "${line}"` });
    };
    await told("no delivery could start for 30 s; running: slow (1)");
    assert.equal(given.logs.propertiesOf("no delivery could start").seconds, 30);
    const stopped = relay.stop();
    await told("shutdown is waiting for unfinished deliveries: slow (1)");
    gate.resolve();
    await stopped;
  },

  "running deliveries are released uncounted after the grace period": async (given) => {
    let reason: unknown;
    let started = false;
    const outbox = given.outbox([
      onOrder("slow", async (_, { signal }) => {
        started = true;
        await waitFor(() => signal.aborted, { what: "the end of the grace" });
        reason = signal.reason;
        throw reason;
      }),
    ]);
    await given.fire(outbox, order());
    const relay = await given.relay(outbox, { grace: { milliseconds: 50 } });
    await waitFor(() => started, { what: "the receiver" });
    assert.deepEqual(await relay.stop(), {});
    await waitFor(() => reason, { what: "the receiver to hear of it" });
    assert.ok(reason instanceof RelayStopped);
    const row = await given.row();
    assert.deepEqual([row.status, row.attempts, row.lapses, row.lastError], ["pending", 0, 0, null]);
  },

  "open transactions are rolled back after the grace period": async (given) => {
    let opened = false;
    const outbox = given.outbox([
      onOrder("slow", async (_, ctx) => {
        await given.note((await ctx.transaction()).client, "undone");
        opened = true;
        await new Promise(() => {});
      }),
    ]);
    await given.fire(outbox, order());
    const relay = await given.relay(outbox, { grace: { milliseconds: 50 } });
    await waitFor(() => opened, { what: "the transaction" });
    assert.deepEqual(await relay.stop(), {});
    assert.deepEqual(await given.notes(), []);
    assert.deepEqual(await given.outcomes(), ["slow pending 0"]);
  },

  "survives failed claims": async (given) => {
    let failures = 0;
    const ran: number[] = [];
    const storage = given.changed({
      claim: (...request) => ++failures <= 3 ? Promise.reject(new Error("secret")) : given.storage.claim(...request),
    });
    const outbox = given.outbox([onOrder("stock", ({ orderId }) => ran.push(orderId))], {
      storage,
      settings: { poll: { milliseconds: 20 } },
    });
    await given.fire(outbox, order());
    await using _relay = await given.relay(outbox);
    await waitFor(() => ran.length === 1, { what: "the delivery" });
    assert.match(given.logs.lines("warning", "relay").join("\n"), /could not claim \(Error\); trying again in 20 ms/);
    assert.equal(given.logs.propertiesOf("trying again in 20 ms").wait, 20);
    assert.ok(!given.logs.everything.includes("secret"));
  },

  "a claim with a lost response is released on recovery": async (given) => {
    let lost = false;
    const ran: number[] = [];
    const storage = given.changed({
      claim: async (...request) => {
        const rows = await given.storage.claim(...request);
        if (rows.length > 0 && !lost) {
          lost = true;
          throw new Error("the answer was lost");
        }
        return rows;
      },
    });
    const outbox = given.outbox([onOrder("stock", ({ orderId }) => ran.push(orderId))], {
      storage,
      settings: { poll: { milliseconds: 20 } },
    });
    await given.fire(outbox, order());
    await using _relay = await given.relay(outbox);
    await waitFor(() => ran.length === 1, { what: "the delivery, long before its lease lapses" });
    assert.equal((await given.row()).lapses, 0);
  },

  "survives a failed renewal": async (given) => {
    // Only once the handler runs, because nothing starts while renewals fail.
    let hasStarted = false;
    const storage = given.changed({
      renew: (...request) => hasStarted ? Promise.reject(new Error("no")) : given.storage.renew(...request),
    });
    const warnings = () => given.logs.lines("warning", "delivery").filter((line) => line.includes("could not renew 1"));
    const work = () => {
      hasStarted = true;
      return waitFor(() => warnings().length > 0, { what: "a renewal to fail" });
    };
    const { outbox } = clocked(given, [onOrder("stock", work, { lease: { milliseconds: 300 } })], { storage });
    await given.fire(outbox, order());
    const relay = await given.relay(outbox);
    await waitFor(async () => (await given.row()).status === "succeeded", { what: "the delivery" });
    assert.deepEqual(await relay.stop(), { succeeded: 1 });
    assert.equal(warnings().length, 1);
  },

  "caps concurrency at the storage's limit, with a warning": async (given) => {
    let running = 0;
    let most = 0;
    const storage = given.changed({ capabilities: { ...given.storage.capabilities, maxConcurrency: 2 } });
    const outbox = given.outbox([
      onOrder("stock", async () => {
        most = Math.max(most, ++running);
        await given.events();
        running--;
      }),
    ], { storage });
    await given.fire(outbox, ...upTo(10).map(order));
    const relay = await given.relay(outbox, { concurrency: 50 });
    await waitFor(async () => (await given.outcomes()).every((one) => one.includes("succeeded")), { what: "all" });
    await relay.stop();
    assert.ok(most <= 2, `${most} at a time`);
    assert.match(given.logs.lines("warning", "delivery").join(), /concurrency 50 is more than .* running 2 at a time/);
  },

  "stops after the given number of passes": aboutTime(async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    await given.fire(outbox, ...upTo(5).map(order));
    assert.deepEqual(await runRelay(outbox, { passes: 2, batchSize: 2 }), { succeeded: 4 });
    assert.deepEqual((await given.outcomes()).filter((one) => one === "stock pending 0").length, 1);
  }),

  "starts nothing if the signal is already aborted": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    await given.fire(outbox, order());
    assert.deepEqual(await runRelay(outbox, { signal: AbortSignal.abort() }), {});
    assert.deepEqual(await given.outcomes(), ["stock pending 0"]);
  },

  "rejects out-of-range options": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const wrong = [
      ...[0, 1.5, "2", 1001].map((concurrency) => ({ concurrency })),
      ...[0, 1.5, "2", 1001].map((batchSize) => ({ batchSize })),
      ...[0, 1.5, "2"].map((passes) => ({ passes })),
      ...[0, 5, {}, { seconds: -1 }].map((grace) => ({ grace })),
    ];
    for (const options of wrong) {
      await assert.rejects(runRelay(outbox, { signal: AbortSignal.abort(), ...options } as never), (error: Error) => {
        assert.match(error.message, new RegExp(Object.keys(options)[0]!));
        return true;
      });
    }
    await assert.rejects(runRelay({} as never), TypeError);
  },

  "without the migrations it does not start": async (given) => {
    await using database = await given.fresh();
    const outbox = given.outbox([onOrder("stock")], { storage: database.storage });
    const error = await rejection(runRelay(outbox, { signal: AbortSignal.abort() }));
    assert.ok(error instanceof MigrationsMissing);
    const names = database.storage.migrations.map(({ version, name }) => `${version} "${name}"`);
    const missing = names.length === 1 ? `migration ${names[0]} is` : `migrations ${names.join(", ")} are`;
    assert.match(
      error.message,
      new RegExp(`database at \\S+: ${missing} missing; run "owed migrate PATH/TO/outbox.ts"`),
    );
  },

  "stops completely if onReady fails": async (given) => {
    for (const fails of [() => assert.fail("not today"), () => Promise.reject(new Error("not today"))]) {
      let listening: AbortSignal | undefined;
      let announcing = false;
      const answers = Promise.withResolvers<void>();
      const storage = given.changed({
        listen: (onWake, signal) => given.storage.listen(onWake, listening = signal),
        announce: async () => {
          announcing = true;
          await answers.promise;
          return [];
        },
      });
      const outbox = given.outbox([onOrder("stock")], { storage });
      let hasEnded = false;
      const relay = rejection(runRelay(outbox, { onReady: fails })).finally(() => hasEnded = true);
      await waitFor(() => listening?.aborted, { what: "the listener to be stopped" });
      // Stopping awaits any announcement in flight, so the database can be closed safely.
      assert.equal(hasEnded && announcing, false);
      answers.resolve();
      assert.equal((await relay).message, "not today");
      await given.fire(outbox, order());
      assert.deepEqual(await given.outcomes(), ["stock pending 0"]);
      await given.database.clear();
    }
  },

  "claims wait for onReady, but stopping does not": async (given) => {
    const gate = Promise.withResolvers<void>();
    const ran: number[] = [];
    let isWaiting = false;
    const outbox = given.outbox([onOrder("stock", ({ orderId }) => ran.push(orderId))]);
    await given.fire(outbox, order());
    const onReady = async () => {
      isWaiting = true;
      await gate.promise;
    };
    const stop = new AbortController();
    const first = runRelay(outbox, { signal: stop.signal, onReady });
    await waitFor(() => isWaiting, { what: "onReady" });
    stop.abort();
    assert.deepEqual(await first, {});
    assert.deepEqual(ran, []);
    gate.resolve();
    assert.deepEqual(await runRelay(outbox, { passes: 1, onReady }), { succeeded: 1 });
  },

  "stops completely if its listener cannot start": async (given) => {
    let listening: AbortSignal | undefined;
    const storage = given.changed({
      listen: (_, signal) => {
        listening = signal;
        return Promise.reject(new Error("no listener"));
      },
    });
    assert.equal((await rejection(runRelay(given.outbox([onOrder("stock")], { storage })))).message, "no listener");
    assert.equal(listening?.aborted, true);
  },

  "claims carry the relay's name and a nonce": async (given) => {
    const names = new Set<string | null>();
    const outbox = given.outbox([onOrder("stock", async () => names.add((await given.row()).claimedBy))]);
    await given.fire(outbox, order());
    await using _relay = await given.relay(outbox, { workerId: "box-1" });
    await waitFor(() => names.size === 1, { what: "the delivery" });
    assert.match([...names][0]!, /^box-1#[0-9a-f]{8}$/);
  },

  "announces its receivers": async (given) => {
    await using _relay = await given.relay(given.outbox([onOrder("stock")], { app: "shop" }));
    const listed = () =>
      given.database.query(`select app from ${given.database.table("receivers")} where app = 'shop'`);
    await waitFor(async () => (await listed()).length === 1, { what: "the announcement" });
    assert.equal((await listed())[0]!.app, "shop");
  },

  "orphans rows of unregistered receivers": aboutTime(async (given) => {
    await given.fire(given.outbox([onOrder("gone")]), order());
    const { outbox, clock } = clocked(given, [onOrder("stock")], { settings: { orphanAfter: { minutes: 3 } } });
    await using _relay = await given.relay(outbox);
    for (const _ of upTo(5)) await clock.step({ minutes: 1 });
    await waitFor(async () => (await given.row()).status === "orphaned", { what: "the orphan" });
  }),

  "two relays share work without duplicates": async (given) => {
    const ran: number[] = [];
    const outbox = given.outbox([onOrder("stock", ({ orderId }) => ran.push(orderId))], {
      settings: { poll: { milliseconds: 30 } },
    });
    const storage = given.database.second ?? given.storage;
    const other = given.outbox([onOrder("stock", ({ orderId }) => ran.push(orderId))], {
      storage,
      settings: { poll: { milliseconds: 30 } },
    });
    const relays = [await given.relay(outbox, { batchSize: 7 }), await given.relay(other, { batchSize: 7 })];
    for (const n of upTo(20)) await given.fire(outbox, ...upTo(10).map((m) => order(n * 10 + m)));
    await waitFor(async () => (await given.outcomes()).every((one) => one === "stock succeeded 1"), { what: "all" });
    const counts = await Promise.all(relays.map((relay) => relay.stop()));
    assert.equal((counts[0]!.succeeded ?? 0) + (counts[1]!.succeeded ?? 0), 200);
    assert.deepEqual([...ran].sort((a, b) => a - b), upTo(20).flatMap((n) => upTo(10).map((m) => n * 10 + m)));
  },

  "closing the outbox stops it and waits for running deliveries": async (given) => {
    const [begun, mayEnd] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const outbox = given.outbox([onOrder("stock", () => (begun.resolve(), mayEnd.promise))], {
      storage: given.changed({ close: () => Promise.resolve() }),
    });
    await given.fire(outbox, order());
    const relaying = runRelay(outbox);
    await begun.promise;
    const closing = outbox.close();
    mayEnd.resolve();
    await closing;
    assert.deepEqual(await relaying, { succeeded: 1 });
    assert.deepEqual(await given.outcomes(), ["stock succeeded 1"]);
  },

  "a delivery cannot close its own outbox": async (given) => {
    let refusal: unknown;
    const outbox = given.outbox([onOrder("stock", async () => void (refusal = await rejection(outbox.close())))]);
    await using relay = await given.relay(outbox);
    await given.fire(outbox, order());
    await waitFor(() => refusal !== undefined, { what: "the refusal" });
    assert.match(String(refusal), /from within its relay, which it would wait for/);
    assert.deepEqual(await relay.stop(), { succeeded: 1 });
  },

  "can be stopped during an outage": async (given) => {
    const storage = given.changed({ claim: () => Promise.reject(new Error("down")) });
    const outbox = given.outbox([failing("mail")], { storage, settings: { poll: { minutes: 1 } } });
    const relay = await given.relay(outbox);
    await waitFor(() => given.logs.lines("warning", "relay").some((line) => line.includes("could not claim")), {
      what: "the outage",
    });
    assert.deepEqual(await relay.stop(), {});
  },

  "closing the outbox waits for a relay that is still starting": async (given) => {
    const steps: string[] = [];
    const storage = given.changed({
      pendingMigrations: () => given.storage.pendingMigrations().finally(() => steps.push("checked")),
      close: () => Promise.resolve(void steps.push("closed")),
    });
    const outbox = given.outbox([onOrder("stock")], { storage });
    const running = runRelay(outbox);
    await outbox.close();
    assert.deepEqual([await running, steps], [{}, ["checked", "closed"]]);
  },

  "does not hoard rows behind slow receivers": async (given) => {
    const release = Promise.withResolvers<void>();
    const ran: number[] = [];
    let slowStarted = 0;
    const receivers = [
      onOrder("slow", () => (slowStarted++, release.promise)),
      receiver(StockReserved, "fast", ({ orderId }) => ran.push(orderId)),
    ];
    const settings = { poll: { milliseconds: 50 }, reservedSlots: 0 };
    const busy = given.outbox(receivers, { settings });
    const free = given.outbox(receivers, { settings, storage: given.database.second ?? given.storage });
    const concurrency = Math.min(3, given.storage.capabilities.maxConcurrency);
    await given.fire(busy, ...upTo(concurrency).map(order), ...upTo(30).map((orderId) => StockReserved({ orderId })));
    const first = await given.relay(busy, { concurrency });
    // A row that is claimed but not yet started would be released when its relay stops.
    await waitFor(() => slowStarted === concurrency, { what: "the slow ones" });
    const second = await given.relay(free, { concurrency });
    await waitFor(() => ran.length === 30, { what: "the fast ones, while the slow ones run" });
    release.resolve();
    await Promise.all([first.stop(), second.stop()]);
    assert.ok((await given.rows()).every((row) => row.status === "succeeded" && row.attempts === 1));
  },

  "a row waiting for a slot is released uncounted and reclaimed later": async (given) => {
    const gate = Promise.withResolvers<void>();
    const ran: number[] = [];
    const outbox = given.outbox([
      onOrder("stock", async ({ orderId }) => {
        if (orderId === 1) await gate.promise;
        ran.push(orderId);
      }),
    ]);
    await given.fire(outbox, ...upTo(5).map(order));
    const relay = await given.relay(outbox, { concurrency: 1 });
    await waitFor(async () => (await given.outcomes()).filter((one) => one === "stock pending 0").length === 4, {
      what: "the rest to be handed back",
    });
    gate.resolve();
    await waitFor(() => ran.length === 5, { what: "all" });
    assert.deepEqual(await relay.stop(), { succeeded: 5 });
    assert.deepEqual(ran, upTo(5));
    assert.ok((await given.rows()).every((row) => row.attempts === 1 && row.lapses === 0));
  },

  "backs off while due rows cannot be claimed": aboutTime(async (given) => {
    let looks = 0;
    const storage = given.changed({
      claim: () => Promise.resolve(void looks++).then(() => []),
      nextDue: () => Promise.resolve(0),
    });
    const { outbox, clock } = clocked(given, [onOrder("stock")], { storage, settings: { poll: { seconds: 1 } } });
    await using relay = await given.relay(outbox);
    await relay.idle();
    assert.equal(looks, 1);
    for (const milliseconds of [10, 20, 40, 80, 160, 320, 640, 1000, 1000]) {
      const before: number = looks;
      clock.advance({ milliseconds: milliseconds - 1 });
      await turn();
      assert.equal(looks, before, `before ${milliseconds} ms`);
      await clock.asleepAfter(() => clock.advance({ milliseconds: 1 }));
      assert.equal(looks, before + 1, `after ${milliseconds} ms`);
    }
  }),

  "releasing unknown claims spares other calls in the same process": async (given) => {
    let lost = false;
    const release = Promise.withResolvers<void>();
    const storage = given.changed({
      claim: (...request) => {
        if (lost) return given.storage.claim(...request);
        lost = true;
        return Promise.reject(new Error("down"));
      },
    });
    const receivers = [onOrder("stock", () => release.promise)];
    await given.fire(given.outbox(receivers), order());
    const call = deliverPending(given.outbox(receivers));
    await waitFor(async () => (await given.row()).status === "claimed", { what: "the claim" });
    const released: number[] = [];
    const noting = given.changed({
      releaseUnknown: async (...args) => {
        const count = await given.storage.releaseUnknown(...args);
        released.push(count);
        return count;
      },
    }, storage);
    const outbox = given.outbox(receivers, { storage: noting, settings: { poll: { milliseconds: 20 } } });
    await using _relay = await given.relay(outbox);
    await waitFor(() => released.length > 0, { what: "the end of the outage" });
    assert.deepEqual(released, [0]);
    release.resolve();
    assert.deepEqual(await call, { succeeded: 1 });
  },
};
