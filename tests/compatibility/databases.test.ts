import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  deliverPending,
  drainOutbox,
  DuplicateEvent,
  fire,
  listPauses,
  receiveMessage,
  reconcileMessages,
  replayEvents,
  replayMessages,
  requeueDead,
  resume,
  retryParked,
  showEvent,
  showMessage,
} from "@owed/outbox";
import * as app from "./app.ts";
import { backends, openStorage, releasedDatabase } from "./databases.ts";
import { isSince, releases } from "./releases.ts";

const twice = (...rows: string[]) => [...rows, ...rows].sort();

for (const [release, backend] of releases.flatMap((release) => backends.map((one) => [release, one] as const))) {
  describe(`a ${backend} database of ${release}`, () => {
    it("migrates, keeps every delivery and drains", async () => {
      await using database = await releasedDatabase(release, backend);
      const storage = openStorage(backend, database.url);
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
        (await storage.findDeliveries({})).filter((row) => !row.receiverKey.startsWith("controlled."));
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
        "pending 1",
        "pending 2",
      ]);

      await requeueDead(outbox, { receivers: ["blocked"] });
      await deliverPending(outbox);
      assert.deepEqual(delivered.splice(0), ["blocked 1", "blocked 2"]);

      const eventIds = [...new Set((await rows()).map(({ eventId }) => eventId))];
      await requeueDead(outbox, { receivers: ["dead"] });
      await replayEvents(outbox, eventIds, { receivers: ["cancelled", "orphaned"] });
      await deliverPending(outbox);
      assert.deepEqual(delivered.splice(0).sort(), [
        "cancelled 1",
        "cancelled 2",
        "dead 1",
        "dead 2",
        "orphaned 1",
        "orphaned 2",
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

      for (const id of ["processed", "stale", "parked", "claimed", "dead", "discarded"]) {
        assert.equal(await receiveMessage(billing, app.message(id)), "duplicate", id);
      }
      assert.equal(await receiveMessage(billing, app.message("lower-rank", 4)), "stale");
      assert.deepEqual(await retryParked(billing), ["processed"]);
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
        (await listPauses(outbox)).map(({ name, reason, actor, until }) => [name, reason, actor, until]).sort(),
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
      const [row] = await outbox.storage.findDeliveries({ receiverKey: "failed" });
      const delivery = (await showEvent(outbox, row!.eventId))!.deliveries.find(({ id }) => id === row!.id)!;
      const [message] = await showMessage(outbox, "parked");
      assert.equal(delivery.status, "succeeded");
      for (const { failures } of [delivery, message!]) {
        assert.deepEqual(failures!.map(({ attempt, error }) => [attempt, error.message]), [[1, "gateway timed out"]]);
      }
    });
  });
}
