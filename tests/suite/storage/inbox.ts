import assert from "node:assert/strict";
import { runInNewContext } from "node:vm";
import type { ClaimedMessage, Parking } from "../../../src/storage/contract/inbox.ts";
import { HANG_LIMIT_MS } from "../../support/wait_for.ts";
import type { Cases, Given } from "./given.ts";
import { aMessage, range } from "./samples.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";
import { inboxQueries } from "../../../src/operations/messages/inbox_queries.ts";

const CLAIM = { consumer: "billing", worker: "w", leaseMs: 60_000, limit: 10, outside: false };
const NOW: Parking = { attempts: 1, maxAttempts: 5, wait: { ms: 0 }, error: "Error: no luck" };

/** What a claim finds, with the ids of its messages in order. */
async function claimed(given: Given, now = given.now, more: Partial<typeof CLAIM> = {}): Promise<ClaimedMessage[]> {
  return await given.storage.inbox.claim({ ...CLAIM, ...more }, now);
}

const idsOf = (messages: readonly { readonly messageId: string }[]) => messages.map(({ messageId }) => messageId);

export const inboxCases: Cases = {
  "a message is claimed once, in the transaction that carries its work": async (given) => {
    const { inbox } = given.storage;
    const begin = (id: string) =>
      given.storage.transaction((tx) => inbox.begin(tx, aMessage(id), HANG_LIMIT_MS, given.now));
    assert.equal(await begin("1"), true);
    assert.equal(await begin("1"), false);
    const undone = given.storage.transaction(async (tx) => {
      assert.equal(await inbox.begin(tx, aMessage("2"), HANG_LIMIT_MS, given.now), true);
      throw new Error("undone");
    });
    await assert.rejects(undone, /undone/);
    assert.equal(await begin("2"), true);
    assert.equal(
      await given.storage.transaction((tx) =>
        inbox.begin(tx, aMessage("1", { consumer: "search" }), HANG_LIMIT_MS, given.now)
      ),
      true,
      "Each consumer has it",
    );
  },

  "a body from another realm, as under Jest, keeps its bytes": async (given) => {
    const body = runInNewContext("new Uint8Array([123, 125])");
    await given.storage.inbox.park(aMessage("m", { body }), NOW, given.now);
    assert.deepEqual((await claimed(given)).map(({ body }) => [...body]), [[123, 125]]);
  },

  "a parked message keeps its bytes, text and queue position": async (given) => {
    const { inbox } = given.storage;
    const body = new Uint8Array([...range(256), 0, 0]);
    const texts = ["'quoted' \"twice\"", "ünïcödé ☂ 💡", "a\\b\nc", "%$1?1{}", "x".repeat(255)];
    for (const text of texts) {
      const headers = { [text]: text, "nul": "a\0b" };
      assert.equal(await inbox.park(aMessage(text, { topic: text, key: text, body, headers }), NOW, given.now), true);
    }
    const all = await claimed(given);
    assert.deepEqual(idsOf(all), texts);
    for (const [index, one] of all.entries()) {
      const text = texts[index]!;
      const { topic, key, attempts, maxAttempts, lapses, ageMs, version } = one;
      assert.deepEqual({ topic, key, attempts, maxAttempts, lapses, ageMs, version }, {
        topic: text,
        key: text,
        attempts: 1,
        maxAttempts: 5,
        lapses: 0,
        ageMs: 0,
        version: 1,
      });
      assert.deepEqual(one.body, body);
      assert.deepEqual(one.headers, { [text]: text, "nul": "a\0b" });
    }
  },

  "claims one consumer's due messages in time order, up to the limit": async (
    given,
  ) => {
    const { inbox } = given.storage;
    await inbox.park(aMessage("later"), { ...NOW, wait: { ms: 5000 } }, given.now);
    await inbox.park(aMessage("last"), { ...NOW, wait: { until: given.later(3000) } }, given.now);
    await inbox.park(aMessage("first"), { ...NOW, wait: { ms: 1000 } }, given.now);
    await inbox.park(aMessage("other", { consumer: "search" }), NOW, given.now);
    assert.deepEqual(await claimed(given), []);
    assert.equal(await inbox.nextDue("billing", given.now), 1000);
    assert.equal(await inbox.nextDue("search", given.now), 0);
    assert.equal(await inbox.nextDue("nobody", given.now), null);
    assert.deepEqual(idsOf(await claimed(given, given.later(4000), { limit: 1 })), ["first"]);
    assert.deepEqual(idsOf(await claimed(given, given.later(4000))), ["last"]);
    assert.deepEqual(await claimed(given, given.later(4000)), [], "Both are held");
  },

  "the next message is due at the earliest retry or lease expiry": async (given) => {
    const { inbox } = given.storage;
    for (const leaseMs of [9000, 4000]) {
      await inbox.park(aMessage(`leased ${leaseMs}`), NOW, given.now);
      await inbox.claim({ consumer: "billing", worker: "w", limit: 1, leaseMs, outside: false }, given.now);
    }
    assert.equal(await inbox.nextDue("billing", given.now), 4000);
    for (const ms of [5000, 3000]) {
      await inbox.park(aMessage(`parked ${ms}`), { ...NOW, wait: { ms } }, given.now);
      assert.equal(await inbox.nextDue("billing", given.now), Math.min(ms, 4000));
    }
  },

  "a lapsed claim is taken over, counted and invalidated": async (given) => {
    const { inbox } = given.storage;
    await inbox.park(aMessage("1"), NOW, given.now);
    const [first] = await claimed(given);
    assert.deepEqual(await claimed(given, given.later(59_000)), []);
    const [second] = await claimed(given, given.later(61_000));
    assert.deepEqual([first?.lapses, second?.lapses], [0, 1]);
    assert.equal(await inbox.settle(first!.fence, { kind: "processed" }, given.later(61_000)), false);
    assert.deepEqual([...await inbox.renew([first!.fence], 60_000, given.later(61_000))], []);
    assert.deepEqual([...await inbox.renew([second!.fence], 60_000, given.later(90_000))], [second!.fence.id]);
    assert.deepEqual(await claimed(given, given.later(140_000)), [], "Renewed");
    assert.equal(await inbox.settle(second!.fence, { kind: "processed" }, given.later(140_000)), true);
  },

  "fences are unique under a frozen clock": async (given) => {
    const { inbox } = given.storage;
    await inbox.park(aMessage("1"), NOW, given.now);
    const [first] = await claimed(given, given.now, { leaseMs: 0 });
    const [second] = await claimed(given, given.now, { leaseMs: 0 });
    assert.notEqual(first!.fence.claimedAt, second!.fence.claimedAt);
    assert.equal(await inbox.settle(first!.fence, { kind: "processed" }, given.now), false);
  },

  "a settlement parks, completes or dead-letters, and applies once": async (given) => {
    const { inbox } = given.storage;
    for (const id of ["parked", "processed", "stale", "dead"]) await inbox.park(aMessage(id), NOW, given.now);
    const [parked, processed, stale, dead] = await claimed(given);
    const wait = { ms: 1000 };
    assert.equal(
      await inbox.settle(parked!.fence, { kind: "parked", counted: true, wait, error: "again" }, given.now),
      true,
    );
    assert.equal(await inbox.settle(processed!.fence, { kind: "processed" }, given.now), true);
    assert.equal(await inbox.settle(stale!.fence, { kind: "stale" }, given.now), true);
    const asDead = { kind: "dead", counted: true, reason: "exhausted", error: "Error: the last" } as const;
    assert.equal(await inbox.settle(dead!.fence, asDead, given.now), true);
    assert.equal(await inbox.settle(dead!.fence, asDead, given.now), false);
    assert.deepEqual(
      (await claimed(given, given.later(1000))).map(({ messageId, attempts }) => [messageId, attempts]),
      [
        ["parked", 2],
      ],
    );
    const [record, ...more] = await given.storage.queries(messageQueries).dead({ limit: 10 });
    assert.equal(more.length, 0);
    assert.deepEqual([record!.messageId, record!.reason, record!.error, record!.attempts, record!.diedAt], [
      "dead",
      "exhausted",
      "Error: the last",
      2,
      given.now,
    ]);
    assert.equal(await given.storage.queries(messageQueries).replay([record!.id], given.later(2000)), 1);
    const [again] = await claimed(given, given.later(2000));
    assert.deepEqual([again?.messageId, again?.attempts, again?.ageMs], ["dead", 0, 0]);
    assert.deepEqual(again?.body, new TextEncoder().encode("{}"));
  },

  "a worker's earlier claim cannot open or dead-letter a message that it has claimed again": async (given) => {
    const { inbox } = given.storage;
    await inbox.park(aMessage("1"), NOW, given.now);
    const [earlier] = await claimed(given);
    const [later] = await claimed(given, given.later(61_000));
    const opens = ({ fence }: ClaimedMessage) =>
      given.storage.transaction((tx) => inbox.open(tx, fence, HANG_LIMIT_MS));
    assert.deepEqual([await opens(earlier!), await opens(later!)], [false, true]);
    const outcome = { kind: "dead", counted: true, reason: "exhausted", error: "Error: late" } as const;
    assert.equal(await inbox.settle(earlier!.fence, outcome, given.now), false);
    assert.deepEqual(await given.storage.queries(messageQueries).dead({ limit: 10 }), []);
  },

  "a rollback undoes the row lock and the settlement": async (given) => {
    const { inbox } = given.storage;
    await inbox.park(aMessage("1"), NOW, given.now);
    const [one] = await claimed(given);
    const undone = given.storage.transaction(async (tx) => {
      assert.equal(await inbox.open(tx, one!.fence, HANG_LIMIT_MS), true);
      assert.equal(await inbox.settle(one!.fence, { kind: "processed" }, given.now, tx), true);
      throw new Error("undone");
    });
    await assert.rejects(undone, /undone/);
    assert.equal(await inbox.settle(one!.fence, { kind: "processed" }, given.now), true);
    assert.equal(await given.storage.transaction((tx) => inbox.open(tx, one!.fence, HANG_LIMIT_MS)), false);
  },

  "a message open in a transaction is locked and skipped": async (given) => {
    // A single-writer database has no concurrent writes.
    if (given.storage.capabilities.singleWriter) return;
    const { inbox } = given.storage;
    for (const id of ["opened", "other"]) await inbox.park(aMessage(id), NOW, given.now);
    const [opened] = await claimed(given);
    await given.storage.transaction(async (tx) => {
      assert.equal(await inbox.open(tx, opened!.fence, 30_000), true);
      const others = await given.second.inbox.claim({ ...CLAIM, worker: "other" }, given.later(61_000));
      assert.deepEqual(idsOf(others), ["other"], "Both leases have lapsed");
      assert.equal(await inbox.settle(opened!.fence, { kind: "processed" }, given.later(61_000), tx), true);
    });
    assert.deepEqual(await claimed(given, given.later(62_000)), []);
  },

  "parking or dead-lettering reports an already processed message": async (given) => {
    const { inbox } = given.storage;
    const asDead = { attempts: 0, maxAttempts: 5, reason: "unparseable", error: "no JSON" } as const;
    assert.equal(await inbox.deadLetter(aMessage("1", { version: null }), asDead, given.now), true);
    assert.equal(await inbox.deadLetter(aMessage("1"), asDead, given.now), false);
    assert.equal(await inbox.park(aMessage("1"), NOW, given.now), false);
    assert.equal((await given.storage.queries(messageQueries).dead({ limit: 10 })).length, 1);
    assert.equal(
      await given.storage.transaction((tx) => inbox.begin(tx, aMessage("1"), HANG_LIMIT_MS, given.now)),
      false,
    );
  },

  "accepts higher and equal ranks, not lower ones, across the bigint range": async (given) => {
    const raise = (rank: bigint, key = "k") =>
      given.storage.transaction((tx) => given.storage.inbox.rank(tx, aMessage("1", { key }), rank, given.now));
    const all = [];
    for (const rank of [-(2n ** 63n), 1n, 1n, 0n, 2n ** 53n + 1n, 2n ** 53n, 2n ** 63n - 1n]) {
      all.push(await raise(rank));
    }
    assert.deepEqual(all, [true, true, true, false, true, false, true]);
    assert.equal(await raise(0n, "another"), true);
  },

  "external work becomes a gap when its claim lapses, and is reconciled once": async (given) => {
    const { inbox } = given.storage;
    const lease = { worker: "w", leaseMs: 1000, maxAttempts: 5 };
    const hold = () => given.storage.transaction((tx) => inbox.hold(tx, aMessage("1"), lease, given.now));
    const fence = await hold();
    assert.notEqual(fence, null);
    assert.equal(await hold(), null);
    assert.deepEqual(await given.storage.queries(messageQueries).gaps({ limit: 10 }, given.later(999)), []);
    const [gap] = await given.storage.queries(messageQueries).gaps({ limit: 10 }, given.later(1000));
    assert.deepEqual([gap?.messageId, gap?.claimedBy, gap?.claimedAt, gap?.lapsedAt], [
      "1",
      "w",
      given.now,
      given.later(1000),
    ]);
    assert.deepEqual(await given.storage.queries(inboxQueries).count({}, given.later(1000)), [{
      consumer: "billing",
      parked: 0,
      dead: 0,
      waiting: 0,
      claimed: 0,
      gap: 1,
    }]);
    assert.equal(await given.storage.queries(messageQueries).reconcile([gap!.id], given.later(999)), 0);
    assert.equal(await given.storage.queries(messageQueries).reconcile([gap!.id], given.later(1000)), 1);
    assert.equal(await given.storage.queries(messageQueries).reconcile([gap!.id], given.later(1000)), 0);
    assert.equal(await inbox.settle(fence!, { kind: "processed" }, given.later(1000)), false, "It is another's now");
    const [again] = await claimed(given, given.later(1000), { outside: true });
    assert.equal(again?.messageId, "1");
    assert.equal(
      (await given.storage.queries(messageQueries).gaps({ limit: 10 }, given.later(120_000))).length,
      1,
      "A death in the retry is a gap too",
    );
  },

  "pages through dead messages": async (given) => {
    const { inbox } = given.storage;
    const asDead = { attempts: 0, maxAttempts: 5, reason: "permanent", error: "x" } as const;
    for (const n of range(5)) await inbox.deadLetter(aMessage(`m${n}`), asDead, given.later(n * 1000));
    const first = await given.storage.queries(messageQueries).dead({ limit: 3 });
    const rest = await given.storage.queries(messageQueries).dead({ limit: 3, after: first.at(-1)!.id });
    assert.deepEqual(idsOf([...first, ...rest]), ["m0", "m1", "m2", "m3", "m4"]);
    assert.deepEqual(
      idsOf(
        await given.storage.queries(messageQueries).dead({
          limit: 9,
          since: given.later(1000),
          until: given.later(3000),
        }),
      ),
      [
        "m1",
        "m2",
      ],
    );
    assert.deepEqual(
      idsOf(await given.storage.queries(messageQueries).dead({ limit: 9, messageIds: ["m4", "none"] })),
      ["m4"],
    );
    assert.equal(await given.storage.queries(messageQueries).discard(first.map(({ id }) => id), given.now), 3);
    assert.deepEqual(await given.storage.queries(inboxQueries).count({}, given.now), [{
      consumer: "billing",
      parked: 0,
      dead: 2,
      waiting: 0,
      claimed: 0,
      gap: 0,
    }]);
  },

  "announcing again updates a consumer's last-seen time": async (given) => {
    const { inbox } = given.storage;
    await inbox.announce("b", [{ topic: "t", version: 2 }, { topic: "t", version: 1 }], given.now);
    await inbox.announce("a", [{ topic: "t", version: 1 }], given.now);
    await inbox.announce("b", [{ topic: "t", version: 2 }], given.later(1000));
    assert.deepEqual(await given.storage.queries(monitorQueries).seenConsumers(), [
      { consumer: "a", topic: "t", version: 1, lastSeen: given.now },
      { consumer: "b", topic: "t", version: 1, lastSeen: given.now },
      { consumer: "b", topic: "t", version: 2, lastSeen: given.later(1000) },
    ]);
  },
};
