import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { dead } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";
import { GivenSchema } from "./given.ts";
import { pruneQueries } from "../../../src/operations/prune/queries.ts";
import { requeueQueries } from "../../../src/operations/requeue/queries.ts";
import { orphanQueries } from "../../../src/delivery/orphan_queries.ts";

/** An event whose only delivery is dead. */
async function oneDead(given: GivenSchema): Promise<string> {
  await given.fire();
  const [held] = await given.claim();
  await given.storage.settle([{ fence: held!.fence, settlement: dead() }]);
  return held!.fence.id;
}

const prune = (given: GivenSchema) =>
  given.storage.queries(pruneQueries).prune({
    rule: "ordinary",
    retentionMs: 0,
    maxRows: 100,
    maxEvents: 100,
    blockingReceivers: [],
    after: "",
  });

/** Whether a statement of this schema waits for a lock. */
async function hasLockWaiter(given: GivenSchema): Promise<boolean> {
  const waiting = `select 1 from pg_locks l join pg_stat_activity a using (pid)
    where not l.granted and a.query like '%${given.place.schema}%'`;
  return (await given.query(waiting)).length > 0;
}

for (const { version, url } of postgresUrls()) {
  describe(`locked events, Postgres ${version}`, () => {
    it("a prune keeps the event whose dead row is being requeued", async () => {
      await using given = await GivenSchema.migrated(url, "pg", 6);
      const id = await oneDead(given);
      let requeued: Promise<number> | undefined;
      await given.begin(async (client) => {
        // Between the lock of the event and the change of the row.
        await given.say(client, `select 1 from ${given.table("deliveries")} for no key update`);
        requeued = given.storage.queries(requeueQueries).requeue([id]);
        await waitFor(() => hasLockWaiter(given), { what: "the requeue to wait for its row" });
        assert.deepEqual(await prune(given), { events: 0, deliveries: 0, next: null });
      });
      assert.equal(await requeued, 1);
      assert.deepEqual((await given.storage.findDeliveries({})).map(({ status }) => status), ["pending"]);
    });

    it("a prune keeps the event whose orphan is being reopened", async () => {
      await using given = await GivenSchema.migrated(url, "pg", 6);
      const id = await oneDead(given);
      await given.query(`update ${given.table("deliveries")} set status = 'orphaned'`);
      let reopened: Promise<number> | undefined;
      await given.begin(async (client) => {
        await given.say(client, `select 1 from ${given.table("deliveries")} for no key update`);
        reopened = backendOf(given.storage).queries(orphanQueries).reopen([id]);
        await waitFor(() => hasLockWaiter(given), { what: "the reopening to wait for its row" });
        assert.deepEqual(await prune(given), { events: 0, deliveries: 0, next: null });
      });
      assert.equal(await reopened, 1);
    });

    it("pruning skips them and does not wait", async () => {
      await using given = await GivenSchema.migrated(url, "pg", 6);
      await oneDead(given);
      await given.begin(async (client) => {
        await given.say(client, `select 1 from ${given.table("events")} for no key update`);
        assert.deepEqual(await prune(given), { events: 0, deliveries: 0, next: null });
      });
      assert.deepEqual(await prune(given), { events: 1, deliveries: 1, next: null });
    });
  });
}
