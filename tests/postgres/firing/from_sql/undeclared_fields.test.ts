import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { z } from "zod";
import { backfill, deliverPending, event, publish, receiver, replayEvents } from "../../../../mod.ts";
import { drainOutbox, inProcessBroker } from "../../../../src/testing/mod.ts";
import { openShop } from "./shop.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";

const format = "cloudevents-binary";
const sentTo = ({ published }: ReturnType<typeof inProcessBroker>) =>
  published.map(({ body }) => new TextDecoder().decode(body));

const Paid = event("paid", {
  version: 2,
  topic: "paid.v2",
  schema: z.object({ net: z.int(), lines: z.array(z.object({ sku: z.string() })) }),
  upgrade: (stored) => ({ ...stored as object, net: (stored as { total: number }).total }),
});
const FIRST_VERSION = `'paid', '{"total": 5, "tax": 1, "hash": "secret", "lines": [{"sku": "a", "cost": 2}]}'`;

describe("undeclared fields from SQL", () => {
  it("are removed, and every other number keeps its digits", async () => {
    const [broker, seen] = [inProcessBroker(), [] as unknown[]];
    const Shared = event("shared", { schema: z.object({ id: z.string(), share: z.string(), price: z.number() }) });
    await using shop = await openShop([
      publish(broker, Shared, { format }),
      receiver(Shared, "see", (shared) => void seen.push(shared)),
    ]);
    const declared = '"id":1152921504606847000,"share":84.0336134453781513,"price":1.10';
    await shop.fireSql(`'shared', '{${declared}, "hash": "secret", "other": 9007199254740993}'`);
    assert.deepEqual(await drainOutbox(shop.outbox), { succeeded: 3 });
    assert.deepEqual(sentTo(broker), [`{${declared}}`]);
    assert.deepEqual(seen, [{ id: "1152921504606847000", share: "84.0336134453781513", price: 1.1 }]);
    assert.deepEqual((await backendOf(shop.outbox.storage).findEvents({})).map(({ payload }) => payload), [
      `{${declared}} `,
    ]);
  });

  it("are those that the upgrade does not hand to the schema, for an older version", async () => {
    const broker = inProcessBroker();
    await using shop = await openShop([publish(broker, Paid, { format })]);
    await shop.fireSql(FIRST_VERSION);
    assert.deepEqual(await drainOutbox(shop.outbox), { succeeded: 2 });
    assert.deepEqual(sentTo(broker), ['{"total":5,"lines":[{"sku":"a"}]}']);
  });

  it("are removed from an object that the upgrade replaces with its id", async () => {
    const broker = inProcessBroker();
    const Joined = event("joined", {
      version: 2,
      schema: z.object({ user: z.int() }),
      upgrade: (stored) => {
        const { id, ...rest } = (stored as { user: { id: number } }).user;
        return { ...rest, user: id };
      },
    });
    await using shop = await openShop([publish(broker, Joined, { format })]);
    await shop.fireSql(`'joined', '{"user": {"id": 1, "hash": "secret"}}'`);
    assert.deepEqual(await drainOutbox(shop.outbox), { succeeded: 2 });
    assert.deepEqual(sentTo(broker), ['{"user":{"id":1}}']);
  });

  it("do not include those that alsoAs declares for that version", async () => {
    const broker = inProcessBroker();
    const First = event("paid", { topic: "paid.v1", schema: z.object({ total: z.int(), tax: z.int() }) });
    const alsoAs = [{ event: First, from: () => assert.fail("The stored version needs no conversion") }];
    await using shop = await openShop([publish(broker, Paid, { format, alsoAs })]);
    await shop.fireSql(FIRST_VERSION);
    assert.deepEqual(await drainOutbox(shop.outbox), { succeeded: 2 });
    assert.deepEqual(new Set(sentTo(broker)), new Set(['{"total":5,"tax":1,"lines":[{"sku":"a"}]}']));
  });

  it("are not sent by a backfill or a replay before the intake has accepted their event", async () => {
    const publisher = publish(inProcessBroker(), Paid, { receiverKey: "publish" });
    await using shop = await openShop([publisher]);
    const id = await shop.fireSql(FIRST_VERSION);
    const totals = await backfill(shop.outbox, "publish", { includeSuppressed: true });
    assert.deepEqual(totals, { events: 1, added: 0, suppressed: 1 });
    assert.deepEqual(await replayEvents(shop.outboxWith([publisher]), [id]), { reopened: 0, added: 0 });
  });

  it("leave the event refused and unsent, also by a replay, if owed cannot tell what to remove", async () => {
    const broker = inProcessBroker();
    const user = z.object({ id: z.int() });
    const Unclear = event("created", { schema: z.union([user.strict().transform(() => "strict"), user]) });
    await using shop = await openShop([publish(broker, Unclear)]);
    const id = await shop.fireSql(`'created', '{"id": 1, "hash": "secret"}'`);
    assert.deepEqual(await drainOutbox(shop.outbox), { dead: 1 });
    const [refused] = await backendOf(shop.outbox.storage).findDeliveries({});
    assert.match(refused!.lastError!, /may have undeclared fields.*: hash; leave them out/);
    await replayEvents(shop.outbox, [id]);
    assert.deepEqual(await deliverPending(shop.outbox), { failed: 1 });
    assert.deepEqual(sentTo(broker), []);
  });
});
