/** Follows the switchover in docs/operations/maintenance.md, on two servers behind one address. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { type Connection, createPool } from "mysql2/promise";
import {
  consumer,
  createOutbox,
  DatabaseUnreachable,
  type DeliveryContext,
  event,
  fire,
  handle,
  publish,
  receiver,
  runConsumer,
  type Tx,
} from "../../../mod.ts";
import { createHealthApp } from "../../../src/http/mod.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { inProcessBroker } from "../../../src/testing/mod.ts";
import { inTransactionOf, queryOnce } from "../../support/mysql.ts";
import { catchUp, startMysqlPair, switchOver } from "../../support/mysql_replication.ts";
import { startRelay } from "../../support/relay.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";

interface Deposit {
  readonly account: number;
  /** Counts from 1 in each account. */
  readonly n: number;
}

const SETUPS = ["factory", "shared"] as const;
const ACCOUNTS = [1, 2];
const SOURCES = ["ordered", "unordered", "consumer"];
const READ_ONLY = 1290;
const POOL_SIZE = 10;
/** Deposits wait at this backlog, so that a slow machine does not make the test longer. */
const MAX_BACKLOG = 6;
const Deposited = event<Deposit>("account.deposited", { key: ({ account }) => `${account}` });
const Audited = event<null>("account.audited");

it("busy applications, relays and consumers follow a switchover, and use no attempt", async () => {
  await using servers = await startMysqlPair();
  const { primary: old, replica: promoted } = servers;
  await using address = await tcpProxy(old.url);
  await using stack = new AsyncDisposableStack();
  const apps: Awaited<ReturnType<typeof startApp>>[] = [];
  for (const setup of SETUPS) apps.push(await startApp(stack, setup, address.url));
  const each = (work: (app: typeof apps[number]) => Promise<unknown>) => Promise.all(apps.map(work));
  await each((app) => app.expectProgress(old.url));
  await each((app) => app.beginAudits());

  await switchOver(servers);
  await each(async (app) => {
    app.resumeAudits();
    await app.expectProbes(/"unavailable".*read-only/);
    await app.expectRejectedDeposits();
  });

  address.moveTo(promoted.url);
  await each(async (app) => {
    const failedBefore = app.errors.length;
    await app.expectProgress(promoted.url);
    assert.ok(app.errors.length - failedBefore <= POOL_SIZE, "no connection fails more than one deposit");
    await app.expectProbes(/"ready"/);
    await app.expectEverythingOnce(promoted.url);
  });
  // Nothing was committed on the demoted server alone, and it replicates what followed.
  await catchUp(promoted, old);
  await catchUp(old, promoted);
});

/** Starts a stream of deposits, and a relay and a consumer with other connections, in a database of their own. */
async function startApp(stack: AsyncDisposableStack, setup: typeof SETUPS[number], address: string) {
  const on = (server: string) => new URL(`/${setup}`, server).href;
  const uri = on(address);
  await queryOnce(address, `create database ${setup}`);
  await queryOnce(uri, "create table accounts (account int primary key, n int not null)");
  await queryOnce(uri, `insert into accounts values ${ACCOUNTS.map((account) => `(${account}, 0)`)}`);
  await queryOnce(uri, "create table effects (id serial primary key, source text, account int, n int, attempt int)");

  const record = async (client: unknown, source: string, { account, n }: Deposit, attempt: number) =>
    void await (client as Connection).query("insert into effects values (null, ?)", [[source, account, n, attempt]]);
  const book = async (deposit: Deposit, ctx: DeliveryContext) =>
    record((await ctx.transaction()).client, ctx.receiverKey, deposit, ctx.attempt);
  // The audits' transactions are open during the switchover. One is refused its write, and the other its commit.
  const resumed = Promise.withResolvers<void>();
  const waiting = new Set<string>();
  const audit = (key: "audit.commit" | "audit.write") =>
    receiver(Audited, key, async (_, ctx) => {
      const { client } = await ctx.transaction();
      const write = () => record(client, key, { account: 0, n: 0 }, ctx.attempt);
      if (key === "audit.commit") await write();
      waiting.add(key);
      await resumed.promise;
      if (key === "audit.write") await write();
    }, { timeout: { minutes: 5 } });
  let booked = 0;
  const broker = inProcessBroker();
  const receivers = [
    receiver(Deposited, "ordered", (made, ctx) => book(made, ctx).then(() => void booked++), { ordered: true }),
    receiver(Deposited, "unordered", book),
    publish(broker, Deposited),
    audit("audit.commit"),
    audit("audit.write"),
  ];
  const open = () => {
    const pool = stack.adopt(createPool({ uri, connectionLimit: POOL_SIZE }), (pool) => pool.end());
    const storage = mysqlStorage(setup === "shared" ? pool : (options) => createPool({ uri, ...options }));
    const settings = { lease: { seconds: 3 }, poll: { milliseconds: 100 }, maxLapses: 100 };
    return { pool, outbox: stack.use(createOutbox({ storage, receivers, settings })) };
  };
  const [web, { outbox: worker }] = [open(), open()];
  await worker.storage.migrate();
  const probes = [web.outbox, worker].map((outbox) => createHealthApp(outbox));

  const transaction = <R>(work: (tx: Tx) => Promise<R>): Promise<R> =>
    setup === "shared"
      ? web.outbox.joining((join) => inTransactionOf(web.pool, (connection) => work(join(connection))))
      : web.outbox.transaction(work);
  const confirmed: Deposit[] = [];
  const errors: { readonly errno?: unknown }[] = [];
  const deposit = (account: number) =>
    transaction(async (tx) => {
      const client = tx.client as Connection;
      await client.query("update accounts set n = n + 1 where account = ?", [account]);
      const [rows] = await client.query("select account, n from accounts where account = ?", [account]);
      const made = { ...(rows as Deposit[])[0]! };
      await fire(tx, Deposited(made));
      return made;
    }).then((made) => {
      confirmed.push(made);
      return true;
    }, (error) => {
      errors.push(error);
      return false;
    });

  const start = (run: (signal: AbortSignal) => Promise<unknown>) => {
    const controller = new AbortController();
    const running = run(controller.signal);
    const stop = async () => {
      resumed.resolve();
      controller.abort();
      await running;
    };
    stack.defer(stop);
    return stop;
  };
  const statements = consumer("statements", {
    outbox: worker,
    handlers: {
      "account.deposited": handle(Deposited, (made, ctx) => record(ctx.client, "consumer", made, ctx.attempt)),
    },
  });
  stack.use(await startRelay(worker));
  const subscribed = Promise.withResolvers<void>();
  start((signal) => runConsumer(statements, broker, { signal, concurrency: 2, onReady: subscribed.resolve }));
  await subscribed.promise;
  const stopDeposits = start(async (signal) => {
    while (!signal.aborted) {
      if (confirmed.length - booked < MAX_BACKLOG) await Promise.all(ACCOUNTS.map(deposit));
      await takeTime(20);
    }
  });

  const eventually = (what: string, condition: () => unknown) =>
    waitFor(condition, { what: `${setup}: ${what}`, everyMs: 250 });
  const effects = (server: string, source: string) =>
    queryOnce(on(server), `select account, n, attempt from effects where source = '${source}' order by account, id`);
  return {
    errors,
    async beginAudits() {
      await transaction((tx) => fire(tx, Audited(null)));
      await eventually("both audits to begin", () => waiting.size === 2);
    },
    resumeAudits: () => resumed.resolve(),
    async expectRejectedDeposits() {
      // Together, so that the pool opens several connections to the demoted server.
      assert.deepEqual(await Promise.all([1, 2, 1, 2].map(deposit)), [false, false, false, false]);
    },
    async expectProbes(body: RegExp) {
      for (const app of probes) {
        await eventually(`${body}`, async () => body.test(await (await app.request("/readyz")).text()));
        assert.equal((await app.request("/livez")).status, 200);
      }
    },
    /** Waits until new deposits have been made, booked and consumed. */
    async expectProgress(server: string) {
      const wanted = confirmed.length + MAX_BACKLOG;
      for (const source of SOURCES) {
        await eventually(`progress of ${source}`, async () => (await effects(server, source)).length >= wanted);
      }
    },
    async expectEverythingOnce(server: string) {
      await stopDeposits();
      const inOrder = (a: Record<string, unknown>, b: Record<string, unknown>) =>
        Number(a.account) - Number(b.account) || Number(a.n) - Number(b.n);
      const deposits = confirmed.map((made) => ({ ...made, attempt: 1 })).sort(inOrder);
      const query = (sql: string) => queryOnce(on(server), sql);
      assert.deepEqual(await query("select cast(sum(n) as signed) as n from accounts"), [{ n: deposits.length }]);
      const owed = "select 1 from owed_deliveries where completed_at is null";
      await eventually("the backlog to drain", async () => (await query(owed)).length === 0);
      await eventually("the consumer", async () => (await effects(server, "consumer")).length >= deposits.length);

      assert.deepEqual(await effects(server, "ordered"), deposits, setup);
      for (const source of ["unordered", "consumer"]) {
        assert.deepEqual((await effects(server, source)).sort(inOrder), deposits, `${setup}: ${source}`);
      }
      for (const source of waiting) {
        assert.deepEqual(await effects(server, source), [{ account: 0, n: 0, attempt: 1 }], `${setup}: ${source}`);
      }
      const outcomes = await query("select distinct status, attempts from owed_deliveries");
      assert.deepEqual(outcomes, [{ status: "succeeded", attempts: 1 }], setup);
      assert.deepEqual(
        errors.filter((error) => !(error instanceof DatabaseUnreachable || error.errno === READ_ONLY)),
        [],
      );
    },
  };
}
