import assert from "node:assert/strict";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { all, type Cases, type Given } from "./given.ts";
import { dead, range, released, succeeded } from "./samples.ts";
import { cancellationQueries } from "../../../src/storage/sql/queries/cancellation.ts";

function cancel(by: Backend, given: Given, ids: readonly string[], now = given.now): Promise<string[]> {
  return by.queries(cancellationQueries).cancel(ids, "no longer wanted", now);
}

async function fired(given: Given, count: number): Promise<string[]> {
  await given.fireMany(count);
  return (await given.rows()).map(({ id }) => id);
}

async function statuses(given: Given): Promise<Record<string, number>> {
  const counts: Record<string, number> = {};
  for (const { status } of await given.rows()) counts[status] = (counts[status] ?? 0) + 1;
  return counts;
}

export const cancelRaceCases: Cases = {
  "each row is cancelled, whether or not a claim takes it meanwhile": async (given) => {
    for (const _ of range(3)) {
      const ids = await fired(given, 60);
      const [claimed, ...cancelled] = await Promise.all([
        given.claim({ limit: 30 }),
        cancel(given.second, given, ids.slice(0, 40)),
        cancel(given.second, given, ids.toReversed().slice(0, 40)),
        cancel(given.storage, given, ids.slice(10, 30)),
      ]);
      assert.deepEqual(new Set(cancelled.flat()), new Set(ids));
      const answers = await given.storage.settle(all(claimed, released), given.now);
      assert.ok(answers.every((answer) => answer === "cancelled"));
      assert.deepEqual(await statuses(given), { cancelled: 60 });
      await given.database.clear();
    }
  },

  "either a lapsed claim's outcome or the cancel wins, and the loser is informed": async (given) => {
    for (const settlement of [succeeded, dead()]) {
      for (const _ of range(5)) {
        await given.fireMany(30);
        const claimed = await given.claim({ leaseMs: 1 });
        const ids = claimed.map(({ fence }) => fence.id);
        const now = given.later(1);
        const [answers, gone] = await Promise.all([
          given.storage.settle(all(claimed, settlement), now),
          cancel(given.second, given, ids, now),
        ]);
        for (const [n, id] of ids.entries()) {
          // A row is busy until the cancel commits. A relay repeats a settlement that was answered busy.
          const answer = answers[n] === "busy" ? await given.settle(claimed[n]!, settlement, now) : answers[n];
          const hasSucceeded = answer === "applied" && settlement === succeeded;
          assert.ok(answer === "applied" || answer === "cancelled" || answer === "lost", answer);
          assert.ok(hasSucceeded || gone.includes(id));
          // A row that stays locked for the whole cancel only gets a request.
          const expected = hasSucceeded ? /succeeded/ : answer === "lost" ? /cancelled/ : /cancelled|dead/;
          assert.match((await given.row(id)).status, expected);
        }
        await given.database.clear();
      }
    }
  },

  "a row with an open receiver transaction keeps its claim, regardless of lease": async (given) => {
    await given.fireMany(2);
    const [held, other] = await given.claim({ leaseMs: 1 });
    const opened = await given.acknowledge(held!);
    const ids = [held!.fence.id, other!.fence.id];
    // On one writer a cancel waits for its turn, and finds the row settled.
    const cancelling = cancel(given.second, given, ids, given.later(5));
    if (!given.storage.capabilities.singleWriter) await cancelling;
    const [answer] = await Promise.all([opened.finish(succeeded), cancelling]);
    assert.equal(answer, "applied");
    assert.deepEqual(await cancelling, given.storage.capabilities.singleWriter ? [ids[1]] : ids.toReversed());
    assert.deepEqual(await statuses(given), { succeeded: 1, cancelled: 1 });
  },

  "a check of claims notices a cancellation that has not committed": async (given) => {
    if (given.storage.capabilities.singleWriter) return;
    await given.fireMany(2);
    const fences = (await given.claim()).map(({ fence }) => fence);
    const kinds = async () => (await backendOf(given.second).claimStates(fences)).map(({ kind }) => kind);
    await given.storage.transaction(async (tx) => {
      await given.storage.queries(cancellationQueries).cancel([fences[0]!.id], "no longer", given.now, tx);
      assert.deepEqual(await kinds(), ["locked", "held"]);
    });
    assert.deepEqual(await kinds(), ["cancelled", "held"]);
  },

  "a claim skips rows cancelled in an open transaction": async (given) => {
    const ids = await fired(given, 2);
    await given.storage.transaction(async (tx) => {
      await given.storage.queries(cancellationQueries).cancel([ids[0]!], "no longer", given.now, tx);
      if (given.storage.capabilities.singleWriter) return;
      const claimed = await given.claim({ by: given.second });
      assert.deepEqual(claimed.map(({ fence }) => fence.id), [ids[1]]);
    });
    assert.equal((await given.row(ids[0])).status, "cancelled");
  },
};
