/** Follows the advice in the errors that the library stores, which must never repeat another receiver's success. */
import assert from "node:assert/strict";
import {
  deliverPending,
  dismissDeliveries,
  event,
  publish,
  type Receiver,
  receiver,
  replayEvents,
  requeueDead,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import type { Cases, Given } from "../given.ts";
import { onOrder, order, OrderPlaced, StockReserved } from "../samples.ts";

const nothing = () => {};
const OrderPlacedV2 = event<{ orderId: number }>(OrderPlaced.name, { version: 2 });

/** Lets `ledger` succeed, and `mail` die in a release that has only `olderMail`. Then follows the advice. */
async function recoversFromRollback(given: Given, olderMail: Receiver): Promise<void> {
  const newer = given.outbox([
    receiver(OrderPlacedV2, "ledger", nothing),
    receiver(OrderPlacedV2, "mail", nothing, { lane: "mail" }),
  ]);
  await given.fire(newer, OrderPlacedV2({ orderId: 1 }));
  await deliverPending(newer, { lane: "default" });
  await drainOutbox(given.outbox([olderMail]));
  const { id, lastError } = await given.row("mail");
  assert.match(lastError!, /deploy the release that does, .* call requeueDead with deliveryIds$/);

  await requeueDead(newer, { deliveryIds: [id] });
  assert.deepEqual(await deliverPending(newer), { succeeded: 1 });
  assert.deepEqual(await given.outcomes(), ["ledger succeeded 1", "mail succeeded 1"]);
}

export const storedAdviceCases: Cases = {
  "the stored advice for a newer version runs only the dead delivery": (given) =>
    recoversFromRollback(given, onOrder("mail")),

  "the stored advice for an undeclared event runs only the dead delivery": (given) =>
    recoversFromRollback(given, receiver(StockReserved, "mail", nothing)),

  "the stored advice for an orphan runs only that delivery": async (given) => {
    const both = given.outbox([onOrder("ledger"), onOrder("mail")]);
    await given.fire(both, order());
    await drainOutbox(given.outbox([onOrder("ledger")]));
    assert.match((await given.row("mail")).lastError!, /this delivery runs if one lists it again$/);
    assert.deepEqual(await drainOutbox(both), { succeeded: 1 });
    assert.deepEqual(await given.outcomes(), ["ledger succeeded 1", "mail succeeded 1"]);
  },

  "the stored advice for a publisher that gained targets runs only that publisher": async (given) => {
    await given.fire(given.outbox([onOrder("ledger"), onOrder("hooks")]), order());
    const sent: unknown[] = [];
    const send = ({ target }: { target?: string }) => Promise.resolve(void sent.push(target));
    const options = { receiverKey: "hooks", targets: () => ["a"] };
    const hooks = publish({ name: "hooks", sendsToTargets: true, send }, OrderPlaced, options);
    const outbox = given.outbox([onOrder("ledger"), hooks]);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1, dead: 1 });
    const { id, lastError } = await given.row("hooks");
    const [, ids, receivers] = /call replayEvents\(outbox, (.*), \{ receivers: (.*) \}\)\. Then dismiss/
      .exec(lastError!)!;

    await replayEvents(outbox, JSON.parse(ids!), { receivers: JSON.parse(receivers!) });
    await dismissDeliveries(outbox, { deliveryIds: [id], reason: "replayed" });
    assert.deepEqual([await deliverPending(outbox), sent], [{ succeeded: 1 }, ["a"]]);
    assert.deepEqual(await given.outcomes(), ["ledger succeeded 1", "hooks cancelled 1", "hooks succeeded 1"]);
  },
};
