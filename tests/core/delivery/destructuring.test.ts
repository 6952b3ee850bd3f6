import assert from "node:assert/strict";
import { it } from "node:test";
import { consumer, drainOutbox, fire, handle, PermanentFailure, receiveMessage, receiver } from "../../../mod.ts";
import type { DeliveryContext, Outbox } from "../../../mod.ts";
import { fired, messageOf, opened, order, OrderPlaced } from "../testing/given.ts";

it("the methods of every context and transaction can be destructured", async () => {
  const ran: string[] = [];
  async function work(
    _: unknown,
    { transaction, receiverKey }: Pick<DeliveryContext, "transaction" | "receiverKey">,
  ): Promise<string[]> {
    const { savepoint } = await transaction();
    await savepoint(({ savepoint }) => savepoint(() => ran.push(receiverKey)));
    return [];
  }
  await using outbox = opened([
    receiver(OrderPlaced, "durable", work),
    receiver(OrderPlaced, "inline", work, { mode: "inline" }),
    receiver(OrderPlaced, "batch", work, { batch: {} }),
    receiver(OrderPlaced, "targets", () => {}, { targets: work }),
    receiver(OrderPlaced, "fail", (_, { fail }) => fail(0, new PermanentFailure("refused")), { batch: {} }),
    receiver(OrderPlaced, "acknowledge", (_, { acknowledge }) => own.transaction(acknowledge)),
    receiver(OrderPlaced, "on-commit", async (_, { transaction, acknowledge, log: { debug } }) => {
      await assert.rejects(transaction(), /an on-commit receiver has no delivery/);
      await assert.rejects(acknowledge({}), /only a durable receiver has a delivery/);
      debug("checked");
      ran.push("on-commit");
    }, { mode: "on-commit" }),
  ]);
  const own: Outbox = outbox;
  await outbox.transaction(({ savepoint }) => savepoint((tx) => fire(tx, order())));
  assert.deepEqual(await drainOutbox(outbox), { succeeded: 3, dead: 1 });
  const handlers = { orders: handle(OrderPlaced, (_, { savepoint }) => savepoint(() => ran.push("consumer"))) };
  assert.equal(await receiveMessage(consumer("billing", { outbox, handlers }), messageOf("orders", {})), "processed");
  assert.deepEqual(ran.sort(), ["batch", "consumer", "durable", "inline", "on-commit", "targets"]);
});

for (const mode of ["durable", "inline"] as const) {
  it(`the ${mode} context's method can be replaced by a spy, inherited and proxied`, async () => {
    let calls = 0;
    await using outbox = opened([receiver(OrderPlaced, "spied", async (_, ctx) => {
      // Test runners look for the function in the property's descriptor.
      const original = Object.getOwnPropertyDescriptor(ctx, "transaction")!.value;
      ctx.transaction = function () {
        calls++;
        return original.call(this);
      };
      assert.equal(await Object.create(ctx).transaction(), await new Proxy(ctx, {}).transaction());
    }, { mode })]);
    await fired(outbox, order());
    assert.deepEqual(await drainOutbox(outbox), mode === "durable" ? { succeeded: 1 } : {});
    assert.equal(calls, 2);
  });
}
