import assert from "node:assert/strict";
import { event, receiver } from "../../../../mod.ts";
import { coreOf, type Outbox } from "../../../../src/core.ts";
import { createHealthApp, type CreateHealthAppOptions, type DeliverAnswer } from "../../../../src/http/mod.ts";
import { ManualTimeout, StoppedClock } from "../../../support/manual_time.ts";
import { takeTime, turn, waitFor } from "../../../support/wait_for.ts";
import { type Cases, upTo } from "../given.ts";
import { failing, onOrder, order } from "../samples.ts";
import { deliveryStateOf } from "../../../../src/delivery/state.ts";
import { aboutTime } from "../timing.ts";
import { patientHealthApp } from "../../../support/health_app.ts";
import { backgroundWork } from "../../../support/relay.ts";

const token = "correct-horse-battery";
const none = { pending: 0, succeeded: 0, failed: 0, dead: 0, orphaned: 0 };

function post(outbox: Outbox, path = "/deliver", authorization?: string, options: CreateHealthAppOptions = {}) {
  const app = patientHealthApp(outbox, { token, ...options });
  return app.request(path, { method: "POST", headers: authorization === undefined ? {} : { authorization } });
}

async function delivered(outbox: Outbox, query = "", options: CreateHealthAppOptions = {}): Promise<DeliverAnswer> {
  const response = await post(outbox, `/deliver${query}`, `Bearer ${token}`, options);
  assert.equal(response.status, 200, await response.clone().text());
  return await response.json() as DeliverAnswer;
}

export const deliverRequestCases: Cases = {
  "does not exist without a configured token": async (given) => {
    const app = patientHealthApp(given.outbox([onOrder("stock")]));
    assert.equal((await app.request("/deliver", { method: "POST" })).status, 404);
  },

  "does nothing without the right bearer token": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    await given.fire(outbox, order());
    const wrong = [undefined, "", token, `Basic ${token}`, `Bearer ${token}x`, `Bearer ${token.slice(1)}`, "Bearer "];
    for (const authorization of wrong) {
      const response = await post(outbox, "/deliver", authorization);
      assert.equal(response.status, 401);
      assert.equal(response.headers.get("www-authenticate"), "Bearer");
      assert.ok(!(await response.text()).includes(token));
    }
    assert.deepEqual(await given.outcomes(), ["stock pending 0"]);
  },

  "delivers due rows and returns counts and the backlog": async (given) => {
    const outbox = given.outbox([onOrder("stock"), failing("mail"), failing("bill", { maxAttempts: 1 })]);
    await given.fire(outbox, order(1), order(2));
    const first = await delivered(outbox);
    assert.deepEqual(first.counts, { ...none, succeeded: 2, failed: 2, dead: 2 });
    assert.equal(first.more, false);
    assert.ok(first.nextDueInSeconds! > 200 && first.nextDueInSeconds! <= 600, `${first.nextDueInSeconds} s`);
    assert.deepEqual(first.tooSlow, []);
    const nothing = await delivered(given.outbox([onOrder("stock")]));
    assert.deepEqual([nothing.counts, nothing.more, nothing.nextDueInSeconds], [none, false, null]);
  },

  "also prunes, unless disabled": async (given) => {
    const Consumed = event<null>("test.consumed", { retention: "succeeded" });
    const consume = receiver(Consumed, "consume", () => {});
    const keeping = given.outbox([consume], { settings: { prune: false } });
    await given.fire(keeping, Consumed(null));
    assert.deepEqual((await delivered(keeping)).upkeep, { pruned: 0 });
    assert.deepEqual((await delivered(given.outbox([consume]))).upkeep, { pruned: 1 });
    assert.deepEqual(await given.events(), []);
  },

  "concurrent requests run each delivery once": async (given) => {
    const ran: number[] = [];
    const outbox = given.outbox([
      onOrder("stock", async ({ orderId }) => {
        await takeTime(1);
        ran.push(orderId);
      }),
    ], { settings: { batchSize: 4 } });
    await given.fire(outbox, ...upTo(40).map(order));
    const answers = await Promise.all([delivered(outbox), delivered(outbox)]);
    assert.deepEqual(ran.sort((a, b) => a - b), upTo(40));
    assert.equal(answers[0].counts.succeeded + answers[1].counts.succeeded, 40);
    assert.ok((await given.rows()).every(({ attempts, lapses }) => attempts === 1 && lapses === 0));
  },

  "closing the outbox waits for a request that still delivers": async (given) => {
    const gate = Promise.withResolvers<void>();
    let isRunning = false;
    const outbox = given.outbox([
      onOrder("slow", async () => {
        isRunning = true;
        await gate.promise;
      }),
    ]);
    await given.fire(outbox, order());
    const { background } = coreOf(outbox, "look into it");
    await backgroundWork(outbox); // the first announcement
    const answer = delivered(outbox);
    await waitFor(() => isRunning, { what: "the receiver" });
    let isQuiet = false;
    const waiting = Promise.all(background).then(() => isQuiet = true);
    await turn();
    assert.deepEqual([background.size > 0, isQuiet], [true, false]);
    gate.resolve();
    assert.equal((await answer).counts.succeeded, 1);
    await waiting;
  },

  "responds by the deadline if a claim hangs, and close waits for it": async (
    given,
  ) => {
    using timeout = new ManualTimeout();
    const gate = Promise.withResolvers<void>();
    let claims = 0;
    const storage = given.changed({
      claim: async (...request) => {
        claims++;
        timeout.expire();
        await gate.promise;
        return await given.storage.claim(...request);
      },
      close: () => Promise.resolve(),
    });
    const outbox = given.outbox([onOrder("stock")], { storage });
    await given.fire(outbox, order());
    const response = await post(outbox, "/deliver?deadline=240s", `Bearer ${token}`);
    assert.equal(response.status, 503);
    const problem = "the deadline of 240 s has passed and work is still running: " +
      "a receiver takes longer than that, or the database does not answer";
    assert.deepEqual(await response.json(), { status: "late", problem });
    assert.equal(claims, 1);
    let isClosed = false;
    const closing = outbox.close().then(() => isClosed = true);
    await turn();
    assert.equal(isClosed, false);
    gate.resolve();
    await closing;
    // The claim returned after the deadline, so its row was released.
    const row = await given.row();
    assert.deepEqual([row.status, row.attempts, row.lapses], ["pending", 0, 0]);
  },

  "the default deadline is 25 seconds": aboutTime(async (given) => {
    const gate = Promise.withResolvers<void>();
    const storage = given.changed({ claim: () => gate.promise.then(() => []) });
    const outbox = given.outbox([onOrder("stock")], { storage });
    await given.fire(outbox, order());
    const app = createHealthApp(outbox, { token });
    const response = await app.request("/deliver", { method: "POST", headers: { authorization: `Bearer ${token}` } });
    gate.resolve();
    assert.equal(response.status, 503);
    assert.match(await response.text(), /the deadline of 25 s has passed/);
  }),

  "starts nothing after the deadline": async (given) => {
    using timeout = new ManualTimeout();
    using clock = new StoppedClock();
    const gate = Promise.withResolvers<void>();
    const looked = Promise.withResolvers<void>();
    let claims = 0;
    const storage = given.changed({
      pendingMigrations: async () => {
        void timeout.hang();
        await gate.promise;
        return await given.storage.pendingMigrations().finally(looked.resolve);
      },
      claim: (...request) => {
        claims++;
        return given.storage.claim(...request);
      },
    });
    const outbox = given.outbox([onOrder("stock")], { storage });
    await given.fire(outbox, order());
    const response = await post(outbox, "/deliver?deadline=240s", `Bearer ${token}`, { timeout: { hours: 1 } });
    assert.deepEqual([response.status, (await response.json() as { status: string }).status], [503, "late"]);
    clock.advance(timeout.duration.milliseconds);
    gate.resolve();
    await looked.promise;
    await turn();
    assert.equal(claims, 0);
  },

  "skips deliveries not expected to finish in time": aboutTime(async (given) => {
    const outbox = given.outbox([onOrder("report"), onOrder("stock")]);
    await given.fire(outbox, order(1), order(2));
    for (const _ of upTo(3)) deliveryStateOf(coreOf(outbox, "inspect it")).trackDurations().note("report", 60_000);
    const answer = await delivered(outbox, "?deadline=30s");
    assert.deepEqual(answer.counts, { ...none, succeeded: 2 });
    assert.deepEqual([answer.more, answer.tooSlow], [true, ["report"]]);
    const rows = await given.storage.findDeliveries({ receiverKey: "report" });
    assert.deepEqual(rows.map((row) => [row.status, row.attempts, row.lapses]), Array(2).fill(["pending", 0, 0]));
    const patient = await delivered(outbox, "?deadline=2m");
    assert.deepEqual([patient.counts.succeeded, patient.more, patient.tooSlow], [2, false, []]);
  }),

  "releases the rest of a claim when time runs short": async (given) => {
    using clock = new StoppedClock();
    let runs = 0;
    const outbox = given.outbox([onOrder("slow", () => (runs++, clock.advance(4_000)))]);
    await given.fire(outbox, ...upTo(20).map(order));
    deliveryStateOf(coreOf(outbox, "inspect it")).trackDurations().note("slow", 4_000);
    // The last five seconds are reserved for maintenance, which leaves time for seven runs.
    const answer = await delivered(outbox, "?deadline=35s", { concurrency: 1 });
    assert.deepEqual([answer.counts.succeeded, runs, answer.more], [7, 7, true]);
    const rest = (await given.rows()).filter(({ status }) => status !== "succeeded");
    assert.ok(rest.every(({ status, attempts, lapses }) => status === "pending" && attempts === 0 && lapses === 0));
  },

  "rejects an invalid deadline or method with an explanation": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    for (const wrong of ["soon", "-1s", "0", "2h", "1e9"]) {
      const response = await post(outbox, `/deliver?deadline=${wrong}`, `Bearer ${token}`);
      assert.equal(response.status, 400, wrong);
      assert.match(await response.text(), /deadline must be a duration such as 25s/);
    }
    const app = patientHealthApp(outbox, { token });
    const got = await app.request("/deliver", { headers: { authorization: `Bearer ${token}` } });
    assert.deepEqual([got.status, got.headers.get("allow")], [405, "POST"]);
  },

  "does not deliver while stopping or without migrations": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    await given.fire(outbox, order());
    const stopping = await post(outbox, "/deliver", `Bearer ${token}`, { signal: AbortSignal.abort() });
    assert.deepEqual([stopping.status, await stopping.json()], [503, { status: "draining" }]);
    const missing = given.changed({ pendingMigrations: () => Promise.resolve([...given.storage.migrations]) });
    const early = await post(given.outbox([onOrder("stock")], { storage: missing }), "/deliver", `Bearer ${token}`);
    assert.equal(early.status, 503);
    const names = given.storage.migrations.map(({ version, name }) => `migration ${version} "${name}"`);
    assert.equal((await early.json()).problem, `the database lacks ${names.join(", ")}`);
    assert.deepEqual(await given.outcomes(), ["stock pending 0"]);
  },
};
