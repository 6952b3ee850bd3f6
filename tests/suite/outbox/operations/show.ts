import assert from "node:assert/strict";
import {
  attributed,
  causedBy,
  deliverPending,
  event,
  fire,
  receiver,
  showEvent,
  type ShowEventOptions,
  type ShownEvent,
} from "../../../../mod.ts";
import { REDACTED } from "../../../../src/declaration/redact.ts";
import { uuidv7 } from "../../../../src/util/uuid.ts";
import { type Cases, type Given, later, rejection } from "../given.ts";
import { failing, onOrder, order, OrderPlaced } from "../samples.ts";

const nothing = () => {};

async function shown(given: Given, eventId: string, options: ShowEventOptions = {}): Promise<ShownEvent> {
  const event = await showEvent(given.outbox([], { events: [OrderPlaced] }), eventId, options);
  assert.ok(event, "Expected the event to be there");
  return event;
}

export const showCases: Cases = {
  "shows the event's metadata without its payload": async (given) => {
    const Placed = event<{ secret: string }>("orders.placed", { version: 3, key: () => "order-1", topic: "orders" });
    const outbox = given.outbox([receiver(Placed, "stock", nothing)]);
    const at = new Date("2030-01-02T03:04:05.678Z");
    const [id] = await attributed({ actor: "user:42", actorLabel: "Ada", correlationId: "chain" }, async () => {
      return [await outbox.transaction((tx) => fire(tx, Placed({ secret: "hush" }), { occurredAt: at }))];
    });
    const whole = await shown(given, id!);
    const { deliveries, ...rest } = whole;
    assert.deepEqual(rest, {
      id: id!,
      name: "orders.placed",
      occurredAt: at,
      version: 3,
      key: "order-1",
      topic: "orders",
      actor: "user:42",
      actorLabel: "Ada",
      correlationId: "chain",
      causationId: null,
      cause: null,
      caused: [],
      causedMore: false,
    });
    assert.equal(deliveries.length, 1);
    assert.doesNotMatch(JSON.stringify(whole), /hush/);
  },

  "shows each delivery's status, attempts, worker, times and last error": async (given) => {
    const outbox = given.outbox([
      onOrder("stock"),
      failing("mail", { maxAttempts: 2 }),
      failing("sms", { maxAttempts: 1 }),
    ]);
    const [id] = await given.fire(outbox, order());
    await deliverPending(outbox, { workerId: "w" });
    const { deliveries } = await shown(given, id!);
    const of = deliveries.map((
      { receiverKey, status, attempts, maxAttempts },
    ) => [receiverKey, status, attempts, maxAttempts]);
    assert.deepEqual(of, [["stock", "succeeded", 1, 20], ["mail", "failed", 1, 2], ["sms", "dead", 1, 1]]);
    const [stock, mail, sms] = deliveries;
    assert.match(stock!.claimedBy!, /^w\b/);
    assert.ok(stock!.owedSince <= stock!.claimedAt! && stock!.claimedAt! <= stock!.completedAt!);
    assert.deepEqual([mail!.completedAt, sms!.leasedUntil], [null, null]);
    assert.ok(mail!.availableAt > mail!.claimedAt!);
    assert.match(mail!.lastError!, /^Error: /);
  },

  "outcomes are recorded whatever characters the worker's id has": async (given) => {
    const outbox = given.outbox([onOrder("stock"), failing("sms", { maxAttempts: 1 })]);
    // The last id is cut in the middle of its emoji.
    for (const workerId of ["a\ud83d", "a\0", `${"a".repeat(199)}😀`]) {
      const [id] = await given.fire(outbox, order());
      assert.deepEqual(await deliverPending(outbox, { workerId }), { succeeded: 1, dead: 1 });
      for (const { claimedBy } of (await shown(given, id!)).deliveries) assert.match(claimedBy!, /^a+\ufffd#/);
    }
  },

  "shows a running delivery as claimed, relative to the given time": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const [id] = await given.fire(outbox, order());
    await given.storage.claim({ worker: "w", receivers: [{ key: "stock", leaseMs: 60_000 }], limit: 1 });
    assert.equal((await shown(given, id!)).deliveries[0]!.status, "claimed");
    assert.equal((await shown(given, id!, { now: later({ hours: 1 }) })).deliveries[0]!.status, "pending");
  },

  "shows the cause and child events": async (given) => {
    const outbox = given.outbox([
      onOrder("stock", async (_, ctx) => {
        await fire(ctx, reserved("first"));
        await fire(ctx, reserved("second"));
      }),
    ], { events: [Reserved] });
    const [id] = await given.fire(outbox, order());
    await deliverPending(outbox);
    const placed = await shown(given, id!);
    assert.deepEqual(placed.caused.map(({ name }) => name), ["stock.reserved", "stock.reserved"]);
    const effect = await shown(given, placed.caused[0]!.id);
    assert.deepEqual([effect.causationId, effect.cause?.id, effect.cause?.name], [id, id, "orders.placed"]);
  },

  "shows only the id of a deleted or external cause": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    for (const cause of [uuidv7()]) {
      const id = await causedBy(cause, () => outbox.transaction((tx) => fire(tx, order())));
      const { causationId, cause: found } = await shown(given, id!);
      assert.deepEqual([causationId, found], [cause, null]);
    }
    const [id] = await given.fire(outbox, order());
    await given.database.query(`update ${given.database.table("events")} set causation_id = 'a request'`);
    assert.deepEqual((await shown(given, id!)).cause, null);
  },

  "lists the first 100 child events and indicates more": async (given) => {
    const outbox = given.outbox([], { events: [OrderPlaced, Reserved] });
    const [id] = await given.fire(outbox, order());
    await causedBy(id!, () => given.fire(outbox, ...Array.from({ length: 101 }, () => reserved("one"))));
    const { caused, causedMore } = await shown(given, id!);
    assert.deepEqual([caused.length, causedMore], [100, true]);
  },

  "shows the redacted payload on request": async (given) => {
    const Paid = event<{ id: number; card: { number: string } }>("paid", { private: ["card.number"] });
    const outbox = given.outbox([], { events: [Paid] });
    const [id] = await given.fire(outbox, Paid({ id: 1, card: { number: "4111" } }));
    const found = await showEvent(outbox, id!, { payload: true });
    assert.deepEqual(found?.payload, { value: { id: 1, card: { number: REDACTED } } });
  },

  "upgrades an older payload before redacting it": async (given) => {
    const Old = event<{ number: string }>("paid");
    const [id] = await given.fire(given.outbox([], { events: [Old] }), Old({ number: "4111" }));
    const New = event<{ card: string }>("paid", {
      version: 2,
      private: ["card"],
      upgrade: (payload) => ({ card: (payload as { number: string }).number }),
    });
    const found = await showEvent(given.outbox([], { events: [New] }), id!, { payload: true });
    assert.deepEqual(found?.payload, { value: { card: REDACTED } });
  },

  "withholds a payload whose private paths are unknown, with the reason": async (given) => {
    const Paid = event<{ card: string }>("paid", { version: 2, private: ["card"] });
    const [id] = await given.fire(given.outbox([], { events: [Paid] }), Paid({ card: "4111" }));
    const Older = event<{ card: string }>("paid", { private: ["card"] });
    const Broken = event<{ card: string }>("paid", {
      version: 3,
      upgrade: (payload) => {
        throw new RangeError(JSON.stringify(payload));
      },
    });
    const reasons: [string, typeof Paid[], RegExp][] = [
      ["undeclared", [], /not declared here/],
      ["older", [Older], /version 2, and version 1 is declared here/],
      ["broken", [Broken], /cannot be read by its declaration \(PayloadUpgradeFailed\)/],
    ];
    for (const [, events, reason] of reasons) {
      const found = await showEvent(given.outbox([], { events }), id!, { payload: true });
      const payload = found?.payload as { withheld: string };
      assert.match(payload.withheld, reason);
      assert.doesNotMatch(JSON.stringify(found), /4111/);
    }
  },

  "returns nothing for a missing id and rejects an invalid one": async (given) => {
    const outbox = given.outbox([]);
    assert.equal(await showEvent(outbox, uuidv7()), null);
    assert.match((await rejection(showEvent(outbox, "42"))).message, /Cannot show an event: expected an event id/);
    assert.match(
      (await rejection(showEvent(outbox, uuidv7(), { all: true } as object))).message,
      /unknown option "all"/,
    );
    assert.match((await rejection(showEvent({} as never, uuidv7()))).message, /the first argument must be an outbox/);
  },

  "honours an aborted signal": async (given) => {
    const signal = AbortSignal.abort(new Error("no patience"));
    assert.equal((await rejection(showEvent(given.outbox([]), uuidv7(), { signal }))).message, "no patience");
  },
};

const Reserved = event<{ sku: string }>("stock.reserved");

function reserved(sku: string) {
  return Reserved({ sku });
}
