import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Sql } from "postgres3";
import { createOutbox, event, fire, fireAll, pruneEvents, receiver } from "../../../mod.ts";
import { type Grants, PRODUCER, RELAY, roleOf } from "../../../src/storage/postgres/roles.ts";
import { statementsOf } from "../../../src/storage/postgres/statements/statements.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { ALL_EVENTS } from "../../../src/storage/sql/fragments.ts";
import { openAsRole } from "../../suite/outbox/open_as_role.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import type { OpenDatabase } from "../../suite/storage/harness.ts";
import { aDelivery, anEvent } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { allSentToPostgres } from "../../support/sent_statements.ts";
import { allTextsOf } from "../../support/statement_texts.ts";
import { applicationQueries } from "../../../src/storage/sql/queries/applications.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";
import { pauseQueries } from "../../../src/storage/sql/queries/pauses.ts";
import { heartbeatQueries } from "../../../src/storage/sql/queries/heartbeats.ts";
import { checkQueries } from "../../../src/operations/checks/queries.ts";
import { eventLogQueries } from "../../../src/storage/sql/queries/event_log.ts";
import { deliveryQueries } from "../../../src/operations/inspect/delivery_queries.ts";
import { erasureQueries } from "../../../src/operations/erase/queries.ts";
import { summaryQueries } from "../../../src/operations/summaries/queries.ts";

/** Makes each call on which a process that only fires depends. */
async function produce(storage: Backend): Promise<void> {
  const one = anEvent();
  const duplicates = [anEvent({ dedupeKey: "k" }), anEvent({ dedupeKey: "k" })];
  await storage.transaction(async (tx) => {
    await storage.serialize(tx, ["key"]);
    await storage.append(tx, [one], [aDelivery(one)]);
    await storage.append(tx, duplicates, duplicates.map((event) => aDelivery(event)));
  });
  await storage.findEvents({ ids: [one.id] });
  await storage.announce({ app: "shop", release: "", receivers: ["note"] });
  await backendOf(storage).queries(applicationQueries).declare("shop", [{ kind: "fires", name: "", definition: "{}" }]);
  // Needed for the readiness probe.
  await storage.pendingMigrations();
}

/** Reads every table by the statements that are built for each call. */
async function readEverything(storage: Backend): Promise<void> {
  await storage.queries(monitorQueries).health();
  await storage.findDeliveries({});
  await storage.queries(pauseQueries).read();
  await storage.queries(heartbeatQueries).read();
  await storage.queries(checkQueries).inspect();
  await storage.queries(eventLogQueries).headers(ALL_EVENTS, {}, 1);
  await storage.queries(deliveryQueries).list({}, 1);
  await storage.queries(erasureQueries).findRanks("key");
  await storage.queries(summaryQueries).messageErrors(1);
  await storage.queries(monitorQueries).seenConsumers();
}

async function textsOfProducer(url: string, schema: string): Promise<string[]> {
  return (await allSentToPostgres(url, schema, produce)).map(({ text }) => text);
}

/** A relay may run every statement but those that migrate. */
async function textsOfRelay(url: string, schema: string): Promise<string[]> {
  const reads = await allSentToPostgres(url, schema, readEverything);
  const migrates = (text: string) => /^\s*(create |insert into \S+\.migrations)/.test(text);
  return allTextsOf(statementsOf(schema)).map(([, text]) => text)
    .filter((text) => text.includes(`"${schema}".`) && !migrates(text)).concat(reads.map(({ text }) => text));
}

const undone = new Error("only looked");

/** The first statement that this login may not run. Each is only explained: the server checks the rights for that, too. */
async function refused({ client }: OpenDatabase, texts: readonly string[]): Promise<string | undefined> {
  const sql = client as Sql;
  let found: string | undefined;
  for (const text of texts) {
    const parameters = Math.max(0, ...Array.from(text.matchAll(/\$(\d+)/g), ([, number]) => Number(number)));
    const values = parameters === 0 ? "" : `(${Array.from({ length: parameters }, () => "null")})`;
    await sql.begin(async (tx) => {
      await tx.unsafe("deallocate all");
      await tx.unsafe(`prepare looked_at as ${text}`);
      await tx.unsafe(`explain execute looked_at${values}`);
      throw undone;
    }).catch((error) => {
      if (error.code === "42501") found = `${error.message}: ${text}`;
      else if (error !== undone) throw error;
    });
    if (found !== undefined) break;
  }
  return found;
}

for (const { version, url } of postgresUrls()) {
  describe(`generated roles, Postgres ${version}`, () => {
    const roles: [role: "producer" | "relay", grants: Grants, textsOf: typeof textsOfRelay][] = [
      ["producer", PRODUCER, textsOfProducer],
      ["relay", RELAY, textsOfRelay],
    ];
    for (const [role, grants, textsOf] of roles) {
      it(`the role of a ${role} may run all of its statements, and needs every one of its rights`, async () => {
        await using database = await openAsRole(url, role);
        const schema = database.table("events").split(".")[0]!;
        // As after a restore without privileges.
        await database.query(`revoke all on all tables in schema ${schema} from public`);
        const texts = await textsOf(url, schema);
        assert.equal(await refused(database, texts), undefined);
        for (const [table, rights] of grants) {
          for (const right of rights) {
            const to = `${right} on ${database.table(table)}`;
            await database.query(`revoke ${to} from ${roleOf(schema, role)}`);
            const about = texts.filter((text) => text.includes(`"${schema}".${table}`));
            assert.ok(await refused(database, about), `${role} has no need to ${right} ${table}`);
            await database.query(`grant ${to} to ${roleOf(schema, role)}`);
          }
        }
      });

      it(`the role of a ${role} may neither create, alter nor drop anything`, async () => {
        await using database = await openAsRole(url, role);
        const events = database.table("events");
        for (
          const sql of [
            `drop table ${events}`,
            `alter table ${events} add column more int`,
            `truncate ${events}`,
            `create table ${database.table("more")} (id int)`,
          ]
        ) await assert.rejects(database.begin((tx) => database.execute(tx, sql)), { code: "42501" }, sql);
      });
    }

    it("the role of a producer can fire, and neither change nor deliver what it has fired", async () => {
      await using database = await openAsRole(url, "producer");
      const logs = await recordLogs();
      const Placed = event<{ n: number }>("orders.placed");
      const note = receiver(Placed, "note", () => {});
      await using outbox = createOutbox({ storage: database.storage, receivers: [note] });
      await outbox.transaction((tx) => fire(tx, Placed({ n: 1 }), { dedupeKey: "one" }));
      await outbox.transaction((tx) => fireAll(tx, [Placed({ n: 2 }), Placed({ n: 3 })]));
      await outbox.joining((join) => database.begin((tx) => fire(join(tx), Placed({ n: 4 }))));
      await outbox.close();
      assert.ok(!logs.everything.includes("42501"), logs.everything);
      const claim = { worker: "producer", receivers: [{ key: "note", leaseMs: 1000 }], limit: 1 };
      await assert.rejects(database.second!.claim(claim), { code: "42501" });
      const [count] = await database.query(`select count(*)::int as n from ${database.table("deliveries")}`);
      assert.equal(count!.n, 4);
    });

    it("a role that was made for release 0.5.0 may declare after the migration", async () => {
      await using database = await openAsRole(url, "producer");
      await database.query(`drop table ${database.table("declarations")}`);
      await database.query(database.storage.migrations[11]!.sql);
      await backendOf(database.storage).queries(applicationQueries).declare("shop", [{
        kind: "fires",
        name: "",
        definition: "{}",
      }]);
      assert.deepEqual(
        (await backendOf(database.storage).queries(applicationQueries).declarations()).map(({ app }) => app),
        ["shop"],
      );
    });

    for (const table of ["receivers", "declarations"] as const) {
      it(`a cleanup role that may not read the ${table} prunes nothing`, async () => {
        await using database = await openAsRole(url, "relay");
        const { storage } = database;
        const schema = database.table("events").split(".")[0]!;
        await database.query(`revoke all on ${database.table(table)} from ${roleOf(schema, "relay")}`);
        await storage.transaction((tx) => storage.append(tx, [anEvent()], []));
        await using outbox = createOutbox({ storage, receivers: [] });
        const now = new Date(Date.now() + 91 * 86_400_000);
        await assert.rejects(pruneEvents(outbox, { now }), /grant select on the tables receivers and declarations/);
        assert.equal((await storage.findEvents({})).length, 1);
      });
    }

    it("the script is idempotent and accepts any schema name", async () => {
      await using database = await openAsRole(url, "relay");
      await database.query(database.storage.rolesScript()!);
      for (const schema of [`it's "$$" ${"x".repeat(50)}`, "ü".repeat(31)]) {
        assert.ok(new TextEncoder().encode(roleOf(schema, "producer")).length <= 63, schema);
      }
    });
  });
}
