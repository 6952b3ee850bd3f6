import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { TransactionSql } from "postgres3";
import { anEvent, range, retryIn, succeeded } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { postgresJsDrivers } from "../../support/postgresjs.ts";
import { drivers, GivenSchema } from "./given.ts";

/** More than there are statements in a transaction: each of them fails once, and is prepared anew. */
const TRIES = 8;

/** Drops prepared statements, as `discard all` or a pooler does. */
async function forget(given: GivenSchema): Promise<void> {
  await given.begin((client) => given.say(client, "select 1"));
  await given.begin((client) => given.say(client, "deallocate all")).catch(() => {});
  // Make sure the statement that ends a transaction is prepared.
  await given.begin((client) => given.say(client, "select 1")).catch(() => {});
}

for (const { version, url } of postgresUrls()) {
  for (const driver of drivers) {
    // postgres.js 3 resends failed statements, which would autocommit if they followed COMMIT.
    describe(`dropped prepared statements, Postgres ${version}, ${driver}`, () => {
      it("leave no event without its change", async () => {
        await using given = await GivenSchema.migrated(url, driver, 1);
        const change = (name: string) =>
          given.storage.transaction(async (tx) => {
            await given.note(tx.client, name);
            await given.storage.append(tx, [anEvent({ name })], []);
          });
        await change("first");
        await forget(given);
        for (const i of range(TRIES)) await change(`n${i}`).catch(() => {});
        const names = (await given.storage.findEvents({})).map(({ name }) => name);
        assert.deepEqual(names.sort(), await given.notes());
        assert.ok(names.length > 1);
      });

      it("do not prevent a commit", async () => {
        await using given = await GivenSchema.migrated(url, driver, 1);
        await given.storage.transaction(({ client }) => given.note(client, "first"));
        await given.storage.transaction(async ({ client }) => {
          await given.note(client, "second");
          await given.say(client, "deallocate all");
        });
        assert.deepEqual(await given.notes(), ["first", "second"]);
      });

      for (const [way, limits] of Object.entries({ "locked first": {}, "written ahead": { success: succeeded } })) {
        it(`leave no success without its work, ${way}`, async () => {
          await using given = await GivenSchema.migrated(url, driver, 1);
          await given.fire(TRIES + 1);
          const work = async () => {
            const [held] = await given.claim(1);
            const opened = await given.storage.acknowledge(held!.fence, { timeoutMs: 60_000, ...limits });
            await given.note(opened!.tx.client, held!.fence.id);
            await opened!.finish(succeeded).catch(() => opened!.finish(retryIn(3_600_000)));
          };
          await work();
          await forget(given);
          for (const _ of range(TRIES)) await work().catch(() => {});
          const rows = await given.storage.findDeliveries({});
          const paid = rows.filter(({ status }) => status === "succeeded").map(({ id }) => id);
          assert.deepEqual(paid.sort(), await given.notes());
          assert.ok(paid.length > 1);
        });
      }
    });
  }

  for (const driver of postgresJsDrivers) {
    describe(`a dropped statement that is not awaited, Postgres ${version}, ${driver}`, () => {
      for (const isInSavepoint of [false, true]) {
        it(`is not stored after its transaction has failed${isInSavepoint ? ", in a savepoint" : ""}`, async () => {
          await using given = await GivenSchema.migrated(url, driver, 1);
          const insert = (sql: TransactionSql, note: string) =>
            sql`insert into ${sql.unsafe(given.table("notes"))} values (${note})`;
          const insertLate = (sql: TransactionSql) => void insert(sql, "late").catch(() => {});
          await given.storage.transaction(async ({ client }) => await insert(client as TransactionSql, "first"));
          await assert.rejects(
            given.storage.transaction(async ({ client }) => {
              await given.say(client, "deallocate all");
              const sql = client as TransactionSql;
              await (isInSavepoint ? sql.savepoint(insertLate) : insertLate(sql));
            }),
            /a statement in it had failed/,
          );
          // The connection's next statement waits for any that the driver has sent again.
          await given.begin((client) => given.say(client, "select 1")).catch(() => {});
          assert.deepEqual(await given.notes(), ["first"]);
        });
      }
    });
  }
}
