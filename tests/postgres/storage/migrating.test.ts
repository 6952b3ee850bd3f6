import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Pool } from "pg";
import postgres from "postgres";
import { Connections } from "../../../src/storage/postgres/connection/connections.ts";
import { lockOf } from "../../../src/storage/postgres/identifiers.ts";
import { migrationsOf, type Step } from "../../../src/storage/postgres/migrations/migrations.ts";
import { PostgresStorage } from "../../../src/storage/postgres/storage.ts";
import { createOutbox, event, fireAll, receiver } from "../../../mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import { migratorOf } from "./given.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

const { version, url } = postgresUrls().at(-1)!;

const NEXT_VERSION = migrationsOf("any").length + 1;

const factories = {
  "postgres.js 4": (url: string) => (options: object) => postgres(url, { ...options, onnotice: () => {} }),
  "pg": (url: string) => (options: object) => new Pool({ connectionString: url, ...options }),
};

for (const [driver, factory] of Object.entries(factories)) {
  describe(`migrating, Postgres ${version}, ${driver}`, () => {
    it("reports waiting for another session, then times out with advice", async () => {
      await using place = await freshSchema(url);
      const connections = new Connections<unknown>(factory(url) as never, null, null);
      const logs = await recordLogs();
      const done = Promise.withResolvers<void>();
      const locked = Promise.withResolvers<void>();
      const holder = place.sql.begin(async (tx) => {
        await tx`select pg_advisory_xact_lock(${lockOf(place.schema)}::bigint)`;
        locked.resolve();
        await done.promise;
      });
      try {
        await locked.promise;
        await assert.rejects(migratorOf(place.schema, 300).apply(connections), (error: Error) => {
          assert.match(error.message, /Cannot migrate schema "\w+": another session has held a lock for 0\.3 s/);
          assert.match(error.message, /let it finish, or end it, and run "owed migrate \S+" again/);
          return true;
        });
        assert.match(logs.lines("warning", "storage").join("\n"), /waiting for another session that migrates schema/);
        assert.equal(logs.propertiesOf("for 300 ms at most").patience, 0.3);
      } finally {
        done.resolve();
        await holder;
      }
      assert.equal((await migratorOf(place.schema, 300).apply(connections)).length, migrationsOf("any").length);
      await connections.close();
    });

    it("times out on a locked table without a partial migration", async () => {
      await using place = await freshSchema(url);
      const connections = new Connections<unknown>(factory(url) as never, null, null);
      await migratorOf(place.schema).apply(connections);
      const later: Step = {
        version: NEXT_VERSION,
        name: "later",
        checksum: "later",
        sql:
          `create table ${place.schema}.later (a int); alter table ${place.schema}.events add column added_in_two int`,
      };
      const done = Promise.withResolvers<void>();
      const locked = Promise.withResolvers<void>();
      const holder = place.sql.begin(async (tx) => {
        await tx.unsafe(`lock table ${place.schema}.events in access share mode`);
        locked.resolve();
        await done.promise;
      });
      await locked.promise;
      const migrations = migratorOf(place.schema, 300, [later]);
      await assert.rejects(migrations.apply(connections), /another session has held a lock for 0\.3 s/);
      const tables = await place.sql`select to_regclass(${`${place.schema}.later`}) as later`;
      assert.equal(tables[0]!.later, null);
      done.resolve();
      await holder;
      assert.deepEqual((await migrations.apply(connections)).map(({ name }) => name), ["later"]);
      await connections.close();
    });

    it("names the statement that lacks a privilege", async () => {
      await using place = await freshSchema(url);
      const role = `r_${place.schema}`;
      await place.sql.unsafe(`create role ${role} login; grant usage on schema ${place.schema} to ${role}`);
      const asRole = new URL(url);
      asRole.username = role;
      const connections = new Connections<unknown>(factory(asRole.href) as never, null, null);
      try {
        await assert.rejects(migratorOf(place.schema).apply(connections), (error: Error) => {
          const said = `may not run create table if not exists "${place.schema}".migrations;`;
          assert.ok(error.message.includes(said), error.message);
          assert.match(error.message, /owed migrate \S+ --print/);
          return true;
        });
        await assert.rejects(migratorOf(`${place.schema}_2`).apply(connections), (error: Error) => {
          assert.ok(error.message.includes(`may not run create schema "${place.schema}_2"`), error.message);
          return true;
        });
        const step: Step = {
          version: NEXT_VERSION,
          name: "later",
          checksum: "x",
          sql: `alter table pg_class add column a int`,
        };
        await place.sql.unsafe(`grant create on schema ${place.schema} to ${role}`);
        await assert.rejects(
          migratorOf(place.schema, undefined, [step]).apply(connections),
          new RegExp(`may not run migration ${NEXT_VERSION} "later"`),
        );
      } finally {
        await connections.close();
        await place.sql.unsafe(`drop owned by ${role}; drop role ${role}`);
      }
    });

    it("a second migration under load: no claim fails and nothing deadlocks", async () => {
      await using place = await freshSchema(url);
      const connections = new Connections<unknown>(factory(url) as never, null, null);
      const storage = new PostgresStorage<unknown>(connections, place.schema);
      await storage.migrate();
      // ALTER TABLE waits a second before the server cancels an autovacuum.
      for (const table of ["events", "deliveries", "history"]) {
        await place.sql.unsafe(`alter table ${place.schema}.${table} set (autovacuum_enabled = off)`);
      }
      const logs = await recordLogs();
      const Fired = event<{ n: number }>("migrating.fired");
      const ran: number[] = [];
      const outbox = createOutbox({
        storage,
        receivers: [receiver(Fired, "count", ({ n }) => void ran.push(n))],
      });
      await using relay = await startRelay(outbox);
      let fired = 0;
      const load = async (until: () => boolean) => {
        while (!until()) {
          await outbox.transaction((tx) => fireAll(tx, [Fired({ n: fired++ })]));
          await waitFor(() => ran.length > fired - 20, { what: "the relay to keep up" });
        }
      };
      const later: Step = {
        version: NEXT_VERSION,
        name: "later",
        checksum: "later",
        sql: `alter table ${place.schema}.events add column added_in_two int;
              alter table ${place.schema}.deliveries add column added_in_two int not null default 0;
              alter table ${place.schema}.history add column added_in_two int;
              create table ${place.schema}.later (a int)`,
      };
      let migrated = false;
      await load(() => fired >= 50);
      const other = new Connections<unknown>(factory(url) as never, null, null);
      const migrating = migratorOf(place.schema, undefined, [later]).apply(other).finally(() => migrated = true);
      await load(() => migrated);
      await migrating;
      const after = fired + 50;
      await load(() => fired >= after);
      await waitFor(async () => (await storage.queries(monitorQueries).health()).owed === 0, {
        what: "all to be paid",
      });
      await relay.stop();
      assert.deepEqual([ran.length, new Set(ran).size], [fired, fired]);
      assert.deepEqual([...logs.lines("warning"), ...logs.lines("error")], []);
      await other.close();
      await storage.close();
    });
  });
}
