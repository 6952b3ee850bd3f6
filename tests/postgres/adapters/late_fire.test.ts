import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, describe, it } from "node:test";
import { Client } from "pg";
import { QueryHandle } from "../../../src/storage/connection/query_handle.ts";
import type { StorageTransaction } from "../../../src/storage/contract/transaction.ts";
import { GivenSchema } from "../storage/given.ts";
import { aDelivery, anEvent } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";

for (const { version, url } of postgresUrls()) {
  for (const isDeduped of [false, true]) {
    describe(`a joined pg client, ${isDeduped ? "with" : "without"} dedupe keys, Postgres ${version}`, () => {
      let given: GivenSchema, client: Client, tx: StorageTransaction, accepted: string[];
      before(async () => {
        given = await GivenSchema.migrated(url, "pg");
        client = new Client(url);
        await client.connect();
      });
      after(() => client.end().then(() => given[Symbol.asyncDispose]()));
      beforeEach(async () => {
        await given.query(`delete from ${given.table("events")}`);
        await client.query("begin; savepoint before_join");
        accepted = [];
        tx = given.storage.join(client);
      });
      // A test that fails leaves its transaction open.
      afterEach(() => client.query("rollback"));
      const assertCommitsOnlyAccepted = async ({ wasRolledBack = false } = {}) => {
        const committing = client.query("commit");
        await (wasRolledBack ? assert.rejects(committing, { name: "TransactionEndedEarly" }) : committing);
        assert.deepEqual((await given.storage.findEvents({})).map(({ id }) => id).sort(), accepted.sort());
      };
      const append = async (into = tx) => {
        const event = anEvent({ dedupeKey: isDeduped ? crypto.randomUUID() : null });
        await given.storage.append(into, [event], [aDelivery(event)]);
        accepted.push(event.id);
      };
      const assertRejected = (into = tx) => assert.rejects(append(into), /the transaction has ended/);

      it("sets the mark before a savepoint", async () => {
        await client.query("savepoint later");
        await append();
        await client.query("rollback to later");
        accepted = [];
        await append();
        await assertCommitsOnlyAccepted();
      });

      for (const end of ["commit", "rollback", "rollback and chain", "rollback; begin", "rollback to before_join"]) {
        it(`rejects a fire after "${end}"`, async () => {
          await Promise.all([client.query(end), assertRejected()]);
          await assertRejected();
          await assertCommitsOnlyAccepted({ wasRolledBack: end === "rollback" });
        });
      }

      it("rejects a fire in the next joined transaction, and leaves that usable", async () => {
        await client.query("rollback");
        await client.query("begin");
        const next = given.storage.join(client);
        await assertRejected();
        await append(next);
        await assertCommitsOnlyAccepted();
      });

      it("rejects a fire whose mark arrives after the transaction", async () => {
        await client.query("rollback");
        const orm = new QueryHandle({}, async (text, values) => (await client.query(text, values)).rows, false);
        await assertRejected(given.storage.join(orm));
        await assertCommitsOnlyAccepted({ wasRolledBack: true });
      });
    });
  }
}
