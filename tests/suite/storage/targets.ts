import assert from "node:assert/strict";
import type { LimitRecord } from "../../../src/storage/contract/limits.ts";
import { orderKeyOf, targetKey } from "../../../src/storage/contract/keys.ts";
import type { ClaimedTargets, ClaimTargetsRequest, TargetQuota } from "../../../src/storage/contract/targets.ts";
import type { Cases, Given } from "./given.ts";
import { range, released, succeeded } from "./samples.ts";
import { pruneQueries } from "../../../src/operations/prune/queries.ts";
import { pauseQueries } from "../../../src/storage/sql/queries/pauses.ts";

const key = "stock.reserve";
const unordered = { key, isOrdered: false, blocksOnDead: false };
const ordered = { key, isOrdered: true, blocksOnDead: true };

/** Writes a row for each `target:key`. */
async function fire(given: Given, ...names: string[]): Promise<void> {
  for (const name of names) {
    const [target, key] = name.split(":") as [string, string];
    await given.fire({ target, key, orderKey: orderKeyOf({ id: "", key }, target) });
  }
}

function claim(given: Given, quotas: TargetQuota[], more: Partial<ClaimTargetsRequest> = {}): Promise<ClaimedTargets> {
  const request = { worker: "worker-a", receiver: unordered, leaseMs: 1_000, window: 10, now: given.now };
  return given.storage.targets!.claim({ ...request, quotas, ...more });
}

function namesOf({ rows }: ClaimedTargets): string[] {
  return rows.map(({ target, event }) => `${target}:${event.key}`).sort();
}

export const targetCases: Cases = {
  "claims each target's first rows up to its quota, also for rows without a target": async (given) => {
    await fire(given, "x:1", "é'\":1", "é'\":2", "é'\":3", "b:1", ":1", ":2");
    await given.fire({ target: "b", orderKey: "later", dueAt: given.later(5_000) });
    const quotas = [{ target: "é'\"", limit: 2 }, { target: "b", limit: 5 }, { target: "", limit: 1 }];
    for (const receiver of [unordered, ordered]) {
      const claimed = await claim(given, quotas, { receiver });
      assert.deepEqual(namesOf(claimed), [":1", "b:1", "é'\":1", "é'\":2"]);
      for (const row of claimed.rows) await given.settled(row, released);
      const first = await claim(given, quotas, { receiver, maxBytes: 1 });
      assert.deepEqual(namesOf(first), ["é'\":1"]);
      await given.settled(first.rows[0]!, released);
    }
  },

  "skips leased rows and those before the cursor, and takes over lapsed ones": async (given) => {
    await fire(given, "a:1");
    const quota = { target: "a", limit: 5 };
    assert.deepEqual(namesOf(await claim(given, [{ ...quota, from: given.now + 1n }])), []);
    assert.deepEqual(namesOf(await claim(given, [{ ...quota, from: given.now }])), ["a:1"]);
    assert.deepEqual(namesOf(await claim(given, [quota], { ignoreBackoff: true })), []);
    assert.equal((await claim(given, [quota], { now: given.later(1_000) })).rows[0]!.lapses, 1);
  },

  "concurrent claims never take a row or an order key twice": async (given) => {
    await fire(given, ...range(6).flatMap((n) => [`a:${n}`, `b:${n}`, `b:${n}`]));
    for (const [target, receiver] of [["a", unordered], ["b", ordered]] as const) {
      const take = (limit: number) => claim(given, [{ target, limit }], { receiver });
      const claims = [...await Promise.all([2, 2, 2, 2].map(take)), await take(20)];
      assert.deepEqual(claims.flatMap(namesOf).sort(), range(6).map((n) => `${target}:${n}`));
    }
  },

  "takes named order keys first, and resumes its scan after a full quota or window": async (given) => {
    await fire(given, "a:1", "a:1", "a:2", "a:3", "a:4");
    const [first, second, third] = ["1", "2", "3"].map((key) => orderKeyOf({ id: "", key }, "a"));
    const step = async (quota: Omit<TargetQuota, "target">, window = 10) => {
      const claimed = await claim(given, [{ target: "a", ...quota }], { receiver: ordered, window });
      return [namesOf(claimed), claimed.next.get("a")];
    };
    assert.deepEqual(await step({ limit: 1, keys: [third!] }), [["a:3"], ""]);
    assert.deepEqual(await step({ limit: 2, keys: [first!] }), [["a:1", "a:2"], second]);
    assert.deepEqual(await step({ limit: 2 }, 3), [[], third]);
    assert.deepEqual(await step({ limit: 2, after: third }), [["a:4"], undefined]);
  },

  "reports the rows that became due last and those due next, with their waits": async (given) => {
    await fire(given, "old:1", "a:1", "a:1", "b:1");
    await given.fire({ target: "c", orderKey: "c", dueAt: given.later(5_000) });
    await claim(given, [{ target: "a", limit: 1 }], { receiver: ordered });
    const recent = async (receiver: typeof ordered, lookbackMs?: number) =>
      (await given.storage.targets!.recent([{ ...receiver, lookbackMs }], 3, given.later(100)))
        .map(({ target, isDue, waitMs }) => `${target} ${isDue} ${waitMs}`).sort();
    assert.deepEqual(await recent(unordered), ["a true 0", "a true 900", "b true 0", "c false 4900"]);
    assert.deepEqual(await recent(ordered), ["a true 900", "a true null", "b true 0", "c false 4900"]);
    assert.deepEqual(await recent(unordered, 50), ["c false 4900"]);
  },

  "a sweep finds each target with a claimable row once": async (given) => {
    const targets = given.storage.targets!;
    await fire(given, "one:1", "two:1", "two:2", "leased:1", "behind:1", "behind:1");
    await given.fire({ target: "later", orderKey: "later", dueAt: given.later(5_000) });
    await claim(given, [{ target: "leased", limit: 1 }, { target: "behind", limit: 1 }], { receiver: ordered });
    assert.equal(await targets.firstUntargeted(key, given.now), null);
    await fire(given, ":1");
    assert.equal(await targets.firstUntargeted(key, given.now), given.now);
    for (const [receiver, expected] of [[unordered, ["behind", "one", "two+"]], [ordered, ["one", "two+"]]] as const) {
      const found: string[] = [];
      for (let after: string | null = ""; after !== null;) {
        const step = await targets.sweep(receiver, after, 2, given.now);
        found.push(...step.targets.map(({ target, hasMore }) => hasMore ? `${target}+` : target));
        after = step.next;
      }
      assert.deepEqual(found.sort(), expected);
    }
  },

  "writes limit records by their versions, and prunes only idle ones": async (given) => {
    const { limits } = given.storage;
    const record = (receiverKey: string, more: Partial<LimitRecord> = {}): LimitRecord => ({
      receiverKey,
      version: 0,
      holders: [],
      starts: [],
      ...more,
    });
    const write = async (...records: LimitRecord[]) => [...await limits!.compareAndSetAll!(records)].sort();
    const held = await given.held();
    await limits!.compareAndSet(record(key));
    await write(record("idle"), record("held", { holders: [held.fence.id] }));
    const expiresAtMs = Number(given.later(500) / 1000n);
    assert.deepEqual(await write(record("idle"), record("rate", { expiresAtMs })), ["rate"]);
    const [stale] = await limits!.read(["idle"]);
    assert.deepEqual([await write(stale!), await write(stale!)], [["idle"], []]);
    assert.equal(await given.storage.queries(pruneQueries).pruneTargets(given.now), 1);
    assert.deepEqual([await write(record("idle")), await write(stale!)], [["idle"], []]);
    await given.settled(held, succeeded);
    assert.equal(await given.storage.queries(pruneQueries).pruneTargets(given.later(500)), 3);
    assert.equal((await limits!.read([key]))[0]!.version, 1);
  },

  "keeps a limit record whose holder's lease has lapsed": async (given) => {
    const { limits } = given.storage;
    const { fence } = await given.held({ leaseMs: 1_000 });
    await limits!.compareAndSetAll!([{ receiverKey: "held", version: 0, holders: [fence.id], starts: [] }]);
    const afterLease = given.later(5_000);
    assert.equal(await given.storage.queries(pruneQueries).pruneTargets(afterLease), 0);
    const [usage] = await limits!.read(["held"], afterLease);
    assert.deepEqual([usage!.holders, usage!.lapsed], [[fence.id], [fence.id]]);
  },

  "prunes an ended pause once no owed row has waited through it": async (given) => {
    const sinceMs = Number(given.now / 1000n);
    const common = { version: 0, receivers: [], reason: null, actor: null, sinceMs, isResumed: false, earlier: [] };
    await fire(given, "owed:1");
    await given.fire({ target: "ended", at: given.later(50) });
    await given.storage.queries(pauseQueries).compareAndSet({
      ...common,
      scope: "lane",
      name: "mail",
      untilMs: sinceMs,
    });
    for (const [name, untilMs] of [["owed", sinceMs + 10], ["ended", sinceMs + 10], ["active", null]] as const) {
      const target = { receiverKey: key, name };
      await given.storage.queries(pauseQueries).compareAndSet({
        ...common,
        scope: "receiver",
        name: targetKey(key, name),
        target,
        untilMs,
      });
    }
    assert.equal(await given.storage.queries(pruneQueries).pruneTargets(given.later(100)), 1);
    const { records } = await given.storage.queries(pauseQueries).read();
    assert.deepEqual(records.map(({ target, name }) => target?.name ?? name).sort(), ["active", "mail", "owed"]);
  },
};
