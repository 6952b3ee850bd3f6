import assert from "node:assert/strict";
import {
  causedBy,
  deliverPending,
  erase,
  event,
  fireAll,
  type Outbox,
  pruneEvents,
  receiveMessage,
  receiver,
  type Storage,
} from "../../../../mod.ts";
import { inboxUpkeepOf } from "../../../../src/consuming/maintenance.ts";
import { boundConsumerOf } from "../../../../src/consuming/consumer.ts";
import { BATCH_ROWS } from "../../../../src/operations/shared/filters.ts";
import { Preview } from "../../../../src/operations/shared/preview.ts";
import { runOnce } from "../../../../src/relay/run_once.ts";
import { ManualClock, testOutbox } from "../../../../src/testing/mod.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { billing, states } from "../../consuming/given.ts";
import { message } from "../../consuming/samples.ts";
import { type Cases, type Given, later, upTo } from "../given.ts";
import { change, Changed, Checkpoint, tracesOf } from "./erase_given.ts";
import { type ErasureQueries, erasureQueries } from "../../../../src/operations/erase/queries.ts";

const ZOE = { key: "key-zoe" };
const expired = () => ({ olderThan: { hours: 1 }, now: later({ hours: 2 }) });

/** Each way to run maintenance. */
const MAINTENANCE: Readonly<Record<string, (given: Given) => Promise<unknown>>> = {
  async "a relay"(given) {
    await using _relay = await given.relay(given.outbox([receiver(Changed, "crm", () => {})]));
    await waitFor(async () => (await tracesOf(given, "zoe")).length === 0, { what: "the erasure to finish" });
  },
  "a single pass without pruning": (given) =>
    runOnce(given.outbox([], { settings: { prune: false } }), {
      deadlineMs: 60_000,
      concurrency: 1,
      signal: undefined,
    }),
  "a prune": (given) => pruneEvents(given.outbox([])),
  "a limited prune": (given) => pruneEvents(given.outbox([]), { limit: 1 }),
  async "a confirmed prune"(given) {
    const outbox = given.outbox([]);
    const { preview } = await Preview.take(outbox, (options) => pruneEvents(outbox, options));
    await pruneEvents(outbox, preview.options);
  },
  async "a consumer"(given) {
    const clock = new ManualClock(new Date());
    const consumer = billing(given, () => {}, { outbox: testOutbox({ storage: given.storage, receivers: [], clock }) });
    const maintenance = inboxUpkeepOf(boundConsumerOf(consumer, "test"), new AbortController().signal, true);
    await clock.advance({ minutes: 1 });
    await maintenance.runDue();
  },
};

/** Fires an event about `user` as an effect of another. */
function effectOf(cause: string, outbox: Outbox, user: string): Promise<string> {
  return causedBy(cause, () => change(outbox, user));
}

/** The keys and actors of all events. */
async function subjectsOf(given: Given): Promise<string[]> {
  return (await given.events()).flatMap(({ key, actor }) => [key, actor]).filter((value) => value !== null);
}

/** A storage with some members of its erasure replaced. */
function withErasure(given: Given, changes: Partial<ErasureQueries>): Storage {
  return given.changedQueries(erasureQueries, changes);
}

/** An outbox whose erasures fail at the storage call with this number, as if their process were killed there. */
function failingAt(given: Given, call: number): Outbox {
  const erasure = new Proxy(given.storage.queries(erasureQueries), {
    get: (target, name: keyof ErasureQueries) => (...args: unknown[]) =>
      --call === 0 ? Promise.reject(new Error("killed")) : Reflect.apply(target[name]!, target, args),
  });
  return given.outbox([], { storage: withErasure(given, erasure) });
}

/** Interrupts an erasure at each of its storage calls in turn, and repeats it. */
async function repeatsErasure(given: Given, includeCaused: boolean, isMaintained: boolean): Promise<void> {
  const outbox = given.outbox([], { events: [Changed] });
  for (let call = 1, hasFailed = true; hasFailed; call++) {
    const child = await effectOf(await change(outbox, "zoe"), outbox, "child");
    const grandchild = await effectOf(child, outbox, "grandchild");
    const request = { ...ZOE, includeCaused };
    let erased = await erase(failingAt(given, call), request).catch(({ message }) => assert.equal(message, "killed"));
    hasFailed = !erased;
    if (isMaintained) await pruneEvents(outbox);
    erased ||= await erase(outbox, request);
    assert.deepEqual(erased.causedEventIds, includeCaused ? [] : [child], `call ${call}`);
    if (!includeCaused) await erase(outbox, { eventIds: [child, grandchild] });
    assert.deepEqual(await subjectsOf(given), [], `call ${call}`);
  }
}

/** Erases Zoe while a handler runs, which then fires an event about "late". Returns that event's id. */
async function fireAfterErasure(given: Given, includeCaused: boolean): Promise<string> {
  const checkpoint = new Checkpoint();
  let late = "";
  const outbox: Outbox = given.outbox([receiver(Changed, "crm", async ({ user }, { eventId }) => {
    if (user !== "zoe") return;
    await checkpoint.wait();
    // Does not inherit the correlation id, which names Zoe.
    late = await causedBy(eventId, () => change(outbox, "late"), "another");
  }, { ordered: true })]);
  await change(outbox, "zoe");
  await checkpoint.during(deliverPending(outbox), async () => {
    // The request for caused events also applies to an erasure that began without it.
    await erase(outbox, ZOE);
    const { running, causedEventIds } = await erase(outbox, { ...ZOE, includeCaused });
    assert.deepEqual([running, causedEventIds], [1, []]);
  });
  return late;
}

export const eraseCausedCases: Cases = {
  "erases caused events transitively, on request": async (given) => {
    const outbox = given.outbox([receiver(Changed, "crm", () => {})]);
    const child = await effectOf(await change(outbox, "zoe"), outbox, "child");
    await effectOf(child, outbox, "grandchild");
    await effectOf(await change(outbox, "maxine"), outbox, "other");
    const before = await tracesOf(given, "other");
    for (const dryRun of [true, false]) {
      assert.notDeepEqual(await tracesOf(given, "child"), []);
      const { events, cancelled, causedEventIds } = await erase(outbox, { ...ZOE, includeCaused: true, dryRun });
      assert.deepEqual([events, cancelled, causedEventIds], [3, 3, []]);
    }
    assert.deepEqual([await tracesOf(given, "zoe"), await tracesOf(given, "child")], [[], []]);
    assert.deepEqual(await tracesOf(given, "other"), before);
    await assert.rejects(erase(outbox, { ...ZOE, includeCaused: "no" as never }), /includeCaused/);
  },

  "erases the events that a key's messages caused": async (given) => {
    const outbox = given.outbox([receiver(Changed, "crm", () => {})]);
    const id = crypto.randomUUID();
    await receiveMessage(billing(given, () => {}), message({ id, ...ZOE }));
    await effectOf(id, outbox, "child");
    assert.equal((await erase(outbox, { ...ZOE, includeCaused: true })).events, 1);
    assert.deepEqual(await tracesOf(given, "child"), []);
  },

  "a confirmed run lists a caused event that was not previewed": async (given) => {
    const outbox = given.outbox([receiver(Changed, "crm", () => {})]);
    const id = await change(outbox, "zoe");
    await effectOf(id, outbox, "child");
    const request = { ...ZOE, includeCaused: true };
    const { preview } = await Preview.take(outbox, (options) => erase(outbox, { ...request, ...options }));
    const late = await effectOf(id, outbox, "late");
    const { events, causedEventIds } = await erase(outbox, { ...request, ...preview.options });
    assert.deepEqual([events, causedEventIds], [2, [late]]);
  },

  "lists the caused events of every batch after an interruption, and only once": async (given) => {
    const outbox = given.outbox([], { events: [Changed] });
    const events = upTo(BATCH_ROWS + 1).map((step) => Changed({ user: "zoe", step }));
    const ids = (await given.fire(outbox, ...events)).sort();
    const effects = [await effectOf(ids[0]!, outbox, "first"), await effectOf(ids.at(-1)!, outbox, "last")];
    const stop = new AbortController();
    await assert.rejects(erase(outbox, { ...ZOE, signal: stop.signal, onProgress: () => stop.abort() }), /abort/i);
    assert.deepEqual((await erase(outbox, ZOE)).causedEventIds, effects.sort());
    assert.deepEqual(await tracesOf(given, "zoe"), []);
    assert.deepEqual((await erase(outbox, { key: "key-maxine" })).causedEventIds, []);
  },

  "lists caused events when repeated after any storage call fails": (given) => repeatsErasure(given, false, false),
  "lists caused events when repeated after any failure and a prune": (given) => repeatsErasure(given, false, true),
  "erases caused events when repeated after any storage call fails": (given) => repeatsErasure(given, true, false),
  "erases caused events when repeated after any failure and a prune": (given) => repeatsErasure(given, true, true),

  ...Object.fromEntries(
    Object.entries(MAINTENANCE).map(([name, maintain]) => [
      `${name} finishes an erasure, and an event that a handler fires after the erasure is still listed`,
      async (given: Given) => {
        const late = await fireAfterErasure(given, false);
        await maintain(given);
        assert.deepEqual(await tracesOf(given, "zoe"), []);
        const outbox = given.outbox([]);
        for (const other of [{ key: "key-maxine" }, { actor: "user:maxine", includeCaused: true }]) {
          const { events, causedEventIds } = await erase(outbox, other);
          assert.deepEqual([events, causedEventIds], [0, []]);
        }
        assert.deepEqual((await erase(outbox, { actor: "user:zoe", dryRun: true })).causedEventIds, [late]);
        assert.deepEqual((await erase(outbox, ZOE)).causedEventIds, [late]);
        assert.deepEqual(await subjectsOf(given), ["key-late", "user:late"]);
      },
    ]),
  ),

  "maintenance erases an event that a handler fires afterwards, if caused events were included": async (given) => {
    await fireAfterErasure(given, true);
    await pruneEvents(given.outbox([]));
    assert.deepEqual([await tracesOf(given, "zoe"), await tracesOf(given, "late")], [[], []]);
  },

  "caused events can still be included after maintenance has finished an erasure": async (given) => {
    await fireAfterErasure(given, false);
    const outbox = given.outbox([]);
    await pruneEvents(outbox);
    await erase(outbox, { ...ZOE, includeCaused: true });
    assert.deepEqual([await tracesOf(given, "late"), await subjectsOf(given)], [[], []]);
  },

  "maintenance removes a key's digest once the caused events are erased": async (given) => {
    const late = await fireAfterErasure(given, false);
    const outbox = given.outbox([]);
    await pruneEvents(outbox);
    await erase(outbox, { eventIds: [late] });
    await pruneEvents(outbox);
    assert.deepEqual(await subjectsOf(given), []);
  },

  "a limited prune and a consumer warn once if they may not finish erasures, and go on": async (given) => {
    const storage = withErasure(given, { erasedEvents: () => Promise.reject(new Error("permission denied")) });
    const outbox = given.unheard({ storage, events: [Changed] });
    const warnings = () => given.logs.lines("warning").filter((line) => line.includes("could not clean up")).length;
    await change(outbox, "zoe");
    await assert.rejects(pruneEvents(outbox, expired()), /permission denied/);
    assert.deepEqual([(await pruneEvents(outbox, { ...expired(), limit: 1 })).events, warnings()], [1, 1]);

    const clock = new ManualClock(new Date());
    const consumer = billing(given, () => {}, { outbox: testOutbox({ storage, receivers: [], clock }) });
    const maintenance = inboxUpkeepOf(boundConsumerOf(consumer, "test"), new AbortController().signal, true);
    for (const _ of upTo(3)) {
      await clock.advance({ minutes: 1 });
      await maintenance.runDue();
    }
    assert.equal(warnings(), 2);
  },

  "a single pass prunes even if its search of erased events takes the remaining time": async (given) => {
    const stop = new AbortController();
    const storage = withErasure(given, {
      erasedEvents(state, after) {
        if (after !== null) stop.abort();
        return Promise.resolve(state === "finished" ? upTo(BATCH_ROWS).map(() => crypto.randomUUID()) : []);
      },
    });
    const Done = event<null>("done", { retention: "settled" });
    const outbox = given.unheard({ storage, events: [Done] });
    await given.fire(outbox, Done(null));
    const { upkeep } = await runOnce(outbox, { deadlineMs: 60_000, concurrency: 1, signal: stop.signal });
    assert.deepEqual([upkeep.pruned, stop.signal.aborted], [1, true]);
  },

  "an erased event is not pruned while it is the only link to an unlisted event": async (given) => {
    const outbox = given.outbox([receiver(Changed, "crm", () => {})]);
    const id = await change(outbox, "zoe");
    const child = await effectOf(id, outbox, "child");
    await given.storage.queries(erasureQueries).eraseEvents([id]);
    assert.equal((await pruneEvents(outbox, expired())).events, 0);
    assert.deepEqual((await erase(outbox, ZOE)).causedEventIds, [child]);
    await erase(outbox, { eventIds: [child] });
    assert.equal((await pruneEvents(outbox, expired())).events, 2);
  },

  "pages through erased events, also those of one transaction and those just finished": async (given) => {
    const outbox = given.outbox([], { events: [Changed] });
    const ids: string[] = [];
    for (const _ of upTo(2)) {
      const events = upTo(3).map((step) => Changed({ user: "zoe", step }));
      ids.push(...(await outbox.transaction((tx) => fireAll(tx, events))).map(String));
    }
    await given.storage.queries(erasureQueries).eraseEvents(ids);
    for (const state of ["unfinished", "finished"] as const) {
      const pages: string[][] = [];
      for (const _ of upTo(4)) {
        pages.push(await given.storage.queries(erasureQueries).erasedEvents(state, pages.at(-1)?.at(-1) ?? null, 2));
        await given.storage.queries(erasureQueries).finishEvents(pages.at(-1)!.slice(-1));
      }
      assert.deepEqual(pages, [ids.slice(0, 2), ids.slice(2, 4), ids.slice(4), []]);
      await given.storage.queries(erasureQueries).finishEvents(ids);
    }
    assert.deepEqual(
      await given.storage.queries(erasureQueries).erasedEvents("finished", crypto.randomUUID(), 2),
      ids.slice(0, 2),
    );
  },

  "a single pass erases a message that arrived after its event was erased": async (given) => {
    const outbox = given.outbox([], { events: [Changed] });
    const id = await change(outbox, "zoe");
    await erase(outbox, ZOE);
    await receiveMessage(billing(given, () => Promise.reject(new Error("zoe bounced"))), message({ id, ...ZOE }));
    await runOnce(outbox, { deadlineMs: 60_000, concurrency: 1, signal: undefined });
    assert.deepEqual([await states(given), await tracesOf(given, "zoe")], [["discarded 1"], []]);
  },
};
