import assert from "node:assert/strict";
import { it } from "node:test";
import postgres from "postgres";
import {
  checkOutbox,
  createOutbox,
  deliverPending,
  event,
  fire,
  pruneEvents,
  receiver,
  replayEvents,
} from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshDatabase } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";

const Sent = event("parcel.sent");

async function publishedDatabase() {
  await using stack = new AsyncDisposableStack();
  const { url } = stack.use(await freshDatabase());
  const sql = stack.adopt(postgres(url, { onnotice() {} }), (sql) => sql.end());
  await sql`create publication everything for all tables`;
  const outbox = stack.use(
    createOutbox({ storage: postgresStorage(sql), receivers: [receiver(Sent, "note", () => {})] }),
  );
  await outbox.storage.migrate();
  return Object.assign(stack.move(), { sql, outbox });
}

it("every table that the migrations create has a replica identity", async () => {
  await using given = await publishedDatabase();
  const tables = await given.sql`select tablename from pg_tables where schemaname = 'owed'`;
  assert.ok(tables.some(({ tablename }) => tablename === "history"));
  for (const { tablename } of tables) {
    await assert.doesNotReject(async () => await given.sql`delete from owed.${given.sql(tablename)}`);
  }
});

it("replay and prune work in a database that publishes all tables", async () => {
  await using given = await publishedDatabase();
  const { outbox } = given;
  const id = await outbox.transaction((tx) => fire(tx, Sent({})));
  await deliverPending(outbox);
  assert.equal((await replayEvents(outbox, [id!])).reopened, 1);
  await deliverPending(outbox);
  await waitFor(async () => (await pruneEvents(outbox, { olderThan: { milliseconds: 1 } })).events === 1, {
    what: "the event to be pruned",
  });
});

it("check reports an outbox table without a replica identity, and its hint fixes it", async () => {
  await using given = await publishedDatabase();
  const { sql, outbox } = given;
  const findings = async () => (await checkOutbox(outbox)).filter(({ id }) => id === "S003");
  await sql`create table owed.application_table (a int)`;
  await sql`alter table owed.inbox replica identity using index inbox_message`;
  assert.deepEqual(await findings(), []);
  await sql`alter table owed.history replica identity default`;
  await sql`alter table owed.ranks replica identity nothing`;
  assert.deepEqual((await findings()).map(({ level }) => level), ["error", "error"]);
  await sql`alter publication everything set (publish = 'insert')`;
  const warnings = await findings();
  assert.deepEqual(warnings.map(({ level }) => level), ["warning", "warning"]);
  for (const { hint } of warnings) await sql.unsafe(hint.replace("Run: ", ""));
  assert.deepEqual(await findings(), []);
});
