/** Follows the procedures in docs/operations/maintenance.md. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { Client, Pool } from "pg";
import {
  checkOutbox,
  consumer,
  createOutbox,
  DatabaseUnreachable,
  event,
  fire,
  handle,
  type Outbox,
  publish,
  receiver,
  runConsumer,
} from "../../../mod.ts";
import { createHealthApp } from "../../../src/http/mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { inProcessBroker } from "../../../src/testing/mod.ts";
import { postgresUrls } from "../../support/databases.ts";
import { startPostgres, startStandby, switchOver } from "../../support/postgres_server.ts";
import { startRelay } from "../../support/relay.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

interface Deposit {
  readonly account: number;
  /** Counts from 1 in each account. */
  readonly n: number;
}

const ACCOUNTS = [1, 2, 3, 4];
const Deposited = event<Deposit>("account.deposited", { key: ({ account }) => `${account}` });
// It outlives the application's restarts, as a real broker does.
const broker = inProcessBroker();
const book = receiver(Deposited, "ledger", async (deposit, ctx) => {
  await record((await ctx.transaction()).client, "receiver", deposit);
}, { ordered: true });

it("a busy application survives a dump and restore, a switchover and a logical move", async () => {
  const { version } = postgresUrls().at(-1)!;
  await using original = await startPostgres(version, "replicated");
  await using restored = await startPostgres(version, "replicated");
  await using standby = await startStandby(restored);
  await using subscriber = await startPostgres(version, "replicated");
  {
    await using owner = open(original.url);
    await owner.storage.migrate();
    await query(
      original.url,
      `create table accounts (account int primary key, n int not null default 0);
      insert into accounts select unnest(array[${ACCOUNTS}]);
      create table effects (id serial primary key, source text, account int, n int)`,
    );
    await createRoles(original.url);
    await using _app = await startApp(original.url);
    await progress(original.url);
  }

  await leaveBacklog(original.url);
  await original.run("pg_dump", "--format=custom", "--no-acl", "--file=shop.dump", original.url);
  await original.run("pg_restore", "--exit-on-error", `--dbname=${restored.url}`, "shop.dump");
  await createRoles(restored.url);
  assert.deepEqual(await errors(restored.url), []);
  {
    await using address = await tcpProxy(restored.url);
    await using app = await startApp(address.url);
    await progress(restored.url);

    await switchOver(restored, standby);
    await app.probe(/read-only/);
    address.moveTo(standby.url);
    await progress(standby.url);
    await app.probe(/"ready"/);

    await standby.run("pg_dump", "--format=custom", "--schema-only", "--no-acl", "--file=shop.dump", standby.url);
    await standby.run("pg_restore", "--exit-on-error", `--dbname=${subscriber.url}`, "shop.dump");
    await createRoles(subscriber.url);
    await query(standby.url, "create publication move for all tables");
    await query(subscriber.url, `create subscription move connection '${standby.url}' publication move`);
    await until(subscriber.url, "(select bool_and(srsubstate = 'r') from pg_subscription_rel)");
    await progress(subscriber.url);
  }
  await leaveBacklog(standby.url);
  const [end] = await query(standby.url, "select pg_current_wal_lsn() as lsn");
  await until(
    standby.url,
    `(select confirmed_flush_lsn >= '${end!.lsn}' from pg_replication_slots where slot_name = 'move')`,
  );
  await query(subscriber.url, "drop subscription move");
  await query(subscriber.url, "select setval('effects_id_seq', max(id)) from effects");
  // Some hosting providers do this to every new table.
  await query(subscriber.url, "alter table owed.events enable row level security");

  await assert.rejects(startApp(subscriber.url), /sequence|row-level security/);
  const findings = await errors(subscriber.url);
  assert.deepEqual([...new Set(findings.map(({ id }) => id))], ["P002", "S004"]);
  for (const { hint } of findings) await query(subscriber.url, hint.replace(/^Run: /, ""));
  assert.deepEqual(await errors(subscriber.url), []);

  await using app = await startApp(subscriber.url);
  await progress(subscriber.url);
  await app.stopDeposits();
  await until(subscriber.url, "not exists (select from owed.deliveries)");
  await until(subscriber.url, "(select count(*) from effects) >= (select 2 * sum(n) from accounts)");
  const deposits = await query(
    subscriber.url,
    "select account, generate_series(1, n) as n from accounts order by 1, 2",
  );
  const effects = (source: string, order: string) =>
    query(subscriber.url, `select account, n from effects where source = '${source}' order by account, ${order}`);
  assert.deepEqual(await effects("receiver", "id"), deposits, "each deposit is booked once, in order");
  assert.deepEqual(await effects("consumer", "n"), deposits, "each deposit is consumed once");
});

function open(url: string, user = "postgres"): Outbox {
  const connectionString = Object.assign(new URL(url), { username: user }).href;
  return createOutbox({
    storage: postgresStorage((options) => new Pool({ connectionString, ...options })),
    receivers: [book, publish(broker, Deposited)],
    // If maintenance used up an attempt, an effect would be missing.
    settings: { maxAttempts: 1, lease: { seconds: 3 }, maxLapses: 20 },
  });
}

/** Starts a relay, a consumer and a stream of deposits for each account, under the application's own role. */
async function startApp(url: string) {
  await using stack = new AsyncDisposableStack();
  const outbox = stack.use(open(url, "shop"));
  const statements = consumer("statements", {
    outbox,
    handlers: { "account.deposited": handle(Deposited, (deposit, ctx) => record(ctx.client, "consumer", deposit)) },
  });
  const start = async (run: (options: { signal: AbortSignal; onReady(): void }) => Promise<unknown>) => {
    const controller = new AbortController();
    const ready = Promise.withResolvers<void>();
    const running = run({ signal: controller.signal, onReady: ready.resolve });
    await Promise.race([running, ready.promise]);
    const stop = async () => {
      controller.abort();
      await running;
    };
    stack.defer(stop);
    return stop;
  };
  stack.use(await startRelay(outbox));
  await start((options) => runConsumer(statements, broker, options));
  const stopDeposits = await start(async ({ signal, onReady }) => {
    onReady();
    while (!signal.aborted) {
      await Promise.all(ACCOUNTS.map((account) => deposit(outbox, account).catch(ignoreOutage)));
      await takeTime(25);
    }
  });
  const health = createHealthApp(outbox);
  const probe = (body: RegExp) =>
    waitFor(async () => body.test(await (await health.request("/readyz")).text()), {
      what: `${body}`,
      everyMs: 100,
    });
  return Object.assign(stack.move(), { stopDeposits, probe });
}

async function deposit(outbox: Outbox, account: number): Promise<void> {
  await outbox.transaction(async (tx) => {
    const { rows } = await (tx.client as Client).query("update accounts set n = n + 1 where account = $1 returning *", [
      account,
    ]);
    await fire(tx, Deposited(rows[0]));
  });
}

function ignoreOutage(error: { code?: unknown }): void {
  if (error.code !== "25006" && !(error instanceof DatabaseUnreachable)) throw error;
}

async function record(client: unknown, source: string, { account, n }: Deposit): Promise<void> {
  await (client as Client).query("insert into effects (source, account, n) values ($1, $2, $3)", [source, account, n]);
}

/** Ensures that every key has undelivered events for later ones to overtake. */
async function leaveBacklog(url: string): Promise<void> {
  await using outbox = open(url, "shop");
  for (let round = 0; round < 10; round++) await Promise.all(ACCOUNTS.map((account) => deposit(outbox, account)));
}

async function createRoles(url: string): Promise<void> {
  await using owner = open(url);
  await query(url, backendOf(owner.storage).rolesScript()!);
  await query(url, "create role shop login in role owed_relay; grant all on accounts, effects, effects_id_seq to shop");
}

async function errors(url: string) {
  await using outbox = open(url, "shop");
  return (await checkOutbox(outbox)).filter(({ level }) => level === "error");
}

/** Waits until new deposits have been made, booked and consumed. */
async function progress(url: string): Promise<void> {
  const effects = (source: string) => `select count(*) as n from effects where source = '${source}'`;
  for (const count of ["select sum(n) as n from accounts", effects("receiver"), effects("consumer")]) {
    const [before] = await query(url, count);
    await until(url, `(${count}) >= ${before!.n} + 30`);
  }
}

async function until(url: string, condition: string): Promise<void> {
  const holds = async () => (await query(url, `select where ${condition}`)).length > 0;
  await waitFor(holds, { what: condition, everyMs: 200 });
}

async function query(url: string, text: string): Promise<Record<string, unknown>[]> {
  const client = new Client(url);
  await client.connect();
  return (await client.query(text).finally(() => client.end())).rows;
}
