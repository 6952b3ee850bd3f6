import assert from "node:assert/strict";
import { it } from "node:test";
import { runInNewContext as foreign } from "node:vm";
import { createClient } from "@libsql/client";
import { deadDeliveries, event, fire, type Receiver, receiver } from "../../../mod.ts";
import { isConnectionLoss } from "../../../src/storage/postgres/drivers/errors.ts";
import { assertFired, drainOutbox, ManualClock, testOutbox } from "../../../src/testing/mod.ts";
import { isDate, isError, isInstance, isPlainObject, isPromise } from "../../../src/util/realm.ts";

const Sent = event<{ id: number }>("parcel.sent");
const outboxWith = (only: Receiver, clock = new ManualClock()) =>
  testOutbox({ client: createClient({ url: ":memory:" }), receivers: [only], clock });

it("classifies a value the same in every realm", () => {
  const checks = {
    isDate,
    isError,
    isPlainObject,
    isPromise,
    isBytes: (value: unknown) => isInstance(value, Uint8Array),
  };
  const cases = {
    "new Date()": ["isDate"],
    "new (class Declined extends TypeError {})()": ["isError"],
    "Promise.resolve()": ["isPromise"],
    "new Uint8Array()": ["isBytes"],
    "({ constructor: Error, name: 'Error', then() {} })": ["isPlainObject"],
    "Object.create(null)": ["isPlainObject"],
    "Object.create({ inherited: 1 })": [],
    "Object.create(Object.create(null))": [],
    "new (class Order {})()": [],
    "new Map()": [],
    "[]": [],
    "null": [],
  };
  for (const [source, expected] of Object.entries(cases)) {
    for (const value of [foreign(source), new Function(`return ${source}`)()]) {
      assert.deepEqual(
        Object.entries(checks).filter(([, check]) => check(value)).map(([name]) => name),
        expected,
        source,
      );
    }
  }
});

it("fires and matches another realm's JSON, and rejects its dates", async () => {
  await using outbox = outboxWith(receiver(Sent, "mail", () => {}));
  const send = (source: string) => outbox.transaction((tx) => fire(tx, Sent(foreign(source))));
  await send("({ id: 1, lines: [{ sku: 'a' }] })");
  await assert.rejects(send("({ id: new Date() })"), /got a Date: fire its toISOString/);
  const fired = await assertFired(outbox, Sent, { payload: foreign("({ id: 1 })") });
  assert.deepEqual(fired, [{ id: 1, lines: [{ sku: "a" }] }]);
});

it("schedules by another realm's date", async () => {
  const clock = new ManualClock();
  const due = () => foreign("new Date('2100-01-01')");
  await using outbox = outboxWith(receiver(Sent, "mail", () => {}, { due }), clock);
  await outbox.transaction((tx) => fire(tx, Sent({ id: 1 })));
  assert.deepEqual(await drainOutbox(outbox), {});
  clock.advance({ days: 36_500 });
  assert.deepEqual(await drainOutbox(outbox), { succeeded: 1 });
});

it("awaits another realm's async schema, and freezes its result", async () => {
  const validate: (value: unknown) => Promise<{ value: unknown }> = foreign(
    "async (id) => id > 0 ? { value: { ids: [id] } } : { issues: [{ message: 'no' }] }",
  );
  const Checked = event("parcel.checked", { schema: { "~standard": { version: 1, vendor: "test", validate } } });
  const seen: unknown[] = [];
  await using outbox = outboxWith(receiver(Checked, "mail", (payload) => void seen.push(Object(payload).ids)));
  await assert.rejects(outbox.transaction((tx) => fire(tx, Checked(0))), { name: "PayloadRefused" });
  await outbox.transaction((tx) => fire(tx, Checked(7)));
  await drainOutbox(outbox);
  assert.deepEqual([JSON.stringify(seen), Object.isFrozen(seen[0])], ["[[7]]", true]);
});

it("records the class and members of another realm's error", async () => {
  const error = foreign("new AggregateError([new RangeError('too heavy')], 'no carrier')");
  await using outbox = outboxWith(receiver(Sent, "mail", () => Promise.reject(error)));
  await outbox.transaction((tx) => fire(tx, Sent({ id: 1 })));
  await drainOutbox(outbox);
  const [group] = await deadDeliveries(outbox);
  assert.equal(group?.example.error, "AggregateError: no carrier\nCaused by: RangeError: too heavy");
});

it("recognises another realm's connection errors", () => {
  assert.ok(isConnectionLoss(foreign("new AggregateError([new Error('Connection terminated unexpectedly')])")));
});
