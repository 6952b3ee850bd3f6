import assert from "node:assert/strict";
import type { Settlement } from "../../../src/storage/contract/settlement.ts";
import { all, type Cases, type Given } from "./given.ts";
import { dead, orphaned, range, retryIn, succeeded } from "./samples.ts";
import { requeueQueries } from "../../../src/operations/requeue/queries.ts";
import { cancellationQueries } from "../../../src/storage/sql/queries/cancellation.ts";

function requeue(given: Given, ids: readonly string[]): Promise<number> {
  return given.storage.queries(requeueQueries).requeue(ids, given.later(60_000));
}

/** Fires and ends one delivery; returns its id. */
async function ended(given: Given, settlement: Settlement = dead()): Promise<string> {
  await given.fire();
  const claimed = await given.claimOne();
  await given.settled(claimed, settlement);
  return claimed.fence.id;
}

export const requeueCases: Cases = {
  "resets a dead row and keeps its attempt limit": async (given) => {
    const event = await given.fire({ target: "a", dueAt: given.later(-5), at: given.later(-10), maxAttempts: 3 });
    await given.settled(await given.claimOne(), retryIn(0, "Error: the first"));
    await given.claimOne({ leaseMs: 1 });
    const claimed = await given.claimOne({ now: given.later(2) });
    assert.equal(claimed.lapses, 1);
    await given.settled(claimed, dead("Error: the last"));
    assert.equal(await requeue(given, [claimed.fence.id]), 1);
    assert.deepEqual(await given.row(), {
      id: claimed.fence.id,
      eventId: event.id,
      receiverKey: "stock.reserve",
      target: "a",
      status: "pending",
      attempts: 0,
      maxAttempts: 3,
      lapses: 0,
      availableAt: given.later(60_000),
      dueAt: null,
      owedSince: given.later(60_000),
      claimedBy: null,
      claimedAt: null,
      leasedUntil: null,
      completedAt: null,
      lastError: null,
    });
  },

  "ignores rows that are not dead": async (given) => {
    const deadId = await ended(given);
    await ended(given, succeeded);
    await ended(given, orphaned);
    await ended(given, retryIn(1_000));
    await given.fire({ receivers: ["b"] });
    await given.fire({ receivers: ["c"] });
    const [pending, cancelled] = (await given.rows()).slice(-2);
    await given.storage.queries(cancellationQueries).cancel([cancelled!.id], "no longer", given.now);
    await given.fire({ receivers: ["d"] });
    await given.claimOne({ receivers: ["d"] });
    const before = await given.rows();
    const ids = before.map(({ id }) => id);
    assert.ok(ids.includes(pending!.id));
    assert.equal(await requeue(given, [...ids, "x", "9".repeat(19), "99999999999999999999"]), 1);
    const after = await given.rows();
    assert.deepEqual(after.filter(({ id }) => id !== deadId), before.filter(({ id }) => id !== deadId));
    assert.equal(await requeue(given, []), 0);
    assert.equal(await requeue(given, ids), 0);
  },

  "counts a duplicate id once": async (given) => {
    const id = await ended(given);
    assert.equal(await requeue(given, [id, id]), 1);
  },

  "the next claim has a higher fence, and late outcomes are rejected": async (given) => {
    await given.fire();
    const first = await given.claimOne();
    await given.settled(first, dead());
    await given.storage.queries(requeueQueries).requeue([first.fence.id], given.now);
    assert.equal(await given.settle(first, succeeded), "lost");
    const second = await given.claimOne();
    assert.ok(second.fence.claimedAt > first.fence.claimedAt);
    assert.equal(await given.settle(first, succeeded), "lost");
    await given.settled(second, succeeded);
  },

  "skips a deleted event": async (given) => {
    const id = await ended(given);
    await given.database.query(`delete from ${given.database.table("events")}`);
    assert.equal(await requeue(given, [id]), 0);
    assert.equal((await given.row()).status, "dead");
  },

  "uses the database clock by default": async (given) => {
    const id = await ended(given);
    assert.equal(await given.storage.queries(requeueQueries).requeue([id]), 1);
    const { availableAt, owedSince } = await given.row();
    assert.equal(availableAt, owedSince);
    given.assertNow(availableAt);
  },

  "handles 40,000 ids": async (given) => {
    const id = await ended(given);
    assert.equal(await requeue(given, [...range(40_000).map((n) => String(n + 1_000_000)), id]), 1);
  },

  "thousands of rows in one call": async (given) => {
    await given.fireMany(3_000);
    const claimed = await given.claim({ limit: 3_000 });
    await given.storage.settle(all(claimed, dead()), given.now);
    assert.equal(await requeue(given, claimed.map(({ fence }) => fence.id)), 3_000);
    assert.ok((await given.rows()).every(({ status }) => status === "pending"));
  },
};
