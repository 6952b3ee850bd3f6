/** An operator's cancel, or a restart, makes a commit visible that the standby does not have. */
import assert from "node:assert/strict";
import { it } from "node:test";
import postgres from "postgres";
import { createOutbox, DatabaseUnreachable, deliverPending, fire, OutcomeUnknown, receiver } from "../../../mod.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { STATEMENTS_WORTH_A_LOGIN } from "../../../src/storage/postgres/connection/relay_pools.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { runOn } from "../../support/postgres_setups.ts";
import { waitFor } from "../../support/wait_for.ts";
import { Placed, untilWarned, warnings } from "./application.ts";
import { Primary } from "./primary.ts";

const WAS_CANCELLED = /a commit was cancelled while it waited for the synchronous standby/;

// This comes first, because a process gives the warning only once.
it("a wait that ends with its session, as in a shutdown, is an unknown outcome and not a cancel", async () => {
  const logs = await recordLogs();
  await using primary = await Primary.start();
  const { storage } = await primary.open("a bare URL");
  await using _storage = storage;
  await using _wait = primary.endingWait();
  const outcome = storage.transaction(async ({ client }) => {
    await runOn(client, "insert into canary values (1)");
    await primary.loseStandbyIn(client);
  }).catch((error) => error);
  await primary.untilCommitWaits();
  await primary.admin`select pg_terminate_backend(pid) from pg_stat_activity where application_name = 'watched'`;

  assert.ok(await outcome instanceof OutcomeUnknown);
  assert.deepEqual(warnings(logs, WAS_CANCELLED), []);
});

it("an event is not delivered before the standby has it, and the log says that the wait was cancelled", async () => {
  const logs = await recordLogs();
  await using primary = await Primary.start();
  const { storage } = await primary.open("a bare URL");
  const mailed: number[] = [];
  await using outbox = createOutbox({
    storage,
    receivers: [receiver(Placed, "mail", ({ id }) => void mailed.push(id))],
  });
  await using _wait = primary.endingWait();
  // These make the following claims asynchronous. The standby is named only afterwards, as Patroni does.
  for (let i = 0; i <= STATEMENTS_WORTH_A_LOGIN; i++) await deliverPending(outbox);

  const firing = outbox.transaction(async (tx) => {
    await fire(tx, Placed({ id: 1 }));
    await primary.loseStandbyIn(tx.client);
  });
  await primary.untilCommitWaits();
  await primary.admin`select pg_cancel_backend(pid) from pg_stat_activity where application_name = 'watched'`;
  await firing;
  await untilWarned(logs, WAS_CANCELLED);

  const delivering = deliverPending(outbox);
  // Not just any statement, because the fire's declaration waits too.
  const claims = "pg_stat_activity where wait_event = 'SyncRep' and query ~ '^with locked'";
  await waitFor(async () => mailed.length || await primary.count(claims), { what: "the claim to wait, or the mail" });
  assert.deepEqual(mailed, []);
  await primary.endWait();
  assert.deepEqual(await delivering, { succeeded: 1 });
});

for (const prepare of [true, false]) {
  it(`a commit that the query_timeout of postgres.js cancels is no success, with prepare: ${prepare}`, async () => {
    await using primary = await Primary.start();
    const { storage: migrated, schema } = await primary.open();
    await migrated.close();
    const sql = postgres(primary.server.url, { onnotice: () => {} });
    await using _sql = { [Symbol.asyncDispose]: () => sql.end({ timeout: 1 }) };
    const open = () => postgresStorage(sql, { schema, prepare });
    const receivers = [receiver(Placed, "mail", () => {})];
    await using outbox = createOutbox({ storage: open(), receivers });
    await using _wait = primary.endingWait();
    await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));

    const firing = outbox.transaction(async (tx) => {
      await fire(tx, Placed({ id: 2 }));
      await primary.loseStandbyIn(tx.client);
      // Set only now, so that a slow machine cannot make an earlier statement time out.
      Object.assign(sql.options, { query_timeout: 2 });
    });
    await assert.rejects(firing, OutcomeUnknown);

    // A claim commits by itself. It must not hand out an event that the standby lacks.
    await using other = createOutbox({ storage: open(), receivers });
    const request = { worker: "w", receivers: [{ key: "mail", leaseMs: 600_000 }], limit: 2 };
    await assert.rejects(backendOf(other.storage).claim(request), DatabaseUnreachable);
  });
}

it("without a standby, only a long run of claims skips the flush", async () => {
  await using primary = await Primary.start();
  const { storage, schema } = await primary.open("a bare URL");
  await using outbox = createOutbox({ storage, receivers: [receiver(Placed, "mail", () => {})] });
  await primary.admin.unsafe(`
    create table ${schema}.commits (id serial, mode text);
    create function ${schema}.note() returns trigger language plpgsql
      as 'begin insert into ${schema}.commits (mode) values (current_setting(''synchronous_commit'')); return null; end';
    create trigger note after update on ${schema}.deliveries for each row execute function ${schema}.note()`);
  const claim = () => storage.claim({ worker: "w", receivers: [{ key: "mail", leaseMs: 600_000 }], limit: 1 });
  for (const id of [1, 2]) {
    await outbox.transaction((tx) => fire(tx, Placed({ id })));
    for (let i = 0; i < STATEMENTS_WORTH_A_LOGIN; i++) await claim();
  }

  const commits = await primary.admin.unsafe(`select mode from ${schema}.commits order by id`);
  assert.deepEqual(commits.map(({ mode }) => mode), ["on", "off"]);
});
