import assert from "node:assert/strict";
import { WorkFailed } from "../../../src/errors.ts";
import type { ClaimedDelivery } from "../../../src/storage/contract/records.ts";
import type { Acknowledgement } from "../../../src/storage/contract/backend.ts";
import type { StorageTransaction } from "../../../src/storage/contract/transaction.ts";
import type { Cases, Given } from "./given.ts";
import { dead, released, retryIn, succeeded } from "./samples.ts";
import { missingTable } from "../../support/database_errors.ts";

const limits = { timeoutMs: 30_000 };

/** Claimed rows, and one transaction for all of them. */
async function opened(
  given: Given,
  count: number,
  leaseMs?: number,
): Promise<{ claimed: ClaimedDelivery[]; batch: Acknowledgement }> {
  await given.fireMany(count);
  const claimed = await given.claim(leaseMs === undefined ? { limit: count } : { limit: count, leaseMs });
  return { claimed, batch: await open(given, claimed) };
}

async function open(
  given: Given,
  claimed: readonly ClaimedDelivery[],
  within?: StorageTransaction,
): Promise<Acknowledgement> {
  const batch = await given.storage.acknowledgeAll(claimed.map(({ fence }) => fence), limits, within);
  assert.ok(batch, "Expected all claims to be held");
  return batch;
}

/** The status and the attempts of every row. */
async function ends(given: Given): Promise<string[]> {
  return (await given.rows()).map(({ status, attempts }) => `${status} ${attempts}`);
}

export const acknowledgeAllCases: Cases = {
  "the work commits together with every acknowledgement": async (given) => {
    const { claimed, batch } = await opened(given, 1000);
    await given.note(batch.tx.client, "work");
    assert.deepEqual(new Set(await batch.finishAll(claimed.map(() => succeeded))), new Set(["applied"]));
    assert.deepEqual(new Set(await ends(given)), new Set(["succeeded 1"]));
    assert.deepEqual(await given.notes(), ["work"]);
  },

  "a success leaves the other deliveries of its claim owed, alone or in a batch": async (given) => {
    await given.fireMany(4);
    const claimed = await given.claim({ limit: 4 });
    await given.settled(claimed[0]!, succeeded);
    const batch = await open(given, claimed.slice(1, 3));
    assert.deepEqual(await batch.finishAll([succeeded, succeeded]), ["applied", "applied"]);
    assert.deepEqual(await ends(given), ["succeeded 1", "succeeded 1", "succeeded 1", "claimed 0"]);
  },

  "item failures are recorded in the same commit": async (given) => {
    const { batch } = await opened(given, 4);
    await given.note(batch.tx.client, "work");
    const answers = await batch.finishAll([succeeded, retryIn(1_000, "Error: no luck"), dead(), released]);
    assert.deepEqual(answers, Array(4).fill("applied"));
    assert.deepEqual(await ends(given), ["succeeded 1", "failed 1", "dead 1", "pending 0"]);
    assert.equal((await given.rows())[1]!.lastError, "Error: no luck");
    assert.deepEqual(await given.notes(), ["work"]);
  },

  "when none succeeded the work is undone, and each outcome recorded": async (given) => {
    const { batch } = await opened(given, 2);
    await given.note(batch.tx.client, "work");
    assert.deepEqual(await batch.finishAll([dead(), retryIn(1_000)]), ["applied", "applied"]);
    assert.deepEqual(await ends(given), ["dead 1", "failed 1"]);
    assert.deepEqual(await given.notes(), []);
  },

  "one lost claim opens nothing, and the others are still held": async (given) => {
    await given.fireMany(3);
    const claimed = await given.claim({ leaseMs: 1_000 });
    const [taken] = await given.claim({ worker: "worker-b", limit: 1, now: given.later(1_000) });
    const fences = claimed.map(({ fence }) => fence);
    for (let i = 0; i < 20; i++) { // more than there are connections: none may stay behind
      assert.equal(await given.storage.acknowledgeAll(fences, limits), null);
    }
    const batch = await open(given, claimed.filter(({ fence }) => fence.id !== taken!.fence.id));
    assert.deepEqual(await batch.finishAll([succeeded, succeeded]), ["applied", "applied"]);
  },

  "rows stay locked while open, even after their leases lapse": async (given) => {
    const { batch } = await opened(given, 3, 1);
    const rival = given.claim({ by: given.second, worker: "worker-b", now: given.later(60_000) });
    // With a single writer the claim waits for the transaction; otherwise it skips the rows.
    if (!given.storage.capabilities.singleWriter) assert.deepEqual(await rival, []);
    await batch.finishAll([succeeded, succeeded, succeeded]);
    assert.deepEqual(await rival, []);
  },

  "work that removes one of its rows is rolled back and records nothing": async (given) => {
    const { claimed: [, second], batch } = await opened(given, 3);
    await given.note(batch.tx.client, "work");
    const table = given.database.table("deliveries");
    await given.database.execute(batch.tx.client, `delete from ${table} where id = ${second!.fence.id}`);
    assert.deepEqual(await batch.finishAll([succeeded, succeeded, dead()]), ["lost", "lost", "lost"]);
    assert.deepEqual(await ends(given), ["claimed 0", "claimed 0", "claimed 0"]);
    assert.deepEqual(await given.notes(), []);
  },

  "a successful batch is rolled back if its work changed one of its claims": async (given) => {
    const { claimed: [, second], batch } = await opened(given, 2);
    await given.note(batch.tx.client, "work");
    const table = given.database.table("deliveries");
    await given.database.execute(
      batch.tx.client,
      `update ${table} set claimed_by = 'other' where id = ${second!.fence.id}`,
    );
    assert.deepEqual(await batch.finishAll([succeeded, succeeded]), ["lost", "lost"]);
    assert.deepEqual(await ends(given), ["claimed 0", "claimed 0"]);
    assert.deepEqual(await given.notes(), []);
  },

  "successes from several claims are kept or deleted as each settlement says": async (given) => {
    const forgotten = { kind: "succeeded", isForgotten: true } as const;
    for (const settlements of [[succeeded, succeeded], [forgotten, forgotten], [forgotten, succeeded]]) {
      await given.fireMany(2);
      const claimed = [...await given.claim({ limit: 1 }), ...await given.claim({ worker: "worker-b" })];
      const batch = await open(given, claimed.toReversed());
      assert.deepEqual(await batch.finishAll(settlements), ["applied", "applied"]);
    }
    assert.deepEqual(await ends(given), Array(3).fill("succeeded 1"));
  },

  "a caught statement error fails the whole batch until each outcome is recorded": async (given) => {
    const { batch } = await opened(given, 2);
    await given.note(batch.tx.client, "work");
    await assert.rejects(
      given.database.execute(batch.tx.client, "select 1 from no_such_table"),
      missingTable("no_such_table"),
    );
    await assert.rejects(batch.finishAll([succeeded, dead()]), WorkFailed);
    assert.deepEqual(await batch.finishAll([retryIn(1_000), dead()]), ["applied", "applied"]);
    assert.deepEqual(await ends(given), ["failed 1", "dead 1"]);
    assert.deepEqual(await given.notes(), []);
  },

  "abandon undoes the work, records nothing and frees the rows": async (given) => {
    const { claimed, batch } = await opened(given, 2);
    await given.note(batch.tx.client, "work");
    await batch.abandon();
    assert.deepEqual(await given.notes(), []);
    for (const each of claimed) await given.settled(each, succeeded);
  },

  "commits with a caller's transaction, and a failure rolls back only its own work": async (given) => {
    await given.fireMany(4);
    const claimed = await given.claim();
    await given.storage.transaction(async (tx) => {
      await given.note(tx.client, "caller");
      const kept = await open(given, claimed.slice(0, 2), tx);
      await given.note(kept.tx.client, "kept");
      assert.deepEqual(await kept.finishAll([succeeded, dead()]), ["applied", "applied"]);
      const undone = await open(given, claimed.slice(2), tx);
      await given.note(undone.tx.client, "undone");
      assert.deepEqual(await undone.finishAll([dead(), dead()]), ["applied", "applied"]);
      assert.equal(await given.storage.acknowledgeAll(claimed.map(({ fence }) => fence), limits, tx), null);
    });
    assert.deepEqual(await ends(given), ["succeeded 1", "dead 1", "dead 1", "dead 1"]);
    assert.deepEqual(await given.notes(), ["caller", "kept"]);
  },
};
