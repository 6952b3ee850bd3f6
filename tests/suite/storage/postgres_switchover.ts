import assert from "node:assert/strict";
import { it } from "node:test";
import postgres from "postgres3";
import {
  checkOutbox,
  consumer,
  createOutbox,
  DatabaseUnreachable,
  deliverPending,
  event,
  fire,
  handle,
  type Outbox,
  publish,
  receiveMessage,
  receiver,
  retryParked,
  runConsumer,
  runRelay,
  type Tx,
} from "../../../mod.ts";
import { inProcessBroker } from "../../../src/testing/mod.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { type PostgresServer, startPostgres, startStandby, switchOver } from "../../support/postgres_server.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { waitFor } from "../../support/wait_for.ts";
import type { Driver } from "./open_postgres.ts";
import { patientHealthApp } from "../../support/health_app.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

type Connect = (url: string) => Driver;

const { version, url } = postgresUrls().at(-1)!;
const Paid = event<{ n: number }>("order.paid");
const SLOW = { timeout: 180_000 };

/**
 * Tests switchovers with a streaming standby. Setups go through the same switchover, to save time.
 *
 * @param withoutRestart setups whose pool the driver can break when the server closes its connections. Their old
 * server is made read-only instead; see "Switchover" in docs/operations/maintenance.md.
 */
export function switchoverTests(setups: Readonly<Record<string, Connect>>, withoutRestart: string[] = []): void {
  const groups = Object.groupBy(
    Object.entries(setups),
    ([name]) => withoutRestart.includes(name) ? "live" : "restarted",
  );
  const { live, restarted = [] } = groups;
  it("relays, consumers and firing pools leave the demoted server", SLOW, () => leave(restarted, switchOver));
  if (live) it("they also leave a server that was made read-only", SLOW, () => leave(live, makeReadOnly));

  it("readers keep working on a replica, and writers leave it without a probe", SLOW, async () => {
    await using primary = await startPostgres(version, "replicated");
    await using stack = new AsyncDisposableStack();
    const open = (connect: Connect, url: string) => {
      const driver = stack.adopt(connect(url), (driver) => driver.end());
      const receivers = [receiver(Paid, "receipt", () => {})];
      return { driver, outbox: stack.use(createOutbox({ storage: driver.storage("owed"), receivers })) };
    };
    await open(Object.values(setups)[0]!, primary.url).outbox.storage.migrate();
    const replica = stack.use(await startStandby(primary));

    await Promise.all(
      Object.entries(setups).map(async ([name, connect]) => {
        const address = stack.use(await tcpProxy(replica.url));
        const { outbox: reader } = open(connect, replica.url);
        assert.ok((await checkOutbox(reader)).some(({ what }) => what.includes("the server is a standby")), name);
        await assert.rejects(deliverPending(reader), DatabaseUnreachable);
        assert.equal(
          (await patientHealthApp(reader).request("/readyz")).status,
          200,
          name,
        );

        // The application's own statement fails before any fire, and an ORM wraps the error.
        const { driver, outbox } = open(connect, address.url);
        const write = async (tx: Tx) => {
          await driver.execute(tx.client, "delete from owed.pauses").catch((cause) => {
            throw new Error("Failed query", { cause });
          });
          return await fire(tx, Paid({ n: 1 }));
        };
        const fires = [() => outbox.transaction(write)];
        // With a factory, the storage never sees the pool of a joined transaction.
        if (name.endsWith("shared")) {
          const { driver, outbox } = open(connect, address.url);
          fires.push(() => outbox.joining((join) => driver.begin((client) => write(join(client)))));
        }
        for (const pay of fires) await assert.rejects(pay(), /Failed query/);
        address.moveTo(primary.url);
        for (const pay of fires) await eventually(`${name} to fire`, () => pay().catch(() => false));
      }),
    );
  });

  for (const [name, connect] of Object.entries(setups)) {
    for (const moment of ["during a statement", "between statements"]) {
      it(`a session that the server ends ${moment} uses no attempt: ${name}`, async () => {
        await using place = await freshSchema(url);
        await using stack = new AsyncDisposableStack();
        const driver = stack.adopt(connect(url), (driver) => driver.end());
        const work = async ({ client }: { client: unknown }) => {
          const [session] = await driver.execute(client, "select pg_backend_pid() as pid");
          const terminate = `select pg_terminate_backend(${session!.pid}, 10000)`;
          await (moment === "during a statement" ? driver.execute(client, terminate) : place.sql.unsafe(terminate));
          await driver.execute(client, "select 1");
        };
        const broker = inProcessBroker();
        const receivers = [
          receiver(Paid, "receipt", async (_, ctx) => work(await ctx.transaction())),
          publish(broker, Paid),
        ];
        await using outbox = createOutbox({ storage: driver.storage(place.schema), receivers });
        await outbox.storage.migrate();
        await outbox.transaction((tx) => fire(tx, Paid({ n: 1 })));

        await deliverPending(outbox, { limit: 2 });
        const deliveries = await place.sql`select attempts from ${place.sql(place.schema)}.deliveries`;
        assert.deepEqual([...deliveries], [{ attempts: 0 }]);

        const billing = consumer("billing", {
          outbox,
          handlers: { "order.paid": handle(Paid, (_, ctx) => work(ctx)) },
        });
        // The message is parked, or stays with the broker if the driver reports the loss before the handler fails.
        const outcome = await receiveMessage(billing, broker.published[0]!).catch(({ name }) => name);
        assert.match(outcome, /^(parked|DatabaseUnreachable)$/);
        await retryParked(billing, { limit: 1 }).catch((error) => assert.ok(error instanceof DatabaseUnreachable));
        const messages = await place.sql`select attempts from ${place.sql(place.schema)}.inbox`;
        assert.deepEqual([...messages], outcome === "parked" ? [{ attempts: 0 }] : []);
      });
    }

    it(`a transaction that the application made read-only is no outage: ${name}`, async () => {
      await using place = await freshSchema(url);
      await using stack = new AsyncDisposableStack();
      const driver = stack.adopt(connect(url), (driver) => driver.end());
      const write = async (tx: Tx) => {
        await driver.execute(tx.client, "set transaction read only");
        await fire(tx, Paid({ n: 2 }));
      };
      const receivers = [receiver(Paid, "receipt", async (_, ctx) => write(await ctx.transaction()))];
      await using outbox = createOutbox({ storage: driver.storage(place.schema), receivers });
      await outbox.storage.migrate();
      await outbox.transaction((tx) => fire(tx, Paid({ n: 1 })));

      await assert.rejects(outbox.transaction(write), isDriversReadOnlyError);
      await deliverPending(outbox, { limit: 1 });
      assert.deepEqual((await backendOf(outbox.storage).findDeliveries({})).map(({ attempts }) => attempts), [1]);
      assert.equal(await backendOf(outbox.storage).failover!.isReadOnly(), false);
    });
  }
}

async function leave(setups: readonly [string, Connect][], demote: typeof switchOver): Promise<void> {
  await using old = await startPostgres(version, "replicated");
  await using promoted = await startStandby(old);
  await using address = await tcpProxy(old.url);
  await using stack = new AsyncDisposableStack();
  const apps: Awaited<ReturnType<typeof startApp>>[] = [];
  for (const [name, connect] of setups) {
    apps.push(await startApp(stack, name, connect, address.url, `app_${apps.length}`));
  }
  const each = (work: (app: typeof apps[number]) => Promise<unknown>) => Promise.all(apps.map(work));
  await each(async (app) => {
    await app.pay(1);
    await app.expectEffects(promoted.url, [1]);
    await app.expectProbes(/"ready"/);
  });

  await demote(old, promoted);
  await each(async (app) => {
    await app.expectProbes(/"unavailable".*read-only/);
    await app.expectRejectedFires();
    await app.payDirectly(promoted.url, 2);
  });

  address.moveTo(promoted.url);
  await each(async (app) => {
    await app.expectEffects(promoted.url, [1, 2]);
    await app.expectProbes(/"ready"/);
    await app.expectListener(promoted.url);
    await Promise.all([3, 4, 5].map(app.pay));
    await app.expectEffects(promoted.url, [1, 2, 3, 4, 5]);
  });
}

async function makeReadOnly(old: PostgresServer, standby: PostgresServer): Promise<void> {
  await query(old.url, "alter system set default_transaction_read_only = on");
  await query(old.url, "select pg_reload_conf()");
  await standby.promote();
}

/** Starts a relay, a consumer and a firing outbox, each with its own connections. */
async function startApp(stack: AsyncDisposableStack, name: string, connect: Connect, url: string, schema: string) {
  const newDriver = (url: string) => stack.adopt(connect(url), (driver) => driver.end());
  const { execute } = newDriver(url);
  const record = async (client: unknown, source: string, n: number, attempt: number) =>
    void await execute(client, `insert into ${schema}.effects values ('${source}', ${n}, ${attempt})`);
  const broker = inProcessBroker();
  const receivers = [
    receiver(Paid, "receipt", async ({ n }, ctx) => record((await ctx.transaction()).client, "relay", n, ctx.attempt)),
    publish(broker, Paid),
  ];
  const open = (url: string): Outbox => stack.use(createOutbox({ storage: newDriver(url).storage(schema), receivers }));
  const [relay, consuming, firing] = [open(url), open(url), open(url)];
  const probes = Object.entries({ relay, consuming, firing }).map(([role, outbox]) => ({
    role,
    app: patientHealthApp(outbox),
  }));
  await firing.storage.migrate();
  await query(url, `create table ${schema}.effects (source text, n int, attempt int)`);
  const billing = consumer("billing", {
    outbox: consuming,
    handlers: { "order.paid": handle(Paid, ({ n }, ctx) => record(ctx.client, "consumer", n, ctx.attempt)) },
  });
  const stop = new AbortController();
  const { signal } = stop;
  const running = Promise.all([runRelay(relay, { signal }), runConsumer(billing, broker, { signal, concurrency: 2 })]);
  stack.defer(async () => {
    stop.abort();
    await running;
  });
  let notifications = 0;
  await backendOf(consuming.storage).listen(() => notifications++, signal);
  const pay = (n: number) => firing.transaction((tx) => fire(tx, Paid({ n })));

  return {
    pay,
    /** Fires and publishes on another server, so that both the relay and the consumer have work. */
    async payDirectly(url: string, n: number) {
      await using outbox = open(url);
      await outbox.transaction((tx) => fire(tx, Paid({ n })));
      await deliverPending(createOutbox({ storage: outbox.storage, receivers: receivers.slice(1) }));
    },
    expectRejectedFires: () =>
      eventually(`${name} to reject a fire`, () => pay(0).then(() => false, isDriversReadOnlyError)),
    async expectProbes(body: RegExp) {
      for (const { role, app } of probes) {
        await eventually(
          `${name}, ${role}: ${body}`,
          async () => body.test(await (await app.request("/readyz")).text()),
        );
        assert.equal((await app.request("/livez")).status, 200);
      }
    },
    async expectListener(url: string) {
      const before = notifications;
      await eventually(`${name} to listen`, async () => {
        await query(url, `notify "owed:${schema}"`);
        return notifications > before;
      });
    },
    async expectEffects(url: string, numbers: readonly number[]) {
      const expected = ["consumer", "relay"].flatMap((source) => numbers.map((n) => ({ source, n, attempt: 1 })));
      // A standby may not have the table yet.
      const effects = () => query(url, `select * from ${schema}.effects order by source, n`).catch(() => []);
      await eventually(`${name} to process ${numbers}`, async () => (await effects()).length >= expected.length);
      assert.deepEqual(await effects(), expected, name);
    },
  };
}

async function query(url: string, text: string): Promise<unknown[]> {
  const sql = postgres(url, { max: 1, fetch_types: false });
  return [...await sql.unsafe(text).finally(() => sql.end())];
}

function eventually(what: string, condition: () => Promise<unknown>): Promise<unknown> {
  return waitFor(condition, { what, everyMs: 250 });
}

function isDriversReadOnlyError({ code, errno }: { code?: unknown; errno?: unknown }): boolean {
  return code === "25006" || errno === "25006";
}
