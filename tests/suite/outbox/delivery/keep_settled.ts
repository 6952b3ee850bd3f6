import assert from "node:assert/strict";
import {
  deliverPending,
  deliverTask,
  event,
  type Outbox,
  quietReceivers,
  type Receiver,
  receiver,
  replayEvents,
  settled,
  type TaskMessage,
} from "../../../../mod.ts";
import type { Backend } from "../../../../src/storage/contract/backend.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { type Cases, type Given, later, upTo } from "../given.ts";
import { failing, onOrder, order } from "../samples.ts";

const Counted = event<number>("counted", { key: () => "one" });

/** An outbox that keeps no successes. */
function forgetful(given: Given, receivers: readonly Receiver[], storage: Backend = given.storage): Outbox {
  return given.outbox(receivers, { storage, settings: { keepSettled: false } });
}

/** Nothing was logged that an operator would look into. */
function assertCalm({ logs }: Given): void {
  assert.deepEqual([...logs.lines("warning", "delivery"), ...logs.lines("error")], []);
}

export const keepSettledCases: Cases = {
  "false deletes only successful rows": async (given) => {
    const outbox = forgetful(given, [
      onOrder("stock"),
      onOrder("ledger", async (_, ctx) => void await given.note((await ctx.transaction()).client, "booked")),
      failing("mail"),
      failing("fax", { maxAttempts: 1 }),
    ]);
    const [id] = await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2, failed: 1, dead: 1 });
    assert.deepEqual(await given.outcomes(), ["mail failed 1", "fax dead 1"]);
    assert.deepEqual([(await given.events()).map((event) => event.id), await given.notes()], [[id], ["booked"]]);
  },

  "false deletes in a caller's transaction only if it commits": async (given) => {
    const outbox = forgetful(given, [onOrder("stock")]);
    await given.fire(outbox, order());
    const undo = new Error("undo");
    const delivered = outbox.transaction(async (tx) => {
      assert.deepEqual(await deliverPending(tx), { succeeded: 1 });
      throw undo;
    });
    await assert.rejects(delivered, undo);
    assert.deepEqual(await given.outcomes(), ["stock pending 0"]);
    assert.deepEqual(await outbox.transaction((tx) => deliverPending(tx)), { succeeded: 1 });
    assert.deepEqual(await given.outcomes(), []);
  },

  "calling ctx.acknowledge twice in one transaction is harmless": async (given) => {
    const outbox: Outbox = forgetful(given, [
      onOrder("stock", (_, ctx) =>
        outbox.joining(() =>
          given.database.begin(async (client) => {
            await given.note(client, "work");
            await ctx.acknowledge(client);
            await ctx.acknowledge(client);
          })
        )),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual([await given.outcomes(), await given.notes()], [[], ["work"]]);
    assertCalm(given);
  },

  "ctx.acknowledge rolls back if another worker already delivered and deleted the row": async (given) => {
    let runs = 0;
    const other = forgetful(given, [onOrder("stock")]);
    const outbox: Outbox = forgetful(given, [
      onOrder("stock", async (_, ctx) => {
        if (++runs === 1) assert.deepEqual(await deliverPending(other, { now: later({ hours: 1 }) }), { succeeded: 1 });
        await outbox.joining(() =>
          given.database.begin(async (client) => {
            await given.note(client, "twice");
            await ctx.acknowledge(client);
          })
        );
      }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), {});
    assert.deepEqual([runs, await given.notes()], [1, []]);
  },

  "a success with a lost response counts once and logs no lost lease": async (given) => {
    let sent = 0;
    const storage = given.changed({
      settle: async (...settling) => {
        const answers = await given.storage.settle(...settling);
        if (++sent === 1) throw new Error("the answer is lost");
        return answers;
      },
    });
    const outbox = forgetful(given, [onOrder("stock")], storage);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.equal(sent, 2);
    assert.deepEqual(given.logs.lines("warning").filter((line) => /no longer holds/.test(line)), []);
  },

  "a success that comes after another worker's is not counted, and logs no lost lease": async (given) => {
    const other = forgetful(given, [onOrder("stock")]);
    const outbox = forgetful(given, [
      onOrder("stock", async () => {
        assert.deepEqual(await deliverPending(other, { now: later({ hours: 1 }) }), { succeeded: 1 });
      }),
    ]);
    await given.fire(outbox, order());
    assert.deepEqual(await deliverPending(outbox), {});
    assertCalm(given);
  },

  "settled still waits and returns only unsuccessful deliveries": async (given) => {
    const gate = Promise.withResolvers<void>();
    const outbox = forgetful(given, [onOrder("stock", () => gate.promise), failing("mail", { maxAttempts: 1 })]);
    const [id] = await given.fire(outbox, order());
    let isOver = false;
    const waiting = settled(outbox, id!).finally(() => isOver = true);
    const delivering = deliverPending(outbox, { concurrency: 2 });
    if (given.storage.capabilities.maxConcurrency > 1) {
      await waitFor(async () => (await given.row("mail")).status === "dead", { what: "the mail is dead" });
      assert.equal(isOver, false);
    }
    gate.resolve();
    await delivering;
    assert.deepEqual(await waiting, [{ receiverKey: "mail", target: "", status: "dead" }]);
  },

  "replay redelivers to the named receivers": async (given) => {
    let runs = 0;
    const outbox = forgetful(given, [onOrder("stock", () => void runs++), onOrder("mail")]);
    const ids = await given.fire(outbox, order());
    await deliverPending(outbox);
    assert.deepEqual(await replayEvents(outbox, ids, { receivers: ["stock"] }), { reopened: 0, added: 1 });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.equal(runs, 2);
  },

  "a receiver that has succeeded is not quiet": async (given) => {
    const outbox = forgetful(given, [onOrder("stock"), failing("mail")]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    await waitFor(async () => (await quietReceivers(outbox)).length === 1, { what: "the success is written down" });
    const [stock, mail] = await quietReceivers(outbox, { now: later({ hours: 24 * 365 }) });
    assert.equal(mail!.lastSucceededAt, null);
    given.assertNow(stock!.lastSucceededAt!);
  },

  "an ordered receiver continues after the previous row is deleted": async (given) => {
    const seen: number[] = [];
    const outbox = forgetful(given, [
      receiver(Counted, "ledger", (n) => void seen.push(n), { ordered: true }),
    ]);
    await given.fire(outbox, ...upTo(5).map((n) => Counted(n)));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 5 });
    assert.deepEqual([seen, await given.outcomes()], [upTo(5), []]);
  },

  "a duplicate task message runs once": async (given) => {
    let runs = 0;
    const messages: TaskMessage[] = [];
    const outbox = given.outbox([onOrder("mail", () => void runs++, { site: "task" })], {
      tasks: {
        enqueue: (message) => {
          messages.push(message);
          return Promise.resolve();
        },
      },
      settings: { keepSettled: false },
    });
    await given.fire(outbox, order());
    await deliverPending(outbox);
    assert.equal(await deliverTask(outbox, messages[0]!), "succeeded");
    assert.equal(await deliverTask(outbox, messages[0]!), null);
    assert.deepEqual([runs, await given.outcomes()], [1, []]);
  },
};
