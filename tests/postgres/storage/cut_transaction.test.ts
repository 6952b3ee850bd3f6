import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Sql } from "postgres3";
import { adaptPostgresJs } from "../../../src/storage/postgres/drivers/postgresjs/adapter.ts";
import { NoAnswer } from "../../../src/storage/connection/deadline.ts";
import { postgresUrls } from "../../support/databases.ts";
import { postgresJsDrivers } from "../../support/postgresjs.ts";
import { withinHangLimit } from "../../support/wait_for.ts";
import { GivenSchema } from "./given.ts";

const { url } = postgresUrls().at(-1)!;
const DAY_MS = 86_400_000;

async function assertRolledBackAndUsable(given: GivenSchema): Promise<void> {
  await withinHangLimit(given.begin((client) => given.note(client, "next")));
  assert.deepEqual(await given.notes(), ["next"]);
}

for (const driver of postgresJsDrivers) {
  describe(`a shared client of ${driver} gets its only connection back`, () => {
    it("once the statement of an abandoned receiver ends", async () => {
      await using given = await GivenSchema.migrated(url, driver, 1);
      await given.fire();
      const [held] = await given.claim(1, DAY_MS);
      const opened = (await given.storage.acknowledge(held!.fence, { timeoutMs: DAY_MS }))!;
      await given.place.sql.begin(async (blocker) => {
        await blocker.unsafe(`lock table ${given.table("notes")}`);
        (opened.tx.client as Sql).unsafe(`insert into ${given.table("notes")} values ('late')`).catch(() => {});
        // No connection is free to cancel the insert.
        await opened.abandon();
      });
      await assertRolledBackAndUsable(given);
    });

    it("from a transaction that was cut, and does not commit it when its work returns", async () => {
      await using given = await GivenSchema.migrated(url, driver, 1);
      const transaction = adaptPostgresJs(given.client as Sql).transaction(async (tx) => {
        await given.note(tx.handle, "cut");
        tx.cut!();
      });
      await assert.rejects(transaction, NoAnswer);
      await assertRolledBackAndUsable(given);
    });
  });
}
