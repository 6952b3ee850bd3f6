import assert from "node:assert/strict";
import { describe, it } from "node:test";
import postgres from "postgres";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import type { StorageTransaction } from "../../../src/storage/contract/transaction.ts";
import { aDelivery, anEvent } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { waitFor, withinHangLimit } from "../../support/wait_for.ts";
import { GivenSchema } from "./given.ts";

const LOCK = 20_260_101;

/** Claims heads of the key's receiver, and gives the events' ids. */
async function heads(storage: Backend, worker: string, within?: StorageTransaction): Promise<string[]> {
  const receivers = [{ key: "stock.reserve", leaseMs: 60_000, blocksOnDead: false, keys: [] }];
  const { rows } = await storage.claimOrdered({ worker, receivers, limit: 10, window: 100 }, within);
  return rows.map(({ event }) => event.id);
}

/** Blocks the worker named "paused" after it takes its snapshot and before it locks the turns. */
async function pauseAtTheTurns(given: GivenSchema): Promise<void> {
  const [turns, table] = [given.table("ordered_turns"), given.table("real_turns")];
  await given.query(`alter table ${turns} rename to real_turns`);
  await given.query(`create function ${given.table("pause")}() returns boolean volatile language sql as $$
    select case when current_setting('application_name') = 'paused'
      then pg_advisory_xact_lock_shared(${LOCK}) is not null else true end $$`);
  await given.query(`create view ${turns} as select * from ${table} where ${given.table("pause")}()`);
}

for (const { version, url } of postgresUrls()) {
  describe(`concurrent ordered claims, Postgres ${version}`, () => {
    it("a claim does not wait for the transaction of its receiver's first claim", async () => {
      await using given = await GivenSchema.migrated(url, "postgres.js 4");
      const event = anEvent({ key: "k" });
      await given.storage.transaction((tx) => given.storage.append(tx, [event], [aDelivery(event, { orderKey: "k" })]));
      await given.storage.transaction(async (tx) => {
        assert.deepEqual(await heads(given.storage, "a", tx), [event.id]);
        assert.deepEqual(await withinHangLimit(heads(given.storage, "b")), []);
      });
    });

    it("a claim that another one has overtaken takes nothing, though its row is free", async () => {
      await using given = await GivenSchema.isolated(url, "postgres.js 4", 6);
      const paused = postgres(given.place.url, {
        max: 2,
        onnotice: () => {},
        connection: { application_name: "paused" },
      });
      const slow = backendOf(postgresStorage(paused, { schema: given.place.schema }));
      const fire = async (tx: Parameters<Backend["append"]>[0], key: string): Promise<string> => {
        const event = anEvent({ key });
        await given.storage.append(tx, [event], [aDelivery(event, { orderKey: key })]);
        return event.id;
      };
      await given.storage.transaction((tx) => fire(tx, "first of all"));
      assert.equal((await heads(given.storage, "a")).length, 1, "From here on the turns are counted");
      await pauseAtTheTurns(given);

      // The key's earlier event commits after the slow claim has taken its snapshot.
      let early: string | undefined;
      let taking: Promise<string[]> | undefined;
      await given.begin(async (holder) => {
        await given.say(holder, `select pg_advisory_xact_lock(${LOCK})`);
        await given.storage.transaction(async (tx) => {
          early = await fire(tx, "k");
          // The insert is pipelined. Reading it back ensures that it gets the lower id.
          assert.equal((await given.storage.findEvents({}, tx)).length, 2);
          await given.storage.transaction((other) => fire(other, "k"));
          taking = heads(slow, "slow");
          const waits = `select 1 from pg_locks where locktype = 'advisory' and objid = ${LOCK} and not granted
            and database = (select oid from pg_database where datname = current_database())`;
          const isPaused = async () => (await given.query(waits)).length > 0;
          await waitFor(isPaused, { what: "the slow claim to look at the turns" });
        });
        assert.deepEqual(await heads(given.storage, "a"), [early]);
      });
      assert.deepEqual(await taking, [], "The key has its row already");
      await slow.close();
      await paused.end({ timeout: 1 });
    });
  });
}
