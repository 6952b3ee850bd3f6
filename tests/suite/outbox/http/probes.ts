import assert from "node:assert/strict";
import { createHealthApp } from "../../../../src/http/mod.ts";
import { ManualTimeout } from "../../../support/manual_time.ts";
import { takeTime, waitFor } from "../../../support/wait_for.ts";
import { buildOutbox } from "../../../../src/outbox.ts";
import { type Clock, systemClock } from "../../../../src/util/clock.ts";
import type { MissingPrivilege } from "../../../../src/storage/contract/access.ts";
import { MigrationsDiffer, runRelay } from "../../../../mod.ts";
import { clocked } from "../clocked.ts";
import { type Cases, rejection } from "../given.ts";
import { onOrder, order } from "../samples.ts";
import { aboutTime } from "../timing.ts";
import { patientHealthApp } from "../../../support/health_app.ts";
import { workerProbeCases } from "./workers.ts";
import { isBackend } from "../../../../src/storage/contract/backend.ts";

type App = ReturnType<typeof createHealthApp>;

async function probe(app: App, path: string): Promise<[number, Record<string, unknown>]> {
  const response = await app.request(path);
  return [response.status, await response.json()];
}

/** A clock whose chosen sleeps reject, which crashes the loop that is sleeping. */
function brokenClock(fails: (ms: number) => boolean): { clock: Clock; broken: { now: boolean } } {
  const broken = { now: true };
  const sleep: Clock["sleep"] = (ms, signal) =>
    broken.now && fails(ms) ? Promise.reject(new Error("a defect")) : systemClock.sleep(ms, signal);
  return { clock: { ...systemClock, sleep }, broken };
}

export const probeCases: Cases = {
  ...workerProbeCases,

  "/livez passes without a relay and never queries the database": async (given) => {
    const storage = new Proxy(given.storage, {
      get: (target, verb) =>
        verb === isBackend || verb === "name" ? Reflect.get(target, verb) : assert.fail(String(verb)),
    });
    const app = patientHealthApp(given.outbox([onOrder("stock")], { storage }));
    assert.deepEqual(await probe(app, "/livez"), [200, { status: "alive", loops: [] }]);
  },

  "/livez lists relay loops and still passes after a clean stop": async (given) => {
    const outbox = given.outbox([onOrder("stock")]);
    const app = patientHealthApp(outbox);
    const relay = await given.relay(outbox);
    assert.deepEqual(await probe(app, "/livez"), [200, { status: "alive", loops: ["deliver", "upkeep"] }]);
    await relay.stop();
    assert.deepEqual(await probe(app, "/livez"), [200, { status: "alive", loops: [] }]);
  },

  "/livez fails on a missed heartbeat and recovers on the next": aboutTime(async (given) => {
    const hangs = Promise.withResolvers<void>();
    const storage = given.changed({
      announce: async (announcement) => {
        await hangs.promise;
        return await given.storage.announce(announcement);
      },
    });
    const { outbox, clock } = clocked(given, [onOrder("stock")], { storage, settings: { poll: { seconds: 30 } } });
    const app = patientHealthApp(outbox, { patience: { seconds: 20 } });
    await using _relay = await given.relay(outbox);
    await waitFor(() => clock.sleeps > 0, { what: "the relay to sleep" });
    clock.advance({ seconds: 15 });
    assert.equal((await probe(app, "/livez"))[0], 200);
    clock.advance({ seconds: 14 });
    const late = [503, { status: "stalled", problems: ["loop upkeep is 29 s late with its heartbeat"] }];
    assert.deepEqual(await probe(app, "/livez"), late);
    hangs.resolve();
    await waitFor(async () => (await probe(app, "/livez"))[0] === 200, { what: "the loop to go on" });
  }),

  "/livez passes a late loop only while the database reports a lock": aboutTime(async (given) => {
    const hangs = Promise.withResolvers<void>();
    let isLocked = true;
    const overrides = { announce: () => hangs.promise.then(() => []), isFileLocked: () => isLocked };
    const storage = given.changed(overrides);
    const outbox = given.outbox([onOrder("stock")], { storage });
    const app = patientHealthApp(outbox);
    await using _relay = await given.relay(outbox);
    using _release = { [Symbol.dispose]: hangs.resolve };
    await takeTime(120_000);
    assert.equal((await probe(app, "/livez"))[0], 200);
    isLocked = false;
    assert.equal((await probe(app, "/livez"))[0], 503);
  }),

  "/livez fails when one loop has crashed": async (given) => {
    const { clock, broken } = brokenClock((ms) => ms === 60_000); // the wait of the upkeep
    const settings = { orphanAfter: { minutes: 3 }, poll: { hours: 1 } };
    const outbox = buildOutbox({ storage: given.storage, receivers: [onOrder("stock")], settings }, clock);
    const app = patientHealthApp(outbox);
    await using _relay = await given.relay(outbox);
    await waitFor(async () => (await probe(app, "/livez"))[0] === 503, { what: "the upkeep to give up" });
    assert.deepEqual((await probe(app, "/livez"))[1], { status: "stalled", problems: ["loop upkeep gave up"] });
    broken.now = false;
    await given.fire(outbox, order());
    await waitFor(async () => (await given.row()).status === "succeeded", { what: "the delivery" });
  },

  "a database outage fails /readyz but not /livez": async (given) => {
    let isDown = false;
    const down = () => Promise.reject(Object.assign(new Error("password=secret"), { code: "ECONNREFUSED" }));
    const storage = given.changed({
      claim: (...request) => isDown ? down() : given.storage.claim(...request),
      pendingMigrations: () => isDown ? down() : given.storage.pendingMigrations(),
    });
    const settings = { poll: { milliseconds: 10 } };
    const outbox = given.outbox([onOrder("stock")], { storage, settings });
    const app = patientHealthApp(outbox);
    await using _relay = await given.relay(outbox);
    assert.deepEqual(await probe(app, "/readyz"), [200, { status: "ready" }]);
    assert.deepEqual(await probe(app, "/healthz"), [200, { status: "ready" }]);
    isDown = true;
    const problem = "the database does not answer (Error (ECONNREFUSED))";
    assert.deepEqual(await probe(app, "/readyz"), [503, { status: "unavailable", problem }]);
    assert.equal((await probe(app, "/livez"))[0], 200);
    isDown = false;
    assert.equal((await probe(app, "/readyz"))[0], 200);
  },

  "after a newer migration, running processes stay ready and older relays cannot start": async (given) => {
    let isNewer: boolean | undefined;
    const pendingMigrations = () =>
      isNewer === undefined
        ? given.storage.pendingMigrations()
        : Promise.reject(new MigrationsDiffer("it has migration 3", isNewer));
    const outbox = given.outbox([onOrder("stock")], { storage: given.changed({ pendingMigrations }) });
    const app = patientHealthApp(outbox);
    await using _relay = await given.relay(outbox);
    isNewer = true;
    assert.deepEqual(await probe(app, "/readyz"), [200, { status: "ready" }]);
    await assert.rejects(runRelay(outbox), MigrationsDiffer);
    isNewer = false;
    const problem = "the record of migrations was edited";
    assert.deepEqual(await probe(app, "/readyz"), [503, { status: "unavailable", problem }]);
  },

  "probes of a hung database respond in time and share one query": async (given) => {
    using timeout = new ManualTimeout();
    const answers = Promise.withResolvers<never[]>();
    let asked = 0;
    const storage = given.changed({
      pendingMigrations: () => {
        asked++;
        return answers.promise;
      },
    });
    const app = createHealthApp(given.outbox([], { storage }), { timeout: timeout.duration });
    const all = await timeout.expiring(Promise.all(["/readyz", "/readyz", "/healthz"].map((path) => probe(app, path))));
    const problem = "the database does not answer (timed out after 240000 ms)";
    for (const one of all) assert.deepEqual(one, [503, { status: "unavailable", problem }]);
    assert.equal((await timeout.expiring(probe(app, "/readyz")))[0], 503);
    assert.equal(asked, 1);
    answers.resolve([]);
    assert.equal((await probe(app, "/readyz"))[0], 200);
  },

  "missing privileges make a relay unready but not a process that only fires": aboutTime(async (given) => {
    const missing: MissingPrivilege[] = [{ what: "update deliveries", remedy: "Grant it: grant ...", hides: false }];
    let asked = 0;
    let lacks = true;
    const missingPrivileges = () => Promise.resolve(++asked > 0 && lacks ? missing : []);
    const outbox = given.outbox([onOrder("stock")], { storage: given.changed({ missingPrivileges }) });
    const app = patientHealthApp(outbox);
    assert.deepEqual([(await probe(app, "/readyz"))[0], asked], [200, 0]);
    await using _relay = await given.relay(outbox);
    const problem = "this process may not update deliveries";
    assert.deepEqual(await probe(app, "/readyz"), [503, { status: "unavailable", problem }]);
    await waitFor(() => asked >= 2, { what: "the relay's own check" });
    const before = asked;
    for (const _ of [1, 2, 3]) assert.equal((await probe(app, "/readyz"))[0], 503);
    assert.equal(asked, before, "Probes come in by the clock, and rights change seldom");
    assert.deepEqual(given.logs.lines("error", "relay"), [
      "this process may not update deliveries, which a relay needs. Grant it: grant ...",
    ]);
    const token = "correct-horse-battery";
    const headers = { authorization: `Bearer ${token}` };
    const visit = () => patientHealthApp(outbox, { token }).request("/deliver", { method: "POST", headers });
    assert.equal((await visit()).status, 503);
    lacks = false;
    assert.equal((await visit()).status, 200);
    assert.equal((await probe(patientHealthApp(outbox), "/readyz"))[0], 200);
    assert.ok(given.logs.lines("info", "relay").includes("the privileges that a relay needs have been restored"));
  }),

  "/readyz returns 503 while draining": async (given) => {
    const gate = Promise.withResolvers<void>();
    let isRunning = false;
    const outbox = given.outbox([
      onOrder("slow", async () => {
        isRunning = true;
        await gate.promise;
      }),
    ]);
    const app = patientHealthApp(outbox);
    await given.fire(outbox, order());
    const relay = await given.relay(outbox);
    await waitFor(() => isRunning, { what: "the receiver" });
    assert.equal((await probe(app, "/readyz"))[0], 200);
    const stopped = relay.stop();
    assert.deepEqual(await probe(app, "/readyz"), [503, { status: "draining" }]);
    assert.equal((await probe(app, "/livez"))[0], 200);
    gate.resolve();
    await stopped;
    assert.equal((await probe(app, "/readyz"))[0], 200);
    const stop = AbortSignal.abort();
    const own = patientHealthApp(outbox, { signal: stop });
    assert.deepEqual(await probe(own, "/readyz"), [503, { status: "draining" }]);
  },

  "a crashed relay fails the probe until another starts": async (given) => {
    const { clock, broken } = brokenClock(() => true);
    const outbox = buildOutbox({ storage: given.storage, receivers: [onOrder("stock")] }, clock);
    const app = patientHealthApp(outbox);
    assert.equal((await rejection(runRelay(outbox))).message, "a defect");
    assert.equal((await probe(app, "/livez"))[0], 503);
    broken.now = false;
    await using _next = await given.relay(outbox);
    assert.equal((await probe(app, "/livez"))[0], 200);
  },
};
