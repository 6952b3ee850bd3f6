import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkOutbox, deliverOne, deliverPending, deliverTask, fire, replayEvents } from "../../../mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { postgresUrls } from "../../support/databases.ts";
import { startRelay } from "../../support/relay.ts";
import { patientHealthApp } from "../../support/health_app.ts";
import { waitFor } from "../../support/wait_for.ts";
import { change, Changed, consume, drivers, levelsOf, Shop, startAndStopRelay } from "./restored_shop.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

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
        const refusal = await startAndStopRelay(after).then(() => "", String);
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

    it("is found when only history holds the next id, and then stops nothing", async () => {
      await using shop = await Shop.migrated(url);
      if (!mayRead) await shop.run(REVOKE);
      await change(shop.open("owner", { eager: true }), "a", "b");
      const relay = shop.open("relay");
      for (const [value, levels] of [["2, false", ["error"]], ["1", ["error"]], ["2", []], ["3, false", []]]) {
        await shop.run(`select setval('{}.deliveries_id_seq', ${value})`);
        assert.deepEqual(await levelsOf(relay, "S004"), levels);
      }
      await shop.run(RESET);
      const logs = await recordLogs();
      await startAndStopRelay(relay);
      assert.match(logs.lines("error").join(), BEHIND);
      assert.deepEqual(await shop.run("select id from {}.deliveries"), []);
    });

    for (const table of ["inbox", "dead_messages"]) {
      it(`of ${table} is logged by consumers, which keep working while its ids are free`, async () => {
        await using shop = await Shop.migrated(url);
        if (!mayRead) await shop.run(REVOKE);
        const before = shop.consumerOn(shop.open("owner"));
        await shop.run(`alter sequence {}.${table}_id_seq restart 1000`);
        await consume(before, "bad");
        await shop.run(`alter sequence {}.${table}_id_seq restart`);
        const relay = shop.open("relay");
        const billing = shop.consumerOn(relay);
        const logs = await recordLogs();
        assert.equal(await consume(billing, "bad"), "dead");
        assert.match(logs.lines("error").join(), new RegExp(`${table}_id_seq is behind`));
        await startAndStopRelay(relay);
        await shop.repair(relay, "S004");
        assert.equal(await consume(billing, "bad"), "dead");
      });
    }

    it("is found although another sequence cannot be tested", async () => {
      await using shop = await Shop.migrated(url);
      if (!mayRead) await shop.run(REVOKE);
      await consume(shop.consumerOn(shop.open("owner")), "bad");
      await shop.run("alter sequence {}.dead_messages_id_seq restart; revoke all on {}.history from {}_relay");
      const faults = await backendOf(shop.open("relay").storage).laggingSequences("consumer");
      assert.deepEqual(faults.map(({ what }) => /\w+_id_seq/.exec(what)![0]), ["dead_messages_id_seq"]);
    });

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
          for (let n = 0; n < 20; n++) {
            assert.deepEqual(await backendOf(storage).laggingSequences("consumer"), []);
          }
        } finally {
          isDone = true;
          await Promise.all(firing);
        }
      });
    }
  });
}

describe("a running relay whose sequence falls behind", () => {
  for (const hasOutage of [true, false]) {
    it(`is unready and keeps the order, ${hasOutage ? "after a failed claim" : "from its next check"}`, async () => {
      await using shop = await Shop.migrated(url);
      const logs = await recordLogs();
      const owner = shop.open("owner");
      await shop.run(`${RESET} 1000`);
      await change(owner, "created");
      await shop.run("update {}.deliveries set available_at = now() + interval '1 hour'");
      const settings = { poll: { milliseconds: 20 }, ...!hasOutage && { orphanAfter: { seconds: 1 } } };
      const relay = shop.open("relay", { ordered: true }, settings);
      const readiness = async () => await (await patientHealthApp(relay).request("/readyz")).text();
      await using _running = await startRelay(relay);
      if (hasOutage) {
        await shop.run("alter table {}.deliveries rename running_key to away");
        await waitFor(() => logs.everything.includes("cannot claim"), { what: "a claim to fail" });
      }
      await shop.run(RESET);
      await waitFor(async () => BEHIND.test(await readiness()), { what: "the probe to fail" });
      if (hasOutage) await shop.run("alter table {}.deliveries rename away to running_key");
      const refusals = () => logs.everything.split("cannot claim").length;
      const nextRefusal = (before = refusals()) => waitFor(() => refusals() > before, { what: "another pass" });
      await nextRefusal();
      await change(owner, "paid");
      await nextRefusal();
      assert.equal(logs.lines("error").filter((line) => BEHIND.test(line)).length, 1);

      await shop.run("update {}.deliveries set available_at = now()");
      await shop.repair(owner, "S004");
      await waitFor(() => shop.seen.length === 2, { what: "both deliveries" });
      assert.deepEqual(shop.seen, ["created", "paid"]);
      assert.match(await readiness(), /"ready"/);
    });
  }
});

describe("the repair of a sequence", () => {
  it("renumbers nothing if nothing was fired since the move, whatever the clocks of earlier fires", async () => {
    await using shop = await Shop.migrated(url);
    const outbox = shop.open("owner");
    const [first] = await change(outbox, "created", "paid");
    const ahead = `f${first!.slice(1)}`;
    await shop.run(`update {}.events set id = '${ahead}' where id = '${first}';
      update {}.deliveries set event_id = '${ahead}' where id = 1; ${RESET}`);
    await shop.repair(outbox, "S004");
    await deliverPending(outbox);
    assert.deepEqual(shop.seen, ["created", "paid"]);
  });

  it("keeps the id of a claimed delivery, so that its task still runs", async () => {
    await using shop = await Shop.migrated(url);
    const outbox = shop.open("owner", {});
    await shop.run(`${RESET} 1000`);
    await change(shop.open("owner", { eager: true }), "old");
    await shop.run(RESET);
    await change(outbox, "paid");
    const [row] = await backendOf(outbox.storage).claim({
      worker: "relay",
      receivers: [{ key: "sync", leaseMs: 600_000 }],
      limit: 1,
    });
    // A relay does this before it enqueues the task.
    await backendOf(outbox.storage).renew([{ fence: row!.fence, leaseMs: 600_000, parked: true }]);
    await shop.repair(outbox, "S004");
    const { id, claimedBy, claimedAt } = row!.fence;
    await deliverTask(outbox, { v: 1, deliveryId: id, claimedBy, claimedAt: String(claimedAt) });
    assert.deepEqual(shop.seen, ["old", "paid"]);
  });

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
