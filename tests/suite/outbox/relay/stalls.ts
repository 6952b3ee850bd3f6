import assert from "node:assert/strict";
import {
  BrokerUnavailable,
  checkOutbox,
  type CreateOutboxOptions,
  event,
  listWorkers,
  pause,
  publish,
  type Receiver,
  receiver,
  type ReceiverOptions,
  RetryAfter,
} from "../../../../mod.ts";
import { coreOf } from "../../../../src/core.ts";
import { Heartbeat } from "../../../../src/maintenance/heartbeat.ts";
import { explainWaiting } from "../../../../src/operations/inspect/waiting.ts";
import { ClaimLoop } from "../../../../src/relay/claim_loop.ts";
import { LockMonitor } from "../../../../src/relay/lock_monitor.ts";
import { resolveRunRelayOptions } from "../../../../src/relay/options.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import type { Cases, Given } from "../given.ts";
import { patientHealthApp } from "../../../support/health_app.ts";
import { formatAge } from "../../../../src/util/duration.ts";
import { heartbeatQueries } from "../../../../src/storage/sql/queries/heartbeats.ts";
import { checkQueries } from "../../../../src/operations/checks/queries.ts";

const Keyed = event<{ orderId: number }>("keyed", { key: ({ orderId }) => String(orderId) });
const onOrder = (key: string, handler: () => unknown = nothing, options: ReceiverOptions = {}) =>
  receiver(Keyed, key, handler, options);
const nothing = () => {};
const SHORT = { seconds: 5 };

/** A relay with three events to deliver. It claims only when told to, as if its scheduler were broken. */
async function manualRelay(given: Given, receiver: Receiver, options: Partial<CreateOutboxOptions> = {}) {
  const settings = { poll: { seconds: 1 }, lease: { hours: 1 } };
  const { outbox, clock } = clocked(given, [receiver], { settings, ...options });
  const core = coreOf(outbox, "monitor it");
  const resolved = resolveRunRelayOptions(core, { concurrency: 1 });
  const { pipeline, monitor } = new ClaimLoop(core, resolved, core.liveness.begin(resolved.signal).begin("deliver"));
  const heartbeat = new Heartbeat(core, "a", () => monitor.report());
  await given.fire(outbox, ...[1, 2, 3].map(() => Keyed({ orderId: 1 })));
  return {
    outbox,
    clock,
    pipeline,
    heartbeat,
    startOne: async () => await pipeline.submit(await pipeline.claim(1)),
    async beat(times = 4) {
      for (let i = 0; i < times; i++) {
        clock.advance({ seconds: 20 });
        await heartbeat.beat();
      }
    },
    /** The findings of another process. */
    async check() {
      const findings = await checkOutbox(given.outbox([receiver], { settings: { wake: "poll" } }), {
        now: new Date(Number(clock.now() / 1000n)),
      });
      return findings.filter(({ id }) => id.startsWith("W")).map(({ id, level, what }) => `${id} ${level} ${what}`)
        .join("\n");
    },
    claimElsewhere: () =>
      given.storage.claim({
        worker: "b",
        receivers: [{ key: "mail", leaseMs: 3_600_000 }],
        limit: 1,
        now: clock.now(),
      }),
    async [Symbol.asyncDispose]() {
      await pipeline.scheduler.idle();
      pipeline[Symbol.dispose]();
      await heartbeat[Symbol.asyncDispose]();
      await Promise.all(core.background);
    },
  };
}

export const stallCases: Cases = {
  "a relay reports the messages that it is publishing, which use none of its slots": async (given) => {
    const confirmed = Promise.withResolvers<void>();
    let sent = 0;
    const broker = { name: "slow", send: () => (sent++, confirmed.promise) };
    const { outbox } = clocked(given, [publish(broker, Keyed, { receiverKey: "out", ordered: false })]);
    await given.fire(outbox, ...Array.from({ length: 40 }, (_, orderId) => Keyed({ orderId })));
    const core = coreOf(outbox, "monitor it");
    const resolved = resolveRunRelayOptions(core, { concurrency: 2 });
    const loop = new ClaimLoop(core, resolved, core.liveness.begin(resolved.signal).begin("deliver"));
    using pipeline = loop.pipeline;
    await using heartbeat = new Heartbeat(core, "a", () => loop.monitor.report());
    try {
      await pipeline.submit(await pipeline.claim(40));
      await waitFor(() => sent === 40, { what: "the messages" });
      await heartbeat.beat();
      const [worker] = (await listWorkers(outbox))!;
      assert.deepEqual([worker!.busySlots, worker!.publishing], [0, 40]);
      const metrics = await patientHealthApp(outbox).fetch(new Request("http://localhost/metrics"));
      assert.match(await metrics.text(), /owed_deliveries_claimed\{receiver="out"\} 40/);
    } finally {
      confirmed.resolve();
      await pipeline.scheduler.idle();
    }
  },

  "a stall shows in the log, the metric and check until a delivery starts": async (given) => {
    await using relay = await manualRelay(given, onOrder("mail"));
    const metrics = async () =>
      await (await patientHealthApp(relay.outbox).fetch(new Request("http://localhost/metrics"))).text();
    await relay.beat(2);
    assert.equal(await relay.check(), "");
    await relay.beat(2);
    assert.match(await relay.check(), /^W006 warning receiver "mail" .* 60 seconds in relay a: stalled.*$/);
    assert.match(given.logs.lines("warning", "relay").join("\n"), /^receiver mail is stalled.*$/);
    const { seconds, duration } = given.logs.propertiesOf("is stalled");
    assert.equal(duration, formatAge(seconds as number));
    assert.match(await metrics(), /owed_relay_stalled\{receiver="mail"\} 1/);
    await relay.startOne();
    await relay.beat(1);
    assert.equal(await relay.check(), "");
    assert.match(await metrics(), /owed_relay_stalled\{receiver="mail"\} 0/);
  },

  "a wait under a table lock is logged as that, and not as a stall": async (given) => {
    const locks = [{ table: "history", blocksCheck: false, holder: "process 7" }];
    const storage = given.changedQueries(checkQueries, { tableLocks: () => Promise.resolve(locks) });
    await using relay = await manualRelay(given, onOrder("mail"), { storage });
    await relay.beat(8);
    locks.length = 0;
    await relay.beat(2);
    assert.match(given.logs.lines("warning", "relay").join("\n"), /^.* the table history is locked by process 7.*$/);
    assert.equal(await relay.check(), "");
  },

  "a relay whose writes fail is not stalled": async (given) => {
    await using relay = await manualRelay(given, onOrder("mail"));
    relay.pipeline.outage.report({}, new Error("full"));
    await relay.beat();
    assert.deepEqual([await relay.check(), given.logs.lines("warning", "relay")], ["", []]);
  },

  "a leaked slot is a stall, also when the rows are claimed": async (given) => {
    await using relay = await manualRelay(given, onOrder("mail"));
    const { admission } = relay.pipeline;
    const claim = await relay.pipeline.claim(3);
    admission.slots.acquire(admission.stateOf("mail"));
    const stop = new AbortController();
    void relay.pipeline.submit(claim, { signal: stop.signal });
    await relay.beat();
    stop.abort();
    assert.match(await relay.check(), /^W006 .*$/);
  },

  "names the handlers that hold every slot": async (given) => {
    const gate = Promise.withResolvers<void>();
    await using relay = await manualRelay(given, onOrder("mail", () => gate.promise));
    await relay.startOne();
    await relay.beat();
    gate.resolve();
    assert.match(await relay.check(), /^W007 info .*waiting for a slot \(concurrency 1\), held by "mail"$/);
  },

  "names a rate limit, with or without a heartbeat": async (given) => {
    await using relay = await manualRelay(
      given,
      onOrder("mail", nothing, { rateLimit: { max: 1, per: { hours: 1 } } }),
    );
    await relay.startOne();
    await relay.pipeline.scheduler.idle();
    await relay.beat();
    assert.match(await relay.check(), /^W007 info .*relay a: limited by rateLimit$/);
    await relay.heartbeat[Symbol.asyncDispose]();
    assert.deepEqual(await given.storage.queries(heartbeatQueries).read(), []);
    assert.match(await relay.check(), /^W007 info .*limited by rateLimit$/);
  },

  "names a suspended lane or target, until the relay is lost": async (given) => {
    for (const byTarget of [false, true]) {
      await given.database.clear();
      const defer = () =>
        Promise.reject(new RetryAfter({ minutes: 30 }, { counts: false, ...byTarget && { pauses: "target" } }));
      await using relay = await manualRelay(
        given,
        onOrder("mail", defer, { giveUpAfter: { hours: 9 }, ...byTarget && { targets: () => ["café"] } }),
      );
      await relay.startOne();
      await relay.pipeline.scheduler.idle();
      await relay.beat();
      const expected = byTarget
        ? /^W007 info .*"café".*suspended.*\nW015 info .*"café".*$/
        : /^W007 warning .*suspended.*\nW015 info .*$/;
      assert.match(await relay.check(), expected);
      const explained = await explainWaiting(coreOf(relay.outbox, "ask"), await given.rows(), relay.clock.now());
      assert.match([...explained.values()].at(-1)!.message, /^suspended/);
      relay.clock.advance({ seconds: 20 });
      assert.match(await relay.check(), /^W003 .*\nW015 info .*$/);
    }
  },

  "a lock that cannot be confirmed stops counting as recent": async (given) => {
    const queries = {
      tableLocks: () => Promise.resolve([{ table: "events", blocksCheck: false, holder: null }]),
    };
    const storage = given.changedQueries(checkQueries, queries);
    const { outbox, clock } = clocked(given, [], { storage });
    const locks = new LockMonitor(coreOf(outbox, "monitor it"));
    await locks.refresh();
    clock.advance({ minutes: 3 });
    await locks.refresh();
    assert.equal(locks.wasRecentlyLocked, true);
    queries.tableLocks = () => Promise.reject(new Error("down"));
    clock.advance({ minutes: 3 });
    await locks.refresh();
    assert.deepEqual([locks.isLocked, locks.wasRecentlyLocked], [true, false]);
  },

  "a pause is no stall": async (given) => {
    await using relay = await manualRelay(given, onOrder("mail"));
    await pause(relay.outbox, { receiver: "mail" });
    await relay.beat();
    assert.match(await relay.check(), /^W004 .*$/);
  },

  "a publisher's outage stays a warning while the relay probes": async (given) => {
    const broker = { name: "down", send: () => Promise.reject(new BrokerUnavailable("down", "refused")) };
    await using relay = await manualRelay(given, publish(broker, Keyed, { ordered: false }));
    relay.clock.advance({ minutes: 1 });
    await relay.startOne();
    await relay.pipeline.scheduler.idle();
    await relay.heartbeat.beat();
    assert.match(
      await relay.check(),
      /^W007 warning receiver "publish.down" .*suspended.*\nW008 info .*: unknown cause$/,
    );
  },

  "a paused target is no stall, and does not hide another target's": async (given) => {
    const targets = ["paused"];
    await using relay = await manualRelay(given, onOrder("mail", nothing, { targets: () => targets, timeout: SHORT }));
    await pause(relay.outbox, { receiver: "mail", target: "paused" });
    await relay.beat();
    assert.match(await relay.check(), /^W004 .*$/);
    targets.push("starved");
    await given.fire(relay.outbox, Keyed({ orderId: 2 }));
    await relay.beat(3);
    assert.match(await relay.check(), /^W006 warning receiver "mail" \(target "starved"\) has waited 40 seconds/);
  },

  "a target's wait is still named while another target's delivery is about to start": async (given) => {
    let target = "limited";
    const perTarget = { rateLimit: { max: 1, per: { hours: 1 } } };
    await using relay = await manualRelay(given, onOrder("mail", nothing, { targets: () => [target], perTarget }));
    await relay.startOne();
    await relay.pipeline.scheduler.idle();
    await relay.beat();
    target = "new";
    await given.fire(relay.outbox, Keyed({ orderId: 2 }));
    await relay.beat(1);
    assert.match(await relay.check(), /^W007 info .*"limited".*limited by perTarget$/);
  },

  "a target's limit is neither a stall nor a missing relay": async (given) => {
    for (const ordered of [false, true]) {
      await given.database.clear();
      const perTarget = { rateLimit: { max: 1, per: { hours: 1 } } };
      const target = ordered ? "a" : "b";
      await using relay = await manualRelay(
        given,
        onOrder("mail", nothing, { targets: () => [target], perTarget, ordered }),
      );
      await relay.startOne();
      await relay.pipeline.scheduler.idle();
      await relay.beat();
      assert.match(await relay.check(), /^W007 info .*limited by perTarget$/);
      await relay.heartbeat[Symbol.asyncDispose]();
      assert.equal(await relay.check(), "");
      const explained = await explainWaiting(coreOf(relay.outbox, "ask"), await given.rows(), relay.clock.now());
      assert.equal([...explained.values()][0]!.message, "limited by perTarget");
    }
  },

  "the heartbeat of a relay that cannot read deliveries hides nothing": async (given) => {
    const storage = given.changed({ firstDue: () => Promise.reject(new Error("permission denied")) });
    await using relay = await manualRelay(given, onOrder("mail"), { storage });
    await relay.beat();
    assert.equal((await given.storage.queries(heartbeatQueries).read())!.length, 1);
    assert.match(await relay.check(), /^W003 .*$/);
  },

  "a slow sample is followed by a rest": async (given) => {
    let samples = 0;
    const firstDue = (): Promise<Map<string, never>> => {
      samples++;
      relay.clock.advance({ milliseconds: 2_500 });
      return Promise.resolve(new Map<string, never>());
    };
    await using relay = await manualRelay(given, onOrder("mail"), { storage: given.changed({ firstDue }) });
    await relay.beat(3);
    assert.equal(samples, 1);
    await relay.beat(1);
    assert.equal(samples, 2);
  },

  "a rejected heartbeat warns once, and is retried after five minutes": async (given) => {
    let writes = 0;
    const write = () => Promise.reject(Object.assign(new Error("denied"), { code: writes++ ? "42501" : "ECONNRESET" }));
    const storage = given.changedQueries(heartbeatQueries, { write });
    await using relay = await manualRelay(given, onOrder("mail"), { storage });
    await pause(relay.outbox, { receiver: "mail" });
    await relay.beat(16);
    assert.equal(writes, 2);
    await relay.beat(1);
    assert.equal(writes, 3);
    const warnings = given.logs.lines("warning", "relay").filter((line) => !line.includes("paused"));
    assert.match(warnings.join("\n"), /^could not write a heartbeat .*42501.*grant.*$/);
  },

  "a backlog that another relay works on is no stall": async (given) => {
    await using relay = await manualRelay(given, onOrder("mail"));
    await relay.beat(2);
    await relay.claimElsewhere();
    await relay.beat(2);
    assert.equal(await relay.check(), "");
  },

  "an ordered receiver is stalled only while a key's head is due": async (given) => {
    await using relay = await manualRelay(
      given,
      onOrder("mail", () => Promise.reject(new Error("down")), { ordered: true }),
    );
    await relay.beat();
    assert.match(await relay.check(), /^W006 .*$/);
    await relay.startOne();
    await relay.pipeline.scheduler.idle();
    await relay.beat(5);
    assert.equal(await relay.check(), "");
  },

  "a heartbeat deletes only expired ones": async (given) => {
    for (const second of [1n, 2n, 3n]) {
      await given.storage.queries(heartbeatQueries).write(`w${second}`, "{}", 1_500, second * 1_000_000n);
    }
    assert.deepEqual(await given.storage.queries(heartbeatQueries).read(3_000_000n), [
      { worker: "w2", ageMs: 1_000, report: "{}" },
      { worker: "w3", ageMs: 0, report: "{}" },
    ]);
  },
};
