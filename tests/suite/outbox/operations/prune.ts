import assert from "node:assert/strict";
import {
  deliverPending,
  event,
  type Outbox,
  pruneEvents,
  type PruneEventsOptions,
  type PruneProgress,
  receiver,
  replayEvents,
  runRelay,
  type Settings,
} from "../../../../mod.ts";
import { type Clock, systemClock } from "../../../../src/util/clock.ts";
import { buildOutbox } from "../../../../src/outbox.ts";
import type { Backend } from "../../../../src/storage/contract/backend.ts";
import { turn, waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, type Given, later, rejection, upTo } from "../given.ts";
import { failing, onOrder, order } from "../samples.ts";
import { aboutTime } from "../timing.ts";
import { type PruneQueries, pruneQueries } from "../../../../src/operations/prune/queries.ts";

const inDays = (days: number) => later({ hours: 24 * days });
const Consumed = event<null>("orders.consumed", { retention: "succeeded" });
const Settled = event<null>("orders.settled", { retention: "settled" });
const Kept = event<null>("orders.kept", { retention: { days: 365 } });

/** The storage, with its prune watched or replaced. */
function pruning(given: Given, prune: PruneQueries["prune"]): Backend {
  // A sweep then skips removed events and targets, and so ends with its last batch.
  const storage = given.changed({ mayHideEvents: () => Promise.resolve(true) });
  return given.changedQueries(pruneQueries, { prune, pruneTargets: () => Promise.resolve(0) }, storage);
}

async function paid(
  given: Given,
  count: number,
  options: Partial<Parameters<Given["outbox"]>[1]> = {},
): Promise<Outbox> {
  const outbox = given.outbox([onOrder("stock"), onOrder("mail")], options);
  await given.fire(outbox, ...upTo(count).map(order));
  await deliverPending(outbox);
  return outbox;
}

export const pruneCases: Cases = {
  "returns counts of deleted events and deliveries": async (given) => {
    const outbox = await paid(given, 3);
    assert.deepEqual(await pruneEvents(outbox, { now: inDays(91) }), { events: 3, deliveries: 6 });
    assert.deepEqual([await given.events(), await given.rows()], [[], []]);
    assert.deepEqual(await pruneEvents(outbox, { now: inDays(91) }), { events: 0, deliveries: 0 });
  },

  "keeps recent events and all owed ones": async (given) => {
    const outbox = await paid(given, 2);
    await given.fire(outbox, order(9));
    assert.deepEqual(await pruneEvents(outbox), { events: 0, deliveries: 0 });
    assert.deepEqual(await pruneEvents(outbox, { now: inDays(89) }), { events: 0, deliveries: 0 });
    assert.deepEqual(await pruneEvents(outbox, { now: inDays(10_000) }), { events: 2, deliveries: 4 });
    assert.deepEqual(await given.outcomes(), ["stock pending 0", "mail pending 0"]);
  },

  "olderThan overrides the default retention": async (given) => {
    const outbox = await paid(given, 1, { settings: { retention: { days: 10 } } });
    assert.equal((await pruneEvents(outbox, { now: inDays(9) })).events, 0);
    assert.equal((await pruneEvents(outbox, { now: inDays(11), olderThan: { days: 12 } })).events, 0);
    assert.equal((await pruneEvents(outbox, { now: inDays(9), olderThan: { days: 8 } })).events, 1);
  },

  "an event's own retention overrides olderThan": async (given) => {
    const outbox = given.unheard({ events: [Kept] });
    await given.fire(outbox, Kept(null));
    assert.equal((await pruneEvents(outbox, { now: inDays(120), olderThan: { milliseconds: 1 } })).events, 0);
    assert.equal((await pruneEvents(outbox, { now: inDays(364) })).events, 0);
    assert.equal((await pruneEvents(outbox, { now: inDays(366), olderThan: { days: 30_000 } })).events, 1);
  },

  "a dead delivery makes a delete-on-success event use the retention setting": async (
    given,
  ) => {
    const outbox = given.outbox([
      receiver(Consumed, "fine", () => {}),
      receiver(Consumed, "broken", () => {
        throw new Error("no luck");
      }, { maxAttempts: 1 }),
    ], { settings: { retention: { days: 90 } } });
    await given.fire(outbox, Consumed(null));
    await deliverPending(outbox);
    assert.equal((await pruneEvents(outbox, { now: inDays(89) })).events, 0);
    assert.deepEqual(await pruneEvents(outbox, { now: inDays(91) }), { events: 1, deliveries: 2 });
  },

  "deletes on success or settlement by the stored retention, not the declared one": async (
    given,
  ) => {
    const receivers = [
      receiver(Consumed, "a", () => {}),
      receiver(Settled, "b", () => {
        throw new Error("no luck");
      }, { maxAttempts: 1 }),
    ];
    await given.fire(given.outbox(receivers), Consumed(null), Settled(null));
    const deployed = given.outbox([
      receiver(event<null>("orders.consumed"), "a", () => {}),
      receiver(event<null>("orders.settled", { retention: { days: 9 } }), "b", () => {
        throw new Error("no luck");
      }),
    ]);
    assert.equal((await pruneEvents(deployed)).events, 0);
    await deliverPending(deployed);
    assert.deepEqual(await pruneEvents(deployed), { events: 2, deliveries: 2 });
  },

  "a limit counts events across all retentions, and 0 deletes none": async (given) => {
    const outbox = await paid(given, 5);
    const consumed = given.unheard({ events: [Consumed] });
    await given.fire(consumed, Consumed(null), Consumed(null));
    const now = inDays(91);
    assert.deepEqual(await pruneEvents(outbox, { now, limit: 0 }), { events: 0, deliveries: 0 });
    assert.deepEqual(await pruneEvents(outbox, { now, limit: 4 }), { events: 4, deliveries: 4 });
    assert.deepEqual(await pruneEvents(outbox, { now, limit: 100 }), { events: 3, deliveries: 6 });
  },

  "a dry run returns counts and changes nothing": async (given) => {
    const outbox = await paid(given, 3);
    const now = inDays(91);
    assert.deepEqual(await pruneEvents(outbox, { now, dryRun: true }), { events: 3, deliveries: 6 });
    assert.deepEqual(await pruneEvents(outbox, { now, dryRun: true, limit: 2 }), { events: 2, deliveries: 4 });
    assert.deepEqual(await pruneEvents(outbox, { dryRun: true }), { events: 0, deliveries: 0 });
    assert.equal((await given.events()).length, 3);
  },

  "sizes batches in rows and reports each one": async (given) => {
    for (const how of ["option", "setting"]) {
      const settings = how === "setting" ? { pruneBatchRows: 3 } : {};
      const outbox = await paid(given, 4, { settings });
      const told: unknown[] = [];
      await pruneEvents(outbox, {
        now: inDays(91),
        ...(how === "option" ? { batchRows: 3 } : {}),
        onProgress: (progress) => told.push(progress),
      });
      assert.deepEqual(told, upTo(4).map((n) => ({ done: n, deliveries: 2 * n })));
    }
  },

  "checks the signal before each batch and reports partial progress": async (given) => {
    const outbox = await paid(given, 4);
    const stop = new AbortController();
    const options = { now: inDays(91), batchRows: 3, signal: stop.signal };
    const onProgress = ({ done }: PruneProgress) => done === 2 && stop.abort();
    await assert.rejects(pruneEvents(outbox, { ...options, onProgress }), { name: "AbortError" });
    assert.equal((await given.events()).length, 2);
  },

  "a partly deleted event cannot be replayed, and the next call finishes it": async (given) => {
    const many = upTo(8).map((n) => onOrder(`r${n}`));
    const outbox = given.outbox(many);
    const [begun] = await given.fire(outbox, order(1));
    await deliverPending(outbox);
    const stop = new AbortController();
    const options = { now: inDays(91), batchRows: 3 };
    const cut: PruneProgress[] = [];
    const onProgress = (progress: PruneProgress) => {
      cut.push(progress);
      stop.abort();
    };
    await assert.rejects(pruneEvents(outbox, { ...options, signal: stop.signal, onProgress }), { name: "AbortError" });
    assert.deepEqual(cut, [{ done: 0, deliveries: 3 }]);
    assert.deepEqual(await replayEvents(outbox, [begun!]), { reopened: 0, added: 0 });
    assert.deepEqual(await deliverPending(outbox), {});
    assert.deepEqual(await pruneEvents(outbox, { batchRows: 3 }), { events: 1, deliveries: 5 });
    assert.deepEqual([await given.events(), await given.rows()], [[], []]);
  },

  "one call deletes events larger than a batch, for every retention": async (given) => {
    const outbox = given.outbox([
      onOrder("o"),
      ...upTo(5).flatMap((n) => [Consumed, Settled, Kept].map((of) => receiver(of, `${of.name}.${n}`, () => {}))),
    ]);
    await given.fire(outbox, Kept(null), Consumed(null), order(), Settled(null), Kept(null));
    await deliverPending(outbox);
    const pruned = await pruneEvents(outbox, { now: inDays(400), batchRows: 2 });
    assert.deepEqual(pruned, { events: 5, deliveries: 21 });
    assert.deepEqual([await given.events(), await given.rows()], [[], []]);
  },

  "in a receiver's transaction, rejects a deadlock or else keeps owed events": async (
    given,
  ) => {
    const pruned: unknown[] = [];
    const outbox: Outbox = given.outbox([
      onOrder("stock", async (_, ctx) => {
        await ctx.transaction();
        for (const dryRun of [true, false]) {
          const asked = pruneEvents(outbox, { now: inDays(91), dryRun });
          pruned.push(await asked.catch(({ message }) => message));
        }
      }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    for (const each of pruned) {
      if (given.oneWriter) assert.match(String(each), /would wait for itself/);
      else assert.deepEqual(each, { events: 0, deliveries: 0 });
    }
    assert.equal(pruned.length, 2);
  },

  "rejects invalid sizes and unknown options": async (given) => {
    const outbox = await paid(given, 1);
    const refused: [string, unknown[]][] = [
      ["batchRows", [true, "2", 2.5, 0, -1, NaN, null, 1_000_001]],
      ["limit", [true, "2", 2.5, -1, NaN, Infinity, null]],
      ["olderThan", [30, "30d", true, null, { days: 0 }, { days: -1 }, { days: NaN }, {}]],
      ["now", [1, "now", null, new Date(NaN)]],
      ["dryRun", ["false", 0, null]],
      ["onProgress", [1, null]],
      ["days", [3]],
    ];
    for (const [option, values] of refused) {
      for (const value of values) {
        const options = { now: inDays(91), [option]: value } as PruneEventsOptions;
        const error = await rejection(() => pruneEvents(outbox, options));
        assert.ok(error instanceof TypeError || error instanceof RangeError);
        assert.match(error.message, new RegExp(`^Cannot .*[ "]${option}\\b`), String(value));
      }
    }
    assert.equal((await given.events()).length, 1);
  },

  "stops if batches make no progress": async (given) => {
    let asked = 0;
    const storage = pruning(given, (request) => {
      asked++;
      return Promise.resolve({ events: 0, deliveries: 0, next: request.after ?? "" });
    });
    assert.deepEqual(await pruneEvents(given.outbox([], { storage })), { events: 0, deliveries: 0 });
    assert.equal(asked, 4);
  },

  "deletes a large fan-out in batches": async (given) => {
    const targets = upTo(1_200).map((n) => `t${n}`);
    const outbox = given.outbox([onOrder("fan", () => {}, { targets: () => targets })]);
    await given.fire(outbox, order(1), order(2));
    await deliverPending(outbox, { concurrency: 50 });
    const told: number[] = [];
    const onProgress = ({ deliveries }: PruneProgress) => told.push(deliveries);
    const pruned = await pruneEvents(outbox, { now: inDays(91), batchRows: 500, onProgress });
    assert.deepEqual(pruned, { events: 2, deliveries: 2_400 });
    assert.deepEqual(told, [500, 1_000, 1_200, 1_700, 2_200, 2_400]);
  },
};

export const sweepCases: Cases = {
  "an idle relay prunes once per interval": aboutTime(async (given) => {
    const sweeps: number[] = [];
    let batches = 0;
    const storage = pruning(given, async (request, now) => {
      if (request.rule === "succeeded") sweeps.push(Math.round((clock.monotonic() - start) / 1000));
      return await given.storage.queries(pruneQueries).prune(request, now).finally(() => batches++);
    });
    const { outbox, clock } = clocked(given, [onOrder("stock")], { storage, settings: { poll: { seconds: 30 } } });
    const start = clock.monotonic();
    await using _relay = await given.relay(outbox);
    for (const _ of upTo(4)) {
      await clock.step({ seconds: 30 });
      const due = Math.floor((clock.monotonic() - start) / 60_000);
      // Runs never overlap. Each has four batches, one per retention rule.
      await waitFor(() => batches === 4 * due, { what: `${due} sweeps` });
      await turn();
    }
    assert.deepEqual(sweeps, [60, 120]);
  }),

  "a failed prune waits for the next interval and does not stop the relay": aboutTime(async (given) => {
    const sweeps: number[] = [];
    const storage = pruning(given, () => {
      sweeps.push(Math.round((clock.monotonic() - start) / 1000));
      return Promise.reject(new Error("secret"));
    });
    const ran: number[] = [];
    const { outbox, clock } = clocked(given, [onOrder("stock", ({ orderId }) => ran.push(orderId))], {
      storage,
      settings: { poll: { seconds: 30 } },
    });
    const start = clock.monotonic();
    await using _relay = await given.relay(outbox);
    for (const _ of upTo(4)) await clock.step({ seconds: 30 });
    await waitFor(() => sweeps.length === 2, { what: "both sweeps" });
    assert.deepEqual(sweeps, [60, 120]);
    await given.fire(outbox, order());
    await waitFor(() => ran.length === 1, { what: "a delivery" });
    const warnings = given.logs.lines("warning", "relay");
    assert.deepEqual(warnings, Array(2).fill("could not prune (Error); trying again later"));
    assert.ok(!given.logs.everything.includes("secret"));
  }),

  "deletes expired events and logs the count": aboutTime(async (given) => {
    const { outbox, clock } = clocked(given, [receiver(Consumed, "stock", () => {})], {
      settings: { poll: { seconds: 30 } },
    });
    await given.fire(outbox, Consumed(null), Consumed(null));
    await deliverPending(outbox);
    await using _relay = await given.relay(outbox, { lane: null });
    for (const _ of upTo(2)) await clock.step({ seconds: 30 });
    await waitFor(async () => (await given.events()).length === 0, { what: "the events to go" });
    const said = () => given.logs.lines("info", "relay").find((line) => line.startsWith("pruned"));
    assert.equal(await waitFor(said, { what: "the line" }), "pruned 2 events with 2 deliveries");
  }),

  "the relay of a named lane prunes as well": aboutTime(async (given) => {
    let asked = 0;
    const storage = pruning(
      given,
      () => Promise.resolve({ events: 0, deliveries: 0, next: null }).finally(() => asked++),
    );
    const { outbox, clock } = clocked(given, [onOrder("mail", () => {}, { lane: "mail" })], {
      storage,
      settings: { poll: { seconds: 30 }, pruneEvery: { seconds: 20 } },
    });
    await using _relay = await given.relay(outbox, { lane: "mail" });
    await clock.step({ seconds: 30 });
    await waitFor(() => asked === 4, { what: "the sweep" });
  }),

  "a continuously busy relay does not prune": async (given) => {
    let passes = 0;
    const swept: number[] = [];
    const storage = pruning(given, () => {
      swept.push(passes);
      return Promise.resolve({ events: 0, deliveries: 0, next: null });
    });
    const busy = given.changed({
      claim: async (...request) => {
        if (++passes <= 10) await given.fire(outbox, order(passes));
        const rows = await given.storage.claim(...request);
        clock.advance({ minutes: 2 }); // a sweep is due in every pass
        return rows;
      },
    }, storage);
    const stock = onOrder("stock", () => {}, { lease: { hours: 1 } });
    const { outbox, clock } = clocked(given, [stock], { storage: busy });
    await using _relay = await given.relay(outbox, { concurrency: 1, batchSize: 1 });
    await waitFor(() => swept.length >= 4, { what: "the sweep of the first idle pass" });
    assert.ok(swept[0]! > 10, `It began in pass ${swept[0]}`);
    const paid = async () => (await given.outcomes()).filter((one) => one === "stock succeeded 1").length;
    await waitFor(async () => await paid() === 10, { what: "the last outcome" });
  },

  "delivery calls and relays with pruning disabled do not prune": async (given) => {
    let asked = 0;
    const storage = pruning(given, () => {
      asked++;
      return Promise.resolve({ events: 0, deliveries: 0, next: null });
    });
    const settings = { pruneEvery: { milliseconds: 1 } };
    const outbox = given.outbox([onOrder("stock"), failing("mail")], { storage, settings });
    await given.fire(outbox, order());
    await deliverPending(outbox);
    assert.equal(asked, 0);
    const still = given.outbox([onOrder("stock")], {
      storage,
      settings: { ...settings, prune: false, poll: { milliseconds: 5 } },
    });
    await runRelay(still, { passes: 5 });
    assert.equal(asked, 0);
  },

  "stops after the current batch on shutdown": async (given) => {
    const batch = Promise.withResolvers<void>();
    let asked = 0;
    const storage = pruning(given, async () => {
      asked++;
      await batch.promise;
      return { events: 1, deliveries: 0, next: "further" };
    });
    const outbox = given.outbox([onOrder("stock")], {
      storage,
      settings: { poll: { milliseconds: 5 }, pruneEvery: { milliseconds: 1 } },
    });
    const relay = await given.relay(outbox);
    await waitFor(() => asked === 1, { what: "the sweep" });
    const stopped = relay.stop();
    batch.resolve();
    assert.deepEqual(await stopped, {});
    assert.equal(asked, 1);
  },

  "stops after the current batch when the relay fails": async (given) => {
    const batch = Promise.withResolvers<void>();
    let asked = 0;
    const storage = pruning(given, async () => {
      asked++;
      await batch.promise;
      return { events: 1, deliveries: 0, next: "further" };
    });
    const settings: Settings = { poll: { milliseconds: 5 }, pruneEvery: { milliseconds: 1 } };
    let failures = 0;
    const sleep: Clock["sleep"] = (ms, signal) => {
      if (asked === 0) return systemClock.sleep(ms, signal);
      if (ms < 1000) failures++; // the upkeep sleeps for longer
      return Promise.reject(new Error("a defect"));
    };
    const outbox = buildOutbox({ storage, receivers: [onOrder("stock")], settings }, { ...systemClock, sleep });
    let hasEnded = false;
    const ended = rejection(runRelay(outbox)).finally(() => hasEnded = true);
    // The loop's regular sleep fails, and then its error backoff.
    await waitFor(() => failures === 2, { what: "the relay's loop to end" });
    await turn();
    assert.equal(hasEnded, false);
    batch.resolve();
    assert.equal((await ended).message, "a defect");
    assert.equal(asked, 1);
  },

  "does not block deliveries": async (given) => {
    const batch = Promise.withResolvers<void>();
    let asked = 0;
    const ran: number[] = [];
    const storage = pruning(given, async () => {
      asked++;
      await batch.promise;
      return { events: 0, deliveries: 0, next: null };
    });
    const outbox = given.outbox([onOrder("stock", ({ orderId }) => ran.push(orderId))], {
      storage,
      settings: { poll: { milliseconds: 5 }, pruneEvery: { milliseconds: 1 } },
    });
    await using _relay = await given.relay(outbox);
    await waitFor(() => asked === 1, { what: "the sweep" });
    await given.fire(outbox, order());
    await waitFor(() => ran.length === 1, { what: "the delivery" });
    assert.equal(asked, 1);
    batch.resolve();
  },
};
