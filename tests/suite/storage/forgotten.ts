import assert from "node:assert/strict";
import { all, type Cases } from "./given.ts";
import { pruned } from "./prune.ts";
import { wanted } from "./reopen.ts";
import { dead, forgotten, range, retryIn, succeeded } from "./samples.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";
import { successQueries } from "../../../src/storage/sql/queries/successes.ts";

export const forgottenCases: Cases = {
  "deletes the delivery and keeps the event": async (given) => {
    const event = await given.fire({ receivers: ["a", "b", "c"] });
    const claimed = await given.claim({ receivers: ["a", "b", "c"] });
    assert.deepEqual(await given.storage.settle(all(claimed, forgotten), given.now), ["applied", "applied", "applied"]);
    assert.deepEqual(await given.rows(), []);
    assert.deepEqual((await given.storage.findEvents({})).map(({ id }) => id), [event.id]);
  },

  "records other outcomes in the batch normally": async (given) => {
    const keys = ["forgotten", "kept", "failed", "dead", "also forgotten"];
    await given.fire({ receivers: keys });
    const claimed = await given.claim({ receivers: keys });
    const settlements = Object.fromEntries(
      keys.map((key, i) => [key, [forgotten, succeeded, retryIn(1), dead(), forgotten][i]!]),
    );
    const answers = await given.storage.settle(
      claimed.map(({ fence, receiverKey }) => ({ fence, settlement: settlements[receiverKey]! })),
      given.now,
    );
    assert.deepEqual(answers, keys.map(() => "applied"));
    const rows = (await given.rows()).map(({ receiverKey, status }) => `${receiverKey} ${status}`).sort();
    assert.deepEqual(rows, ["dead dead", "failed failed", "kept succeeded"]);
  },

  "requires the claim and applies once": async (given) => {
    const held = await given.held({ leaseMs: 1_000 });
    const rival = await given.claimOne({ worker: "thief", now: given.later(1_000) });
    assert.equal(await given.settle(held, forgotten), "lost");
    const { claimedBy } = held.fence;
    assert.equal(await given.settle({ fence: { ...rival.fence, claimedBy } }, forgotten), "lost");
    assert.equal((await given.row()).claimedBy, "thief");
    await given.settled(rival, retryIn(0));
    assert.equal(await given.settle(rival, forgotten), "already");
    assert.equal((await given.row()).status, "failed");
  },

  "a resend finds no row, as do other workers": async (given) => {
    const held = await given.held();
    await given.settled(held, forgotten);
    assert.equal(await given.settle(held, forgotten), "gone");
    assert.equal(await given.settle(held, retryIn(0)), "gone");
    assert.equal(await given.storage.acknowledge(held.fence, given.limits), null);
    assert.equal(await given.storage.take({ fence: held.fence, worker: "task", leaseMs: 1_000 }), null);
    assert.deepEqual(await given.claim({ now: given.later(3_600_000) }), []);
    assert.deepEqual(await given.rows(), []);
  },

  "commits atomically with the receiver's work": async (given) => {
    given.limits = { ...given.limits, success: forgotten };
    const held = await given.held();
    const abandoned = await given.acknowledge(held);
    await given.note(abandoned.tx.client, "undone");
    await abandoned.abandon();
    assert.equal((await given.row()).status, "claimed");
    const opened = await given.acknowledge(held);
    await given.note(opened.tx.client, "work");
    assert.equal(await opened.finish(forgotten), "applied");
    assert.deepEqual([await given.rows(), await given.notes()], [[], ["work"]]);
  },

  "a lost claim opens no transaction and deletes nothing": async (given) => {
    const held = await given.held({ leaseMs: 1_000 });
    await given.claimOne({ worker: "other", now: given.later(1_000) });
    assert.equal(await given.storage.acknowledge(held.fence, { ...given.limits, success: forgotten }), null);
    assert.equal((await given.row()).claimedBy, "other");
  },

  "work that changed its own claim is rolled back, alone or in a batch": async (given) => {
    const table = given.database.table("deliveries");
    for (const count of [1, 2]) {
      await given.fireMany(count);
      const fences = (await given.claim({ limit: count })).map(({ fence }) => fence);
      const opened = (await given.storage.acknowledgeAll(fences, { timeoutMs: given.limits.timeoutMs }))!;
      await given.note(opened.tx.client, "work");
      await given.database.execute(
        opened.tx.client,
        `update ${table} set claimed_by = 'other' where id = ${fences[0]!.id}`,
      );
      assert.deepEqual(await opened.finishAll(fences.map(() => forgotten)), Array(count).fill("lost"));
    }
    assert.deepEqual([(await given.rows()).length, await given.notes()], [3, []]);
  },

  "commits atomically with a caller's transaction": async (given) => {
    const held = await given.held();
    const undo = new Error("undo");
    const settled = given.storage.transaction(async (tx) => {
      assert.equal(await given.storage.settleWithin(tx, { fence: held.fence, settlement: forgotten }), "applied");
      throw undo;
    });
    await assert.rejects(settled, undo);
    assert.equal((await given.row()).status, "claimed");
    await given.storage.transaction((tx) =>
      given.storage.settleWithin(tx, { fence: held.fence, settlement: forgotten })
    );
    assert.deepEqual(await given.rows(), []);
  },

  "replay adds a delivery with a new id": async (given) => {
    const event = await given.fire();
    const held = await given.claimOne();
    await given.settled(held, forgotten);
    const again = [wanted(event, { receiverKey: "stock.reserve" })];
    assert.deepEqual(await given.storage.queries(replayQueries).countReopen(again), { reopened: 0, added: 1 });
    assert.deepEqual(await given.storage.queries(replayQueries).reopen(again, given.now), { reopened: 0, added: 1 });
    const added = await given.claimOne();
    assert.ok(BigInt(added.fence.id) > BigInt(held.fence.id));
    assert.equal(await given.settle(held, forgotten), "gone");
  },

  "an event with no remaining rows is pruned normally": async (given) => {
    for (const deleteWhen of ["succeeded", "settled", null] as const) {
      await given.fire({ deleteWhen });
      assert.equal(await pruned(given, deleteWhen ?? "ordinary"), 0);
      await given.settled(await given.claimOne(), forgotten);
      assert.equal(await pruned(given, deleteWhen ?? "ordinary"), 1);
    }
  },

  "updates the receiver's last success unless a later one exists": async (given) => {
    await Promise.all(range(5).map((n) => given.storage.queries(successQueries).rememberSuccess("a", given.later(n))));
    await given.storage.queries(successQueries).rememberSuccess("b", given.later(7));
    const { successes } = await given.storage.queries(successQueries).lastSuccesses(["a", "b", "c"], given.now);
    const found = Object.fromEntries(successes.map(({ receiverKey, succeededAt }) => [receiverKey, succeededAt]));
    assert.deepEqual(found, { a: given.later(4), b: given.later(7) });
  },
};
