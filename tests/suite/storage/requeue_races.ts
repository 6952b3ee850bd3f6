import assert from "node:assert/strict";
import type { NewEvent } from "../../../src/storage/contract/records.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { takeTime } from "../../support/wait_for.ts";
import { all, type Cases, type Given } from "./given.ts";
import { wanted } from "./reopen.ts";
import { dead, range, succeeded } from "./samples.ts";
import { requeueQueries } from "../../../src/operations/requeue/queries.ts";
import { deliveryPageQueries } from "../../../src/storage/sql/queries/delivery_pages.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";

/** Fires that many events and ends their deliveries; gives the ids of both. */
async function died(given: Given, count: number): Promise<{ events: NewEvent[]; ids: string[] }> {
  const events = await given.fireMany(count);
  const claimed = await given.claim({ limit: count });
  await given.storage.settle(all(claimed, dead()), given.now);
  return { events, ids: claimed.map(({ fence }) => fence.id) };
}

function requeue(by: Backend, given: Given, ids: readonly string[]): Promise<number> {
  return by.queries(requeueQueries).requeue(ids, given.now);
}

export const requeueRaceCases: Cases = {
  "keeps a claim made between the read and the write": async (given) => {
    const { ids } = await died(given, 1);
    const looked = await given.storage.queries(deliveryPageQueries).ended({ status: "dead", limit: 10 });
    // A concurrent requeue wins, and a worker claims the row.
    await requeue(given.second, given, ids);
    const held = await given.claimOne({ worker: "thief" });
    const before = await given.row();
    assert.equal(await requeue(given.storage, given, looked.map(({ id }) => id)), 0);
    assert.deepEqual(await given.row(), before);
    await given.settled(held, succeeded);
  },

  "concurrent calls requeue each row once and keep new claims": async (
    given,
  ) => {
    for (const _ of range(5)) {
      const { ids } = await died(given, 40);
      const held: string[] = [];
      let requeueing = true;
      const claiming = async () => {
        while (requeueing || held.length < ids.length) {
          for (const { fence } of await given.claim({ worker: "thief", limit: 7 })) held.push(fence.id);
        }
      };
      const [counts] = await Promise.all([
        Promise.all([
          requeue(given.storage, given, ids),
          requeue(given.second, given, ids.toReversed()),
          requeue(given.second, given, ids),
        ]).finally(() => requeueing = false),
        claiming(),
      ]);
      assert.equal(counts.reduce((sum, count) => sum + count, 0), 40);
      assert.deepEqual(held.toSorted(), ids.toSorted());
      assert.ok((await given.rows()).every(({ claimedBy, lapses }) => claimedBy === "thief" && lapses === 0));
      await given.database.clear();
    }
  },

  "does not deadlock with replays of the same events": async (given) => {
    for (const _ of range(5)) {
      const { events, ids } = await died(given, 40);
      const reopenings = events.map((event) => wanted(event));
      const [first, replayed, second] = await Promise.all([
        requeue(given.storage, given, ids.toReversed()),
        given.second.queries(replayQueries).reopen(reopenings.toReversed(), given.now),
        requeue(given.second, given, ids),
      ]);
      assert.equal(first + replayed.reopened + second, 40);
      assert.equal(replayed.added, 0);
      await given.database.clear();
    }
  },

  "an event that is being deleted is waited for, and its row not requeued": async (given) => {
    const { events, ids } = await died(given, 2);
    const deleted = Promise.withResolvers<void>();
    const goOn = Promise.withResolvers<void>();
    const deletion = given.storage.yielding(() =>
      given.database.begin(async (client) => {
        const { table, execute } = given.database;
        await execute(client, `delete from ${table("events")} where id = '${events[0]!.id}'`);
        await execute(client, `delete from ${table("deliveries")} where event_id = '${events[0]!.id}'`);
        deleted.resolve();
        await goOn.promise;
      })
    );
    await deleted.promise;
    const requeued = requeue(given.second, given, ids);
    takeTime(50).then(goOn.resolve); // long enough for it to reach the database, and right if it does not
    await deletion;
    assert.equal(await requeued, 1);
    assert.equal((await given.row()).status, "pending");
  },

  "concurrent deletion never separates an event from its deliveries": async (
    given,
  ) => {
    const { table, execute, query } = given.database;
    const prune = ({ id }: NewEvent) =>
      given.storage.yielding(() =>
        given.database.begin(async (client) => {
          await execute(client, `update ${table("events")} set topic = topic where id = '${id}'`);
          const ofEvent = `from ${table("deliveries")} where event_id = '${id}'`;
          const owed = await execute(client, `select id ${ofEvent} and completed_at is null`);
          if (owed.length > 0) return;
          await execute(client, `delete ${ofEvent}`);
          await execute(client, `delete from ${table("events")} where id = '${id}'`);
        })
      );
    for (const n of range(30)) {
      const { events, ids } = await died(given, 1);
      const both = [() => requeue(given.second, given, ids), () => prune(events[0]!)];
      await Promise.all((n % 2 === 0 ? both : both.toReversed()).map((each) => each()));
      const left = await query(
        `select id from ${table("deliveries")} where event_id not in (select id from ${table("events")})`,
      );
      assert.deepEqual(left, []);
      await given.database.clear();
    }
  },
};
