import assert from "node:assert/strict";
import { it } from "node:test";
import { Pool } from "pg";
import {
  createOutbox,
  deliverPending,
  event,
  fireAll,
  type Outbox,
  receiver,
  runRelay,
  type Settings,
} from "../../../mod.ts";
import { DatabaseUnreachable } from "../../../src/errors.ts";
import { SUSPECT_WARNING } from "../../../src/retry/crash_suspect.ts";
import { Connections } from "../../../src/storage/postgres/connection/connections.ts";
import { codeOf } from "../../../src/storage/postgres/drivers/errors.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { PostgresStorage } from "../../../src/storage/postgres/storage.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { aDelivery, anEvent, succeeded } from "./samples.ts";
import { type Logs, recordLogs } from "../outbox/logs.ts";
import { newBunSql } from "../../support/bun_sql.ts";
import { type FreshSchema, freshSchema, postgresUrls } from "../../support/databases.ts";
import { ofEachPostgresJs } from "../../support/postgresjs.ts";
import { type TcpProxy, tcpProxy } from "../../support/tcp_proxy.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { recovers, StoppedClock, timingOut } from "../../support/manual_time.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

const { url } = postgresUrls().at(-1)!;

/** Sessions are named per test, so terminating them does not affect concurrent tests. */
const factories = {
  ...ofEachPostgresJs((postgres) => (url: string, name: string) => (options: object) =>
    postgres(url, {
      ...options,
      onnotice: () => {},
      // If postgres.js loses the connection during its type query, the rejection cannot be handled.
      fetch_types: false,
      connection: { application_name: name },
    })
  ),
  "pg": (url: string, name: string) => (options: object) =>
    new Pool({ connectionString: url, application_name: name, ...options }),
  // Bun opens all of a pool's connections at once; full-size pools would exhaust the server here.
  "Bun.sql": (url: string, name: string) => (options: object) =>
    newBunSql(url, { ...options, max: 2, connection: { application_name: name } }),
};
export type Driver = keyof typeof factories;

const Placed = event<{ n: number }>("outage.placed");

/** Frees the rows of a lost connection soon. The timeout is also the server's, for a client that has vanished. */
const recovering: Settings = { lease: { seconds: 1 }, timeout: { seconds: 3 } };

/** No-op receivers for a producer-only outbox. */
const known = [receiver(Placed, "plain", () => {}), receiver(Placed, "inside", () => {})];

/** A migrated schema behind a proxy. */
class Given implements AsyncDisposable {
  readonly place: FreshSchema;
  readonly proxy: TcpProxy;
  readonly storage: Backend;
  readonly logs: Logs;
  readonly connections: Connections<unknown>;
  /** Stops the test's relay. Disposal aborts it too, or a failed test's relay would log into the later tests. */
  readonly stop = new AbortController();

  private constructor(place: FreshSchema, proxy: TcpProxy, logs: Logs, driver: Driver, deadlineMs?: number) {
    this.place = place;
    this.proxy = proxy;
    this.logs = logs;
    this.connections = new Connections<unknown>(
      factories[driver](proxy.url, place.schema) as never,
      null,
      null,
      deadlineMs,
    );
    this.storage = new PostgresStorage(this.connections, place.schema);
  }

  static async migrated(driver: Driver, deadlineMs?: number): Promise<Given> {
    const given = new Given(await freshSchema(url), await tcpProxy(url), await recordLogs(), driver, deadlineMs);
    await postgresStorage(given.place.sql, { schema: given.place.schema }).migrate();
    return given;
  }

  table(name: string): string {
    return `${this.place.schema}.${name}`;
  }

  /** An outbox whose receivers note what they did, one in the acknowledgement's transaction. */
  outbox(ran: string[], settings: Settings = {}): Outbox {
    return createOutbox({
      storage: this.storage,
      receivers: [
        receiver(Placed, "plain", ({ n }) => void ran.push(`plain ${n}`)),
        receiver(Placed, "inside", async ({ n }, ctx) => {
          const { client } = await ctx.transaction();
          await say(client, `insert into ${this.table("effects")} values (${n})`);
        }),
      ],
      settings: {
        poll: { milliseconds: 20 },
        backoff: { base: { milliseconds: 10 }, cap: { milliseconds: 50 } },
        maxLapses: 50,
        ...settings,
      },
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.stop.abort();
    this.proxy.heal();
    // The server has not yet noticed that the client is gone.
    await this.place.sql`
      select pg_terminate_backend(pid) from pg_stat_activity where application_name = ${this.place.schema}`;
    await this.proxy[Symbol.asyncDispose]();
    await this.storage.close();
    await this.place[Symbol.asyncDispose]();
  }
}

async function say(client: unknown, text: string): Promise<void> {
  const driver = client as { unsafe?(text: string): Promise<unknown>; query?(text: string): Promise<unknown> };
  await (driver.unsafe ? driver.unsafe(text) : driver.query!(text));
}

/** What was recorded, against what was fired: nothing lost, nothing twice, nothing that was never fired. */
async function check(given: Given, fired: readonly number[]): Promise<void> {
  const rows = await given.place.sql.unsafe(`
    select receiver_key, (e.payload->>'n')::int as n, status from ${given.table("every_delivery")} d
    join ${given.table("events")} e on e.id = d.event_id`);
  for (const key of ["plain", "inside"]) {
    const own = rows.filter((row) => row.receiver_key === key);
    assert.deepEqual(own.map(({ n }) => n).sort((a, b) => a - b), fired, `rows of ${key}`);
    assert.ok(own.every(({ status }) => status === "succeeded"), `${key} has a row that did not succeed`);
  }
  const effects = await given.place.sql.unsafe(`select n from ${given.table("effects")} order by n`);
  assert.deepEqual(effects.map(({ n }) => n), fired, "effects");
}

/** One call for each path to the database. */
const ways: Record<string, (storage: Backend) => Promise<unknown>> = {
  claim: (storage) => storage.claim({ worker: "w", receivers: [{ key: "plain", leaseMs: 1000 }], limit: 1 }),
  settle: (storage) => storage.settle([{ fence, settlement: succeeded }]),
  renew: (storage) => storage.renew([{ fence, leaseMs: 1000 }]),
  releaseUnknown: (storage) => storage.releaseUnknown("w", []),
  endStalled: (storage) => storage.endStalled({ r: 60_000 }),
  endStalledMessages: (storage) => storage.inbox.endStalled(60_000),
  nextDue: (storage) => storage.nextDue(["plain"]),
  unlistedReceivers: (storage) => storage.unlistedReceivers(["plain"], 1000),
  announce: (storage) => storage.announce({ app: "a", release: "1", receivers: ["plain"] }),
  acknowledge: (storage) => storage.acknowledge(fence, { timeoutMs: 1000 }),
  reopen: (storage) =>
    storage.queries(replayQueries).reopen([{ eventId: anEvent().id, deliveries: [aDelivery(anEvent())] }]),
  health: (storage) => storage.queries(monitorQueries).health(),
  findEvents: (storage) => storage.findEvents({ name: "a" }),
  findDeliveries: (storage) => storage.findDeliveries({ receiverKey: "a" }),
  pendingMigrations: (storage) => storage.pendingMigrations(),
  migrate: (storage) => storage.migrate(),
  transaction: (storage) => storage.transaction(() => Promise.resolve()),
};
const fence = { id: "1", claimedBy: "w", claimedAt: 1n };

/**
 * Tests one driver during and after a database outage. Call it inside a `describe`, so the report names the calling
 * file.
 */
export function outageSuite(driver: Driver): void {
  it("every method times out on unresponsive connections and then recovers", async () => {
    await using given = await Given.migrated(driver);
    for (const [verb, ask] of Object.entries(ways)) {
      for (const use of [ways.claim!, ways.nextDue!, ways.health!]) {
        await recovers(() => use(given.storage), "connections");
      }
      given.proxy.silence();
      await assert.rejects(timingOut(ask(given.storage)), DatabaseUnreachable, verb);
      await recovers(() => ask(given.storage), `${verb} to work again`);
      given.proxy.closeAbandoned();
    }
    given.proxy.silence();
    await timingOut(given.storage.wake());
  });

  it("one unanswered claim replaces the connections of every pool", async () => {
    await using given = await Given.migrated(driver);
    const uses = [ways.claim!, ways.nextDue!, ways.health!];
    for (const use of uses) await use(given.storage);
    given.proxy.silence();
    await assert.rejects(timingOut(ways.claim!(given.storage)), DatabaseUnreachable);
    for (const use of uses) await use(given.storage);
  });

  it("a commit times out on an unresponsive connection", async () => {
    await using given = await Given.migrated(driver);
    const silenced = Promise.withResolvers<void>();
    const committed = given.storage.transaction(() => Promise.resolve(silenced.resolve(given.proxy.silence())));
    await silenced.promise;
    await assert.rejects(timingOut(committed), DatabaseUnreachable);
    await given.storage.transaction(() => Promise.resolve());
  });

  it("a caller's statement reports a lost connection as an outage, also in a savepoint", async () => {
    await using given = await Given.migrated(driver);
    const meet = ({ client }: { readonly client: unknown }) => {
      given.proxy.cut("reset");
      return say(client, "select 1");
    };
    await assert.rejects(given.storage.transaction(meet), DatabaseUnreachable);
    await assert.rejects(given.storage.transaction((tx) => tx.savepoint(meet)), DatabaseUnreachable);
  });

  it("deliverPending in a transaction whose connection is lost runs no further receiver", async () => {
    await using given = await Given.migrated(driver);
    await given.place.sql.unsafe(`create table ${given.table("effects")} (n int)`);
    const ran: number[] = [];
    const meets = receiver(Placed, "meets", async ({ n }, ctx) => {
      ran.push(n);
      given.proxy.cut("reset");
      await say((await ctx.transaction()).client, `insert into ${given.table("effects")} values (${n})`);
    });
    const outbox = createOutbox({ storage: given.storage, receivers: [meets] });
    await outbox.transaction((tx) => fireAll(tx, [1, 2, 3].map((n) => Placed({ n }))));
    let delivering: Promise<unknown> | undefined;
    await assert.rejects(outbox.transaction((tx) => delivering = deliverPending(tx)), DatabaseUnreachable);
    // Delivery outlives the transaction, until the receiver returns.
    await Promise.allSettled([delivering]);
    assert.deepEqual(ran, [1]);
  });

  it("records everything once, with few logs, despite dropped, reset, refused and stalled connections", async () => {
    await using given = await Given.migrated(driver, 500);
    // Deadlines and the log's throttle follow this clock, which slows down with the machine.
    using clock = new StoppedClock();
    await given.place.sql.unsafe(`create table ${given.table("effects")} (n int)`);
    const outbox = given.outbox([], recovering);
    const ready = Promise.withResolvers<void>();
    const relay = runRelay(outbox, { signal: given.stop.signal, concurrency: 8, onReady: ready.resolve });
    // An outage or a timeout during startup ends a relay, so the clock and the faults start once it is ready.
    await Promise.race([ready.promise, relay]);
    let nowMs = 0;
    const loggedAt: number[] = [];
    const noteLogs = () => {
      while (loggedAt.length < given.logs.records.length) loggedAt.push(nowMs);
    };
    const ticker = setInterval(() => {
      noteLogs();
      clock.advance(20);
      nowMs += 20;
    }, 20);
    using _ = { [Symbol.dispose]: () => clearInterval(ticker) };
    // Fired past the proxy, so that it is known what has committed.
    const direct = new PostgresStorage(
      new Connections<unknown>(factories[driver](url, "past the proxy") as never, null, null),
      given.place.schema,
    );
    const aside = createOutbox({ storage: direct, receivers: known });
    const fired: number[] = [];
    const load = async () => {
      for (let times = 0; times < 5; times++) {
        const batch = Array.from({ length: 10 }, (_, i) => fired.length + i);
        await aside.transaction((tx) => fireAll(tx, batch.map((n) => Placed({ n }))));
        fired.push(...batch);
        await takeTime(20);
      }
    };
    const harms = [
      () => given.proxy.cut("end"),
      () => given.proxy.cut("reset"),
      () => (given.proxy.refuse(), given.proxy.cut("reset")),
      () => given.proxy.silence(),
      () => given.proxy.stall(),
    ];
    for (const harm of harms) {
      await load();
      harm();
      const healAt = nowMs + 700;
      await waitFor(() => nowMs >= healAt, { what: "a deadline to pass" });
      given.proxy.heal();
    }
    await load();
    await waitFor(async () => (await direct.queries(monitorQueries).health()).owed === 0, { what: "all to be paid" });
    given.stop.abort();
    await relay;
    await aside.close();
    await check(given, fired);
    noteLogs();
    const byCause = Map.groupBy(
      given.logs.records.map((record, i) => ({ ...record, atMs: loggedAt[i]! })).filter(({ level }) =>
        level === "warning" || level === "error"
      ),
      ({ category, rawMessage }) => `${category.join(".")} ${rawMessage}`,
    );
    // A receiver that timed out has failed, and a delivery whose lease lapsed in two outages is a crash suspect. Each
    // failure and each run of a suspect logs its own line.
    const [recorded] = await given.place.sql.unsafe(
      `select sum(attempts - 1)::int as failures,
         coalesce(sum(attempts + lapses) filter (where lapses >= 2), 0)::int as suspects_runs
       from ${given.table("every_delivery")}`,
    );
    for (const [text, most] of [["failed to handle", recorded!.failures], [SUSPECT_WARNING, recorded!.suspects_runs]]) {
      for (const cause of [...byCause.keys()].filter((cause) => cause.includes(text))) {
        assert.ok(byCause.get(cause)!.length <= most, cause);
        byCause.delete(cause);
      }
    }
    for (const [cause, lines] of byCause) {
      assert.ok(lines.length <= Math.ceil(nowMs / 1000) + 1, `${lines.length} lines in ${nowMs} ms of: ${cause}`);
      const times = lines.map(({ atMs }) => atMs);
      // Two loops may have the same cause; a line of its own for each.
      const crowded = times.filter((time, i) => i > 1 && time - times[i - 2]! < 1000);
      assert.deepEqual(crowded, [], cause);
    }
  });

  it("other errors keep the connections, and a failed close is harmless", async () => {
    const place = await freshSchema(url);
    const made: { end(...args: unknown[]): Promise<void> }[] = [];
    const factory = (options: object) => {
      const client = factories[driver](url, place.schema)(options) as unknown as typeof made[number];
      const end = client.end.bind(client);
      client.end = async (...args) => {
        await end(...args);
        throw new Error("no goodbye");
      };
      made.push(client);
      return client;
    };
    const connections = new Connections<unknown>(factory as never, null, null);
    const failing = { name: "fails", text: "select 1 / $1::int" };
    try {
      // Opening a pool may call the factory more than once, so count from when both are open.
      await connections.onRelayPool("look", failing, [1]);
      await connections.onWorkPool("look", failing, [1]);
      const before = made.length;
      for (let times = 0; times < 5; times++) {
        await assert.rejects(connections.onRelayPool("look", failing, [0]), (error) => codeOf(error) === "22012");
        await assert.rejects(connections.onWorkPool("look", failing, [0]), (error) => codeOf(error) === "22012");
      }
      assert.equal(made.length, before, "no client was replaced");
      const killing = { name: "kill", text: "select pg_terminate_backend(pg_backend_pid()), $1::int" };
      await assert.rejects(connections.onRelayPool("look", killing, [0]), DatabaseUnreachable);
      const works = () => connections.onRelayPool("look", failing, [1]).then(() => true, () => false);
      await waitFor(works, { what: "a new connection" });
    } finally {
      await connections.close();
      await place[Symbol.asyncDispose]();
    }
  });

  it("adding a column under a live relay fails no claim", async () => {
    await using given = await Given.migrated(driver);
    await given.place.sql.unsafe(`create table ${given.table("effects")} (n int)`);
    const ran: string[] = [];
    const outbox = given.outbox(ran);
    const relay = runRelay(outbox, { signal: given.stop.signal });
    const fired: number[] = [];
    for (const table of ["deliveries", "events", "history", "receivers", "receiver_successes"]) {
      for (let times = 0; times < 5; times++) {
        fired.push(fired.length);
        await outbox.transaction((tx) => fireAll(tx, [Placed({ n: fired.length - 1 })]));
      }
      await given.place.sql.unsafe(`alter table ${given.table(table)} add column later_${table} int`);
    }
    await waitFor(async () => (await given.storage.queries(monitorQueries).health()).owed === 0, { what: "all" });
    given.stop.abort();
    await relay;
    await check(given, fired);
    assert.deepEqual(given.logs.lines("warning"), []);
  });

  it("a statement is prepared again when its result type changes", async () => {
    await using given = await Given.migrated(driver);
    const table = given.table("shapes");
    await given.place.sql.unsafe(`create table ${table} (a int)`);
    const all = { name: "shapes", text: `select * from ${table} where $1::int = 1` };
    await given.connections.onRelayPool("look", all, [1]);
    await given.place.sql.unsafe(`alter table ${table} add column b int`);
    // Sequential: postgres.js loses one of several pipelined queries, which then waits for the deadline.
    for (let times = 0; times < 3; times++) {
      assert.equal((await given.connections.onRelayPool("look", all, [1])).length, 0);
    }
  });

  it("after a stop the relay sends nothing any more", async () => {
    await using given = await Given.migrated(driver);
    const { connections } = given;
    const [onRelayPool, listen] = [connections.onRelayPool.bind(connections), connections.listen.bind(connections)];
    let unfinished = 0;
    const counted = <R>(work: Promise<R>) => (unfinished++, work.finally(() => unfinished--));
    connections.onRelayPool = (...args) => counted(onRelayPool(...args));
    connections.listen = (...args) => counted(listen(...args));
    const outbox = given.outbox([]);
    const relay = runRelay(outbox, { signal: given.stop.signal });
    await waitFor(() => /listen/i.test(given.proxy.sent), { what: "the relay to listen" });
    given.stop.abort();
    await relay;
    // A stop waits neither for the listener's test notification nor for its connection to close.
    await waitFor(() => unfinished === 0, { what: "the listener to end" });
    // The end of the outage is logged on the way out.
    await waitFor(async () => {
      const before = given.proxy.sent.length;
      await takeTime(200);
      return given.proxy.sent.length === before;
    }, { what: "silence" });
    const before = given.proxy.sent.length;
    await takeTime(200);
    assert.equal(given.proxy.sent.slice(before), "");
  });

  it("with polling no LISTEN and no NOTIFY is sent", async () => {
    for (const wake of ["poll", "notify"] as const) {
      await using given = await Given.migrated(driver);
      const ran: string[] = [];
      const outbox = createOutbox({
        storage: given.storage,
        receivers: [receiver(Placed, "plain", ({ n }) => void ran.push(`${n}`))],
        settings: { wake, poll: { milliseconds: 20 } },
      });
      const relay = runRelay(outbox, { signal: given.stop.signal });
      await outbox.transaction((tx) => fireAll(tx, [Placed({ n: 1 })]));
      await waitFor(() => ran.length === 1, { what: "the delivery" });
      const says = (word: RegExp) => word.test(given.proxy.sent);
      // The first poll may beat the listener and the wake.
      if (wake === "notify") await waitFor(() => says(/\blisten\b/i) && says(/notify/i), { what: "both to be sent" });
      given.stop.abort();
      await relay;
      await outbox.close();
      if (wake === "poll") assert.ok(!says(/\blisten\b|notify/i));
    }
  });
}
