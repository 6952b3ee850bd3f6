/** `check` and the log name a missing standby, and nothing that would make an operator end a waiting session. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import postgres from "postgres3";
import postgres4 from "postgres";
import { checkOutbox, consumer, createOutbox, fire, handle, type Outbox, receiver } from "../../../mod.ts";
import { coreOf } from "../../../src/core.ts";
import { checkWithNotes } from "../../../src/operations/checks/check.ts";
import { LockMonitor } from "../../../src/relay/lock_monitor.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { SLOW_COMMIT_MS } from "../../../src/storage/connection/standby_watch.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { passDeadlines } from "../../support/manual_time.ts";
import { availablePostgresVersion } from "../../support/postgres_binaries.ts";
import { startPostgres, startStandby } from "../../support/postgres_server.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import { Placed, startConsumer, untilWarned, warnings } from "./application.ts";
import { Primary } from "./primary.ts";

const ABSENT = /commits wait for a synchronous standby that is not connected \(synchronous_standby_names = 'absent'\)/;

async function findingsOf(outbox: Outbox): Promise<string[]> {
  return (await checkWithNotes(outbox)).map(({ level, id, what }) => `${level} ${id} ${what}`);
}

it("a server without WAL senders needs no standby, whatever names it has", async () => {
  await using server = await startPostgres(availablePostgresVersion(18));
  await server.run("psql", "-Xc", "alter system set synchronous_standby_names = 'absent'", server.url);
  await server.stop();
  await server.start();
  await using outbox = createOutbox({ storage: postgresStorage(server.url), receivers: [] });
  await outbox.storage.migrate();
  assert.deepEqual(await findingsOf(outbox), []);
});

describe("a missing standby", () => {
  let primary: Primary;
  before(async () => void (primary = await Primary.start()));
  after(() => primary[Symbol.asyncDispose]());

  /** An outbox whose role may use the schema, and cannot see other roles' sessions. */
  async function outboxOfLesserRole(schema: string): Promise<Outbox> {
    await primary.admin.unsafe(`
      create role ${schema}_user login;
      grant usage on schema ${schema} to ${schema}_user;
      grant all on all tables in schema ${schema} to ${schema}_user;
      grant all on all sequences in schema ${schema} to ${schema}_user`);
    const url = primary.server.url.replace("postgres@", `${schema}_user@`);
    return createOutbox({ storage: postgresStorage(url, { schema }), receivers: [] });
  }

  it("is found by the check of any role, before a commit waits", async () => {
    const { storage, schema } = await primary.open();
    await using outbox = createOutbox({ storage, receivers: [] });
    await using lesser = await outboxOfLesserRole(schema);
    await using _wait = primary.endingWait();
    assert.deepEqual([await findingsOf(outbox), await findingsOf(lesser)], [[], []]);

    await primary.loseStandby();
    for (const one of [outbox, lesser]) {
      assert.match((await findingsOf(one)).join("\n"), new RegExp(`^error D009 ${ABSENT.source}$`));
    }
  });

  it("replaces the lock of a waiting commit, in the check and in the relay's advice", async () => {
    const logs = await recordLogs();
    const { storage, schema } = await primary.open();
    await using outbox = createOutbox({ storage, receivers: [] });
    await using _wait = primary.endingWait();
    await primary.loseStandby();
    const migrator = postgres(primary.server.url, { max: 1 });
    const altering = migrator.unsafe(`alter table ${schema}.deliveries add column note text`).execute();
    await primary.untilWaiting("^alter");

    assert.deepEqual((await checkOutbox(outbox)).map(({ id }) => id), ["D009"]);
    await new LockMonitor(coreOf(outbox, "test")).refresh();
    assert.match(warnings(logs, /is locked by/).join("\n"), /^[^\n]*Bring the synchronous standby back first$/);

    await primary.endWait();
    await altering;
    await migrator.end();
  });

  it("is found while it is connected and confirms nothing, and a healthy one gets no error", async () => {
    const { storage, schema } = await primary.open();
    await using outbox = createOutbox({ storage, receivers: [] });
    await using lesser = await outboxOfLesserRole(schema);
    const impatient = postgresStorage((options) => postgres4(primary.server.url, { ...options, query_timeout: 600 }), {
      schema,
    });
    await using cancelling = createOutbox({ storage: impatient, receivers: [] });
    await using standby = await startStandby(primary.server);
    await using _wait = primary.endingWait();
    await primary.setStandbyNames("*");
    await waitFor(() => primary.count("pg_stat_replication where sync_state = 'sync'"), { what: "the standby" });

    assert.deepEqual(await findingsOf(outbox), []);
    assert.match((await findingsOf(lesser)).join("\n"), /^info D012 .*other roles' commits.*not checked$/);
    assert.deepEqual(await checkOutbox(lesser), []);
    assert.match((await findingsOf(cancelling)).join("\n"), /^warning D010 the query_timeout [^\n]*$/);

    await primary.setStandbyNames("ANY 2 (*)");
    assert.match((await findingsOf(outbox)).join("\n"), /^error D009 .* that is not connected/);
    await primary.setStandbyNames("*");
    await waitFor(() => primary.count("pg_stat_replication where sync_state = 'sync'"), { what: "the standby" });

    await standby.run("psql", "-Xc", "select pg_wal_replay_pause()", standby.url);
    const writer = postgres(primary.server.url, { max: 1, connection: { synchronous_commit: "remote_apply" } });
    const writing = writer.unsafe(`insert into ${schema}.work (id) values (1)`).execute();
    const [finding] = await waitFor(async () => {
      const findings = await findingsOf(outbox);
      return findings.length > 0 ? findings : undefined;
    }, { what: "a finding", everyMs: 500 });
    assert.match(finding!, /^error D009 commits wait for a synchronous standby that does not confirm them/);

    await primary.endWait();
    await writing;
    await writer.end();
  });

  it("is logged once when a receiver's commit is slow, and so is its return", async () => {
    const logs = await recordLogs();
    const { storage } = await primary.open();
    const book = receiver(Placed, "book", async (_, ctx) => {
      await primary.loseStandbyIn((await ctx.transaction()).client);
    });
    await using outbox = createOutbox({ storage, receivers: [book] });
    await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
    await using _relay = await startRelay(outbox);
    await using _wait = primary.endingWait();

    await primary.untilCommitWaits();
    await passDeadlines(SLOW_COMMIT_MS);
    await untilWarned(logs, ABSENT);
    await passDeadlines(SLOW_COMMIT_MS);
    await primary.endWait();
    await waitFor(() => /commits no longer wait/.test(logs.everything), { what: "the end of the wait" });
    assert.match(warnings(logs, ABSENT).join("\n"), /^[^\n]*Do not cancel the commits[^\n]*$/);
  });

  it("is named instead of a lock when a relay's outcome waits", async () => {
    const logs = await recordLogs();
    const { storage } = await primary.open();
    await using outbox = createOutbox({ storage, receivers: [receiver(Placed, "mail", () => primary.loseStandby())] });
    await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
    await using _relay = await startRelay(outbox);
    await using _wait = primary.endingWait();

    await primary.untilWaiting("history");
    await passDeadlines(15_000);
    await untilWarned(logs, /still waiting to record outcomes/);
    assert.match(warnings(logs, /still waiting to record outcomes/)[0]!, /commits wait for a synchronous standby/);
    assert.deepEqual(warnings(logs, /\block/), []);
  });

  it("is logged when a consumer's commit is slow", async () => {
    const logs = await recordLogs();
    const { storage } = await primary.open();
    await using _storage = storage;
    await using running = await startConsumer(
      consumer("billing", {
        handlers: { [Placed.name]: handle(Placed, (_, ctx) => primary.loseStandbyIn(ctx.client)) },
        storage,
      }),
    );
    await using _wait = primary.endingWait();
    await running.send(1);

    await primary.untilCommitWaits();
    await passDeadlines(SLOW_COMMIT_MS);
    await untilWarned(logs, ABSENT);
    assert.deepEqual(warnings(logs, /\block/), []);
  });

  it("is logged by an idle consumer, whose heartbeat waits", async () => {
    const logs = await recordLogs();
    const { storage } = await primary.open();
    await using _storage = storage;
    await using _running = await startConsumer(
      consumer("billing", { handlers: { [Placed.name]: handle(Placed, () => {}) }, storage }),
    );
    await using _wait = primary.endingWait();
    await primary.loseStandby();

    await primary.untilWaiting("heartbeats");
    await passDeadlines(SLOW_COMMIT_MS);
    await untilWarned(logs, ABSENT);
    assert.equal(warnings(logs, ABSENT).length, 1);
  });
});
