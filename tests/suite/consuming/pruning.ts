import assert from "node:assert/strict";
import {
  type Consumer,
  consumer,
  type ConsumerSettings,
  handle,
  PermanentFailure,
  receiveMessage,
  RetryAfter,
  retryParked,
  type Storage,
} from "../../../mod.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { recordLogs } from "../outbox/logs.ts";
import { aboutTime } from "../outbox/timing.ts";
import { age, billing, type Cases, comeDue, type Given, type Handler, states, upTo, withInbox } from "./given.ts";
import { parkDue } from "./park_due.ts";
import { message, OrderPlaced } from "./samples.ts";
import { Source } from "./source.ts";
import { start } from "./worker.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";

/** As in a new process. No test lasts until its second prune is due. */
function cold(given: Given, settings: ConsumerSettings = {}, work: Handler = () => {}): Consumer {
  return billing(given, work, { settings: { pruneEvery: { hours: 1 }, ...settings } });
}

/** Leaves the ids of this many messages, whose window has ended. */
async function expired(given: Given, count: number): Promise<void> {
  const one = cold(given);
  for (const _ of upTo(count)) await receiveMessage(one, message());
  await age(given, 91);
}

/** Leaves this many parked messages, which are due. */
async function parked(given: Given, count: number): Promise<void> {
  const failing = cold(given, { prune: false }, () => assert.fail("no luck"));
  for (const _ of upTo(count)) await receiveMessage(failing, message());
  await comeDue(given);
}

/** The storage, with a call of `before` ahead of each statement that prunes. */
function watched(given: Given, before: () => void): Storage {
  return withInbox(given, { prune: (...args) => (before(), given.storage.inbox.prune(...args)) });
}

const rowsOf = async (given: Given): Promise<number> => (await states(given)).length;

export const pruningCases: Cases = {
  "retryParked forgets only its own consumer's expired ids, and no dead or parked message": async (given) => {
    const [old, recent] = [message(), message()];
    const handlers = { "order.placed": handle(OrderPlaced, () => {}) };
    await receiveMessage(consumer("search", { storage: given.storage, handlers }), old);
    await receiveMessage(cold(given, {}, () => Promise.reject(new PermanentFailure("never"))), message());
    const later = () => Promise.reject(new RetryAfter({ hours: 1 }));
    await receiveMessage(cold(given, {}, later), message());
    await receiveMessage(cold(given), old);
    await age(given, 2);
    await receiveMessage(cold(given), recent);
    await age(given, 89);

    const one = cold(given);
    assert.deepEqual(await retryParked(one), []);
    assert.deepEqual(await states(given), ["processed 1", "dead 1", "parked 1", "processed 1"]);
    assert.deepEqual([await receiveMessage(one, recent), await receiveMessage(one, old)], ["duplicate", "processed"]);
  },

  "retryParked keeps ids for 90 days despite a short retention, unless the window is short too": async (given) => {
    const one = message();
    const settings = { retention: { days: 1 } };
    await receiveMessage(cold(given), one);
    await age(given, 89);
    await retryParked(cold(given, settings));
    assert.equal(await receiveMessage(cold(given), one), "duplicate");
    await retryParked(billing(given, () => {}, { settings, window: { days: 1 } }));
    assert.equal(await rowsOf(given), 0);
  },

  "a worker keeps ids for 90 days despite a short retention": aboutTime(async (given) => {
    const sent = message();
    const one = billing(given, () => {}, { settings: { retention: { days: 1 }, pruneEvery: { seconds: 1 } } });
    await using _running = await start(one, new Source());
    await receiveMessage(one, sent);
    await age(given, 89);
    await takeTime(30_000);
    assert.equal(await receiveMessage(one, sent), "duplicate");
    await age(given, 2);
    await takeTime(30_000);
    assert.equal(await rowsOf(given), 0);
  }),

  "retryParked leaves pruning to a call that is outside the caller's transactions": async (given) => {
    await expired(given, 1);
    const one = cold(given);
    await given.outbox([]).joining(() => retryParked(one));
    assert.equal(await rowsOf(given), 1);
    await retryParked(one);
    assert.deepEqual([await rowsOf(given), given.logs.problems()], [0, []]);
  },

  "retryParked deletes nothing with prune: false, a longer window or an aborted signal": async (given) => {
    await expired(given, 2);
    await retryParked(cold(given, { prune: false }));
    await retryParked(billing(given, () => {}, { outbox: given.outbox([], { settings: { prune: false } }) }));
    await retryParked(billing(given, () => {}, { window: { days: 92 } }));
    const one = cold(given);
    await retryParked(one, { signal: AbortSignal.abort() });
    assert.equal(await rowsOf(given), 2);
    await retryParked(one);
    assert.equal(await rowsOf(given), 0, "The aborted call has not postponed the prune");
  },

  ...Object.fromEntries(["a new process each time", "one process"].map((caller) => [
    `retryParked deletes ten batches in a call, and catches up in ${caller}`,
    async (given: Given) => {
      await expired(given, 45);
      await parked(given, 1);
      const open = () => cold(given, { pruneBatchRows: 2 });
      const warm = open();
      const left = [];
      for (const _ of upTo(3)) {
        await retryParked(caller === "one process" ? warm : open());
        left.push(await rowsOf(given));
      }
      assert.deepEqual(left, [26, 6, 1]);
    },
  ])),

  "retryParked prunes although parked messages fill its limit": async (given) => {
    await expired(given, 3);
    await parked(given, 3);
    assert.deepEqual(await retryParked(cold(given, { pruneBatchRows: 1 }), { limit: 2 }), ["processed", "processed"]);
    assert.equal(await rowsOf(given), 3);
  },

  "retryParked prunes one batch although parked messages last until its signal aborts": async (given) => {
    await expired(given, 3);
    await parked(given, 3);
    const stop = new AbortController();
    let calls = 0;
    const one = cold(given, { pruneBatchRows: 2 }, () => void (++calls === 2 && stop.abort()));
    await retryParked(one, { signal: stop.signal });
    assert.deepEqual([calls, await rowsOf(given)], [2, 1 + 3]);
  },

  "retryParked starts no batch after its signal aborts, and the next call goes on": async (given) => {
    await expired(given, 3);
    const stop = new AbortController();
    const storage = watched(given, () => stop.abort());
    const one = billing(given, () => {}, { storage, settings: { pruneBatchRows: 1, pruneEvery: { hours: 1 } } });
    assert.deepEqual(await retryParked(one, { signal: stop.signal }), []);
    assert.equal(await rowsOf(given), 2);
    await retryParked(one);
    assert.equal(await rowsOf(given), 0);
  },

  "retryParked with nothing to do does not wait for a running handler": async (given) => {
    const [begun, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const { second } = given.database;
    const receiving = receiveMessage(cold(given, {}, () => (begun.resolve(), gate.promise)), message());
    await begun.promise;
    // A database with one connection serves nothing else meanwhile.
    if (second) assert.deepEqual(await retryParked(billing(given, () => {}, { storage: second })), []);
    gate.resolve();
    assert.equal(await receiving, "processed");
    // Behind PgBouncer, each storage warns of it once, and this may be the second one's first claim.
    assert.deepEqual(given.logs.problems().filter((line) => !line.includes("probably a pooler")), []);
  },

  "retryParked prunes once per pruneEvery, and warns once of a lasting failure": aboutTime(async (given) => {
    await expired(given, 1);
    await parked(given, 2);
    let [prunes, fails] = [0, true];
    const storage = watched(given, () => {
      prunes++;
      if (fails) throw new Error("no luck");
    });
    const one = billing(given, () => {}, { storage });
    const warnings = () => given.logs.problems().filter((line) => line.includes("could not prune its inbox")).length;
    async function callAfter(ms: number): Promise<[prunes: number, warnings: number]> {
      await takeTime(ms);
      await retryParked(one);
      return [prunes, warnings()];
    }

    assert.deepEqual(await retryParked(one), ["processed", "processed"]);
    assert.deepEqual(await callAfter(59_000), [1, 1]);
    assert.deepEqual(await callAfter(2_000), [2, 1]);
    fails = false;
    assert.deepEqual(await callAfter(61_000), [3, 1]);
    assert.equal(await rowsOf(given), 2);
    assert.deepEqual(await callAfter(59_000), [3, 1]);
    fails = true;
    assert.deepEqual(await callAfter(2_000), [4, 2], "A failure that returns is logged again");
  }),
};

/** Checks `retryParked` on a storage whose role may not delete from the inbox. */
export async function retriesWithoutPruning(storage: Backend): Promise<void> {
  const handlers = { "order.placed": handle(OrderPlaced, () => {}) };
  const instant = { milliseconds: 1 };
  const one = consumer("billing", { storage, handlers, window: instant, settings: { pruneEvery: instant } });
  const sent = message();
  await parkDue(storage, sent);
  const logs = await recordLogs();
  assert.deepEqual(await retryParked(one), ["processed"]);
  // MySQL refuses only once a row has expired.
  await waitFor(async () => (await retryParked(one), logs.problems().length > 0), { what: "the warning" });
  assert.deepEqual(await retryParked(one), []);
  assert.equal(await receiveMessage(one, sent), "duplicate");
  assert.equal(logs.problems().length, 1, logs.everything);
  assert.match(logs.problems()[0]!, /^warning: consumer billing could not prune its inbox .* or set prune: false, /);
}
