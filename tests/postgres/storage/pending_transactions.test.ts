import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { NoAnswer } from "../../../src/storage/connection/deadline.ts";
import { PendingTransactions, PoolReplaced } from "../../../src/storage/postgres/connection/pending_transactions.ts";
import { takeTime } from "../../support/wait_for.ts";

describe("a transaction waiting for BEGIN when a connection is lost", () => {
  it("times out and never runs if it begins late", async () => {
    const beginnings = new PendingTransactions(20);
    const late = Promise.withResolvers<void>();
    let worked = false;
    let refused: unknown;
    const running = beginnings.run(async (begin) => {
      await late.promise;
      try {
        begin();
        worked = true;
      } catch (error) {
        refused = error;
        throw error;
      }
    });
    beginnings.connectionLost();
    // The timeout's timer is unref'd, and no connection keeps this process alive.
    const alive = setInterval(() => {}, 1_000);
    await assert.rejects(running, NoAnswer).finally(() => clearInterval(alive));
    late.resolve();
    await takeTime(0);
    assert.equal(worked, false);
    assert.ok(refused instanceof NoAnswer);
  });

  it("can be retried immediately once the pool is replaced", async () => {
    const beginnings = new PendingTransactions();
    let begins = () => {};
    const running = beginnings.run((begin) => (begins = begin, new Promise(() => {})));
    beginnings.move();
    await assert.rejects(running, PoolReplaced);
    assert.throws(begins, NoAnswer);
  });

  it("is unaffected once begun, as are later transactions", async () => {
    const beginnings = new PendingTransactions(20);
    const work = (ms: number) =>
      beginnings.run(async (begin) => {
        begin();
        await takeTime(ms);
        return "done";
      });
    const begun = work(60);
    beginnings.connectionLost();
    assert.deepEqual(await Promise.all([begun, work(60)]), ["done", "done"]);
  });
});
