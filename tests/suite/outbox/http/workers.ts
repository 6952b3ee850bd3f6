import assert from "node:assert/strict";
import {
  consumer,
  event,
  handle,
  MigrationsDiffer,
  type Outbox,
  runConsumer,
  runRelay,
  type Subscription,
} from "../../../../mod.ts";
import { keepSubscribed } from "../../../../src/brokers/shared/retry.ts";
import { unavailable } from "../../../../src/storage/connection/errors.ts";
import type { FailureCause } from "../../../../src/util/failure_policy.ts";
import { untilAborted } from "../../../../src/util/timeout.ts";
import { patientHealthApp } from "../../../support/health_app.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { type Cases, type Given, rejection } from "../given.ts";
import { onOrder } from "../samples.ts";
import { aboutTime } from "../timing.ts";
import type { Backend } from "../../../../src/storage/contract/backend.ts";

const DOWN = unavailable("unreachable", "no connection to db", "db", new Error("password=secret"));
const HEALTHY = [200, 200, undefined];
const never = (): Promise<never> => new Promise(() => {});
const crash = (): never => assert.fail(new Error("password=secret"));

/** The statuses of `/livez` and `/readyz`, and the problem that the latter names. */
async function probes(outbox: Outbox): Promise<unknown[]> {
  const app = patientHealthApp(outbox);
  const [live, ready] = [await app.request("/livez"), await app.request("/readyz")];
  const { problem } = await ready.json();
  if (!live.ok) assert.deepEqual(await live.json(), { status: "stalled", problems: [problem] });
  return [live.status, ready.status, problem];
}

/** The same, once the application has had its minute to restart a worker. */
async function laterProbes(outbox: Outbox): Promise<unknown[]> {
  await takeTime(61_000);
  return await probes(outbox);
}

/** An outbox whose database is down until the test changes `database.answer`. */
function early(given: Given) {
  const database = { answer: (): ReturnType<Backend["pendingMigrations"]> => Promise.reject(DOWN) };
  const storage = given.changed({ pendingMigrations: () => database.answer() });
  return { database, outbox: given.outbox([onOrder("stock")], { storage }) };
}

interface Options {
  readonly signal?: AbortSignal;
  readonly concurrency?: number;
  readonly waitForDatabase?: boolean;
  readonly onReady?: () => void;
}

const silentBroker: Subscription = {
  name: "silent",
  async run(_queues, _receive, { signal, onReady }) {
    onReady();
    await untilAborted(never(), signal);
  },
};

function failingBroker(cause: FailureCause): Subscription {
  return {
    name: "failing",
    run: (_queues, _receive, options) => keepSubscribed(crash, { ...options, broker: "it", causeOf: () => cause }),
  };
}

const unreachableBroker = failingBroker("unreachable");

function consume(outbox: Outbox, options: Options, name = "billing", broker = silentBroker): Promise<unknown> {
  const handlers = { paid: handle(event<null>("orders.paid"), () => {}) };
  return runConsumer(consumer(name, { outbox, handlers }), broker, options);
}

/** Options for a worker that stops as soon as it is ready. */
function briefly(): Options {
  const stop = new AbortController();
  return { signal: stop.signal, onReady: () => stop.abort() };
}

function casesOf(kind: string, name: string, run: (outbox: Outbox, options: Options) => Promise<unknown>): Cases {
  return {
    [`a ${kind} that could not start fails both probes until it is replaced`]: aboutTime(async (given) => {
      const { database, outbox } = early(given);
      assert.equal(await rejection(run(outbox, {})), DOWN);
      database.answer = () => Promise.resolve([]);
      assert.deepEqual(await laterProbes(outbox), [503, 503, `${name} ended with DatabaseUnreachable (no connection)`]);
      await run(outbox, briefly());
      assert.deepEqual(await laterProbes(outbox), HEALTHY);
    }),

    [`a ${kind} that keeps being restarted stays live`]: aboutTime(async (given) => {
      const { outbox } = early(given);
      for (let start = 0; start < 3; start++) {
        await assert.rejects(run(outbox, {}), DOWN);
        await takeTime(59_000);
        assert.deepEqual(await probes(outbox), [200, 503, `${name} ended with DatabaseUnreachable (no connection)`]);
      }
      assert.equal((await patientHealthApp(outbox, { patience: { seconds: 30 } }).request("/livez")).status, 503);
    }),

    [`a ${kind} with an invalid option fails both probes`]: aboutTime(async (given) => {
      const outbox = given.outbox([onOrder("stock")]);
      await assert.rejects(run(outbox, { waitForDatabase: "yes" as never }), /waitForDatabase/);
      assert.match(String(await probes(outbox)), /^503,503,.* ended with TypeError$/);
      await run(outbox, briefly());
      assert.deepEqual(await laterProbes(outbox), HEALTHY);
    }),

    [`a ${kind} that fails after its stop passes the probes`]: aboutTime(async (given) => {
      const { outbox } = early(given);
      const stop = new AbortController();
      const running = run(outbox, { signal: stop.signal });
      stop.abort();
      assert.equal(await rejection(running), DOWN);
      assert.equal((await laterProbes(outbox))[0], 200);
    }),

    [`a ${kind} is live but not ready while it waits for the database and its migrations`]: aboutTime(async (given) => {
      const { database, outbox } = early(given);
      const logged = (text: string) =>
        waitFor(() => given.logs.lines("warning", "storage").some((line) => line.includes(text)), { what: text });
      await assert.rejects(run(outbox, {}), DOWN);
      const options = briefly();
      const running = run(outbox, { ...options, waitForDatabase: true });
      await logged("waiting for the database: no connection to db");
      const outage = "work is waiting for the database (DatabaseUnreachable (no connection))";
      assert.deepEqual(await probes(outbox), [200, 503, outage]);
      database.answer = () => Promise.resolve(given.storage.migrations.slice(0, 1));
      await logged("owed migrate");
      assert.match(String(await probes(outbox)), /^200,503,the database lacks migration 1/);
      database.answer = () => Promise.resolve([]);
      await running;
      assert.ok(options.signal!.aborted, "It became ready");
      assert.deepEqual(await laterProbes(outbox), HEALTHY);
    }),

    [`a ${kind} does not wait on a mistake, or start twice`]: aboutTime(async (given) => {
      const { database, outbox } = early(given);
      const mistakes = [
        unavailable("credentialsRejected", "wrong password", "db"),
        unavailable("unreachable", "no connection", "db", new Error("self-signed certificate")),
        new MigrationsDiffer("edited"),
      ];
      for (const mistake of mistakes) {
        database.answer = () => Promise.reject(mistake);
        assert.equal(await rejection(run(outbox, { waitForDatabase: true })), mistake);
      }
      database.answer = () => Promise.resolve([]);
      const onReady = (): never => assert.fail(DOWN);
      assert.equal(await rejection(run(outbox, { waitForDatabase: true, onReady })), DOWN);
    }),

    [`a signal or close() ends the wait of a ${kind}, even on a hung database`]: aboutTime(async (given) => {
      const { database, outbox } = early(given);
      const stop = new AbortController();
      const options = { waitForDatabase: true, onReady: crash };
      const start = () => [run(outbox, { ...options, signal: stop.signal }), run(outbox, options)];
      const sleeping = start();
      await waitFor(() => given.logs.lines("warning", "storage").length === 2, { what: "both to wait" });
      database.answer = never;
      const hung = start();
      stop.abort();
      await assert.doesNotReject(Promise.all([sleeping[0], hung[0]]));
      await assert.doesNotReject(Promise.all([outbox.close(), sleeping[1], hung[1]]));
    }),
  };
}

export const workerProbeCases: Cases = {
  ...casesOf("relay", "the relay of lane default", runRelay),
  ...casesOf("consumer", 'consumer "billing"', consume),

  "a broker's outage only warns, until its consumer stays ended": aboutTime(async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const get = async (path: string) => await (await patientHealthApp(outbox).request(path)).json();
    const ended = 'consumer "billing" ended with Error (no connection)';
    const warned = { status: "ready", warnings: ['consumer "billing" cannot receive from its broker: no connection'] };
    for (let start = 0; start < 3; start++) {
      await assert.rejects(consume(outbox, {}, "billing", unreachableBroker), /Cannot subscribe/);
      await takeTime(59_000);
      assert.deepEqual([await probes(outbox), await get("/readyz")], [HEALTHY, warned]);
    }
    await takeTime(2_000);
    assert.deepEqual([await get("/livez"), await get("/readyz")], [{ status: "stalled", problems: [ended] }, warned]);
    const connecting: Subscription = {
      name: "slow",
      async run(...args) {
        assert.deepEqual([await probes(outbox), await get("/readyz")], [HEALTHY, warned]);
        await silentBroker.run(...args);
      },
    };
    await consume(outbox, briefly(), "billing", connecting);
    assert.deepEqual([await probes(outbox), await get("/readyz")], [HEALTHY, { status: "ready" }]);
  }),

  "rejected broker credentials fail readiness until the consumer has subscribed": aboutTime(async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const rejected = [200, 503, 'consumer "billing" cannot receive from its broker: credentials rejected'];
    await assert.rejects(consume(outbox, {}, "billing", failingBroker("credentialsRejected")), /Cannot subscribe/);
    await consume(outbox, briefly(), "search");
    assert.deepEqual(await probes(outbox), rejected);
    await assert.rejects(consume(outbox, {}, "billing", unreachableBroker), /Cannot subscribe/);
    assert.deepEqual(await probes(outbox), rejected);
    const connecting: Subscription = {
      name: "slow",
      async run(...args) {
        assert.deepEqual(await probes(outbox), rejected);
        await silentBroker.run(...args);
      },
    };
    await consume(outbox, briefly(), "billing", connecting);
    assert.deepEqual(await laterProbes(outbox), HEALTHY);
  }),

  "a failed relay is replaced once all its lanes are served": aboutTime(async (given) => {
    const outbox = given.outbox(["mail", "sms"].map((lane) => onOrder(lane, () => {}, { lane })));
    await assert.rejects(runRelay(outbox, { lane: null, onReady: crash }), /password=secret/);
    await using _mail = await given.relay(outbox, { lane: "mail" });
    assert.deepEqual(await probes(outbox), [503, 503, "the relay of lanes default, mail, sms ended with Error"]);
    await using _sms = await given.relay(outbox, { lane: "sms" });
    assert.deepEqual(await laterProbes(outbox), HEALTHY);
  }),

  "a failed consumer is replaced only by its namesake": aboutTime(async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    await assert.rejects(consume(outbox, { onReady: crash }), /password=secret/);
    await consume(outbox, briefly(), "search");
    await runRelay(outbox, briefly());
    assert.deepEqual(await probes(outbox), [503, 503, 'consumer "billing" ended with Error']);
  }),

  "a failed start counts once the relay that it was to replace has stopped": aboutTime(async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const first = await given.relay(outbox);
    await assert.rejects(runRelay(outbox, { concurrency: 0 }), /Cannot use the option concurrency/);
    assert.deepEqual(await laterProbes(outbox), HEALTHY);
    await first.stop();
    assert.deepEqual(await probes(outbox), [503, 503, "a relay ended with RangeError"]);
  }),
};
