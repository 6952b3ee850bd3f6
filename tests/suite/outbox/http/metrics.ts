import assert from "node:assert/strict";
import { deliverPending, fire, NotYet, RetryAfter } from "../../../../mod.ts";
import { createHealthApp } from "../../../../src/http/mod.ts";
import type { RelayReport } from "../../../../src/operations/monitor/workers.ts";
import { ManualTimeout, StoppedClock } from "../../../support/manual_time.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, later } from "../given.ts";
import { failing, onOrder, order, StockReserved } from "../samples.ts";
import { patientHealthApp } from "../../../support/health_app.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";
import { heartbeatQueries } from "../../../../src/storage/sql/queries/heartbeats.ts";

type App = ReturnType<typeof createHealthApp>;

/** The samples of a scrape, by name with labels. */
export async function scrape(app: App): Promise<Map<string, number>> {
  const text = await (await app.request("/metrics")).text();
  const lines = text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  return new Map(lines.map((line) => {
    const at = line.lastIndexOf(" ");
    return [line.slice(0, at), Number(line.slice(at + 1))];
  }));
}

export const metricsCases: Cases = {
  "counts committed events by name, including child events": async (given) => {
    const outbox = given.outbox([
      onOrder("stock", async (_, ctx) => {
        await ctx.transaction();
        await fire(ctx, StockReserved({ orderId: 1 }));
      }),
    ], { events: [StockReserved] });
    const app = patientHealthApp(outbox);
    assert.equal((await scrape(app)).get('owed_events_fired_total{event="orders.placed"}'), 0);
    await given.fire(outbox, order(1), order(2));
    await outbox.transaction(async (tx) => {
      await fire(tx, order(3));
      throw new Error("rolled back");
    }).catch(() => {});
    await deliverPending(outbox);
    const seen = await scrape(app);
    assert.equal(seen.get('owed_events_fired_total{event="orders.placed"}'), 2);
    assert.equal(seen.get('owed_events_fired_total{event="stock.reserved"}'), 2);
  },

  "counts attempts by receiver and outcome": async (given) => {
    const outbox = given.outbox([
      onOrder("stock"),
      failing("mail"),
      failing("bill", { maxAttempts: 1 }),
      failing("later", {}, new NotYet(later({ hours: 1 }))),
      failing("limited", { giveUpAfter: { hours: 1 } }, new RetryAfter({ minutes: 1 }, { counts: false })),
    ]);
    const app = patientHealthApp(outbox);
    await given.fire(outbox, order(1));
    await deliverPending(outbox);
    const seen = await scrape(app);
    const counts = [...seen].filter(([name, count]) => name.startsWith("owed_deliveries_total") && count > 0);
    assert.deepEqual(counts, [
      ['owed_deliveries_total{receiver="stock",outcome="succeeded"}', 1],
      ['owed_deliveries_total{receiver="mail",outcome="failed"}', 1],
      ['owed_deliveries_total{receiver="bill",outcome="dead"}', 1],
      ['owed_deliveries_total{receiver="later",outcome="not_yet"}', 1],
      ['owed_deliveries_total{receiver="limited",outcome="deferred"}', 1],
    ]);
    for (const receiver of ["stock", "mail", "bill", "later", "limited"]) {
      assert.equal(seen.get(`owed_attempt_duration_seconds_count{receiver="${receiver}"}`), 1);
      assert.equal(seen.get(`owed_delivery_lag_seconds_count{receiver="${receiver}"}`), 1);
    }
  },

  "measures duration and lag in seconds": async (given) => {
    using stopped = new StoppedClock();
    const { outbox, clock } = clocked(given, [onOrder("slow", () => stopped.advance(60))]);
    const app = patientHealthApp(outbox);
    await given.fire(outbox, order());
    clock.advance({ minutes: 2 });
    await deliverPending(outbox);
    const seen = await scrape(app);
    const ran = seen.get('owed_attempt_duration_seconds_sum{receiver="slow"}')!;
    const waited = seen.get('owed_delivery_lag_seconds_sum{receiver="slow"}')!;
    assert.deepEqual([ran, waited], [0.06, 120]);
    assert.equal(seen.get('owed_delivery_lag_seconds_bucket{le="60",receiver="slow"}'), 0);
    assert.equal(seen.get('owed_delivery_lag_seconds_bucket{le="300",receiver="slow"}'), 1);
  },

  "the backlog is shown by receiver, with 0 where nothing is owed": async (given) => {
    const { outbox, clock } = clocked(given, [onOrder("idle", () => {}), failing("mail", { maxAttempts: 1 })]);
    const app = patientHealthApp(outbox, { maxAge: { milliseconds: 1 } });
    const none = await scrape(app);
    for (const state of ["owed", "scheduled", "claimed", "lapsed", "dead", "orphaned"]) {
      assert.equal(none.get(`owed_deliveries_${state}{receiver="idle"}`), 0);
    }
    assert.equal(none.get('owed_oldest_owed_age_seconds{receiver="idle"}'), 0);
    await given.fire(outbox, order(1), order(2));
    clock.advance({ seconds: 90 });
    await deliverPending(outbox, { limit: 2 });
    await waitFor(async () => (await scrape(app)).get("owed_up") === 1, { what: "a scrape" });
    await takeTime(5);
    const seen = await scrape(app);
    const sum = (name: string) =>
      ["idle", "mail"].map((receiver) => seen.get(`${name}{receiver="${receiver}"}`)!).reduce((a, b) => a + b);
    assert.equal(sum("owed_deliveries_owed"), 2);
    assert.equal(sum("owed_deliveries_dead"), 1);
    assert.equal(sum("owed_deliveries_owed") + sum("owed_deliveries_dead"), 3);
    const ages = ["idle", "mail"].map((one) => seen.get(`owed_oldest_owed_age_seconds{receiver="${one}"}`)!);
    assert.equal(Math.max(...ages), 90);
  },

  "unregistered receivers share one label": async (given) => {
    const many = Array.from({ length: 5 }, (_, n) => onOrder(`gone.${n}`));
    const old = given.outbox(many);
    await given.fire(old, order());
    const app = patientHealthApp(given.outbox([onOrder("stock")]));
    const seen = await scrape(app);
    assert.equal(seen.get('owed_deliveries_owed{receiver="(unlisted)"}'), 5);
    assert.ok(![...seen.keys()].some((name) => name.includes("gone.")));
  },

  "counts a lost lease without an outcome": async (given) => {
    const outbox = given.outbox([
      onOrder("stock", async () => {
        await given.steal("stock");
      }),
    ]);
    const app = patientHealthApp(outbox);
    await given.fire(outbox, order());
    await deliverPending(outbox, { limit: 1 });
    const seen = await scrape(app);
    assert.equal(seen.get('owed_leases_lost_total{receiver="stock"}'), 1);
    assert.equal(seen.get('owed_deliveries_total{receiver="stock",outcome="lost"}'), 1);
    assert.equal(seen.get('owed_deliveries_total{receiver="stock",outcome="succeeded"}'), 0);
  },

  "scrapes share a briefly cached database query": async (given) => {
    let asked = 0;
    const storage = given.changedQueries(monitorQueries, {
      health: (...now) => {
        asked++;
        return given.storage.queries(monitorQueries).health(...now);
      },
    });
    const app = patientHealthApp(given.outbox([onOrder("stock")], { storage }), { maxAge: { minutes: 1 } });
    await Promise.all([scrape(app), scrape(app), scrape(app)]);
    await scrape(app);
    assert.equal(asked, 1);
  },

  "a database failure sets owed_up to 0 and omits only the gauges": async (given) => {
    using timeout = new ManualTimeout();
    let health = given.storage.queries(monitorQueries).health;
    let asked = 0;
    const storage = given.changedQueries(monitorQueries, {
      health: (now) => {
        asked++;
        return health(now);
      },
    });
    const outbox = given.outbox([onOrder("stock")], { storage });
    const app = createHealthApp(outbox, { timeout: timeout.duration, maxAge: { milliseconds: 1 } });
    const gauge = 'owed_deliveries_owed{receiver="stock"}';
    await given.fire(outbox, order());
    await waitFor(async () => (await scrape(app)).get(gauge) === 1, { what: "the gauge" });
    await takeTime(5);
    health = () => Promise.reject(new Error("secret"));
    const failed = await scrape(app);
    assert.deepEqual([failed.get("owed_up"), failed.get(gauge)], [0, undefined]);
    assert.equal(failed.get('owed_events_fired_total{event="orders.placed"}'), 1);
    const before = asked;
    health = () => new Promise(() => {});
    for (const _ of [1, 2, 3]) {
      assert.equal((await timeout.expiring(scrape(app))).get("owed_up"), 0);
    }
    assert.equal(asked, before + 1, "Scrapes do not pile up");
  },

  "a slow gauge query is served by the next scrape, with its age": async (given) => {
    let answer = Promise.withResolvers<void>();
    let answered = 0;
    const storage = given.changedQueries(monitorQueries, {
      health: (now) =>
        answer.promise.then(() => given.storage.queries(monitorQueries).health(now)).finally(() => answered++),
    });
    const { outbox, clock } = clocked(given, [onOrder("stock")], { storage });
    const app = createHealthApp(outbox, { timeout: { milliseconds: 1 }, maxAge: { milliseconds: 1 } });
    const names = ["owed_up", 'owed_deliveries_owed{receiver="stock"}', "owed_gauges_age_seconds"];
    const read = async () => {
      const metrics = await scrape(app);
      return names.map((name) => metrics.get(name));
    };
    await given.fire(outbox, order());
    assert.deepEqual(await read(), [0, undefined, undefined]);

    answer.resolve();
    answer = Promise.withResolvers();
    clock.advance({ minutes: 2 });
    await waitFor(async () => String(await read()) === "0,1,120", { what: "the late result" });
    assert.equal(answered, 1);
  },

  "reports relay loops and the last database response": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const app = patientHealthApp(outbox);
    assert.equal((await scrape(app)).get("owed_relay_last_success_timestamp_seconds"), 0);
    await using _relay = await given.relay(outbox);
    await given.fire(outbox, order());
    await waitFor(async () => (await given.row()).status === "succeeded", { what: "the delivery" });
    const seen = await scrape(app);
    given.assertNow(seen.get("owed_relay_last_success_timestamp_seconds")! * 1000);
    assert.ok(seen.get('owed_relay_loop_ticks_total{loop="deliver"}')! > 0);
    assert.ok(seen.get('owed_relay_loop_ticks_total{loop="upkeep"}')! > 0);
  },

  "counts the working relays of each receiver by their heartbeats": async (given) => {
    const { outbox, clock } = clocked(given, [onOrder("stock"), onOrder("mail", () => {}, { lane: "slow" })]);
    const beat = (worker: string, changes: Partial<RelayReport> = {}) => {
      const report = { kind: "relay", app: "app", lanes: ["default"], receivers: ["stock"], isMonitoring: true };
      return given.storage.queries(heartbeatQueries).write(
        worker,
        JSON.stringify({ ...report, ...changes }),
        3_600_000,
        clock.now(),
      );
    };
    const counts = async () => {
      const seen = await scrape(patientHealthApp(outbox));
      return {
        stock: seen.get('owed_serving_relays{receiver="stock",lane="default"}'),
        mail: seen.get('owed_serving_relays{receiver="mail",lane="slow"}'),
      };
    };
    await beat("lost");
    clock.advance({ minutes: 10 });
    await beat("stopping", { isMonitoring: false });
    await beat("rejected", { databaseError: "PostgresError 42501" });
    await beat("lacks the receiver", { lanes: ["slow"], receivers: ["print"], receiverCount: 1 });
    assert.deepEqual(await counts(), { stock: 0, mail: 0 });

    await beat("first");
    await beat("second");
    const cutList = { lanes: ["slow"], receivers: ["print"], receiverCount: 2000 };
    await beat("large", cutList);
    await beat("large, of another app", { ...cutList, app: "other" });
    assert.deepEqual(await counts(), { stock: 2, mail: 1 });
  },

  "two apps for one outbox report the same values": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const [one, other] = [patientHealthApp(outbox), patientHealthApp(outbox)];
    await given.fire(outbox, order());
    await deliverPending(outbox);
    const name = 'owed_deliveries_total{receiver="stock",outcome="succeeded"}';
    assert.deepEqual([(await scrape(one)).get(name), (await scrape(other)).get(name)], [1, 1]);
  },
};
