import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createOutbox, erase } from "../../../mod.ts";
import { aDelivery, anEvent, dead } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";
import { GivenSchema } from "./given.ts";
import { requeueQueries } from "../../../src/operations/requeue/queries.ts";
import { erasureQueries } from "../../../src/operations/erase/queries.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";

/** Waits until this many statements of the schema wait for a lock. */
async function lockWaiters(given: GivenSchema, count: number): Promise<void> {
  const waiting = `select 1 from pg_locks l join pg_stat_activity a using (pid)
    where not l.granted and a.query like '%${given.place.schema}%'`;
  await waitFor(async () => (await given.query(waiting)).length === count, { what: `${count} lock waiters` });
}

for (const { version, url } of postgresUrls()) {
  describe(`an erasure beside locks, Postgres ${version}`, () => {
    it("waits for a requeue, and cancels the row that it made owed", async () => {
      await using given = await GivenSchema.migrated(url, "pg", 6);
      await given.fire();
      const [held] = await given.claim();
      await given.storage.settle([{ fence: held!.fence, settlement: dead() }]);
      const changes: Promise<number>[] = [];
      await given.begin(async (client) => {
        // Holds the requeue between the lock of the event and the change of the row.
        await given.say(client, `select 1 from ${given.table("deliveries")} for no key update`);
        changes.push(given.storage.queries(requeueQueries).requeue([held!.fence.id]));
        await lockWaiters(given, 1);
        changes.push(given.storage.queries(erasureQueries).eraseEvents([held!.event.id]));
        await lockWaiters(given, 2);
      });
      assert.deepEqual(await Promise.all(changes), [1, 1]);
      assert.deepEqual((await given.storage.findDeliveries({})).map(({ status }) => status), ["cancelled"]);
    });

    it("leaves the delivery of an event that commits meanwhile, and erases it on the next run", async () => {
      await using given = await GivenSchema.migrated(url, "pg", 6);
      const { storage } = given;
      const [early] = await given.fire();
      const late = anEvent();
      const eraseBoth = () => storage.queries(erasureQueries).eraseEvents([early!.id, late.id]);
      const { erasing } = await given.begin(async (client) => {
        // Holds the erasure after it has taken the snapshot for marking events.
        await given.say(client, `select 1 from ${given.table("events")} for no key update`);
        const erasing = eraseBoth();
        await lockWaiters(given, 1);
        await storage.transaction((tx) => storage.append(tx, [late], [aDelivery(late)]));
        return { erasing };
      });
      assert.equal(await erasing, 1);
      assert.equal((await storage.findDeliveries({ eventId: late.id }))[0]!.status, "pending");
      assert.equal(await eraseBoth(), 1);
    });

    it("reports a locked dead message or rank, and erases it on the next run", async () => {
      await using given = await GivenSchema.migrated(url, "pg", 6);
      const { storage } = given;
      const message = { consumer: "billing", messageId: "1", topic: "users", version: 1, key: "zoe" };
      const asDead = { attempts: 1, maxAttempts: 1, reason: "permanent", error: "no" } as const;
      await storage.inbox.deadLetter({ ...message, body: new Uint8Array(1), headers: {} }, asDead);
      await storage.transaction((tx) => storage.inbox.rank(tx, message, 1n));
      const outbox = createOutbox({ storage, receivers: [] });
      await given.begin(async (client) => {
        await given.say(client, `select 1 from ${given.table("dead_messages")}, ${given.table("ranks")} for update`);
        assert.equal((await erase(outbox, { key: "zoe" })).running, 2);
      });
      const { messages, running } = await erase(outbox, { key: "zoe" });
      assert.deepEqual([messages, running, await storage.queries(messageQueries).dead({ limit: 1 })], [2, 0, []]);
    });
  });
}
