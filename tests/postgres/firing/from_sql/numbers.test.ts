import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { z } from "zod";
import { deliverPending, erase, event, fire, publish, receiver, replayEvents, showEvent } from "../../../../mod.ts";
import { assertFired, inProcessBroker } from "../../../../src/testing/mod.ts";
import { recordLogs } from "../../../suite/outbox/logs.ts";
import { openShop } from "./shop.ts";

const ID = "1234567890123456789";
const THIRD = "0.33333333333333333333";
const Changed = event<{ id: number | string }>("users.changed", { key: ({ id }) => `user-${id}` });

describe("numbers that are fired from SQL", () => {
  it("keep a large integer's digits in receivers, replays and the key that an erasure finds", async () => {
    const seen: unknown[] = [];
    await using shop = await openShop([receiver(Changed, "see", ({ id }) => void seen.push(id))]);
    const ids = [ID, "1234567890123456790", 7];
    const eventIds: string[] = [];
    for (const id of ids) eventIds.push(await shop.fireSql(`'users.changed', '{"id":${id}}'`));
    await assertFired(shop.outbox, Changed, { payload: { id: ID }, times: 1 });
    await deliverPending(shop.outbox);
    await replayEvents(shop.outbox, eventIds);
    await deliverPending(shop.outbox);
    assert.deepEqual(seen, [...ids, ...ids]);
    assert.equal((await erase(shop.outbox, { key: `user-${ID}` })).events, 1);
  });

  it("do not change how a large number from TypeScript is read", async () => {
    const seen: unknown[] = [];
    await using shop = await openShop([receiver(Changed, "see", ({ id }) => void seen.push(id))]);
    await shop.outbox.transaction((tx) => fire(tx, Changed({ id: 2 ** 60 })));
    await deliverPending(shop.outbox);
    assert.deepEqual(seen, [2 ** 60]);
  });

  it("stay numbers if they are large floats, which jsonb writes as integers", async () => {
    await recordLogs();
    const floats = [6.02e23, -1e23, 1e21, 1.2345678901234568e18, Number.MAX_VALUE];
    for (const Measured of [event("measured"), event("measured", { schema: z.array(z.number()) })]) {
      const seen: unknown[] = [];
      await using shop = await openShop([receiver(Measured as never, "see", (values) => void seen.push(values))]);
      await shop.fireSql(`'measured', to_jsonb('{${floats}}'::float8[])`);
      await deliverPending(shop.outbox);
      assert.deepEqual(seen, [floats]);
    }
  });

  it("keep their digits if they could be floats, but the schema accepts text", async () => {
    const seen: unknown[] = [];
    const Paid = event("paid", {
      schema: z.object({ id: z.coerce.bigint(), wei: z.coerce.bigint(), text: z.coerce.string() }),
    });
    await using shop = await openShop([receiver(Paid, "see", (paid) => void seen.push(paid))]);
    const wei = 602n * 10n ** 21n;
    await shop.fireSql(`'paid', '{"id": 1234567890123456800, "wei": ${wei}, "text": ${wei}}'`);
    await deliverPending(shop.outbox);
    assert.deepEqual(seen, [{ id: 1234567890123456800n, wei, text: String(wei) }]);
  });

  it("are published as they were fired, under an exact key", async () => {
    const broker = inProcessBroker();
    const publisher = publish(broker, Changed, {
      format: "cloudevents-binary",
      key: ({ payload }) => (payload as { id: string }).id,
    });
    await using shop = await openShop([publisher]);
    const payload = `{"id": ${ID}, "share": ${THIRD}}`;
    await shop.fireSql(`'users.changed', '${payload}'`);
    await deliverPending(shop.outbox);
    assert.deepEqual(broker.published.map(({ key, body }) => [key, new TextDecoder().decode(body)]), [[ID, payload]]);
  });

  it("are numbers for every reader if they are decimals and the schema is loose", async () => {
    const logs = await recordLogs();
    const seen: Record<string, unknown[]> = {};
    const Priced = event("priced", {
      schema: z.object({ exact: z.string(), row: z.record(z.string(), z.any()) }),
      key: ({ row }) => `key ${row.net + 5}`,
    });
    const see = (reader: string) => ({ row }: { row: Record<string, unknown> }) =>
      void (seen[reader] ??= []).push(row.net);
    const broker = inProcessBroker();
    await using shop = await openShop([
      receiver(Priced, "durable", see("durable"), {
        targets: (priced) => (see("targets")(priced), ["a"]),
        due: (priced) => (see("due")(priced), new Date(0)),
      }),
      receiver(Priced, "inline", see("inline"), { mode: "inline" }),
      receiver(Priced, "onCommit", see("onCommit"), { mode: "on-commit" }),
      receiver(Priced, "batch", (batch) => batch.forEach(see("batch")), { batch: { max: 10 } }),
      publish(broker, Priced, { key: ({ payload, key }) => (see("publisher")(payload as never), key) }),
    ]);
    const eventId = await shop.fireSql(
      `'priced', jsonb_build_object('exact', 1 / 3.0, 'row', jsonb_build_object('net', 100 / 1.19))`,
    );
    await deliverPending(shop.outbox);
    await replayEvents(shop.outbox, [eventId], { receivers: ["durable"] });
    await deliverPending(shop.outbox);
    const net = Number("84.0336134453781513");
    await assertFired(shop.outbox, Priced, { payload: { exact: THIRD, row: { net } }, times: 1 });
    for (const reader of ["durable", "targets", "due", "inline", "onCommit", "batch", "publisher"]) {
      assert.deepEqual(new Set(seen[reader]), new Set([net]), reader);
    }
    assert.deepEqual(broker.published.map(({ key }) => key), [`key ${net + 5}`]);
    assert.equal(logs.lines("warning").filter((line) => line.includes("long number")).length, 1);
  });

  it("are rounded, with one warning, only if they are decimals that the schema takes as numbers", async () => {
    const logs = await recordLogs();
    const seen: unknown[] = [];
    const schema = z.object({ id: z.coerce.bigint(), exact: z.coerce.string(), near: z.number() });
    await using shop = await openShop([receiver(event("paid", { schema }), "see", (paid) => void seen.push(paid))]);
    for (const _ of [1, 2]) await shop.fireSql(`'paid', '{"id": ${ID}, "exact": ${THIRD}, "near": ${THIRD}}'`);
    await deliverPending(shop.outbox);
    assert.deepEqual(seen, Array(2).fill({ id: BigInt(ID), exact: THIRD, near: 1 / 3 }));
    assert.equal(logs.lines("warning").filter((line) => line.includes("long number")).length, 1);
  });

  it("are rounded under a union with text, with a warning whose remedy keeps the digits", async () => {
    const logs = await recordLogs();
    const seen: unknown[] = [];
    const Paid = event("paid", { schema: z.union([z.string(), z.number()]) });
    await using shop = await openShop([receiver(Paid, "see", (share) => void seen.push(share))]);
    await shop.fireSql(`'paid', to_jsonb((1 / 3.0)::text)`);
    await deliverPending(shop.outbox);
    assert.deepEqual(logs.lines("warning"), []);
    await shop.fireSql(`'paid', to_jsonb(1 / 3.0)`);
    await deliverPending(shop.outbox);
    assert.deepEqual(seen, [THIRD, 1 / 3]);
    assert.match(logs.lines("warning").join("\n"), /^.*paid.* get rounded; to keep every digit, cast it to text$/);
  });

  it("are accepted if an upgrade needs a long decimal as text", async () => {
    const seen: unknown[] = [];
    const Paid = event("paid", { version: 2, upgrade: (share) => (share as string).slice(2), schema: z.string() });
    await using shop = await openShop([receiver(Paid, "see", (digits) => void seen.push(digits))]);
    await shop.fireSql(`'paid', '${THIRD}'`);
    await deliverPending(shop.outbox);
    assert.deepEqual(seen, [THIRD.slice(2)]);
  });

  it("are refused, and shown exactly, if the schema needs a large integer as a number", async () => {
    await using shop = await openShop([], { events: [event("paid", { schema: z.object({ id: z.number() }) })] });
    const eventId = await shop.fireSql(`'paid', '{"id": ${ID}}'`);
    assert.deepEqual(await deliverPending(shop.outbox), { dead: 1 });
    assert.deepEqual((await showEvent(shop.outbox, eventId, { payload: true }))!.payload, { value: { id: ID } });
  });

  it("are masked in errors if they are private", async () => {
    const Paid = event<{ card: string }>("paid", { private: ["card"] });
    const targets = ({ card }: { card: string }) => assert.fail(`no bank for ${card}`);
    await using shop = await openShop([receiver(Paid, "see", () => {}, { targets })]);
    await shop.fireSql(`'paid', '{"card": ${ID}}'`);
    await deliverPending(shop.outbox, { limit: 1 });
    assert.match((await shop.outbox.storage.findDeliveries({}))[0]!.lastError!, /no bank for \[private\]$/);
  });
});
