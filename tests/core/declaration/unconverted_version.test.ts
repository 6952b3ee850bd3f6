import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { z } from "zod";
import {
  type AnyEventDefinition,
  consumer,
  createOutbox,
  event,
  fire,
  handle,
  publish,
  receiveMessage,
  type Receiver,
  receiver,
  requeueDead,
  showMessage,
} from "../../../mod.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { inProcessBroker } from "../../../src/testing/mod.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const ADVICE = /has version 2, and version 3 is declared without an upgrade; add one/;

const Stored = event("orders.placed", { version: 2, topic: "orders" });
const declare = (options: object = {}) => event("orders.placed", { version: 3, topic: "orders", ...options });

/** Fires an event with one release. Returns a function that opens a later release. */
async function fired(receiverOf: (declared: AnyEventDefinition) => Receiver) {
  const storage = libsqlStorage(createClient({ url: ":memory:" }));
  await using before = createOutbox({ storage, receivers: [receiverOf(Stored)] });
  await before.transaction((tx) => fire(tx, Stored({ orderId: 1 })));
  return (options?: object) => createOutbox({ storage, receivers: [receiverOf(declare(options))] });
}

const receipt = (declared: AnyEventDefinition) => receiver(declared, "receipt", () => {});
const alsoAs = [{ event: event("orders.placed"), from: () => ({}) }];
const converting = (declared: AnyEventDefinition) => publish(inProcessBroker(), declared, { alsoAs });

describe("an older payload that nothing converts or validates", () => {
  for (const [name, receiverOf] of Object.entries({ "a receiver": receipt, "alsoAs": converting })) {
    it(`does not reach ${name} until an upgrade is added`, async () => {
      const release = await fired(receiverOf);
      await using mistaken = release();
      assert.deepEqual(await drainOutbox(mistaken), { dead: 1 });
      assert.match((await backendOf(mistaken.storage).findDeliveries({}))[0]!.lastError!, ADVICE);
      await using fixed = release({ upgrade: (old: unknown) => old });
      await requeueDead(fixed);
      assert.deepEqual(await drainOutbox(fixed), { succeeded: 1 });
    });
  }

  it("is published as it was fired, and does not reach a consumer's handler", async () => {
    const broker = inProcessBroker();
    await using outbox = (await fired((declared) => publish(broker, declared)))();
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 1 });
    const billing = consumer("billing", { outbox, handlers: { orders: handle(declare(), () => {}) } });
    const message = broker.published[0]!;
    assert.equal(await receiveMessage(billing, message), "parked");
    assert.match((await showMessage(outbox, message.id))[0]!.lastError!, ADVICE);
  });

  it("is delivered if a schema accepts it", async () => {
    await using outbox = (await fired(receipt))({ schema: z.object({ orderId: z.int() }) });
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 1 });
  });
});
