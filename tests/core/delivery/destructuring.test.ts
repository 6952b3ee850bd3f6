import assert from "node:assert/strict";
import { it } from "node:test";
import { inspect } from "node:util";
import {
  consumer,
  type DeliveryContext,
  fire,
  handle,
  type Outbox,
  PermanentFailure,
  receiveMessage,
  receiver,
} from "../../../mod.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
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

const DELIVERY_MEMBERS = [
  "outboxName",
  "eventId",
  "eventName",
  "version",
  "deliveryId",
  "receiverKey",
  "target",
  "attempt",
  "maxAttempts",
  "key",
  "actor",
  "correlationId",
  "causationId",
];

/** Asserts that a copy has exactly these members, so that a log shows no scope, headers or storage. */
function assertCopies(ctx: object, members: readonly string[]): void {
  assert.deepEqual({ ...ctx }, Object.fromEntries(members.map((name) => [name, Reflect.get(ctx, name)])));
  assert.doesNotMatch(inspect(ctx, { depth: null }) + JSON.stringify(ctx), /s3cret/);
}

it("a copy of a receiver's context has its identifiers", async () => {
  const contexts: Record<string, object> = {};
  function keep(_: unknown, ctx: Pick<DeliveryContext, "receiverKey">): string[] {
    contexts[ctx.receiverKey] = ctx;
    return [];
  }
  await using outbox = opened([
    ...(["durable", "inline", "on-commit"] as const).map((mode) => receiver(OrderPlaced, mode, keep, { mode })),
    receiver(OrderPlaced, "batch", keep, { batch: {} }),
    receiver(OrderPlaced, "targets", () => {}, { targets: keep }),
  ]);
  await fired(outbox, order());
  assert.deepEqual(await drainOutbox(outbox), { succeeded: 2 });
  assertCopies(contexts.durable!, [...DELIVERY_MEMBERS, "transaction", "acknowledge"]);
  assertCopies(contexts.batch!, ["outboxName", "receiverKey"]);
  for (const key of ["inline", "on-commit", "targets"]) {
    assertCopies(contexts[key]!, [...DELIVERY_MEMBERS, "occurredAt", "dueAt"]);
    assert.deepEqual(structuredClone(contexts[key]), { ...contexts[key] });
  }
  await assert.rejects(fire({ ...contexts.durable as DeliveryContext }, order()), /A copy such as .* cannot fire/);
});

it("a copy of a consumer's context has its identifiers, and no headers or payload", async () => {
  await using outbox = opened([]);
  const contexts: object[] = [];
  const handlers = { orders: handle(OrderPlaced, (_, ctx) => contexts.push(ctx)) };
  const plain = messageOf("orders", { card: "s3cret" });
  const message = { ...plain, headers: { ...plain.headers, authorization: "s3cret" } };
  assert.equal(await receiveMessage(consumer("billing", { outbox, handlers }), message), "processed");
  assertCopies(contexts[0]!, [
    "consumer",
    "outboxName",
    "messageId",
    "topic",
    "version",
    "key",
    "occurredAt",
    "correlationId",
    "causationId",
    "attempt",
    "maxAttempts",
  ]);
});
