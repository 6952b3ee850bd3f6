import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  checkOutbox,
  deadDeliveries,
  deliverOne,
  deliverPending,
  DuplicateEvent,
  erase,
  fire,
  listDeliveries,
  listEvents,
  listPauses,
  listTargets,
  listWorkers,
  type Outbox,
  pruneEvents,
  receiveMessage,
  reconcileMessages,
  replayDeliveries,
  replayEvents,
  replayMessages,
  requeueDead,
  resume,
  retryParked,
  showEvent,
  showMessage,
} from "@owed/outbox";
import { drainOutbox } from "@owed/outbox/testing";
import { createHealthApp } from "@owed/outbox/http";
import { backgroundWork } from "../../support/relay.ts";
import * as app from "./app.ts";
import { type Backend, execute, openStorage, releasedDatabase } from "./databases.ts";
import { isSince, type Release } from "./releases.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const twice = (...rows: string[]) => [...rows, ...rows].sort();

/** The texts of the findings with this id. */
async function findingsOf(outbox: Outbox, id: string, now: Date): Promise<string[]> {
  return (await checkOutbox(outbox, { now })).filter((one) => one.id === id).map(({ what, hint }) => `${what} ${hint}`);
}

export function describeStoredData(release: Release, backend: Backend): void {
  describe(`a ${backend} database of ${release}`, () => {
    it("migrates, keeps every delivery and drains", async () => {
      await using database = await releasedDatabase(release, backend);
      const storage = backendOf(openStorage(backend, database.url));
      const delivered: string[] = [];
      await using outbox = app.outbox(storage, (order, ctx) => {
        assert.deepEqual([order.note, ctx.key, ctx.actor, ctx.occurredAt], [
          app.NOTE,
          "customer-7",
          "user:7",
          app.OCCURRED_AT,
        ]);
        delivered.push(`${ctx.receiverKey} ${order.id} ${ctx.target}`.trim());
      });
      const rows = async () =>
        (await storage.findDeliveries({})).filter((row) => !/^(controlled|owed)\./.test(row.receiverKey));
      const states = async () =>
        (await rows()).map((row) => `${row.receiverKey}: ${row.status}, ${row.attempts}`).sort();
      await storage.migrate();
      assert.deepEqual(await storage.pendingMigrations(), []);
      assert.deepEqual(await states(), [
        "blocked: dead, 1",
        "blocked: pending, 0",
        ...twice(
          "cancelled: cancelled, 0",
          "claimed: pending, 0",
          "dead: dead, 1",
          "failed: failed, 1",
          "orphaned: orphaned, 0",
          "pending: pending, 0",
          "scheduled: pending, 0",
          "succeeded: succeeded, 1",
        ),
      ]);

      await deliverPending(outbox);
      assert.deepEqual(delivered.splice(0).sort(), [
        "claimed 1",
        "claimed 2",
        "failed 1",
        "failed 2",
        "orphaned 1",
        "orphaned 2",
        "pending 1",
        "pending 2",
      ]);

      await requeueDead(outbox, { receivers: ["blocked"] });
      await deliverPending(outbox);
      assert.deepEqual(delivered.splice(0), ["blocked 1", "blocked 2"]);

      const eventIds = [...new Set((await rows()).map(({ eventId }) => eventId))];
      await requeueDead(outbox, { receivers: ["dead"] });
      await replayEvents(outbox, eventIds, { receivers: ["cancelled"] });
      await deliverPending(outbox);
      assert.deepEqual(delivered.splice(0).sort(), [
        "cancelled 1",
        "cancelled 2",
        "dead 1",
        "dead 2",
      ]);

      await drainOutbox(outbox, { now: app.SCHEDULED_FOR });
      assert.deepEqual(delivered.splice(0).sort(), ["scheduled 1 eu", "scheduled 2 eu"]);
      assert.deepEqual((await rows()).map(({ status }) => status), Array(18).fill("succeeded"));

      const place = (id: number) =>
        outbox.transaction((tx) => fire(tx, app.OrderPlaced({ id, note: "" }), { dedupeKey: `order-${id}` }));
      await assert.rejects(place(1), DuplicateEvent);
      await place(3);
      assert.equal(new Set((await rows()).map(({ id }) => id)).size, 27);
    });

    it("migrates, remembers consumed messages and drains the inbox", async () => {
      await using database = await releasedDatabase(release, backend);
      await using outbox = app.outbox(openStorage(backend, database.url));
      await outbox.storage.migrate();
      const handled: unknown[] = [];
      const billing = app.billing(outbox, (order, ctx) => void handled.push([ctx.messageId, order]));

      assert.deepEqual(await retryParked(billing), ["processed"]);
      for (const id of ["processed", "stale", "parked", "claimed", "dead", "discarded"]) {
        assert.equal(await receiveMessage(billing, app.message(id)), "duplicate", id);
      }
      assert.equal(await receiveMessage(billing, app.message("lower-rank", 4)), "stale");
      assert.equal(await replayMessages(outbox), 1);
      assert.deepEqual(await retryParked(billing), ["processed"]);
      assert.equal((await reconcileMessages(outbox)).reconciled, 1);
      assert.deepEqual(await retryParked(billing), ["processed"]);
      assert.deepEqual(handled, ["parked", "dead", "claimed"].map((id) => [id, { id: 5, note: app.NOTE }]));
    });

    if (!isSince(release, "0.2.0")) return;

    it("keeps its pauses and the used part of its limits", async () => {
      await using database = await releasedDatabase(release, backend);
      await using outbox = app.controlled(openStorage(backend, database.url));
      await outbox.storage.migrate();
      assert.deepEqual(
        (await listPauses(outbox)).filter(({ target }) => target === undefined).map((
          { name, reason, actor, until },
        ) => [name, reason, actor, until]).sort(),
        [
          ["bulk", null, null, new Date("2100-01-02T00:00:00Z")],
          ["controlled.paused", app.NOTE, "user:7", null],
        ],
      );
      const deliverAt = (time: string) => deliverPending(outbox, { now: new Date(time) });
      assert.deepEqual(await deliverAt("2100-01-01T00:30:00Z"), {});
      assert.deepEqual(await deliverAt("2100-01-01T01:30:00Z"), { succeeded: 1 });
      assert.deepEqual(await deliverAt("2100-01-02T00:00:01Z"), { succeeded: 2 });
      await resume(outbox, { receiver: "controlled.paused" });
      assert.deepEqual(await deliverAt("2100-01-03T00:00:00Z"), { succeeded: 2 });
    });

    it("keeps attempt history, also after a later success", async () => {
      await using database = await releasedDatabase(release, backend);
      await using outbox = app.outbox(openStorage(backend, database.url));
      await outbox.storage.migrate();
      await deliverPending(outbox);
      const [row] = await backendOf(outbox.storage).findDeliveries({ receiverKey: "failed" });
      const delivery = (await showEvent(outbox, row!.eventId))!.deliveries.find(({ id }) => id === row!.id)!;
      const [message] = await showMessage(outbox, "parked");
      assert.equal(delivery.status, "succeeded");
      for (const { failures } of [delivery, message!]) {
        assert.deepEqual(failures!.map(({ attempt, error }) => [attempt, error.message]), [[1, "gateway timed out"]]);
      }
    });

    if (!isSince(release, "0.3.0")) return;

    it("keeps a target's pause and the used part of each target's limit", async () => {
      await using database = await releasedDatabase(release, backend);
      await using outbox = app.tenants(openStorage(backend, database.url));
      await outbox.storage.migrate();
      const { targets } = await listTargets(outbox, { receivers: ["controlled.hooks"] });
      assert.deepEqual(targets.map(({ target, pause }) => [target, pause?.reason]).sort(), [
        [app.PAUSED_TARGET, app.NOTE],
        ["acme", undefined],
        ["globex", undefined],
      ]);
      const succeededAt = async (time: string) =>
        (await deliverPending(outbox, { now: new Date(time) })).succeeded ?? 0;
      assert.equal(await succeededAt("2100-01-01T00:30:00Z"), 0);
      assert.equal(await succeededAt("2100-01-01T01:30:00Z"), 2);
      await resume(outbox, { receiver: "controlled.hooks", target: app.PAUSED_TARGET });
      assert.equal(await succeededAt("2100-01-01T01:31:00Z"), 1);
    });

    it("lists its workers", async () => {
      await using database = await releasedDatabase(release, backend);
      await using outbox = app.outbox(openStorage(backend, database.url));
      await outbox.storage.migrate();
      assert.deepEqual(
        (await listWorkers(outbox))!.map((
          one,
        ) => [one.kind, one.version, one.lanes, one.consumer, one.topics, one.isLost]),
        [["consumer", release, [], "billing", ["order.placed"], true], [
          "relay",
          release,
          ["default"],
          null,
          [],
          false,
        ]],
      );
    });

    it("keeps erased events erased, and finishes an erasure that a running handler held up", async () => {
      await using database = await releasedDatabase(release, backend);
      let calls = 0;
      await using outbox = app.tenants(openStorage(backend, database.url), () => void calls++);
      await outbox.storage.migrate();
      const deliveries = async () => (await listDeliveries(outbox, { receivers: ["controlled.welcome"] })).deliveries;
      const [unfinished, finished] = (await deliveries()).map(({ eventId }) => eventId) as [string, string];
      for (const id of [finished, unfinished]) assert.equal((await showEvent(outbox, id))!.isErased, true);

      // The key stays stored until the erasure is finished.
      const remaining = async () => (await erase(outbox, { key: "user-2", dryRun: true })).deliveries;
      assert.equal(await remaining(), 1);
      await pruneEvents(outbox, { olderThan: { days: 20_000 }, now: new Date("2060-01-01") });
      assert.equal(await remaining(), 0);

      await replayEvents(outbox, [finished, unfinished]);
      assert.deepEqual((await deliveries()).map(({ status }) => status), ["cancelled", "cancelled"]);
      assert.equal(await receiveMessage(app.billing(outbox), app.message(finished)), "duplicate");

      await outbox.transaction((tx) => fire(tx, app.UserRegistered({ id: 1, note: "" }), { dedupeKey: "user-1" }));
      await deliverPending(outbox);
      assert.equal(calls, 1);
    });

    if (!isSince(release, "0.4.0")) return;

    it("keeps a delivery that its receiver cancelled, with the reason, and can replay it", async () => {
      await using database = await releasedDatabase(release, backend);
      let calls = 0;
      await using outbox = app.offers(openStorage(backend, database.url), () => calls++);
      await outbox.storage.migrate();
      await deliverPending(outbox);
      const [row] = await backendOf(outbox.storage).findDeliveries({ receiverKey: "controlled.remind" });
      assert.deepEqual([row!.status, calls], ["cancelled", 0]);
      assert.ok(row!.lastError?.includes(app.NOTE), `${row!.lastError}`);
      await replayEvents(outbox, [row!.eventId]);
      assert.deepEqual([await deliverPending(outbox), calls], [{ succeeded: 1 }, 1]);
    });

    it("finds and erases the caused events of an erasure by the digest of its key", async () => {
      await using database = await releasedDatabase(release, backend);
      await using outbox = app.offers(openStorage(backend, database.url));
      await outbox.storage.migrate();
      const { eventId } = (await backendOf(outbox.storage).findDeliveries({ receiverKey: "controlled.audit" }))[0]!;
      assert.deepEqual((await erase(outbox, { key: "offer-2", dryRun: true })).causedEventIds, [eventId]);
      assert.equal((await showEvent(outbox, eventId))!.isErased, undefined);
      await erase(outbox, { key: "offer-2", includeCaused: true });
      assert.equal((await showEvent(outbox, eventId))!.isErased, true);
    });

    it("counts its relay among those that serve a receiver", async () => {
      await using database = await releasedDatabase(release, backend);
      await using outbox = app.tenants(openStorage(backend, database.url));
      await outbox.storage.migrate();
      const response = await createHealthApp(outbox, { timeout: { minutes: 1 } }).request("/metrics");
      assert.match(await response.text(), /^owed_serving_relays\{receiver="controlled.hooks",lane="default"\} 1$/m);
    });

    if (isSince(release, "0.6.0")) {
      it("keeps a dismissed delivery's error and reason, does not requeue it, and can replay it", async () => {
        await using database = await releasedDatabase(release, backend);
        const booked: number[] = [];
        await using outbox = app.ledger(openStorage(backend, database.url), ({ id }) => void booked.push(id));
        await outbox.storage.migrate();
        const receivers = ["controlled.book"];
        const [dismissed, dead] = await backendOf(outbox.storage).findDeliveries({ receiverKey: "controlled.book" });
        assert.deepEqual([dismissed!.status, dismissed!.attempts], ["cancelled", 1]);
        assert.equal(dismissed!.lastError, `${dead!.lastError}\nDismissed: ${app.NOTE}`);
        const { fingerprint } = (await deadDeliveries(outbox, { receivers }))[0]!;

        await requeueDead(outbox, { receivers });
        await deliverPending(outbox);
        assert.deepEqual(booked, [2]);
        await replayDeliveries(outbox, { receivers, status: "cancelled", fingerprint });
        await deliverPending(outbox);
        assert.deepEqual(booked, [2, 1]);
      });

      it("prunes another application's events by the retention that it declared", async () => {
        await using database = await releasedDatabase(release, backend);
        await using outbox = app.offers(openStorage(backend, database.url));
        await outbox.storage.migrate();
        const remainingAt = async (date: string) => {
          await pruneEvents(outbox, { now: new Date(date) });
          return (await backendOf(outbox.storage).findDeliveries({ receiverKey: "controlled.book" })).map((
            { status },
          ) => status);
        };
        assert.deepEqual(await remainingAt("2060-01-01"), ["cancelled", "dead"]);
        // Without the declarations, the retention would be unknown.
        assert.deepEqual(await remainingAt("2099-01-01"), ["dead"]);
      });
    }

    if (isSince(release, "0.7.0")) {
      it("keeps the events that only a replaced profile declared, and names their application", async () => {
        await using database = await releasedDatabase(release, backend);
        await using outbox = app.insurer(openStorage(backend, database.url));
        await outbox.storage.migrate();
        const names = ["parcel.lost", "parcel.returned"];
        const remainingAt = async (date: string) => {
          await pruneEvents(outbox, { now: new Date(date) });
          const pages = await Promise.all(names.map((name) => listEvents(outbox, { name })));
          return pages.flatMap(({ events }) => events.map(({ name }) => name));
        };
        assert.deepEqual(await remainingAt("2060-01-01"), names);
        assert.match((await findingsOf(outbox, "R004", new Date("2060-01-01"))).join("\n"), /depot.*parcel\.returned/);
        assert.deepEqual(await remainingAt("2099-01-01"), []);
      });

      it("reports the events that its receivers missed, also after a new worker has listed them again", async () => {
        await using database = await releasedDatabase(release, backend);
        await using outbox = app.depot(openStorage(backend, database.url));
        await outbox.storage.migrate();
        // Missed events are reported for a week, and the stored database only gets older.
        const [last] = (await listEvents(outbox, { name: "parcel.sent" })).events;
        const now = new Date(last!.occurredAt.getTime() + 60_000);
        const gaps = async () =>
          (await checkOutbox(outbox, { now })).filter(({ id }) => id === "R005").map(({ level, what, hint }) => ({
            receiver: /--receiver ([\w.]+)/.exec(hint)?.[1],
            count: Number(/\d+/.exec(what)),
            level,
            mayRepeat: hint.includes("--allow-repeats"),
          }));
        // "controlled.customs" lacks deliveries too, but its backfill is recorded.
        const expected = [
          // The event from before its listing does not count.
          { receiver: "controlled.track", count: 2, level: "warning", mayRepeat: false },
          // One worker deletes its successes, and only the saved search still shows this gap.
          { receiver: "controlled.archive", count: 1, level: "info", mayRepeat: true },
          // It has targets, so only the old process's route shows that the second event was missed.
          { receiver: "controlled.notify", count: 2, level: "info", mayRepeat: false },
        ];
        assert.deepEqual(await gaps(), expected);

        // A listing whose text has changed would start again, and lose its gap.
        assert.deepEqual(await deliverPending(outbox), {});
        await backgroundWork(outbox);
        assert.deepEqual(await gaps(), expected);
      });

      it("names the receiver whose statement its relay reported as stale", async () => {
        await using database = await releasedDatabase(release, backend);
        await using outbox = app.tenants(openStorage(backend, database.url));
        await outbox.storage.migrate();
        assert.match((await findingsOf(outbox, "W014", app.SCHEDULED_FOR)).join("\n"), /controlled\.welcome/);
      });
    }

    if (isSince(release, "0.8.0")) {
      it("only previews the backfill of an event that a receiver handled on commit", async () => {
        await using database = await releasedDatabase(release, backend);
        await using outbox = app.helpdesk(openStorage(backend, database.url), "durable");
        await outbox.storage.migrate();
        const [ticket] = (await listEvents(outbox, { name: "ticket.opened" })).events;
        const findings = await findingsOf(outbox, "R005", new Date(ticket!.occurredAt.getTime() + 60_000));
        assert.equal(findings.length, 1);
        assert.match(findings[0]!, /--receiver controlled\.acknowledge .*--dry-run`/);
      });
    }

    if (isSince(release, "0.8.0") && backend === "libsql") {
      it("delivers the events of fireSync in order, and keeps their dedupe keys", async () => {
        await using database = await releasedDatabase(release, backend);
        const delivered: unknown[] = [];
        await using outbox = app.till(
          openStorage(backend, database.url),
          (sale, ctx) => void delivered.push([sale, ctx.key, ctx.actor, ctx.occurredAt]),
        );
        await outbox.storage.migrate();
        await assert.rejects(
          outbox.transaction((tx) => fire(tx, app.SaleMade({ id: 1, note: "" }), { dedupeKey: "sale-1" })),
          DuplicateEvent,
        );
        await deliverPending(outbox);
        assert.deepEqual(delivered, [1, 2].map((id) => [{ id, note: app.NOTE }, "till-1", "user:7", app.OCCURRED_AT]));
      });
    }

    if (isSince(release, "0.9.0")) {
      it("reports a deferred delivery, and runs it as a first attempt once its wait has ended", async () => {
        await using database = await releasedDatabase(release, backend);
        const delivered: unknown[] = [];
        await using outbox = app.crm(
          openStorage(backend, database.url),
          (contact, ctx) => void delivered.push([contact, ctx.attempt]),
        );
        await outbox.storage.migrate();
        const [changed] = (await listEvents(outbox, { name: "contact.changed" })).events;
        const after = (minutes: number) => new Date(changed!.occurredAt.getTime() + minutes * 60_000);
        assert.match((await findingsOf(outbox, "W015", after(30))).join("\n"), /controlled\.sync.*RetryAfter/);
        assert.deepEqual(await deliverPending(outbox, { now: after(30) }), {});
        await deliverPending(outbox, { now: after(120) });
        assert.deepEqual(delivered, [[{ id: 1, note: app.NOTE }, 1]]);
      });
    }

    if (backend !== "postgres") return;

    it("delivers the events that SQL fired, in order, and keeps their dedupe keys", async () => {
      await using database = await releasedDatabase(release, backend);
      const delivered: unknown[] = [];
      await using outbox = app.warehouse(
        openStorage(backend, database.url),
        (stock, ctx) => void delivered.push([stock, ctx.key, ctx.actor]),
      );
      await outbox.storage.migrate();
      const fireSql = (id: number, onDuplicate = "") =>
        execute(
          backend,
          database.url,
          `select owed.fire(name => 'stock.changed', payload => '${JSON.stringify({ id, note: "" })}', key => 'sku-7',
            version => 1, dedupe_key => 'stock-${id}', actor => 'user:9' ${onDuplicate})`,
        );
      await assert.rejects(fireSql(1), { code: "23505" });
      await fireSql(2, ", on_duplicate => 'ignore'");
      await fireSql(3);
      await deliverPending(outbox);
      assert.deepEqual(delivered, [
        [{ id: 1, note: app.NOTE }, "sku-7", "user:8"],
        [{ id: 2, note: app.NOTE }, "sku-7", "user:8"],
        [{ id: 3, note: "" }, "sku-7", "user:9"],
      ]);
    });

    it("delivers an event that the intake refused, once it is declared and requeued", async () => {
      await using database = await releasedDatabase(release, backend);
      const delivered: unknown[] = [];
      const storage = openStorage(backend, database.url);
      await using outbox = app.warehouse(storage, (stock) => void delivered.push(stock), "stock.counted");
      await storage.migrate();
      await requeueDead(outbox, { receivers: ["owed.fire"] });
      await deliverPending(outbox);
      assert.deepEqual(delivered, [{ id: 0, note: app.NOTE }]);
    });

    if (!isSince(release, "0.5.0")) return;

    it("delivers a large integer from SQL as text, and one from TypeScript as a number", async () => {
      await using database = await releasedDatabase(release, backend);
      const delivered: unknown[] = [];
      await using outbox = app.accounts(
        openStorage(backend, database.url),
        (id, ctx) => void delivered.push([id, ctx.key]),
      );
      await outbox.storage.migrate();
      for (const { id } of await backendOf(outbox.storage).findDeliveries({ receiverKey: "controlled.account" })) {
        await deliverOne(outbox, id);
      }
      assert.deepEqual(delivered, [app.LARGE_ID, 2 ** 60].map((id) => [id, `account-${id}`]));
    });
  });
}
