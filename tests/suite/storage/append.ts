import assert from "node:assert/strict";
import type { NewDelivery, NewEvent } from "../../../src/storage/contract/records.ts";
import { uuidv7 } from "../../../src/util/uuid.ts";
import type { Cases, Given } from "./given.ts";
import { aDelivery, after, anEvent, range } from "./samples.ts";
import { takeTime } from "../../support/wait_for.ts";
import { TRANSACTION_ENDED } from "../../support/database_errors.ts";

function append(given: Given, events: NewEvent[], newDeliveries: NewDelivery[], by = given.storage) {
  return by.transaction((tx) => by.append(tx, events, newDeliveries, given.now));
}

const receivers = ["stock.reserve", "receipts.email"];

export const appendCases: Cases = {
  "stores every field of the event": async (given) => {
    const event = anEvent({
      version: 3,
      key: "order-1",
      topic: "orders",
      payload: '{"orderId":1}',
      occurredAt: after(given.now, -5000.001),
      actor: "user:7",
      actorLabel: "Ada",
      scope: '{"tenant":"t1"}',
      correlationId: uuidv7(),
      causationId: uuidv7(),
      trace: '{"traceparent":"00-1-2-01"}',
    });
    await append(given, [event], []);
    const { dedupeKey: _, suppressedReason: _s, retentionSeconds: _r, deleteWhen: _d, ...stored } = event;
    assert.deepEqual(await given.storage.findEvents({}), [stored]);
  },

  "stores the suppression reason and retention": async (given) => {
    const kept = anEvent({ name: "a", suppressedReason: "import", retentionSeconds: 2 ** 31 - 1 });
    await append(given, [kept, anEvent({ name: "b", deleteWhen: "settled" })], []);
    const columns = "name, suppressed_reason, retention_seconds, delete_when";
    const rows = await given.database.query(`select ${columns} from ${given.database.table("events")} order by name`);
    assert.deepEqual(rows.map((row) => [row.suppressed_reason, Number(row.retention_seconds), row.delete_when]), [
      ["import", 2 ** 31 - 1, null],
      [null, 0, "settled"],
    ]);
  },

  "occurredAt defaults to the write time": async (given) => {
    await given.fire();
    assert.equal((await given.storage.findEvents({}))[0]?.occurredAt, given.now);
  },

  "a new delivery is pending and due immediately": async (given) => {
    const event = await given.fire({ maxAttempts: 7 });
    const { id, ...row } = await given.row();
    assert.match(id, /^[1-9]\d*$/);
    assert.deepEqual(row, {
      eventId: event.id,
      receiverKey: "stock.reserve",
      target: "",
      status: "pending",
      attempts: 0,
      maxAttempts: 7,
      lapses: 0,
      availableAt: given.now,
      dueAt: null,
      owedSince: given.now,
      claimedBy: null,
      claimedAt: null,
      leasedUntil: null,
      completedAt: null,
      lastError: null,
    });
  },

  "a scheduled delivery is owed from now and due at its time": async (given) => {
    const dueAt = given.later(3_600_000.001);
    await given.fire({ dueAt });
    const row = await given.row();
    assert.deepEqual([row.availableAt, row.dueAt, row.owedSince], [dueAt, dueAt, given.now]);
  },

  "a past due time is clamped to now, so claims find it": async (given) => {
    const dueAt = given.later(-3_600_000);
    await given.fire({ dueAt });
    const row = await given.row();
    assert.deepEqual([row.availableAt, row.dueAt], [given.now, dueAt]);
  },

  "a delay counts from the write": async (given) => {
    const waits = { "1.5": 1_500n, "3600000.001": 3_600_000_001n, "0": 0n };
    for (const [ms, micros] of Object.entries(waits)) {
      const event = await given.fire({ dueInMs: Number(ms) });
      const [row] = await given.storage.findDeliveries({ eventId: event.id }, given.now);
      const due = given.now + micros;
      assert.deepEqual([row!.availableAt, row!.dueAt, row!.owedSince], [due, due, given.now], ms);
    }
  },

  "a delayed delivery is not claimed early": async (given) => {
    await given.fire({ dueInMs: 1_000 });
    assert.deepEqual(await given.claim({ now: given.later(999.999) }), []);
    assert.equal((await given.claimOne({ now: given.later(1_000) })).dueAt, given.later(1_000));
  },

  "a negative delay is clamped to now, so claims find it": async (given) => {
    await given.fire({ dueInMs: -1_000 });
    assert.equal((await given.row()).availableAt, given.now);
  },

  "each delivery in a batch has its own due time": async (given) => {
    const events = [anEvent(), anEvent({ dedupeKey: "once" })];
    const dues = [{ dueInMs: 2_000 }, { dueAt: given.later(3_000) }, {}];
    const newDeliveries = events.flatMap((event) =>
      dues.map((due, i) => aDelivery(event, { receiverKey: `r${i}`, ...due }))
    );
    await append(given, events, newDeliveries);
    const expected = [given.later(2_000), given.later(3_000), null];
    assert.deepEqual((await given.rows()).map((row) => row.dueAt), [...expected, ...expected]);
  },

  "a delay uses the database clock by default": async (given) => {
    const event = anEvent();
    const newDeliveries = [aDelivery(event, { dueInMs: 3_600_000 })];
    await given.storage.transaction((tx) => given.storage.append(tx, [event], newDeliveries));
    const { dueAt, availableAt, owedSince } = await given.row();
    assert.deepEqual([dueAt, availableAt], [owedSince + 3_600_000_000n, owedSince + 3_600_000_000n]);
    given.assertNow(owedSince);
  },

  "each receiver gets a delivery": async (given) => {
    await given.fire({ receivers });
    assert.deepEqual((await given.rows()).map((row) => row.receiverKey).sort(), [...receivers].sort());
  },

  "each target gets a delivery": async (given) => {
    const event = anEvent();
    await append(given, [event], ["a", "b", ""].map((target) => aDelivery(event, { target })));
    assert.deepEqual((await given.rows()).map((row) => row.target).sort(), ["", "a", "b"]);
  },

  "targets that differ after 3,000 characters are distinct": async (given) => {
    const event = anEvent();
    const targets = ["a", "b"].map((end) => "x".repeat(3000) + end);
    await append(given, [event], targets.map((target) => aDelivery(event, { target })));
    assert.deepEqual((await given.rows()).map((row) => row.target).sort(), targets);
  },

  "rejects a duplicate delivery": async (given) => {
    const event = anEvent();
    for (const target of ["", "a"]) {
      await assert.rejects(
        append(given, [event], [aDelivery(event, { target }), aDelivery(event, { target })]),
        /unique constraint.*deliveries|a receiver or target is listed twice/i,
      );
    }
    assert.deepEqual(await given.storage.findEvents({}), []);
  },

  "stores an event that has no receivers": async (given) => {
    const event = await given.fire({ receivers: [] });
    assert.deepEqual((await given.storage.findEvents({})).map(({ id }) => id), [event.id]);
    assert.deepEqual(await given.rows(), []);
  },

  "an empty list changes nothing": async (given) => {
    const { duplicates } = await append(given, [], []);
    assert.equal(duplicates.size, 0);
  },

  "writes any number of events in one call": async (given) => {
    const events = range(2_000).map((n) => anEvent({ payload: `{"n":${n}}`, dedupeKey: `key-${n}` }));
    const newDeliveries = events.flatMap((event) => receivers.map((receiverKey) => aDelivery(event, { receiverKey })));
    const { duplicates } = await append(given, events, newDeliveries);
    assert.equal(duplicates.size, 0);
    assert.equal((await given.storage.findEvents({})).length, 2_000);
    assert.equal((await given.rows()).length, 4_000);
  },

  "deliveries are numbered in the order they were given": async (given) => {
    const events = await given.fireMany(30);
    assert.deepEqual((await given.rows()).map((row) => row.eventId), events.map(({ id }) => id));
  },

  "can be called repeatedly in one transaction": async (given) => {
    await given.storage.transaction(async (tx) => {
      for (const _ of range(3)) {
        const event = anEvent();
        await given.storage.append(tx, [event], [aDelivery(event)], given.now);
      }
    });
    assert.equal((await given.rows()).length, 3);
  },

  "uses the database clock by default": async (given) => {
    const event = anEvent();
    await given.storage.transaction((tx) => given.storage.append(tx, [event], [aDelivery(event)]));
    const { availableAt } = await given.row();
    given.assertNow(availableAt);
  },

  "a fire that is rolled back leaves nothing": async (given) => {
    const event = anEvent({ dedupeKey: "once" });
    const change = given.storage.transaction(async (tx) => {
      await given.storage.append(tx, [event], [aDelivery(event)], given.now);
      throw new Error("undo");
    });
    await assert.rejects(change, /undo/);
    assert.deepEqual(await given.storage.findEvents({}), []);
    assert.deepEqual(await given.rows(), []);
    assert.equal((await append(given, [anEvent({ dedupeKey: "once" })], [])).duplicates.size, 0);
  },

  "an event is invisible until committed": async (given) => {
    await given.storage.transaction(async (tx) => {
      const event = anEvent();
      await given.storage.append(tx, [event], [aDelivery(event)], given.now);
      assert.equal((await given.storage.findEvents({}, tx)).length, 1, "It is written");
      assert.deepEqual(await given.second.findEvents({}), []);
    });
  },

  "a duplicate key returns the existing event": async (given) => {
    const first = await given.fire({ dedupeKey: "once" });
    const again = anEvent({ dedupeKey: "once" });
    const { duplicates } = await append(given, [again], [aDelivery(again)]);
    assert.deepEqual([...duplicates], [[again.id, first.id]]);
  },

  "a duplicate writes no event or delivery": async (given) => {
    const first = await given.fire({ dedupeKey: "once", payload: '{"n":1}' });
    const again = anEvent({ dedupeKey: "once", payload: '{"n":2}' });
    await append(given, [again], receivers.map((receiverKey) => aDelivery(again, { receiverKey })));
    assert.deepEqual((await given.storage.findEvents({})).map(({ id, payload }) => [id, payload]), [
      [first.id, '{"n":1}'],
    ]);
    assert.deepEqual((await given.rows()).map((row) => row.eventId), [first.id]);
  },

  "the rest of a batch with a duplicate is written": async (given) => {
    await given.fire({ dedupeKey: "b" });
    const events = ["a", "b", "c"].map((dedupeKey) => anEvent({ dedupeKey }));
    const { duplicates } = await append(given, events, events.map((event) => aDelivery(event)));
    assert.deepEqual([...duplicates.keys()], [events[1]!.id]);
    assert.equal((await given.rows()).length, 3);
  },

  "a duplicate within a batch returns the first occurrence": async (given) => {
    const events = range(3).map((n) => anEvent({ dedupeKey: "once", payload: `{"n":${n}}` }));
    const { duplicates } = await append(given, events, events.map((event) => aDelivery(event)));
    const [first, second, third] = events.map(({ id }) => id);
    assert.deepEqual(new Map(duplicates), new Map([[second, first], [third, first]]));
    assert.deepEqual((await given.rows()).map((row) => row.eventId), [first]);
  },

  "a duplicate of the same transaction is reported": async (given) => {
    const [first, again] = [anEvent({ dedupeKey: "once" }), anEvent({ dedupeKey: "once" })];
    const { duplicates } = await given.storage.transaction(async (tx) => {
      await given.storage.append(tx, [first], [aDelivery(first)], given.now);
      return await given.storage.append(tx, [again], [aDelivery(again)], given.now);
    });
    assert.deepEqual([...duplicates], [[again.id, first.id]]);
  },

  "keys are scoped to an event name": async (given) => {
    await given.fire({ name: "orders.placed", dedupeKey: "once" });
    const other = anEvent({ name: "orders.paid", dedupeKey: "once" });
    assert.equal((await append(given, [other], [aDelivery(other)])).duplicates.size, 0);
    assert.equal((await given.rows()).length, 2);
  },

  "events without a key are never duplicates": async (given) => {
    const { duplicates } = await append(given, [anEvent(), anEvent()], []);
    assert.equal(duplicates.size, 0);
  },

  "in a joined transaction that has ended nothing is written": async (given) => {
    for (const dedupeKey of [null, "once"]) {
      const joined = await given.storage.yielding(() =>
        given.database.begin((client) => Promise.resolve(given.storage.join(client)))
      );
      const event = anEvent({ dedupeKey });
      await assert.rejects(given.storage.append(joined, [event], [aDelivery(event)], given.now), TRANSACTION_ENDED);
    }
    assert.deepEqual(await given.storage.findEvents({}), []);
  },

  "waits for a transaction that is writing the same key": async (given) => {
    for (const commits of [true, false]) {
      const [first, again] = range(2).map(() => anEvent({ name: `commits ${commits}`, dedupeKey: "once" }));
      const written = Promise.withResolvers<void>();
      const goOn = Promise.withResolvers<void>();
      const change = given.storage.transaction(async (tx) => {
        await given.storage.append(tx, [first!], [aDelivery(first!)], given.now);
        written.resolve();
        await goOn.promise;
        if (!commits) throw new Error("undo");
      }).catch(() => {});
      await written.promise;
      const appended = append(given, [again!], [aDelivery(again!)], given.second);
      // Lets the second append reach the database. The test is also valid if it does not.
      await takeTime(50);
      goOn.resolve();
      await change;
      const { duplicates } = await appended;
      assert.deepEqual([...duplicates], commits ? [[again!.id, first!.id]] : []);
      const stored = await given.storage.findDeliveries({ eventId: commits ? again!.id : first!.id });
      assert.deepEqual(stored, []);
    }
  },

  "batches with keys in opposite order do not deadlock": async (given) => {
    for (const round of range(5)) {
      const keys = range(50).map((n) => `${round}-${n}`);
      const batches = [keys, keys.toReversed()].map((each) => each.map((dedupeKey) => anEvent({ dedupeKey })));
      const [a, b] = await Promise.all([
        append(given, batches[0]!, batches[0]!.map((event) => aDelivery(event))),
        append(given, batches[1]!, batches[1]!.map((event) => aDelivery(event)), given.second),
      ]);
      assert.equal(a.duplicates.size + b.duplicates.size, 50);
    }
    assert.equal((await given.rows()).length, 250);
  },
};
