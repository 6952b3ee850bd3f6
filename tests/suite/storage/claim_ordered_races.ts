import assert from "node:assert/strict";
import { setImmediate } from "node:timers";
import type { ClaimedDelivery } from "../../../src/storage/contract/records.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { type Cases, Given } from "./given.ts";
import { claimHeads, fireKeys, heads } from "./ordered_given.ts";
import { aDelivery, anEvent, dead, range, released, retryIn, succeeded } from "./samples.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";

/** Records `begin` and `end` per key. A key's rows must never overlap. */
class Journal {
  readonly running = new Map<string, string>();
  readonly done = new Map<string, string[]>();
  readonly faults: string[] = [];

  begin({ event, fence }: ClaimedDelivery): void {
    const other = this.running.get(event.key!);
    if (other !== undefined) this.faults.push(`${fence.id} began while ${other} of ${event.key} ran`);
    this.running.set(event.key!, fence.id);
  }

  end({ event, fence }: ClaimedDelivery, isOver: boolean): void {
    this.running.delete(event.key!);
    if (!isOver) return;
    const done = this.done.get(event.key!) ?? [];
    const last = done.at(-1);
    if (last !== undefined && BigInt(last) >= BigInt(fence.id)) this.faults.push(`${fence.id} came after ${last}`);
    this.done.set(event.key!, [...done, fence.id]);
  }
}

/** A second storage where possible; an in-memory database has only one. */
function otherOf(given: Given): Backend {
  return given.database.second ?? given.storage;
}

async function fireRound(given: Given, keys: number, rows: number): Promise<void> {
  const events = range(keys * rows).map((n) => anEvent({ key: `k${n % keys}` }));
  const newDeliveries = events.map((event) => aDelivery(event, { orderKey: event.key }));
  await given.storage.transaction((tx) => given.storage.append(tx, events, newDeliveries, given.now));
}

/** Claims and settles until done, deriving each outcome from the row's numbers. */
async function work(given: Given, journal: Journal, by: Backend, worker: string, total: number): Promise<void> {
  let after: string | undefined;
  let turn = 0;
  const isDone = () => [...journal.done.values()].reduce((sum, ids) => sum + ids.length, 0) >= total;
  while (!isDone() && journal.faults.length === 0) {
    const { rows, next } = await claimHeads(given, { by, worker, after, limit: 7, window: 16 });
    after = next.get("stock.reserve") ?? undefined;
    for (const row of rows) journal.begin(row);
    for (const row of rows) {
      const kind = (Number(row.fence.id) * 7 + turn++) % 11;
      const settlement = kind === 0 ? retryIn(0) : kind === 1 ? released : kind === 2 ? dead() : succeeded;
      // Record the end before settling, since settling lets the next row begin.
      journal.end(row, settlement.kind === "succeeded" || settlement.kind === "dead");
      const [answer] = await by.settle([{ fence: row.fence, settlement }], given.now);
      assert.equal(answer, "applied");
    }
    if (rows.length === 0) await new Promise<void>((resolve) => setImmediate(resolve));
  }
}

export const claimOrderedRaceCases: Cases = {
  "concurrent claims keep each key sequential for every outcome": async (
    given,
  ) => {
    await fireRound(given, 20, 15);
    const journal = new Journal();
    const stores = [given.storage, otherOf(given), given.storage, otherOf(given)];
    await Promise.all(stores.map((by, n) => work(given, journal, by, `worker-${n}`, 300)));
    assert.deepEqual(journal.faults, []);
    assert.equal(journal.done.size, 20);
    assert.ok([...journal.done.values()].every((ids) => ids.length === 15));
  },

  "only one concurrent claim gets a row of a key": async (given) => {
    await fireRound(given, 1, 10);
    const claimed = await Promise.all(
      range(12).map((n) => claimHeads(given, { by: n % 2 === 0 ? given.storage : otherOf(given), worker: `w${n}` })),
    );
    assert.equal(claimed.flatMap(({ rows }) => rows).length, 1);
  },

  "a claim finds nothing while another one's transaction is open, and does not wait for it": async (given) => {
    if (given.storage.capabilities.singleWriter) return;
    await fireKeys(given, "a", "b");
    await heads(given, { limit: 1, leaseMs: 1 }); // so that the receiver has its turn
    await given.storage.transaction(async (tx) => {
      await heads(given, { limit: 1, within: tx, now: given.later(60_000) });
      assert.deepEqual(await heads(given, { by: otherOf(given), worker: "worker-b", now: given.later(60_000) }), []);
    });
    assert.equal((await heads(given, { by: otherOf(given), now: given.later(60_000) })).length, 1);
  },

  "an uncommitted first claim does not block a receiver with the same key in another outbox": async (given) => {
    if (given.storage.capabilities.singleWriter) return;
    await using database = await given.fresh();
    await database.storage.migrate();
    const neighbour = new Given(database, () => given.fresh());
    const receivers = ["first.in.both"];
    for (const outbox of [given, neighbour]) await outbox.fire({ receivers, orderKey: "a" });
    await given.storage.transaction(async (tx) => {
      assert.equal((await heads(given, { receivers, within: tx })).length, 1);
      assert.equal((await heads(neighbour, { receivers })).length, 1);
    });
  },

  "a lapsed head whose receiver's transaction is open keeps its key, and no other": async (given) => {
    // On one writer nothing else is claimed meanwhile at all.
    if (given.storage.capabilities.singleWriter) return;
    await fireKeys(given, "a", "a", "b");
    const [held, other] = await heads(given, { leaseMs: 1 });
    const opened = await given.acknowledge(held!);
    const by = { by: otherOf(given), worker: "worker-b" };
    assert.deepEqual((await heads(given, { ...by, now: given.later(60_000) })).map(({ fence }) => fence.id), [
      other!.fence.id,
    ]);
    assert.equal(await opened.finish(succeeded), "applied");
    assert.deepEqual((await heads(given, { ...by, now: given.later(60_001) })).map(({ event }) => event.key), ["a"]);
  },

  "an uncommitted event does not block its key and is delivered after commit": async (given) => {
    if (given.storage.capabilities.singleWriter) return;
    const early = anEvent({ key: "a" });
    await given.storage.transaction(async (tx) => {
      await given.storage.append(tx, [early], [aDelivery(early, { orderKey: "a" })], given.now);
      await fireKeys(given, "a", "b");
      const by = otherOf(given);
      const claimed = await heads(given, { by });
      assert.deepEqual(claimed.map(({ event }) => event.key).toSorted(), ["a", "b"]);
      for (const { fence } of claimed) await by.settle([{ fence, settlement: succeeded }], given.now);
    });
    assert.deepEqual((await heads(given)).map(({ event }) => event.id), [early.id]);
  },

  "reopened rows never run concurrently with their key's other rows": async (given) => {
    await fireRound(given, 5, 10);
    const events = await given.storage.findEvents({});
    const running = new Map<string, string>();
    const faults: string[] = [];
    let isOver = false;
    const claimer = async (by: Backend, worker: string) => {
      while (!isOver) {
        const { rows } = await claimHeads(given, { by, worker });
        for (const { event, fence } of rows) {
          if (running.has(event.key!)) faults.push(`${fence.id} beside ${running.get(event.key!)}`);
          running.set(event.key!, fence.id);
        }
        for (const row of rows) {
          running.delete(row.event.key!);
          await by.settle([{ fence: row.fence, settlement: succeeded }], given.now);
        }
        if (rows.length === 0) await new Promise<void>((resolve) => setImmediate(resolve));
      }
    };
    const reopener = async () => {
      for (const round of range(12)) {
        const some = events.filter((_, n) => (n + round) % 3 === 0);
        await given.storage.queries(replayQueries).reopen(
          some.map(({ id, key }) => ({ eventId: id, deliveries: [aDelivery({ id }, { orderKey: key })] })),
          given.now,
        );
      }
      isOver = true;
    };
    await Promise.all([claimer(given.storage, "w1"), claimer(otherOf(given), "w2"), reopener()]);
    assert.deepEqual(faults, []);
  },
};
