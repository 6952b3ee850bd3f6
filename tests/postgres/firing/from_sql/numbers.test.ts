import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { z } from "zod";
import {
  backfill,
  deliverPending,
  erase,
  event,
  fire,
  publish,
  receiver,
  replayEvents,
  showEvent,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { assertFired, inProcessBroker } from "../../../../src/testing/mod.ts";
import { openShop } from "./shop.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";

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

  it("are left out of a backfill of suppressed events until the intake has accepted them", async () => {
    await using shop = await openShop([receiver(Changed, "see", () => {})]);
    await shop.fireSql(`'users.changed', '{"id": ${ID}}'`);
    const totals = await backfill(shop.outbox, "see", { includeSuppressed: true });
    assert.deepEqual(totals, { events: 1, added: 0, suppressed: 1 });
  });

  it("do not change how a large number from TypeScript is read", async () => {
    const seen: unknown[] = [];
    await using shop = await openShop([receiver(Changed, "see", ({ id }) => void seen.push(id))]);
    await shop.outbox.transaction((tx) => fire(tx, Changed({ id: 2 ** 60 })));
    await deliverPending(shop.outbox);
    assert.deepEqual(seen, [2 ** 60]);
  });

  it("keep their digits even if they could be floats", async () => {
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
    const publisher = publish(broker, event("shared", { schema: z.object({ id: z.string(), share: z.string() }) }), {
      format: "cloudevents-binary",
      key: ({ payload }) => (payload as { id: string }).id,
    });
    await using shop = await openShop([publisher]);
    const payload = `{"id": ${ID}, "share": ${THIRD}}`;
    await shop.fireSql(`'shared', '${payload}'`);
    await deliverPending(shop.outbox);
    assert.deepEqual(broker.published.map(({ key, body }) => [key, new TextDecoder().decode(body)]), [[ID, payload]]);
  });

  it("keep a decimal's digits for every reader", async () => {
    const seen: Record<string, unknown[]> = {};
    const Priced = event("priced", { schema: z.object({ net: z.coerce.string() }), key: ({ net }) => `key ${net}` });
    const see = (reader: string) => ({ net }: { net: string }) => void (seen[reader] ??= []).push(net);
    const broker = inProcessBroker();
    const alsoAs = [{
      event: event("priced", { version: 2, topic: "copy" }),
      from: (priced: { net: string }) => (see("alsoAs")(priced), priced),
    }];
    await using shop = await openShop([
      receiver(Priced, "durable", see("durable"), {
        targets: (priced) => (see("targets")(priced), ["a"]),
        due: (priced) => (see("due")(priced), new Date(0)),
      }),
      receiver(Priced, "inline", see("inline"), { mode: "inline" }),
      receiver(Priced, "onCommit", see("onCommit"), { mode: "on-commit" }),
      receiver(Priced, "batch", (batch) => batch.forEach(see("batch")), { batch: { max: 10 } }),
      publish(broker, Priced, { alsoAs, key: ({ payload, key }) => (see("publisher")(payload as never), key) }),
    ]);
    const eventId = await shop.fireSql(`'priced', jsonb_build_object('net', 1 / 3.0)`);
    await deliverPending(shop.outbox);
    await replayEvents(shop.outbox, [eventId], { receivers: ["durable"] });
    await deliverPending(shop.outbox);
    await assertFired(shop.outbox, Priced, { payload: { net: THIRD }, times: 1 });
    for (const reader of ["durable", "targets", "due", "inline", "onCommit", "batch", "publisher", "alsoAs"]) {
      assert.deepEqual(new Set(seen[reader]), new Set([THIRD]), reader);
    }
    assert.deepEqual(broker.published.map(({ key }) => key), Array(2).fill(`key ${THIRD}`));
  });

  it("are refused if they are decimals where a number may be expected, and a cast keeps their digits", async () => {
    const seen: unknown[] = [];
    const Paid = event("paid", { schema: z.union([z.string(), z.number()]) });
    await using shop = await openShop([receiver(Paid, "see", (share) => void seen.push(share))]);
    const eventId = await shop.fireSql(`'paid', to_jsonb(1 / 3.0)`);
    await shop.fireSql(`'paid', to_jsonb((1 / 3.0)::text)`);
    assert.deepEqual(await drainOutbox(shop.outbox), { dead: 1, succeeded: 2 });
    assert.deepEqual(seen, [THIRD]);
    assert.match((await backendOf(shop.outbox.storage).findDeliveries({ eventId }))[0]!.lastError!, /send it as text/);
  });

  it("reach z.number() if they are floats or prices", async () => {
    const seen: unknown[] = [];
    const Rated = event("rated", { schema: z.array(z.number()) });
    await using shop = await openShop([receiver(Rated, "see", (numbers) => void seen.push(...numbers))]);
    const average = "(select avg(stars)::float8 from unnest('{3,4,4}'::int[]) stars)";
    const floats = "0.1::float8 + 0.2, 0.10000000000000001";
    await shop.fireSql(`'rated', jsonb_build_array(${average}, ${floats}, 12.5::numeric(10, 2))`);
    await deliverPending(shop.outbox);
    assert.deepEqual(seen, [Number("3.6666666666666667"), 0.1 + 0.2, 0.1, 12.5]);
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
    assert.deepEqual(await drainOutbox(shop.outbox), { dead: 1 });
    assert.deepEqual((await showEvent(shop.outbox, eventId, { payload: true }))!.payload, { value: { id: ID } });
  });

  it("are masked in errors if they are private", async () => {
    const Paid = event<{ card: string }>("paid", { private: ["card"] });
    const targets = ({ card }: { card: string }) => assert.fail(`no bank for ${card}`);
    await using shop = await openShop([receiver(Paid, "see", () => {}, { targets })]);
    await shop.fireSql(`'paid', '{"card": ${ID}}'`);
    await deliverPending(shop.outbox, { limit: 1 });
    assert.match((await backendOf(shop.outbox.storage).findDeliveries({}))[0]!.lastError!, /no bank for \[private\]$/);
  });
});
