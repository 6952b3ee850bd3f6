import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { reset } from "@logtape/logtape";
import { z } from "zod";
import {
  type AnyEventDefinition,
  consumer,
  createOutbox,
  deliverPending,
  event,
  fire,
  handle,
  publish,
  receiveMessage,
  type Receiver,
  receiver,
} from "../../../mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { inProcessBroker } from "../../../src/testing/mod.ts";
import { type Logs, recordLogs } from "../../suite/outbox/logs.ts";

const WARNING = "event orders.placed is declared as version 3 with neither a schema nor an upgrade, so a payload of " +
  "version 2 was passed on unchanged and may lack fields. Add an upgrade, which can return the payload as it is if it " +
  "still fits. This is logged once per event";

const Stored = event("orders.placed", { version: 2, topic: "orders" });
const declare = (options: object = {}) => event("orders.placed", { version: 3, topic: "orders", ...options });

/** Fires two events with one release, and delivers them with the next. */
async function deliverWith(next: AnyEventDefinition, receiverOf: (declared: AnyEventDefinition) => Receiver) {
  const storage = libsqlStorage(createClient({ url: ":memory:" }));
  await using before = createOutbox({ storage, receivers: [receiverOf(Stored)] });
  await using after = createOutbox({ storage, receivers: [receiverOf(next)] });
  await before.transaction(async (tx) => {
    for (const orderId of [1, 2]) await fire(tx, Stored({ orderId }));
  });
  assert.deepEqual(await deliverPending(after), { succeeded: 2 });
}

const receipt = (declared: AnyEventDefinition) => receiver(declared, "receipt", () => {});

describe("an older payload that nothing converts or validates", () => {
  let logs: Logs;
  beforeEach(async () => {
    logs = await recordLogs();
  });
  afterEach(() => reset());

  it("is warned of once when a receiver gets it", async () => {
    await deliverWith(declare(), receipt);
    assert.deepEqual(logs.lines("warning"), [WARNING]);
  });

  it("is warned of once when alsoAs converts it", async () => {
    const [broker, alsoAs] = [inProcessBroker(), [{ event: event("orders.placed"), from: () => ({}) }]];
    await deliverWith(declare(), (declared) => publish(broker, declared, { alsoAs }));
    assert.deepEqual(logs.lines("warning"), [WARNING]);
  });

  it("is warned of once when a consumer gets it, and not when it is published as it was fired", async () => {
    const broker = inProcessBroker();
    await deliverWith(declare(), (declared) => publish(broker, declared));
    assert.deepEqual(logs.lines("warning"), []);

    const storage = libsqlStorage(createClient({ url: ":memory:" }));
    const billing = consumer("billing", { storage, handlers: { orders: handle(declare(), () => {}) } });
    for (const message of broker.published) assert.equal(await receiveMessage(billing, message), "processed");
    assert.deepEqual(logs.lines("warning"), [WARNING]);
  });

  it("is not warned of with a schema, an upgrade or the same version", async () => {
    const remedies = [{ schema: z.object({ orderId: z.int() }) }, { upgrade: (old: unknown) => old }, { version: 2 }];
    for (const options of remedies) await deliverWith(declare(options), receipt);
    assert.deepEqual(logs.lines("warning"), []);
  });
});
