import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkOutbox, deliverOne, deliverPending, fire, replayEvents, retryParked } from "../../../mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { postgresUrls } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";
import { change, Changed, consume, drivers, levelsOf, Shop, startRelay } from "./restored_shop.ts";

const { url } = postgresUrls().at(-1)!;
const BEHIND = /deliveries_id_seq is behind/;
const RESET = "alter sequence {}.deliveries_id_seq restart";
/** Leaves the role as the scripts of 0.1.0 and 0.2.0 made it. */
const REVOKE = "revoke all on all sequences in schema {} from {}_relay";

for (const mayRead of [true, false]) {
  describe(`a lagging sequence that the role ${mayRead ? "may" : "may not"} read`, () => {
    for (const [name, connect] of Object.entries(drivers)) {
      it(`stops ordered delivery until the printed repair restores the order, with ${name}`, async () => {
        await using shop = await Shop.migrated(url, connect);
        if (!mayRead) await shop.run(REVOKE);
        const before = shop.open("owner");
        const [first] = await change(before, ...Array(10).fill("old"));
        await deliverPending(before);
        await change(before, "created");
        await shop.run(RESET);
        shop.seen.length = 0;

        const after = shop.open("relay", { ordered: true, eager: true });
        await change(after, "paid", "packed");
        await assert.rejects(deliverPending(after), BEHIND);
        await assert.rejects(deliverOne(after, "1"), BEHIND);
        assert.deepEqual(await levelsOf(after, "S004"), ["error"]);
        const refusal = await startRelay(after).then(() => "", String);
        assert.match(refusal, BEHIND);
        const repair = refusal.split("\n")[1]!;
        await shop.run(repair);
        await change(before, "shipped");
        await shop.run(repair);

        await deliverPending(after);
        await replayEvents(after, [first!]);
        await deliverPending(after);
        assert.deepEqual(shop.seen, ["created", "paid", "packed", "shipped", "old"]);
        assert.deepEqual(await shop.run("select id from {}.every_delivery group by id having count(*) > 1"), []);
      });
    }

    it("is found when only history holds the next id, and does not stop unordered delivery", async () => {
      await using shop = await Shop.migrated(url);
      if (!mayRead) await shop.run(REVOKE);
      await change(shop.open("owner", { eager: true }), "a", "b");
      const relay = shop.open("relay", {});
      for (const [value, levels] of [["2, false", ["error"]], ["1", ["error"]], ["2", []], ["3, false", []]]) {
        await shop.run(`select setval('{}.deliveries_id_seq', ${value})`);
        assert.deepEqual(await levelsOf(relay, "S004"), levels);
      }
      await shop.run(RESET);
      const logs = await recordLogs();
      await startRelay(relay);
      assert.match(logs.lines("error").join(), BEHIND);
      assert.deepEqual(await shop.run("select id from {}.deliveries"), []);
    });

    for (const table of ["inbox", "dead_messages"]) {
      it(`of ${table} stops consumers but not relays`, async () => {
        await using shop = await Shop.migrated(url);
        if (!mayRead) await shop.run(REVOKE);
        const before = shop.consumerOn(shop.open("owner"));
        for (let n = 0; n < 8; n++) await consume(before, "bad");
        await shop.run(`alter sequence {}.${table}_id_seq restart`);
        const relay = shop.open("relay");
        const billing = shop.consumerOn(relay);
        await assert.rejects(consume(billing, "bad"), new RegExp(`${table}_id_seq is behind`));
        await assert.rejects(retryParked(billing), /is behind/);
        await startRelay(relay);
        await shop.repair(relay, "S004");
        assert.equal(await consume(billing, "bad"), "dead");
      });
    }

    for (const cache of [1, 20]) {
      it(`is not reported because of concurrent fires, with cache ${cache}`, async () => {
        await using shop = await Shop.migrated(url);
        if (!mayRead) await shop.run(REVOKE);
        await shop.run(`alter sequence {}.deliveries_id_seq cache ${cache}`);
        const [producer, { storage }] = [shop.open("producer"), shop.open("relay")];
        let isDone = false;
        const firing = [1, 2, 3].map(async () => {
          while (!isDone) await change(producer, "new");
        });
        try {
          for (let n = 0; n < 20; n++) assert.deepEqual(await storage.operations.laggingSequences!("consumer"), []);
        } finally {
          isDone = true;
          await Promise.all(firing);
        }
      });
    }
  });
}

describe("the repair of a sequence", () => {
  it("waits for a fire that has not committed, and renumbers its delivery", async () => {
    await using shop = await Shop.migrated(url);
    const outbox = shop.open("owner");
    await change(outbox, "old");
    await deliverPending(outbox);
    await change(outbox, "created");
    await shop.run(RESET);
    const { hint } = (await checkOutbox(outbox)).find(({ id }) => id === "S004")!;
    let repairing: Promise<unknown> | undefined;
    await outbox.transaction(async (tx) => {
      await fire(tx, Changed({ state: "paid" }));
      let isDone = false;
      repairing = shop.run(hint.replace("Run: ", "")).finally(() => isDone = true);
      const waiting = "select from pg_locks where relation = '{}.deliveries'::regclass and not granted";
      await waitFor(async () => isDone || (await shop.run(waiting)).length > 0, { what: "the repair to wait" });
    });
    await repairing;
    await deliverPending(outbox);
    assert.deepEqual(shop.seen, ["old", "created", "paid"]);
  });
});
