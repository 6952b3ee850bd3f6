import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { TransactionSql } from "postgres3";
import { WorkFailed } from "../../../src/errors.ts";
import { aDelivery, anEvent, retryIn, succeeded } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { postgresJsDrivers } from "../../support/postgresjs.ts";
import { takeTime } from "../../support/wait_for.ts";
import { drivers, GivenSchema } from "./given.ts";

for (const { version, url } of postgresUrls()) {
  for (const driver of drivers) {
    describe(`late statements on a pooled connection, Postgres ${version}, ${driver}`, () => {
      for (const dedupeKey of [null, "once"]) {
        const title = dedupeKey === null ? "one event" : "a batch";
        it(`${title} of an ended joined transaction is rejected without affecting others`, async () => {
          await using given = await GivenSchema.migrated(url, driver, 1);
          const { storage } = given;
          const tx = await given.begin((client) => Promise.resolve(storage.join(client)));
          const event = anEvent({ dedupeKey });
          const late = () => storage.append(tx, [event], [aDelivery(event)]);
          // Try while the connection is idle, then while another transaction is using it.
          await assert.rejects(late(), { name: "TypeError", message: /the transaction has ended/ });
          await given.begin(async (client) => {
            await given.note(client, "bystander");
            await assert.rejects(late(), { name: "TypeError", message: /the transaction has ended/ });
            const own = anEvent({ dedupeKey: "theirs" });
            await storage.append(storage.join(client), [own], [aDelivery(own)]);
          });
          assert.deepEqual(await given.notes(), ["bystander"]);
          const stored = await storage.findEvents({});
          assert.deepEqual(stored.map(({ id }) => id === event.id), [false]);
          assert.equal((await storage.findDeliveries({})).length, 1);
        });
      }

      it("aborting an ended joined transaction does not affect others", async () => {
        await using given = await GivenSchema.migrated(url, driver, 1);
        const tx = await given.begin((client) => Promise.resolve(given.storage.join(client)));
        await given.begin(async (client) => {
          await given.note(client, "bystander");
          await tx.markRollbackOnly();
        });
        assert.deepEqual(await given.notes(), ["bystander"]);
      });
    });
  }
}

for (const { version, url } of postgresUrls()) {
  for (const driver of postgresJsDrivers) {
    describe(`an unawaited driver savepoint, Postgres ${version}, ${driver}`, () => {
      /** An open savepoint that the test resumes. */
      function left(client: unknown) {
        const { promise: begun, resolve: begin } = Promise.withResolvers<void>();
        const { promise: goOn, resolve: end } = Promise.withResolvers<void>();
        const nested = async (inner: TransactionSql) => {
          await inner`select 1`;
          begin();
          await goOn;
          await inner`select 2`;
        };
        const savepoint: Promise<unknown> = (client as TransactionSql).savepoint((outer) => outer.savepoint(nested));
        savepoint.catch(() => {});
        return { begun, end };
      }

      async function bystander(given: GivenSchema, meanwhile: () => void): Promise<void> {
        await given.storage.transaction(async (tx) => {
          await given.note(tx.client, "bystander");
          meanwhile();
          // Give a stray statement time to reach the connection.
          await takeTime(20);
          await given.say(tx.client, "select 1");
        });
      }

      it("is awaited before the receiver's success is recorded", async () => {
        await using given = await GivenSchema.migrated(url, driver, 1);
        await given.fire();
        const [held] = await given.claim();
        const opened = await given.storage.acknowledge(held!.fence, { timeoutMs: 30_000 });
        await given.note(opened!.tx.client, "work");
        const { begun, end } = left(opened!.tx.client);
        await begun;
        const finished = opened!.finish(succeeded);
        end();
        await assert.rejects(finished, (error: Error) => {
          assert.ok(error instanceof WorkFailed);
          assert.match(String(error.cause), /its receiver has returned/);
          return true;
        });
        assert.equal(await opened!.finish(retryIn(0)), "applied");
        await bystander(given, () => {});
        assert.deepEqual(await given.notes(), ["bystander"]);
      });

      for (const way of ["finished", "abandoned"] as const) {
        it(`does not roll back the next transaction after its receiver's was ${way}`, async () => {
          await using given = await GivenSchema.migrated(url, driver, 1);
          await given.fire();
          const [held] = await given.claim();
          const opened = await given.storage.acknowledge(held!.fence, { timeoutMs: 30_000 });
          const { begun, end } = left(opened!.tx.client);
          await begun;
          if (way === "abandoned") await opened!.abandon();
          else {
            await assert.rejects(opened!.finish(succeeded), WorkFailed);
            assert.equal(await opened!.finish(retryIn(0)), "applied");
          }
          await bystander(given, end);
          assert.deepEqual(await given.notes(), ["bystander"]);
        });
      }

      it("prevents a storage transaction from committing without it", async () => {
        await using given = await GivenSchema.migrated(url, driver, 1);
        let end = () => {};
        const change = given.storage.transaction(async (tx) => {
          await given.note(tx.client, "work");
          const savepoint = left(tx.client);
          end = savepoint.end;
          await savepoint.begun;
        });
        await assert.rejects(change, { name: "TypeError", message: /^Cannot keep .* neither awaited nor ended/ });
        await bystander(given, end);
        assert.deepEqual(await given.notes(), ["bystander"]);
      });

      it("is kept when its work was done in time", async () => {
        await using given = await GivenSchema.migrated(url, driver, 1);
        await given.storage.transaction(async (tx) => {
          const { promise: done, resolve } = Promise.withResolvers<void>();
          void (tx.client as TransactionSql).savepoint(async (inner) => {
            await given.note(inner, "kept");
            resolve();
          });
          await done;
        });
        assert.deepEqual(await given.notes(), ["kept"]);
      });

      it("does not change how an awaited savepoint resolves arrays of queries", async () => {
        await using given = await GivenSchema.migrated(url, driver, 1);
        const rows = await given.storage.transaction((tx) =>
          (tx.client as TransactionSql).savepoint((inner) => [inner`select 1 as one`, inner`select 2 as two`])
        );
        assert.deepEqual(rows.map((row) => [...row]), [[{ one: 1 }], [{ two: 2 }]]);
      });
    });
  }
}
