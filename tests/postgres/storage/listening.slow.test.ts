import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Pool } from "pg";
import { Connections } from "../../../src/storage/postgres/connection/connections.ts";
import { channelOf } from "../../../src/storage/postgres/identifiers.ts";
import type { ListenTimes } from "../../../src/storage/postgres/connection/listen.ts";
import { realTimers } from "../../../src/util/clock.ts";
import { type FreshSchema, freshSchema, postgresUrls } from "../../support/databases.ts";
import { timingOut } from "../../support/manual_time.ts";
import { ofEachPostgresJs } from "../../support/postgresjs.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { turn, waitFor } from "../../support/wait_for.ts";
import { type Logs, recordLogs } from "../../suite/outbox/logs.ts";
import { listenTo } from "./given.ts";

const { version, url } = postgresUrls().at(-1)!;

const factories = {
  ...ofEachPostgresJs((postgres) => (url: string, name: string) => (options: object) =>
    postgres(url, { ...options, onnotice: () => {}, connection: { application_name: name } })
  ),
  "pg": (url: string, name: string) => (options: object) =>
    new Pool({ connectionString: url, application_name: name, ...options }),
};

const HOUR_MS = 3_600_000;
/** A listener sends one test notification, and waits for it until `SelfTestTimeout` expires. */
const TIMES: ListenTimes = { subscribing: HOUR_MS, selfTest: 2 * HOUR_MS, heartbeat: 20, retry: [20, 100] };

/** Lets a test end the listener's wait for its test notification. */
class SelfTestTimeout implements Disposable {
  readonly #setTimeout = realTimers.setTimeout;
  #onTimeout: (() => void) | undefined;

  constructor() {
    Object.assign(realTimers, {
      setTimeout: (onTimeout: () => void, ms: number) => {
        if (ms === TIMES.selfTest) this.#onTimeout = onTimeout;
        return this.#setTimeout(onTimeout, ms);
      },
    });
  }

  /** Resolves once the listener has sent a test notification, or has failed to. */
  async started(): Promise<void> {
    await waitFor(() => this.#onTimeout, { what: "a test notification to be sent" });
  }

  /** Expires the timeout once it has started, and lets the listener react. */
  async expire(): Promise<void> {
    await this.started();
    this.#onTimeout!();
    this.#onTimeout = undefined;
    await turn();
  }

  [Symbol.dispose](): void {
    realTimers.setTimeout = this.#setTimeout;
  }
}

/** A listener on a channel of its own. */
class TestListener implements AsyncDisposable {
  readonly place: FreshSchema;
  readonly logs: Logs;
  readonly #connections: Connections<unknown>;
  readonly #stop = new AbortController();
  heard = 0;

  private constructor(place: FreshSchema, logs: Logs, connections: Connections<unknown>) {
    this.place = place;
    this.logs = logs;
    this.#connections = connections;
  }

  static async open(driver: keyof typeof factories, through: string): Promise<TestListener> {
    const place = await freshSchema(url);
    const factory = factories[driver](through, place.schema) as never;
    const connections = new Connections<unknown>(factory, null, null);
    const ear = new TestListener(place, await recordLogs(), connections);
    await listenTo(connections, place.schema, () => ear.heard++, { signal: ear.#stop.signal, times: TIMES });
    return ear;
  }

  get channel(): string {
    return channelOf(this.place.schema);
  }

  /** Sends a notification and waits until the listener receives it. */
  async roundTrip(): Promise<void> {
    const before = this.heard;
    await this.place.sql.unsafe(`notify "${this.channel}"`);
    await waitFor(() => this.heard > before, { what: "a wake", everyMs: 1 });
  }

  /** The server's side of the listener. */
  async backends(): Promise<number[]> {
    const rows = await this.place.sql`
      select pid from pg_stat_activity where application_name = ${this.place.schema} and query ilike 'listen%'`;
    return rows.map(({ pid }) => pid);
  }

  warnings(): string[] {
    return this.logs.lines("warning", "storage");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await this.#connections.close();
    await this.place[Symbol.asyncDispose]();
  }
}

for (const driver of Object.keys(factories) as (keyof typeof factories)[]) {
  describe(`listening, Postgres ${version}, ${driver}`, () => {
    it("a listener still wakes after each of twenty terminations", async () => {
      await using ear = await TestListener.open(driver, url);
      for (let times = 0; times < 20; times++) {
        const [pid] = await waitFor(async () => {
          const pids = await ear.backends();
          return pids.length === 1 ? pids : null;
        }, { what: "one listener" });
        const before = ear.heard;
        await ear.place.sql`select pg_terminate_backend(${pid!})`;
        // The server shows LISTEN before it has replied, and a termination at that point logs a failure.
        await waitFor(() => ear.heard > before, { what: `the wake at its return after time ${times + 1}` });
        await waitFor(async () => {
          const pids = await ear.backends();
          return pids.length === 1 && pids[0] !== pid;
        }, { what: `the listener to be back after time ${times + 1}` });
      }
      await ear.roundTrip();
      assert.ok(ear.warnings().length <= 1, ear.warnings().join("\n"));
    });

    it("notifications arrive only when sent", async () => {
      await using ear = await TestListener.open(driver, url);
      const tested = () =>
        ear.place.sql`
        select from pg_stat_activity where application_name = ${ear.place.schema} and query ~ 'notify' and state = 'idle'`;
      await waitFor(async () => (await tested()).length > 0, { what: "the test notification" });
      // Notifications arrive in order, so the test notification comes before this one.
      await ear.roundTrip();
      await ear.roundTrip();
      assert.equal(ear.heard, 2, "its own tests of itself are no wakes");
    });

    it("replaces a connection that stops receiving, and logs once", async () => {
      await using proxy = await tcpProxy(url);
      using selfTest = new SelfTestTimeout();
      await using ear = await TestListener.open(driver, proxy.url);
      await selfTest.started();
      await ear.roundTrip();
      proxy.silence();
      await selfTest.expire();
      assert.deepEqual(ear.warnings(), [], "expected no warning about a notification that arrived");
      const before = ear.heard;
      let patienceMs = 100;
      await waitFor(async () => {
        // The connection that sends test notifications is silent too, and is replaced only after a timeout.
        await timingOut(selfTest.started(), patienceMs *= 2);
        await selfTest.expire();
        return ear.warnings().some((line) => line.includes("stopped receiving"));
      }, { what: "the warning" });
      await waitFor(() => ear.heard > before, { what: "the wake at its return: something may have been missed" });
      await ear.roundTrip();
      assert.equal(ear.warnings().filter((line) => line.includes("stopped receiving")).length, 1);
    });

    it("warns once and polls if notifications never arrive, as behind a pooler", async () => {
      using selfTest = new SelfTestTimeout();
      const place = await freshSchema(url);
      const connections = new Connections<unknown>(factories[driver](url, place.schema) as never, null, null);
      const stop = new AbortController();
      try {
        const logs = await recordLogs();
        let listens = 0;
        const counting = Object.create(connections, {
          listen: {
            value: (...args: Parameters<typeof connections.listen>) => {
              listens++;
              return connections.listen(...args);
            },
          },
          onRelayPool: { value: connections.onRelayPool.bind(connections) },
          address: { value: connections.address },
        }) as Connections<unknown>;
        // Simulates a pooler: LISTEN succeeds, but no notification arrives, because they go to the schema's channel.
        const channel = `other_${place.schema}`;
        await listenTo(counting, place.schema, () => {}, { signal: stop.signal, times: TIMES, channel });
        for (let times = 0; times < 4; times++) await selfTest.expire();
        const lines = logs.lines("warning", "storage");
        assert.equal(lines.length, 1, lines.join("\n"));
        assert.match(lines[0]!, /receives no notifications, probably because of a pooler/);
        assert.equal(listens, 1, "a new connection would hear as little");
      } finally {
        stop.abort();
        await connections.close();
        await place[Symbol.asyncDispose]();
      }
    });

    it("200 failed LISTENs leak no connections", async () => {
      await using place = await freshSchema(url);
      const connections = new Connections<unknown>(factories[driver](url, place.schema) as never, null, null);
      const count = async () => {
        const [row] = await place.sql`
          select count(*)::int as open from pg_stat_activity where application_name = ${place.schema}`;
        return Number(row!.open);
      };
      try {
        for (let times = 0; times < 200; times++) {
          const listened = connections.listen("", () => {}, () => assert.fail("listens"), new AbortController().signal);
          await assert.rejects(listened, { code: "42601" });
        }
        await waitFor(async () => await count() === 0, { what: "the connections to be closed" });
      } finally {
        await connections.close();
      }
    });
  });
}
