import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { WorkFailed } from "../../../src/errors.ts";
import type { StorageTransaction } from "../../../src/storage/contract/transaction.ts";
import { anEvent, retryIn, succeeded } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { postgresJsDrivers } from "../../support/postgresjs.ts";
import { waitFor } from "../../support/wait_for.ts";
import { type DriverName, GivenSchema } from "./given.ts";

const refused = { code: "23514" };

/** A schema that rejects one event name. */
async function strict(url: string, driver: DriverName): Promise<GivenSchema> {
  const given = await GivenSchema.migrated(url, driver);
  await given.query(`alter table ${given.table("events")} add check (name <> 'refused')`);
  return given;
}

for (const { version, url } of postgresUrls()) {
  // Not `pg`: user statements could overtake a queued write there, so it is always awaited.
  for (const driver of postgresJsDrivers) {
    describe(`a pipelined event insert, Postgres ${version}, ${driver}`, () => {
      const write = (given: GivenSchema, tx: StorageTransaction, name: string) =>
        given.storage.append(tx, [anEvent({ name })], []);
      const written = async (given: GivenSchema) => (await given.storage.findEvents({})).map(({ name }) => name).sort();

      it("is awaited only at commit", async () => {
        await using given = await strict(url, driver);
        let isWritten = false;
        let isOver = false;
        let firing: Promise<void> | undefined;
        await given.begin(async (client) => {
          await given.say(client, `lock table ${given.table("events")} in share mode`);
          firing = given.storage.transaction(async (tx) => {
            await write(given, tx, "kept");
            isWritten = true;
          }).then(() => void (isOver = true));
          await waitFor(() => isWritten, { what: "append, which the server cannot have answered" });
          assert.equal(isOver, false);
        });
        await firing;
        assert.deepEqual(await written(given), ["kept"]);
      });

      it("rolls back everything on failure and reports the cause", async () => {
        await using given = await strict(url, driver);
        const after: ((tx: StorageTransaction) => Promise<unknown>)[] = [
          () => Promise.resolve(),
          (tx) => given.note(tx.client, "behind it").catch(() => {}),
          (tx) => given.note(tx.client, "behind it"),
          (tx) => write(given, tx, "kept"),
          (tx) => tx.savepoint((inner) => given.note(inner.client, "behind it")).catch(() => {}),
        ];
        for (const goOn of after) {
          const work = given.storage.transaction(async (tx) => {
            await given.note(tx.client, "ahead of it");
            await write(given, tx, "refused");
            await goOn(tx);
          });
          await assert.rejects(work, refused, String(goOn));
        }
        assert.deepEqual([await given.notes(), await written(given)], [[], []]);
      });

      it("is awaited in a savepoint, which can roll back alone", async () => {
        await using given = await strict(url, driver);
        await given.storage.transaction(async (tx) => {
          await assert.rejects(tx.savepoint((inner) => write(given, inner, "refused")), refused);
          await write(given, tx, "kept");
        });
        assert.deepEqual(await written(given), ["kept"]);
      });

      it("fails the receiver's attempt if it fails", async () => {
        await using given = await strict(url, driver);
        await given.fire();
        const [held] = await given.claim();
        const opened = await given.storage.acknowledge(held!.fence, { timeoutMs: 60_000, success: succeeded });
        await given.note(opened!.tx.client, "work");
        await write(given, opened!.tx, "refused");
        await assert.rejects(opened!.finish(succeeded), (error) => {
          assert.ok(error instanceof WorkFailed);
          assert.equal((error.cause as { code?: string }).code, refused.code);
          return true;
        });
        assert.equal(await opened!.finish(retryIn(1_000, "refused")), "applied");
        const [row] = await given.storage.findDeliveries({});
        assert.deepEqual([row?.status, row?.lastError, await given.notes()], ["failed", "refused", []]);
      });
    });
  }
}
