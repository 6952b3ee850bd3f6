import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { anyEvent, event, fire, listEvents, publish, type Receiver, receiver } from "../../../mod.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { sqlIntake } from "../../../src/delivery/sql_intake.ts";
import { inProcessBroker, testOutbox } from "../../../src/testing/mod.ts";

const Paid = event<{ id: number }>("orders.paid", { key: ({ id }) => `order-${id}` });
const Shipped = event<{ id: number }>("orders.shipped");
const ordered = { ordered: true };
const noKey = { name: "TypeError", message: /receiver "sync" is ordered, but event "orders.shipped" has no key/ };

function outboxOf(receivers: Receiver[], events: (typeof Paid)[] = []) {
  return testOutbox({ client: createClient({ url: ":memory:" }), receivers, events });
}

describe("an ordered receiver and events without a key", () => {
  it("is refused if its only event has no key", () => {
    assert.throws(() => outboxOf([receiver(Shipped, "sync", () => {}, ordered)]), noKey);
    assert.throws(() => outboxOf([receiver(Shipped, "sync", () => {}, { ...ordered, batch: { max: 5 } })]), noKey);
  });

  it("is refused if one of its events has no key", () => {
    assert.throws(() => outboxOf([receiver([Paid, Shipped], "sync", () => {}, ordered)]), noKey);
  });

  it("is refused as a publisher, or for every event, if no event has a key", () => {
    assert.throws(() => outboxOf([receiver(anyEvent, "sync", () => {}, ordered)], [Shipped]), noKey);
    assert.throws(
      () => outboxOf([publish(inProcessBroker(), [Shipped], { receiverKey: "sync", ordered: true })]),
      noKey,
    );
  });

  it("is accepted as a publisher, or for every event, if one event has a key", async () => {
    await using outbox = outboxOf([
      receiver(anyEvent, "audit", () => {}, ordered),
      publish(inProcessBroker(), [Paid, Shipped]),
    ]);
    await fire(outbox, Shipped({ id: 1 }));
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 2 });
  });

  it("is accepted as the default publisher of every event", async () => {
    await using outbox = outboxOf([publish(inProcessBroker(), anyEvent)], [Shipped]);
    await fire(outbox, Shipped({ id: 1 }));
    assert.deepEqual(await drainOutbox(outbox), { succeeded: 1 });
  });

  it("refuses the fire instead, if SQL may supply the key", async () => {
    await using outbox = outboxOf([sqlIntake(), receiver(Shipped, "sync", () => {}, ordered)]);
    await assert.rejects(fire(outbox, Shipped({ id: 1 })), noKey);
    assert.deepEqual((await listEvents(outbox)).events, []);
  });
});
