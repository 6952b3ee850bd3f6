import assert from "node:assert/strict";
import { PermanentFailure, receiveMessage, type Storage } from "../../../mod.ts";
import { advanceKey } from "../../../src/operations/messages/advance_key.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { messageOrderQueries, WAITS_FOR_KEY } from "../../../src/storage/sql/queries/message_order.ts";
import { systemClock } from "../../../src/util/clock.ts";
import { billing, type Cases, comeDue, deadIds, type Given, inbox } from "./given.ts";
import { message } from "./samples.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";

const KEY = { consumer: "billing", key: "order-88" };
const CLAIM = { consumer: "billing", worker: "other", leaseMs: 600_000, limit: 9, outside: false };
const ordered = { ordered: true, site: "outside" } as const;

/** The storage, with a call of `onLock` before it waits for a key's lock. */
function watchingLocks(given: Given, onLock: () => void): Storage {
  return given.changed({ serialize: (...args) => (onLock(), given.storage.serialize(...args)) });
}

/** Leaves a parked message that has the key's turn, and one that waits for it. */
async function queueOfTwo(given: Given) {
  const failing = billing(given, () => assert.fail("no luck"), { ordered: true });
  for (const sent of [message(), message()]) await receiveMessage(failing, sent);
  const [first, second] = await backendOf(given.storage).queries(messageOrderQueries).first(KEY);
  return { first: first!, second: second! };
}

export const orderedRaceCases: Cases = {
  "a message waits for one of its key whose row is not committed yet": async (given) => {
    const inserted = Promise.withResolvers<void>();
    const arrived = Promise.withResolvers<unknown>();
    const rival = billing(given, () => {}, { ...ordered, storage: watchingLocks(given, () => arrived.resolve(null)) });
    const second = inserted.promise.then(() => receiveMessage(rival, message()));
    const storage = given.changed({
      transaction: (work) =>
        given.storage.transaction(async (tx) => {
          const result = await work(tx);
          inserted.resolve();
          // With one writer, the rival cannot begin before this commits.
          if (!given.oneWriter) await Promise.race([arrived.promise, second]);
          return result;
        }),
    });
    await receiveMessage(billing(given, () => second, { ...ordered, storage }), message());
    assert.equal(await second, "parked");
  },

  "a replay gives no second message the turn while it is being passed": async (given) => {
    await receiveMessage(billing(given, () => Promise.reject(new PermanentFailure("a bug")), ordered), message());
    await queueOfTwo(given);
    await comeDue(given);
    await given.storage.inbox.settle((await given.storage.inbox.claim(CLAIM))[0]!.fence, { kind: "processed" });

    const waits = Promise.withResolvers<unknown>();
    const rival = { storage: backendOf(watchingLocks(given, () => waits.resolve(null))), clock: systemClock };
    const passing = Promise.withResolvers<void>();
    const dead = await deadIds(given);
    const replayed = passing.promise.then(() => given.storage.queries(messageQueries).replay(dead)).then(() =>
      advanceKey(rival, KEY)
    );
    const reschedule: ReturnType<typeof messageOrderQueries>["reschedule"] = async (...args) => {
      passing.resolve();
      if (!given.oneWriter) await Promise.race([waits.promise, replayed]);
      return await given.storage.queries(messageOrderQueries).reschedule(...args);
    };
    const storage = given.changedQueries(messageOrderQueries, { reschedule });
    await advanceKey({ storage, clock: systemClock }, KEY);
    await replayed;
    const claimed = await given.storage.inbox.claim(CLAIM);
    assert.deepEqual(claimed.map(({ messageId }) => messageId), [(await inbox(given))[0]!.message_id]);
  },

  "a message is not rescheduled once its due time has changed, or while it is claimed": async (given) => {
    const { first, second } = await queueOfTwo(given);
    assert.equal(
      await given.storage.queries(messageOrderQueries).reschedule({
        ...second,
        availableAt: first.availableAt,
      }, null),
      false,
    );
    await comeDue(given);
    await given.storage.inbox.claim(CLAIM);
    const [claimed] = await given.storage.queries(messageOrderQueries).first(KEY);
    assert.equal(await given.storage.queries(messageOrderQueries).reschedule(claimed!, WAITS_FOR_KEY), false);
  },

  "a message is not unblocked while it waits or is claimed": async (given) => {
    const { first, second } = await queueOfTwo(given);
    assert.equal(await given.storage.queries(messageQueries).unblock([second.id]), 0);
    await comeDue(given);
    await given.storage.inbox.claim(CLAIM);
    assert.equal(await given.storage.queries(messageQueries).unblock([first.id]), 0);
  },
};
