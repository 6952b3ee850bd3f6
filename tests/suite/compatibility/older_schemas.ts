import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  consumer,
  createOutbox,
  deliverOne,
  deliverPending,
  deliverTask,
  fire,
  handle,
  MigrationsMissing,
  receiveMessage,
  receiver,
  retryParked,
} from "@owed/outbox";
import { drainOutbox } from "@owed/outbox/testing";
import * as app from "./app.ts";
import { type Backend, execute, openStorage, releasedDatabase } from "./databases.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/** Every schema of MySQL can record an outcome. */
export function describeOlderSchemas(backend: Exclude<Backend, "mysql">): void {
  describe(`code deployed before migrate, on ${backend}`, () => {
    it("fires, and every way to deliver fails before it runs a handler", async () => {
      await using database = await releasedDatabase("0.1.0", backend);
      const storage = backendOf(openStorage(backend, database.url));
      let calls = 0;
      const work = () => void calls++;
      await using outbox = app.outbox(storage, work);
      // Orphans may be reopened, which runs nothing.
      const readRows = async () =>
        (await storage.findDeliveries({})).filter(({ receiverKey }) => receiverKey !== "orphaned");
      const { id, claimedBy, claimedAt } = (await readRows()).find(({ receiverKey }) => receiverKey === "claimed")!;
      // Only a row in a task queue is a task's to take. Renewing as of the old claim keeps the lease lapsed, so that
      // every read gives the same status.
      const fence = { id, claimedBy: claimedBy!, claimedAt: claimedAt! };
      await storage.renew([{ fence, leaseMs: 1, parked: true }], fence.claimedAt);
      const rows = await readRows();
      const handlers = { "order.placed": handle(app.OrderPlaced, work) };
      const entryPoints: Record<string, () => Promise<unknown>> = {
        deliverPending: () => deliverPending(outbox),
        "deliverPending in a transaction": () => outbox.transaction((tx) => deliverPending(tx)),
        drainOutbox: () => drainOutbox(outbox),
        deliverOne: () => deliverOne(outbox, id),
        deliverTask: () =>
          deliverTask(outbox, { v: 1, deliveryId: id, claimedBy: claimedBy!, claimedAt: `${claimedAt}` }),
        receiveMessage: () => receiveMessage(app.billing(outbox, work), app.message("new")),
        "receiveMessage outside a transaction": () =>
          receiveMessage(consumer("mail", { outbox, site: "outside", handlers }), app.message("new")),
        retryParked: () => retryParked(app.billing(outbox, work)),
      };
      for (const [name, call] of Object.entries(entryPoints)) {
        // A caller's transaction gets the driver's error.
        await assert.rejects(
          call,
          name.endsWith(" in a transaction") ? /pauses|failures|cancellations|attempt_history/ : MigrationsMissing,
          name,
        );
      }
      assert.deepEqual(await readRows(), rows);

      await using eager = createOutbox({
        storage: openStorage(backend, database.url),
        receivers: [receiver(app.OrderPlaced, "eager", work, { eager: true, ordered: true })],
      });
      await eager.transaction((tx) => fire(tx, app.OrderPlaced({ id: 3, note: "" })));
      await assert.rejects(deliverPending(eager), MigrationsMissing);
      assert.equal(calls, 0);

      await storage.migrate();
      assert.deepEqual(await deliverPending(eager), { succeeded: 1 });
    });

    it("delivers on a complete schema whose migration records were deleted", async () => {
      await using database = await releasedDatabase("0.2.0", backend);
      const table = backend === "postgres" ? "owed.migrations" : "owed_migrations";
      await using outbox = app.outbox(openStorage(backend, database.url));
      await outbox.storage.migrate();
      await execute(backend, database.url, `delete from ${table}; delete from ${table}_additive`);
      assert.deepEqual(await deliverPending(outbox), { succeeded: 8 });
      assert.equal(await receiveMessage(app.billing(outbox), app.message("new")), "processed");
    });
  });
}
