// Administrative queries must not read unrelated rows, nor wait for an application's transaction.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createPool } from "mysql2/promise";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import type { LimitRecord } from "../../../src/storage/contract/limits.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import type { PruneRule } from "../../../src/storage/sql/dialect.ts";
import { ALL_EVENTS } from "../../../src/storage/sql/fragments.ts";
import { request } from "../../suite/storage/prune.ts";
import { aDelivery, range } from "../../suite/storage/samples.ts";
import { freshMysqlDatabase, type MysqlDatabase, rowsOf } from "../../support/mysql.ts";
import { insertReminders, type Reminders } from "../../support/reminder_rows.ts";
import { deliveryPageQueries } from "../../../src/storage/sql/queries/delivery_pages.ts";
import { deliveryQueries } from "../../../src/operations/inspect/delivery_queries.ts";
import { cancelQueries } from "../../../src/operations/cancel/queries.ts";
import { successQueries } from "../../../src/storage/sql/queries/successes.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";
import { blockedKeyQueries } from "../../../src/operations/requeue/blocked_key_queries.ts";
import { lookupQueries } from "../../../src/operations/inspect/lookup_queries.ts";
import { attemptHistoryQueries } from "../../../src/storage/sql/queries/attempt_history.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";
import { pruneQueries } from "../../../src/operations/prune/queries.ts";
import { eventLogQueries } from "../../../src/storage/sql/queries/event_log.ts";
import { waitingQueries } from "../../../src/operations/inspect/waiting_queries.ts";
import { requeueQueries } from "../../../src/operations/requeue/queries.ts";
import { cancellationQueries } from "../../../src/storage/sql/queries/cancellation.ts";
import { erasureQueries } from "../../../src/operations/erase/queries.ts";
import { sharedQueries } from "../../../src/operations/shared/queries.ts";

const MANY = 10_000;
const MAX_READS = 500;
const NOW = BigInt(Date.now()) * 1000n;
const ARMS: readonly PruneRule[] = ["succeeded", "settled", "own", "ordinary"];

const eventId = (n: number): string => `00000000-0000-7000-8000-${String(n).padStart(12, "0")}`;

/** Adds events numbered from `first`, each with one delivery of the same number. */
async function insert(
  { query }: MysqlDatabase,
  first: number,
  count: number,
  { status, receiver = "mail" }: { status: string; receiver?: string },
): Promise<void> {
  const numbers = JSON.stringify(Array.from({ length: count }, (_, n) => first + n));
  const source = `json_table('${numbers}', '$[*]' columns (n int path '$')) j`;
  const id = "concat('00000000-0000-7000-8000-', lpad(n, 12, '0'))";
  const completedAt = status === "pending" || status === "failed" ? "null" : NOW;
  await query(`insert into owed_events (id, name, version, payload, occurred_at, recorded_at)
    select ${id}, 'orders.placed', 1, '{}', ${NOW}, ${NOW} from ${source}`);
  await query(`insert into owed_deliveries (id, event_id, receiver_key, target, target_digest, order_key, status,
      max_attempts, available_at, owed_since, completed_at)
    select n, ${id}, '${receiver}', '', '', concat('key', n % 5), '${status}', 5, ${NOW}, ${NOW}, ${completedAt}
    from ${source}`);
}

type Calls = Record<string, (storage: Backend) => Promise<unknown>>;

const [DEAD, FAILED] = [String(MANY + 1), String(MANY + 11)];
const replay = [{ eventId: eventId(7), deliveries: [aDelivery({ id: eventId(7) }, { receiverKey: "mail" })] }];

/** These read no more than they return. */
const BOUNDED: Calls = {
  findEvents: (storage) => storage.findEvents({ ids: [eventId(5), eventId(6)] }),
  "findDeliveries by event": (storage) => storage.findDeliveries({ eventId: eventId(5) }),
  "findDeliveries by id": (storage) => storage.findDeliveries({ deliveryId: "5" }),
  unlistedReceivers: (storage) => storage.unlistedReceivers([], 0),
  ended: (storage) => storage.queries(deliveryPageQueries).ended({ status: "dead", limit: 5 }),
  "ended of a receiver": (storage) =>
    storage.queries(deliveryPageQueries).ended({ status: "dead", receiverKey: "mail", limit: 5 }),
  "ended by id": (storage) =>
    storage.queries(deliveryPageQueries).ended({ status: "dead", deliveryIds: [DEAD], limit: 5 }),
  "a page of a rare status": (storage) =>
    storage.queries(deliveryQueries).list({ statuses: ["dead"], below: String(3 * MANY) }, 5),
  "a page of a common status": (storage) =>
    storage.queries(deliveryQueries).list({ statuses: ["pending"], below: String(2.5 * MANY) }, 5),
  "failed of a receiver": (storage) => storage.queries(deliveryPageQueries).failed({ receiverKey: "mail", limit: 5 }),
  "retryable near the end": (storage) => {
    const after = { receiverKey: "stock", availableAt: NOW, id: String(3 * MANY - 20) };
    return storage.queries(deliveryPageQueries).retryable({ includeScheduled: true, after, limit: 5 }, NOW - 1n);
  },
  "cancellable by receiver": (storage) =>
    storage.queries(cancelQueries).cancellable({ receiverKeys: ["mail"], limit: 5 }),
  "cancellable by event": (storage) => storage.queries(cancelQueries).cancellable({ eventIds: [eventId(5)], limit: 5 }),
  lastSuccesses: (storage) => storage.queries(successQueries).lastSuccesses(["mail", "stock", "other"]),
  blocked: (storage) => storage.queries(monitorQueries).blocked(["mail", "stock"], 3),
  blocking: (storage) => storage.queries(blockedKeyQueries).blocking("mail", "key1"),
  causedBy: (storage) => storage.queries(lookupQueries).causedBy(eventId(5), 5),
  latestEvents: (storage) => storage.queries(lookupQueries).latestEvents(5),
  unknownEvents: (storage) => storage.queries(lookupQueries).unknownEvents([eventId(5), eventId(0)]),
  unknownDeliveries: (storage) => storage.queries(lookupQueries).unknownDeliveries(["5", "0"]),
  failuresOfEvent: (storage) => storage.queries(attemptHistoryQueries).ofEvent(eventId(5)),
  countReopen: (storage) => storage.queries(replayQueries).countReopen(replay),
  "countPrunable of nothing": (storage) =>
    storage.queries(pruneQueries).countPrunable({ retentionMs: 86_400_000, blockingReceivers: [] }, null),
  "countPrunable up to a limit": (storage) =>
    storage.queries(pruneQueries).countPrunable({ retentionMs: 1, blockingReceivers: [] }, 5, NOW + 10_000n),
  windowEnd: (storage) => storage.queries(eventLogQueries).windowEnd(ALL_EVENTS, 5),
  headers: (storage) => storage.queries(eventLogQueries).headers({ ...ALL_EVENTS, order: "desc" }, {}, 5),
  "headers by id": (storage) => storage.queries(eventLogQueries).headers(ALL_EVENTS, { ids: [eventId(MANY)] }, 5),
  backlog: (storage) => storage.queries(replayQueries).backlog("stock", 5),
  predecessor: (storage) => storage.queries(waitingQueries).predecessor(String(3 * MANY - 1), true),
  ...Object.fromEntries(ARMS.map((rule) => [
    `pruneCandidates, ${rule}`,
    (storage: Backend) => {
      const after = `${NOW} ${eventId(MANY / 2)}`;
      return storage.queries(pruneQueries).candidates(
        request(rule, { retentionMs: 1, maxEvents: 5, after }),
        NOW + 10_000n,
      );
    },
  ])),
  prune: (storage) =>
    storage.queries(pruneQueries).prune(request("ordinary", { retentionMs: 1, maxEvents: 3 }), NOW + 10_000n),
  reopen: (storage) => storage.queries(replayQueries).reopen(replay),
  unblock: (storage) => storage.queries(blockedKeyQueries).unblock("mail", "key2"),
  requeue: (storage) => storage.queries(requeueQueries).requeue([DEAD]),
  retry: (storage) => storage.queries(requeueQueries).retry([{ id: FAILED, availableAt: NOW }], NOW - 1n),
  cancel: (storage) => storage.queries(cancellationQueries).cancel([FAILED], "not wanted"),
  dismiss: (storage) => backendOf(storage).queries(requeueQueries).dismiss([String(MANY + 2)], "not wanted"),
};

/** A page must not read the other pages. */
const OF_ERASED_EVENTS: Calls = {
  "the first page": (storage) => storage.queries(erasureQueries).erasedEvents("finished", null, 5),
  "a later page": (storage) => storage.queries(erasureQueries).erasedEvents("finished", eventId(MANY / 8), 5),
};

/** These read every owed row. */
const OF_THE_BACKLOG: Calls = {
  health: (storage) => storage.queries(monitorQueries).health(),
  failed: (storage) => storage.queries(deliveryPageQueries).failed({ limit: 100 }),
  "cancellable by name": (storage) =>
    storage.queries(cancelQueries).cancellable({ eventName: "orders.placed", limit: 5 }),
  countByStatus: (storage) => storage.queries(sharedQueries).countByStatus({ eventName: "orders.placed" }),
  claimed: (storage) => storage.queries(monitorQueries).claimed(["mail", "stock"]),
  assignOrderKeys: (storage) => storage.assignOrderKeys(["mail"]),
  releaseUnknown: (storage) => storage.releaseUnknown("worker", []),
};

const READING_EACH_ROW_ONCE: Calls = {
  targets: (storage) => storage.queries(deliveryQueries).targets({}),
};

/** Runs the calls on one connection, and returns those that read too many rows. */
async function costly(database: MysqlDatabase, calls: Calls, maxReads = MAX_READS): Promise<string[]> {
  await using cleanup = new AsyncDisposableStack();
  const pool = cleanup.adopt(createPool({ uri: database.url, connectionLimit: 1 }), (pool) => pool.end());
  const storage = backendOf(cleanup.adopt(mysqlStorage(pool), (storage) => storage.close()));
  const reads = async (): Promise<number> =>
    rowsOf(await pool.query("show session status like 'Handler_read%'")).reduce(
      (sum, { Value }) => sum + Number(Value),
      0,
    );
  await storage.pendingMigrations();
  const overhead = -await reads() + await reads();
  const found: string[] = [];
  for (const [name, call] of Object.entries(calls)) {
    const before = await reads();
    await call(storage);
    const count = await reads() - before - overhead;
    assert.ok(count > 0, `${name} was not counted`);
    if (count > maxReads) found.push(`${name}: ${count}`);
  }
  return found;
}

describe("the cost of administrative queries, MySQL", () => {
  for (const statistics of ["current", "those of empty tables"]) {
    it(`does not grow with unrelated rows when the statistics are ${statistics}`, async () => {
      await using database = await freshMysqlDatabase();
      const storage = mysqlStorage(database.pool);
      await storage.migrate();
      await storage.close();
      for (const table of ["events", "deliveries"]) {
        await database.query(`alter table owed_${table} stats_auto_recalc = 0`);
      }
      const analyze = () => statistics === "current" && database.query("analyze table owed_events, owed_deliveries");
      await insert(database, 1, MANY, { status: "succeeded" });
      await insert(database, MANY + 1, 10, { status: "dead" });
      await insert(database, MANY + 11, 10, { status: "failed" });
      await analyze();
      assert.deepEqual(await costly(database, OF_THE_BACKLOG), []);
      await insert(database, 2 * MANY, MANY, { status: "pending", receiver: "stock" });
      await analyze();
      assert.deepEqual(await costly(database, BOUNDED), []);
      assert.deepEqual(await costly(database, READING_EACH_ROW_ONCE, MANY + MAX_READS), []);
      await database.query(`update owed_events set retention_seconds = -1 where id < '${eventId(MANY / 4)}'`);
      assert.deepEqual(await costly(database, OF_ERASED_EVENTS), []);
    });
  }
});

describe("the cost of cancelling by key, MySQL", () => {
  it("does not grow with settled rows nor, with the index, with owed ones", async () => {
    await using database = await freshMysqlDatabase();
    const storage = mysqlStorage(database.pool);
    await storage.migrate();
    await storage.close();
    const add = async (rows: Reminders) => {
      for (const statement of insertReminders("mysql", "owed_", rows)) await database.query(statement);
    };
    const calls: Calls = {
      async byKey(storage) {
        const filter = { receiverKeys: ["remind"], limit: 5 };
        assert.equal(
          (await backendOf(storage).queries(cancelQueries).cancellable({ ...filter, eventKey: "user-7" })).length,
          1,
        );
      },
    };
    await add({ first: MANY, count: MANY, status: "cancelled" });
    await add({ first: 0, count: 10, status: "pending" });
    // The first lookup in the data dictionary reads more than later ones.
    await costly(database, calls);
    assert.deepEqual(await costly(database, calls), []);
    await add({ first: 2 * MANY, count: MANY, status: "pending" });
    await database.query("create index events_key on owed_events (`key`(255))");
    await costly(database, calls);
    assert.deepEqual(await costly(database, calls), []);
  });
});

describe("large changes, MySQL", () => {
  it("add, cancel, reopen and prune a fan-out that spans several statements", async () => {
    await using database = await freshMysqlDatabase();
    await using cleanup = new AsyncDisposableStack();
    const storage = backendOf(cleanup.adopt(mysqlStorage(database.pool), (storage) => storage.close()));
    await storage.migrate();
    await insert(database, 1, 1, { status: "succeeded" });
    const deliveries = range(2500).map((n) => aDelivery({ id: eventId(1) }, { target: `customer-${n}` }));
    const ids = range(5 * MANY).map(String);
    assert.equal(await storage.queries(replayQueries).addMissing(deliveries.slice(1)), 2499);
    assert.equal((await storage.queries(cancellationQueries).cancel(ids, "not wanted")).length, 2499);
    assert.deepEqual(await storage.queries(replayQueries).reopen([{ eventId: eventId(1), deliveries }]), {
      reopened: 2499,
      added: 1,
    });
    assert.equal((await storage.queries(cancellationQueries).cancel(ids, "not wanted")).length, 2500);
    const pruned = await storage.queries(pruneQueries).prune(request("ordinary", { retentionMs: 1 }), NOW + 10_000n);
    assert.deepEqual(pruned, { events: 1, deliveries: 2501, next: null });
  });
});

describe("limit records, MySQL", () => {
  const record = (receiverKey: string, version = 0): LimitRecord => ({ receiverKey, version, holders: [], starts: [] });

  it("a write loses at once to an open transaction, and harms neither", async () => {
    await using database = await freshMysqlDatabase();
    await using cleanup = new AsyncDisposableStack();
    const storage = backendOf(cleanup.adopt(mysqlStorage(database.pool), (storage) => storage.close()));
    await storage.migrate();
    const limits = storage.limits!;
    await limits.compareAndSet(record("stored"));
    const held = [record("stored", 1), record("new")];
    await storage.transaction(async (first) => {
      for (const one of held) assert.equal(await limits.compareAndSet(one, first), true);
      assert.deepEqual(await limits.compareAndSetAll!([...held, record("a")]), new Set(["a"]));
      await storage.transaction(async (second) => {
        assert.deepEqual(await limits.compareAndSetAll!([...held, record("b")], second), new Set(["b"]));
        assert.equal(await limits.compareAndSet(record("b"), first), false);
      });
    });
    const versions = (await limits.read(["stored", "new", "a", "b"])).map(({ version }) => Math.min(version, 9));
    assert.deepEqual(versions, [2, 1, 9, 9]);
    assert.deepEqual(await database.query("select 1 from owed_locks"), []);
  });

  it("at most one of many concurrent writers creates a record, and none fails", async () => {
    await using database = await freshMysqlDatabase();
    await using cleanup = new AsyncDisposableStack();
    const storage = backendOf(cleanup.adopt(mysqlStorage(database.pool), (storage) => storage.close()));
    await storage.migrate();
    for (const key of range(20).map(String)) {
      const write = () => storage.limits!.compareAndSet(record(key));
      const written = [...await Promise.all(range(5).map(write)), await write()];
      assert.equal(written.filter(Boolean).length, 1);
    }
  });
});
