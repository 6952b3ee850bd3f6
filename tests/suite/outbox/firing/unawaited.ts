import assert from "node:assert/strict";
import { deliverOne, deliverPending, fire, fireAll, type Tx } from "../../../../mod.ts";
import { takeTime } from "../../../support/wait_for.ts";
import { type Cases, rejection } from "../given.ts";
import { onOrder, order, OrderPlaced } from "../samples.ts";

const bad = () => OrderPlaced({ orderId: NaN });

/** An unhandled rejection fails the run, so these cases also check that there is none. */
export const unawaitedCases: Cases = {
  "the commit waits for an unawaited fire": async (given) => {
    const ran: number[] = [];
    const outbox = given.outbox([onOrder("after", ({ orderId }) => ran.push(orderId), { mode: "on-commit" })]);
    await outbox.transaction((tx) => {
      void fire(tx, order(1));
      void fireAll(tx, [order(2), order(3)]);
    });
    assert.equal((await given.events()).length, 3);
    assert.deepEqual(ran, [1, 2, 3]);
  },

  "a failure rejects the transaction without crashing the process": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const error = await rejection(outbox.transaction(async (tx) => {
      await given.note(tx.client, "undone");
      void fire(tx, bad());
    }));
    assert.equal(error.name, "PayloadRefused");
    await given.nothing();
  },

  "a failed fireAll or savepoint rejects the transaction": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const works: ((tx: Tx) => void)[] = [
      (tx) => void fireAll(tx, [order(), bad()]),
      (tx) => void tx.savepoint((inner) => fire(inner, bad())),
    ];
    for (const work of works) {
      assert.equal((await rejection(outbox.transaction(work))).name, "PayloadRefused");
    }
    await given.nothing();
  },

  "the commit waits for deliverPending and deliverOne": async (given) => {
    const ran: number[] = [];
    const outbox = given.outbox([
      onOrder("stock", async ({ orderId }) => {
        await takeTime(20);
        ran.push(orderId);
      }),
    ]);
    await outbox.transaction(async (tx) => {
      await fire(tx, order(1));
      void deliverPending(tx);
    });
    assert.deepEqual(ran, [1]);
    await given.fire(outbox, order(2));
    const { id } = (await given.rows()).find(({ status }) => status === "pending")!;
    await outbox.transaction((tx) => void deliverOne(tx, id));
    assert.deepEqual(ran, [1, 2]);
    assert.deepEqual(await given.outcomes(), ["stock succeeded 1", "stock succeeded 1"]);
  },

  "an unawaited call that is rejected fails the transaction": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const error = await rejection(outbox.transaction((tx) => void deliverPending(tx, { limit: -1 })));
    assert.match(error.message, /limit/);
  },

  "a failure in a savepoint fails only the savepoint": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    await outbox.transaction(async (tx) => {
      const error = await rejection(tx.savepoint((inner) => {
        void fire(inner, order(1));
        void fire(inner, bad());
      }));
      assert.equal(error.name, "PayloadRefused");
      await fire(tx, order(2));
    });
    assert.deepEqual((await given.events()).map(({ payload }) => JSON.parse(payload).orderId), [2]);
  },

  "the callback's own error takes precedence": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const mine = new Error("mine");
    const error = await rejection(outbox.transaction((tx) => {
      void fire(tx, bad());
      void fire(tx, order());
      throw mine;
    }));
    assert.equal(error, mine);
    await given.nothing();
  },

  "a fire after the transaction has ended is refused": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const committed = await outbox.transaction((tx) => tx);
    await assert.rejects(fire(committed, order()), /Cannot fire: the transaction has ended/);
    let rolledBack: Tx | undefined;
    await assert.rejects(
      outbox.transaction((tx) => {
        rolledBack = tx;
        throw new Error("rolled back");
      }),
      { message: "rolled back" },
    );
    await assert.rejects(fire(rolledBack!, order()), /Cannot fire: the transaction has ended/);
    await assert.rejects(committed.savepoint(() => {}), /the transaction has ended/);
    await given.nothing();
  },
};
