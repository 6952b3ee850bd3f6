import assert from "node:assert/strict";
import {
  anyEvent,
  checkOutbox,
  type CheckOutboxOptions,
  DatabaseUnreachable,
  event,
  type Finding,
  type Outbox,
  outboxHealth,
  receiver,
} from "../../../../mod.ts";
import { checkWithNotes } from "../../../../src/operations/checks/check.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";
import { takeTime } from "../../../support/wait_for.ts";
import { dropIndex } from "../../storage/dialect.ts";
import { type Cases, type Given, later, rejection } from "../given.ts";
import { onOrder, order, OrderPlaced } from "../samples.ts";
import { namedWaitCases } from "./named_waits.ts";
import { aboutTime } from "../timing.ts";
import { heartbeatQueries } from "../../../../src/storage/sql/queries/heartbeats.ts";
import { checkQueries } from "../../../../src/operations/checks/queries.ts";

const nothing = () => {};
/** Passing `now` skips the clock skew check. */
const now = () => ({ now: new Date() });

async function found(outbox: Outbox, options: CheckOutboxOptions = now()): Promise<string[]> {
  // Ignore findings caused by other activity on the shared server.
  return (await checkOutbox(outbox, options)).filter(({ id }) => id !== "D001").map(named);
}

function named({ id, level, what }: Finding): string {
  return `${id} ${level} ${what.replaceAll(/\d+ (seconds?|minutes?)/g, "a while")}`;
}

/** An in-memory database migrates on first use, so its schema cannot differ. */
function isInMemory({ storage }: Given): boolean {
  return storage.capabilities.singleWriter && storage.capabilities.maxConcurrency === 1;
}

function announce(given: Given, app: string, release: string, receivers: string[], at = new Date()): Promise<unknown> {
  return given.storage.announce({ app, release, receivers, now: BigInt(at.getTime()) * 1000n });
}

export const checkCases: Cases = {
  ...namedWaitCases,

  "names a single writer's lock instead of a missing relay": aboutTime(async (given) => {
    if (!given.oneWriter) return;
    const unlocked = Promise.withResolvers<never>();
    await given.fire(given.outbox([onOrder("stock")]), order());
    const outbox = given.outbox([onOrder("stock")], {
      storage: given.changed({ transaction: () => unlocked.promise }),
    });
    assert.deepEqual(await found(outbox, { now: later({ minutes: 3 }) }), [
      "D008 warning deliveries wait because the database is locked by another transaction",
    ]);
    await given.storage.claim({ worker: "w", receivers: [{ key: "stock", leaseMs: 600_000 }], limit: 1 });
    assert.match(String(await found(outbox, { now: later({ minutes: 3 }) })), /^D008 info/);
  }),

  "rejects, and names the table, if a lock outlasts its queries": aboutTime(async (given) => {
    const timeout = new DatabaseUnreachable("inspect the database", "db", undefined);
    const storage = given.changedQueries(checkQueries, {
      tableLocks: () => Promise.resolve([{ table: "history", blocksCheck: true, holder: null }]),
      inspect: () => Promise.reject(timeout),
    });
    assert.equal(await rejection(found(given.outbox([], { storage }))), timeout);
    assert.match(timeout.message, /the table history is locked/);
  }),

  "works for a role that may not list locks": async (given) => {
    const denied = Object.assign(new Error("permission denied for view pg_locks"), { code: "42501" });
    const storage = given.changedQueries(checkQueries, { tableLocks: () => Promise.reject(denied) });
    assert.deepEqual(await found(given.outbox([onOrder("stock")], { storage })), []);
  },

  "names a wait for a slot although the relay has no connection to look for locks": aboutTime(async (given) => {
    const storage = given.changedQueries(checkQueries, { tableLocks: () => takeTime(200_000).then(() => []) });
    const receivers = [onOrder("stock", () => takeTime(200_000))];
    const outbox = given.outbox(receivers, { storage });
    await given.fire(outbox, order(), order());
    await using _ = await given.relay(outbox, { concurrency: 1 });
    await takeTime(150_000);
    assert.match(String(await found(given.outbox(receivers))), /^W007 info .* waiting for a slot/);
  }),

  "reports nothing when healthy": async (given) => {
    const outbox = given.outbox([onOrder("stock"), receiver(anyEvent, "audit", nothing)]);
    await given.fire(outbox, order());
    assert.deepEqual(await found(outbox, {}), []);
  },

  "reports long-overdue deliveries by lane": async (given) => {
    const outbox = given.outbox([onOrder("stock"), onOrder("books"), onOrder("mail", nothing, { lane: "slow" })]);
    await given.fire(outbox, order());
    assert.deepEqual(await found(outbox), []);
    const soon = () => ({ now: later({ minutes: 3 }) });
    const late = "W003 warning deliveries have been due for a while without being claimed, for";
    assert.deepEqual(await found(outbox, soon()), [`${late} "stock", "books"`, `${late} "mail"`]);
    const { hint } = (await checkOutbox(outbox, soon())).find(({ id }) => id === "W003")!;
    assert.match(hint, /^Run a relay.*If a scheduled job delivers instead/);
    // A worker that holds one row is expected to reach the others.
    await given.storage.claim({ worker: "w", receivers: [{ key: "stock", leaseMs: 600_000 }], limit: 1 });
    assert.deepEqual(await found(outbox, soon()), [`${late} "mail"`]);
  },

  "reports deliveries that wait while a silent worker's transaction locks another": async (given) => {
    if (given.oneWriter) return;
    const outbox = given.outbox([onOrder("stock")]);
    const soon = () => ({ now: later({ minutes: 3 }) });
    const frozen = /^W003 warning .* for "stock"$/;
    await given.fire(outbox, order());
    const [held] = await given.storage.claim({ worker: "w", receivers: [{ key: "stock", leaseMs: 60_000 }], limit: 1 });
    const acknowledgement = await given.storage.acknowledge(held!.fence, { timeoutMs: 600_000 });
    const report = {
      kind: "relay",
      receivers: ["stock"],
      isMonitoring: true,
      waits: [],
      suspended: [],
      heldTargets: [],
    };
    const beat = (at: Date) =>
      backendOf(given.storage).queries(heartbeatQueries).write(
        "w",
        JSON.stringify(report),
        3_600_000,
        BigInt(at.getTime()) * 1000n,
      );
    try {
      assert.deepEqual(await found(outbox, soon()), [], "it may be a scheduled job");
      await beat(new Date());
      assert.match(String(await found(outbox, soon())), frozen, "its relay is lost");

      await backendOf(given.storage).queries(heartbeatQueries).remove("w");
      await given.fire(outbox, order());
      assert.match(String(await found(outbox, soon())), frozen, "another delivery waits");
      const { hint } = (await checkOutbox(outbox, soon())).find(({ id }) => id === "W003")!;
      assert.match(hint, /may be frozen or cut off$/);

      const { now } = soon();
      await beat(now);
      assert.deepEqual(await found(outbox, { now }), [], "its relay is alive");
    } finally {
      await acknowledgement!.abandon();
    }
  },

  "reports a missing migration and skips other checks": async (given) => {
    await using database = await given.fresh();
    const missing = await checkOutbox(given.outbox([onOrder("stock")], { storage: database.storage }));
    if (isInMemory(given)) return;
    assert.deepEqual(
      missing.map(named),
      database.storage.migrations.map(({ version, name }) => `M001 error migration ${version} "${name}" is missing`),
    );
    assert.match(missing[0]!.hint, /owed migrate/);
  },

  "the command has one finding before the first migration": async (given) => {
    await using database = await given.fresh();
    const [finding, ...more] = await checkWithNotes(given.outbox([onOrder("stock")], { storage: database.storage }));
    if (isInMemory(given)) return;
    const all = database.storage.migrations.length;
    assert.equal(named(finding!), `M001 error the database has not been migrated: all ${all} migrations are missing`);
    assert.match(finding!.hint, /owed migrate .*; no other checks were run$/);
    assert.deepEqual(more, []);
  },

  "the command names each migration that an upgrade lacks": async (given) => {
    const pending = given.storage.migrations.slice(1);
    const storage = given.changed({ pendingMigrations: () => Promise.resolve(pending) });
    assert.deepEqual(
      (await checkWithNotes(given.outbox([], { storage }))).map(named),
      pending.map(({ version, name }) => `M001 error migration ${version} "${name}" is missing`),
    );
  },

  "reports a database migrated by another release": async (given) => {
    await using database = await given.fresh();
    await database.storage.migrate();
    await database.query(`update ${database.table("migrations")} set checksum = 'another'`);
    if (isInMemory(given)) return;
    const [finding, ...more] = await checkOutbox(given.outbox([], { storage: database.storage }));
    assert.deepEqual([finding?.id, finding?.level, more], ["M002", "error", []]);
  },

  "reports a dropped index": async (given) => {
    await using database = await given.fresh();
    await database.storage.migrate();
    const index = await dropIndex(database, "deliveries_ordered", "ordered");
    const [finding] = await found(given.outbox([], { storage: database.storage }));
    assert.match(finding ?? "", new RegExp(`^S001 error the index (owed_)?${index} is missing`));
  },

  "reports only owed deliveries of unregistered receivers": async (given) => {
    const before = given.outbox([onOrder("old"), onOrder("gone")]);
    await given.fire(before, order(), order());
    await given.storage.claim({ worker: "w", receivers: [{ key: "old", leaseMs: 60_000 }], limit: 1 });
    const deliveries = given.database.table("deliveries");
    await given.database.query(
      `update ${deliveries} set status = 'dead', completed_at = owed_since where receiver_key = 'gone'`,
    );
    // By then the producer's heartbeat has long expired.
    const at = { now: later({ hours: 1 }) };
    const [one, ...more] = await found(given.outbox([onOrder("new")]), at);
    assert.match(one ?? "", /^W001 warning 2 deliveries are owed to receiver "old", which no running process lists/);
    assert.deepEqual(more, ['W005 info 2 deliveries are dead, for "gone" (2)']);
  },

  "mentions another application's receiver without a warning": async (given) => {
    await given.fire(given.outbox([onOrder("mail")], { app: "mailer" }), order());
    await announce(given, "mailer", "7", ["mail"]);
    const outbox = given.outbox([onOrder("stock")]);
    await announce(given, "app", "", ["stock"]);
    const findings = await checkOutbox(outbox, now());
    const ours = findings.filter(({ id }) => id !== "D001");
    assert.deepEqual(ours.map(({ id, level }) => `${id} ${level}`), ["R001 info", "W001 info"]);
    assert.match(ours[1]!.what, /1 delivery is owed to receiver "mail", .*not listed here but by .*"mailer"/);
  },

  "reports deliveries owed for a renamed event": async (given) => {
    const Old = event<{ orderId: number }>("orders.made");
    const Quiet = event("orders.counted");
    const before = given.outbox([receiver(Old, "stock", nothing)], { events: [Quiet] });
    await given.fire(before, Old({ orderId: 1 }), Quiet({}));
    const findings = await found(given.outbox([onOrder("stock")]));
    assert.deepEqual(findings, ['W002 warning 1 delivery is owed for event "orders.made", which is not declared here']);
  },

  "reports deliveries of a receiver that is no longer durable": async (given) => {
    await given.fire(given.outbox([onOrder("stock")]), order());
    const inline = given.outbox([receiver(OrderPlaced, "stock", nothing, { mode: "inline" })]);
    const [one] = await found(inline, { now: later({ hours: 1 }) });
    assert.match(one ?? "", /^W001 warning 1 delivery is owed to receiver "stock"/);
  },

  "reports a receiver registered only in another process": async (given) => {
    await announce(given, "shop", "1", ["stock", "mail"]);
    const outbox = given.outbox([onOrder("stock")], { app: "shop", release: "2" });
    assert.deepEqual(await found(outbox), [
      'R001 warning receiver "mail" is listed by release "1" of app "shop", seen a while ago, and not here',
    ]);
  },

  "reports a receiver missing from another running release": async (given) => {
    await announce(given, "shop", "1", ["stock"]);
    await announce(given, "shop", "2", ["stock", "mail"]);
    const outbox = given.outbox([onOrder("stock"), onOrder("mail")], { app: "shop", release: "2" });
    assert.deepEqual(await found(outbox), [
      'R002 warning receiver "mail" is listed here, and not by release "1" of app "shop", seen a while ago',
    ]);
  },

  "ignores processes not seen within the orphan grace period": async (given) => {
    await announce(given, "shop", "1", ["mail"], later({ minutes: -16 }));
    const outbox = given.outbox([onOrder("stock")], { app: "shop" });
    assert.deepEqual(await found(outbox), []);
    const patient = given.outbox([onOrder("stock")], { app: "shop", settings: { orphanAfter: { hours: 1 } } });
    assert.equal((await found(patient)).length, 2);
  },

  "errors come first, and each finding says what to do": async (given) => {
    await using database = await given.fresh();
    const { storage } = database;
    await storage.migrate();
    const at = BigInt(Date.now()) * 1000n;
    await storage.announce({ app: "other", release: "", receivers: ["mail"], now: at });
    await storage.announce({ app: "app", release: "", receivers: ["old"], now: at });
    const checked = given.changedQueries(checkQueries, {
      inspect: async (at) => ({ ...await storage.queries(checkQueries).inspect(at), missing: ["index a"] }),
    }, storage);
    const findings = await checkOutbox(given.outbox([], { storage: checked }), now());
    const ours = findings.filter(({ id }) => id !== "D001");
    assert.deepEqual(ours.map(({ id, level }) => `${id} ${level}`), ["S001 error", "R001 warning", "R001 info"]);
    for (const { hint, what } of findings) assert.match(`${what}. ${hint}`, /^\w.{20,}[^.]$/);
  },

  "it changes nothing": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    await given.fire(outbox, order());
    const rows = await given.rows();
    await checkOutbox(given.outbox([onOrder("other")]), now());
    assert.deepEqual(await given.rows(), rows);
    const { announced } = await given.storage.queries(checkQueries).inspect();
    assert.ok(
      announced.every(({ receiverKey }) => receiverKey !== "other"),
      "A process that only checks runs no relay",
    );
  },

  "tests notifications only when wakes are enabled": async (given) => {
    let tried = 0;
    const storage = given.changedQueries(checkQueries, {
      receivesNotifications: () => Promise.resolve(++tried === 0),
    });
    assert.deepEqual(await found(given.outbox([], { storage, settings: { wake: "poll" } })), []);
    assert.equal(tried, 0);
    assert.deepEqual(await found(given.outbox([], { storage })), [
      "D004 warning LISTEN receives no notifications, as behind a pooler in transaction mode: relays only poll",
    ]);
  },

  "checks clock skew unless a time is given": async (given) => {
    const ahead = given.changedQueries(checkQueries, {
      inspect: async (now) => {
        const inspection = await given.storage.queries(checkQueries).inspect(now);
        return { ...inspection, now: inspection.now + 60_000_000n };
      },
    });
    const outbox = given.outbox([], { storage: ahead });
    assert.deepEqual(await found(outbox, {}), [
      "D005 warning this process's clock is a while behind the database's",
    ]);
    assert.deepEqual(await found(outbox), []);
  },

  "health rejects unknown options": async (given) => {
    const refused = await rejection(outboxHealth(given.outbox([]), { within: 1 } as object));
    assert.match(refused.message, /Cannot read the outbox's health: unknown option "within"/);
  },

  "rejects unknown options and honours an aborted signal": async (given) => {
    const outbox = given.outbox([]);
    assert.match((await rejection(checkOutbox(outbox, { all: 1 } as object))).message, /unknown option "all"/);
    assert.match((await rejection(checkOutbox({} as never))).message, /the first argument must be an outbox/);
    const signal = AbortSignal.abort(new Error("no patience"));
    assert.equal((await rejection(checkOutbox(outbox, { signal }))).message, "no patience");
  },
};
