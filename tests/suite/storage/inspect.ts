import assert from "node:assert/strict";
import { checkQueries, type OwedCount } from "../../../src/operations/checks/queries.ts";
import { OWED, SETTLED } from "../../../src/storage/contract/states.ts";
import { HANG_LIMIT_MS } from "../../support/wait_for.ts";
import { dialectOf, dropIndex } from "./dialect.ts";
import type { Cases } from "./given.ts";
import { dead, orphaned, retryIn, succeeded } from "./samples.ts";

const named = ({ receiverKey, eventName, deliveries }: OwedCount) => `${receiverKey} ${eventName} ${deliveries}`;

export const inspectCases: Cases = {
  "a migrated database lacks nothing": async (given) => {
    const { missing, invalidIndexes, owed, announced } = await given.storage.queries(checkQueries).inspect();
    assert.deepEqual([missing, invalidIndexes, owed, announced], [[], [], [], []]);
  },

  "reports missing objects, including a table's columns": async (given) => {
    await using database = await given.fresh();
    const { storage } = database;
    await storage.migrate();
    const index = await dropIndex(database, "deliveries_ended", "queue");
    await database.query(`drop table ${database.table("ranks")}`);
    const { missing, owed } = await storage.queries(checkQueries).inspect();
    const bare = missing.map((part) => part.replace("owed_", ""));
    assert.deepEqual(
      bare.filter((part) => !part.startsWith("column") && !/^index ranks(_pkey|\.primary)$/.test(part)).sort(),
      [
        `index ${index}`,
        "table ranks",
      ],
    );
    assert.ok(bare.includes("column ranks.message_id"), bare.join());
    assert.deepEqual(owed, []);
  },

  "reports missing objects even without the tables it reads": async (given) => {
    await using database = await given.fresh();
    const { storage } = database;
    await storage.migrate();
    await database.query(`alter table ${database.table("receivers")} rename to elsewhere`);
    const { missing } = await storage.queries(checkQueries).inspect();
    assert.ok(missing.some((part) => /^table (owed_)?receivers$/.test(part)), missing.join());
  },

  "reports only owed rows": async (given) => {
    for (const status of ["dead", "orphaned", "succeeded"]) {
      await given.fire({ name: status, receivers: [status] });
      const settlement = status === "dead" ? dead() : status === "orphaned" ? orphaned : succeeded;
      await given.settled(await given.claimOne({ receivers: [status] }), settlement);
    }
    await given.fire({ name: "cancelled", receivers: ["cancelled"] });
    const deliveries = given.database.table("deliveries");
    await given.database.query(
      `update ${deliveries} set status = 'cancelled', completed_at = owed_since where receiver_key = 'cancelled'`,
    );
    await given.fire({ name: "failed", receivers: ["failed"] });
    await given.settled(await given.claimOne({ receivers: ["failed"] }), retryIn(3_600_000));
    for (const status of ["claimed", "pending"]) await given.fire({ name: status, receivers: [status] });
    await given.claimOne({ receivers: ["claimed"] });
    const statuses = (await given.rows()).map(({ status }) => status).sort();
    assert.deepEqual(statuses, [...OWED, ...SETTLED].toSorted());
    const { owed } = await given.storage.queries(checkQueries).inspect(given.now);
    assert.deepEqual(owed.map(named), OWED.map((status) => `${status} ${status} 1`).sort());
  },

  "counts owed rows by receiver and event": async (given) => {
    for (const name of ["b", "a", "a"]) await given.fire({ name, receivers: ["two", "one"] });
    const { owed } = await given.storage.queries(checkQueries).inspect();
    assert.deepEqual(owed.map(named), ["one a 2", "one b 1", "two a 2", "two b 1"]);
  },

  "ignores events without deliveries": async (given) => {
    await given.fire({ receivers: [], suppressedReason: "a rehearsal" });
    assert.deepEqual((await given.storage.queries(checkQueries).inspect()).owed, []);
  },

  "an event that was deleted by hand has no name": async (given) => {
    await given.fire();
    await given.database.query(`delete from ${given.database.table("events")}`);
    assert.deepEqual((await given.storage.queries(checkQueries).inspect()).owed.map(named), ["stock.reserve null 1"]);
  },

  "lists announcements by key and app": async (given) => {
    const [earlier, later] = [given.later(-60_000), given.now];
    await given.storage.announce({ app: "shop", release: "2", receivers: ["b", "a"], now: later });
    await given.storage.announce({ app: "mail", release: "", receivers: ["b"], now: earlier });
    assert.deepEqual((await given.storage.queries(checkQueries).inspect()).announced, [
      { receiverKey: "a", app: "shop", release: "2", lastSeen: later },
      { receiverKey: "b", app: "mail", release: "", lastSeen: earlier },
      { receiverKey: "b", app: "shop", release: "2", lastSeen: later },
    ]);
  },

  "uses the database clock by default": async (given) => {
    assert.equal((await given.storage.queries(checkQueries).inspect(given.now)).now, given.now);
    given.assertNow((await given.storage.queries(checkQueries).inspect()).now);
  },

  "verifies that database notifications arrive": async (given) => {
    const hasNotifications = dialectOf(given.storage) === "postgres";
    assert.equal(
      await given.storage.queries(checkQueries).receivesNotifications(HANG_LIMIT_MS),
      hasNotifications ? true : null,
    );
  },
};
