import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { DEADLINE_MS } from "../../../src/storage/connection/deadline.ts";
import { message } from "../../suite/consuming/samples.ts";
import { passDeadlines } from "../../support/manual_time.ts";
import { HANG_LIMIT_MS, waitFor } from "../../support/wait_for.ts";
import { retryIn, succeeded } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { GivenSchema } from "./given.ts";

for (const { version, url } of postgresUrls()) {
  describe(`server errors, Postgres ${version}`, () => {
    it("a receiver's transaction keeps the shorter timeouts that the user has set", async () => {
      await using given = await GivenSchema.migrated(url, "pg", 1);
      const { storage } = given;
      const names = ["idle_in_transaction_session_timeout", "statement_timeout"];
      // Even the shortest of these timeouts outlasts a stalled test.
      const cases = { "0": "30min", "200500ms": "200500ms", "200s": "200s", "5min": "5min", "2h": "30min" };
      for (const [set, expected] of Object.entries(cases)) {
        for (const name of names) await given.begin((client) => given.say(client, `set ${name} = '${set}'`));
        await given.fire();
        const [held] = await given.claim();
        const opened = await storage.acknowledge(held!.fence, { timeoutMs: 30 * 60_000 });
        for (const name of names) {
          const insert = `insert into ${given.table("notes")} values (current_setting('${name}'))`;
          await given.say(opened!.tx.client, insert);
        }
        assert.equal(await opened!.finish(succeeded), "applied");
        assert.deepEqual(await given.notes(), [expected, expected], set);
        await given.query(`delete from ${given.table("notes")}`);
      }
    });

    it("a statement whose temporary files fill the disk uses an attempt", async () => {
      await using given = await GivenSchema.migrated(url, "pg");
      await given.fire();
      const [held] = await given.claim();
      const opened = await given.storage.acknowledge(held!.fence, { timeoutMs: HANG_LIMIT_MS });
      await using _opened = { [Symbol.asyncDispose]: () => opened!.abandon() };
      const text = 'could not write to file "base/pgsql_tmp/pgsql_tmp1.0": No space left on device';
      const fill = `do $$ begin raise '${text}' using errcode = 'disk_full'; end $$`;
      await assert.rejects(given.say(opened!.tx.client, fill), { code: "53100" });
      assert.equal(await opened!.finish(retryIn(0, "Error")), "applied");
    });

    it("a copy of a message waits beyond the deadline for the transaction that is processing it", async () => {
      await using given = await GivenSchema.migrated(url, "pg");
      const { inbox } = given.storage;
      const blocked = `select from pg_stat_activity where wait_event_type = 'Lock' and query ~ '${given.place.schema}'`;
      const copy = { ...message(), consumer: "billing", messageId: "1", version: 1, key: null };
      let parked: Promise<unknown> | undefined;
      await given.storage.transaction(async (tx) => {
        await inbox.begin(tx, copy, HANG_LIMIT_MS);
        parked = inbox.park(copy, { attempts: 0, maxAttempts: 5, wait: { ms: 0 }, error: null }).catch(String);
        await waitFor(async () => (await given.query(blocked)).length > 0, { what: "the copy to wait for the lock" });
        await passDeadlines(2 * DEADLINE_MS);
      });
      assert.equal(await parked, false);
    });

    it("error text is not re-encoded after an unrelated failure", async () => {
      await using given = await GivenSchema.migrated(url, "postgres.js 4");
      const { storage } = given;
      await given.fire(3);
      const held = await given.claim();
      await given.query(`
        create function ${given.table("refuse")}() returns trigger language plpgsql as
          $$ begin raise exception 'not now' using errcode = 'P0001'; end $$;
        create trigger refuse before update on ${given.table("deliveries")} for each row
          when (new.last_error like '%é%') execute function ${given.table("refuse")}()`);
      const settlements = held.map(({ fence }, n) => ({
        fence,
        settlement: retryIn(0, n === 1 ? "Error: é" : "Error"),
      }));
      await assert.rejects(storage.settle(settlements), { code: "P0001" });
      await given.query(`drop trigger refuse on ${given.table("deliveries")}`);
      assert.deepEqual(await storage.settle(settlements), ["already", "applied", "already"]);
      const errors = (await storage.findDeliveries({})).map(({ lastError }) => lastError);
      assert.deepEqual(errors, ["Error", "Error: é", "Error"]);
    });
  });
}
