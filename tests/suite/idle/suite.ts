/** Idle work does not grow with stored rows, and still finds the rows that need it. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  consumer,
  deliverPending,
  erase,
  event,
  fireAll,
  handle,
  type Outbox,
  pause,
  PermanentFailure,
  receiveMessage,
  receiver,
  type ReceiverOptions,
  requeueDead,
  RetryAfter,
  runConsumer,
  type Settings,
} from "../../../mod.ts";
import { PROBED_ROWS } from "../../../src/operations/prune/cleanup_queries.ts";
import { inProcessBroker } from "../../../src/testing/in_process_broker.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import { stepsWithWork } from "../outbox/operations/prune_steps.ts";
import { Given, type MeteredDatabase } from "./given.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { strandedQueries } from "../../../src/operations/prune/stranded_queries.ts";

interface User {
  readonly id: number;
  /** How long until the user's reminder is due. */
  readonly inMinutes: number;
}

const Started = event<User>("trial.started", { key: ({ id }) => `user-${id}` });
const Transient = event<User>("trial.transient", { retention: "succeeded" });
const Brief = event<User>("trial.brief", { retention: { minutes: 10 } });
const LATER = 20_000;
/** The events that one batch of a prune reads. */
const PRUNE_PAGE = 500;
const targets = ({ id }: User): string[] => [`tenant-${id}`];

const KINDS: Record<string, ReceiverOptions<User>> = {
  "a plain receiver": {},
  "an ordered receiver": { ordered: true, onDead: "block" },
  "a receiver with targets": { targets, perTarget: { globalConcurrency: 2 } },
  "an ordered receiver with targets": { ordered: true, onDead: "block", targets },
  "a receiver with limits": { globalConcurrency: 100, rateLimit: { max: 10_000, per: { seconds: 1 } } },
};

function users(firstId: number, count: number, inMinutes: number): User[] {
  return Array.from({ length: count }, (_, n) => ({ id: firstId + n, inMinutes }));
}

async function fireFor(outbox: Outbox, all: readonly User[], type: typeof Started = Started): Promise<void> {
  await outbox.transaction((tx) => fireAll(tx, all.map((user) => type(user))));
}

/** The deliveries of user 0 die. */
function reminding(
  given: Given,
  options: ReceiverOptions<User> = {},
  type: typeof Started = Started,
  settings: Settings = {},
): Outbox {
  const due = ({ inMinutes }: User): Date => new Date(given.clock.date.getTime() + inMinutes * 60_000);
  const remind = ({ id }: User): void => {
    if (id === 0) throw new PermanentFailure("no such user");
  };
  return given.outbox([receiver(type, "remind", remind, { due, ...options })], settings);
}

async function storedEvents({ storage }: Outbox): Promise<number> {
  return (await backendOf(storage).findEvents({})).length;
}

async function relayReads(given: Given, outbox: Outbox): Promise<number> {
  await using _relay = await startRelay(outbox);
  return await given.idleReads();
}

function assertNoGrowth(few: number, many: number): void {
  assert.ok(few > 0, "nothing was counted");
  assert.ok(many <= 1.2 * few + 10, `${few} reads grew to ${many}`);
}

export function describeIdleWork(name: string, open: () => Promise<MeteredDatabase>): void {
  const test = (title: string, run: (given: Given) => Promise<void>): void =>
    void it(title, async () => {
      await using database = await open();
      await run(new Given(database));
    });

  describe(`idle work on ${name}`, () => {
    for (const [kind, options] of Object.entries(KINDS)) {
      test(`does not grow with the scheduled or settled rows of ${kind}, paused or not`, async (given) => {
        const outbox = reminding(given, options);
        await fireFor(outbox, [...users(0, 3, 0), ...users(100, 3, LATER)]);
        await deliverPending(outbox);
        const few = await relayReads(given, outbox);
        await fireFor(outbox, [...users(1000, 100, 0), ...users(2000, 300, LATER)]);
        await deliverPending(outbox);
        assertNoGrowth(few, await relayReads(given, outbox));
        await pause(outbox, { receiver: "remind" }, { for: { hours: 1 } });
        assertNoGrowth(few, await relayReads(given, outbox));
      });
    }

    test("does not grow with scheduled keys while a dead delivery blocks another key", async (given) => {
      const outbox = reminding(given, { ordered: true, onDead: "block" });
      await fireFor(outbox, [...users(0, 1, 0), ...users(0, 1, 0), ...users(100, 3, LATER)]);
      assert.deepEqual(await deliverPending(outbox), { dead: 1 });
      // A waiting delivery starts the search for deleted events, which reads one page a minute.
      backendOf(outbox.storage).queries(strandedQueries).cancel = () => Promise.resolve({ deliveries: 0, next: null });
      const few = await relayReads(given, outbox);
      await fireFor(outbox, users(1000, 300, LATER));
      assertNoGrowth(few, await relayReads(given, outbox));
    });

    test("the search for cleanup steps does not grow with recent, expired or erased rows", async (given) => {
      const grow = async (count: number): Promise<number[]> => {
        const outbox = reminding(given);
        await fireFor(outbox, Array(count).fill({ id: -1, inMinutes: LATER }));
        await erase(outbox, { key: "user--1" });
        await fireFor(reminding(given, { ordered: true }), users(1, count, LATER));
        for (const type of [Transient, Brief]) await fireFor(reminding(given, {}, type), users(1, count, LATER), type);
        const inAYear = new Date(given.clock.date.getTime() + 365 * 86_400_000);
        return [
          await given.readsOf(() => stepsWithWork(outbox, given.clock.date)),
          await given.readsOf(() => stepsWithWork(outbox, inAYear)),
        ];
      };
      const [few, many] = [await grow(PROBED_ROWS), await grow(5 * PROBED_ROWS)];
      for (const [index, reads] of few.entries()) assertNoGrowth(reads, many[index]!);
    });

    test("reads one page of the events that wait to be pruned", async (given) => {
      const outbox = reminding(given, {}, Transient);
      await fireFor(outbox, users(1, 2 * PRUNE_PAGE - 1, LATER), Transient);
      const few = await relayReads(given, outbox);
      await fireFor(outbox, users(1, PRUNE_PAGE, LATER), Transient);
      assertNoGrowth(few, await relayReads(given, outbox));
    });

    test("does not grow with dead deliveries that have outlived the default retention", async (given) => {
      const outbox = reminding(given);
      const readsAfter = async (deaths: number): Promise<number> => {
        await fireFor(outbox, Array(deaths).fill({ id: 0, inMinutes: 0 }));
        await deliverPending(outbox, { batchSize: 1000 });
        given.clock.advance({ days: 100 });
        return await relayReads(given, outbox);
      };
      assertNoGrowth(await readsAfter(3 * PRUNE_PAGE - 1), await readsAfter(2 * PRUNE_PAGE));
      assert.equal(await storedEvents(outbox), 5 * PRUNE_PAGE - 1);
    });

    for (const [rule, type] of [["its own", Brief], ["the default", Started]] as const) {
      test(`prunes an event as soon as ${rule} retention ends, behind pages of kept events`, async (given) => {
        const settings = { retention: { minutes: 10 } };
        const other = reminding(given, {}, type, settings);
        await fireFor(other, users(1, 3 * PRUNE_PAGE, LATER), type);
        await given.pass(1);
        await fireFor(other, users(1, 1, 0), type);
        await deliverPending(other);
        const unrelated = receiver(Transient, "unrelated", () => {});
        await using _relay = await startRelay(given.outbox([unrelated], settings));
        await given.pass(11);
        assert.equal(await storedEvents(other), 3 * PRUNE_PAGE);
      });
    }

    test("prunes a kept event that another process delivers, within an hour or after a fire", async (given) => {
      const other = reminding(given, {}, Transient);
      const kept = users(1, PRUNE_PAGE, LATER);
      await fireFor(other, [...kept, ...kept, ...users(1, 1, 2), ...users(1, 1, 63), ...kept], Transient);
      await using _relay = await startRelay(given.outbox([receiver(Started, "unrelated", () => {})]));
      await given.pass(2);
      assert.deepEqual(await deliverPending(other), { succeeded: 1 });
      await given.passHour();
      assert.equal(await storedEvents(other), 3 * PRUNE_PAGE + 1);
      await given.pass(1);
      await fireFor(other, users(1, 1, 0), Transient);
      assert.deepEqual(await deliverPending(other), { succeeded: 2 });
      await given.pass(1);
      assert.equal(await storedEvents(other), 3 * PRUNE_PAGE);
    });

    test("prunes an event whose delivery outlasted several prunes", async (given) => {
      const finished = Promise.withResolvers<void>();
      const outbox = given.outbox([receiver(Transient, "export", () => finished.promise)], { lease: { hours: 1 } });
      await fireFor(outbox, users(1, 1, 0), Transient);
      await fireFor(reminding(given, {}, Transient), users(1, 3 * PRUNE_PAGE, LATER), Transient);
      await using _relay = await startRelay(outbox);
      await given.pass(3);
      finished.resolve();
      await waitFor(async () => await backendOf(outbox.storage).nextDue(["export"]) === null, {
        what: "the delivery to end",
      });
      await given.pass(1);
      assert.equal(await storedEvents(outbox), 3 * PRUNE_PAGE);
    });

    test("looks for the deliveries of deleted events every hour, although none is due", async (given) => {
      const outbox = reminding(given, { ordered: true });
      await using _relay = await startRelay(outbox);
      await given.pass(3);
      let searches = 0;
      backendOf(outbox.storage).queries(strandedQueries).cancel = () => {
        searches++;
        return Promise.resolve({ deliveries: 0, next: null });
      };
      await given.passHour();
      assert.equal(searches, 1);
    });

    test("orders the scheduled rows of a process in which the receiver is not ordered", async (given) => {
      const outbox = reminding(given, { ordered: true });
      await using relay = await startRelay(outbox);
      await given.pass(2);
      await fireFor(reminding(given), users(1, 1, LATER));
      await given.pass(1);
      await fireFor(outbox, [...users(1, 1, 0), ...users(2, 1, 0)]);
      await given.pass(1);
      assert.deepEqual(await relay.stop(), { succeeded: 1 });
    });

    test("orders such a row a minute later if it was locked or uncommitted at first", async (given) => {
      const outbox = reminding(given, { ordered: true });
      await using _relay = await startRelay(outbox);
      await given.pass(2);
      await fireFor(reminding(given), users(1, 1, LATER));
      const { assignOrderKeys } = backendOf(outbox.storage);
      backendOf(outbox.storage).assignOrderKeys = () => Promise.resolve(0);
      await given.pass(1);
      backendOf(outbox.storage).assignOrderKeys = assignOrderKeys;
      await given.pass(1);
      assert.equal(await backendOf(outbox.storage).assignOrderKeys(["remind"]), 0);
    });

    for (const kind of ["an ordered receiver", "an ordered receiver with targets"]) {
      test(`orders such a row before its next claim, however late it committed, for ${kind}`, async (given) => {
        const outbox = reminding(given, KINDS[kind]);
        const { assignOrderKeys } = backendOf(outbox.storage);
        backendOf(outbox.storage).assignOrderKeys = () => Promise.resolve(0);
        await fireFor(reminding(given, KINDS[kind]!.targets ? { targets } : {}), users(1, 1, LATER));
        await using relay = await startRelay(outbox);
        await given.pass(4);
        backendOf(outbox.storage).assignOrderKeys = assignOrderKeys;
        await given.pass(1);
        await fireFor(outbox, [...users(1, 1, 0), ...users(2, 1, 0)]);
        // Long enough for a poll, but not for the next round of maintenance.
        given.clock.advance({ seconds: 2 });
        await given.pass(0);
        assert.deepEqual(await relay.stop(), { succeeded: 1 });
      });
    }

    test("orders a row that such a process requeues, although nothing was fired", async (given) => {
      const unordered = reminding(given);
      await fireFor(unordered, users(0, 1, 0));
      await deliverPending(unordered);
      await using relay = await startRelay(reminding(given, { ordered: true }));
      await given.pass(2);
      await requeueDead(unordered, { receivers: ["remind"] });
      await given.pass(2);
      assert.deepEqual(await relay.stop(), { dead: 1 });
    });

    test("does not grow with a consumer's parked or processed messages", async (given) => {
      const remind = handle(Started, ({ inMinutes }) => {
        if (inMinutes > 0) throw new RetryAfter({ hours: 1 });
      });
      const billing = consumer("billing", { outbox: given.outbox([]), handlers: { "trial.started": remind } });
      const readsAfter = async (firstId: number, count: number): Promise<number> => {
        for (const payload of [...users(firstId, count, 0), ...users(firstId + count, count, LATER)]) {
          const body = new TextEncoder().encode(JSON.stringify({ event_id: `${payload.id}`, version: 1, payload }));
          const outcome = await receiveMessage(billing, {
            topic: "trial.started",
            id: null,
            key: null,
            headers: {},
            body,
          });
          assert.equal(outcome, payload.inMinutes > 0 ? "parked" : "processed");
        }
        const stop = new AbortController();
        const running = runConsumer(billing, inProcessBroker(), { signal: stop.signal });
        const [reads] = await Promise.all([given.idleReads().finally(() => stop.abort()), running]);
        return reads;
      };
      assertNoGrowth(await readsAfter(0, 3), await readsAfter(100, 60));
    });
  });
}
