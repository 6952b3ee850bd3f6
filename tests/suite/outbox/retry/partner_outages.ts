import assert from "node:assert/strict";
import {
  checkOutbox,
  deliverPending,
  event,
  NoLongerNeeded,
  PermanentFailure,
  receiver,
  type ReceiverOptions,
  RetryAfter,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { takeTime } from "../../../support/wait_for.ts";
import { type Cases, type Given, later, upTo } from "../given.ts";
import { aboutTime, each } from "../timing.ts";

const MINUTE = 60_000;
const Synced = event<{ n: number }>("crm.synced", { key: ({ n }) => String(n % 20) });
const BREAKER = {
  circuitBreaker: true,
  maxAttempts: 5,
  giveUpAfter: { days: 2 },
  backoff: { base: { seconds: 2 }, cap: { hours: 1 } },
} as const;

class PartnerError extends Error {
  override name = "PartnerError";
}

/** A service that can go down, and always fails every hundredth event. */
class Partner {
  isDown = false;
  calls = 0;
  readonly accepted: number[] = [];

  async send(...numbers: number[]) {
    this.calls++;
    await takeTime(2);
    if (this.isDown || numbers.some((n) => n % 100 === 0)) throw new PartnerError("503");
    this.accepted.push(...numbers);
  }

  receiver(options: ReceiverOptions = {}) {
    return receiver(Synced, "crm", ({ n }) => this.send(n), { ...BREAKER, ...options });
  }

  batchReceiver() {
    return receiver(Synced, "crm", (all) => this.send(...all.map(({ n }) => n)), { ...BREAKER, batch: { max: 10 } });
  }
}

const events = (count: number, after = 0) => upTo(count).map((n) => Synced({ n: after + n }));
const openings = (given: Given) => given.logs.problems().filter((line) => line.includes("circuit breaker of"));

/** Counts the deliveries by status and attempts. */
async function tally(given: Given) {
  const groups = Map.groupBy(await given.rows(), ({ status, attempts }) => `${status} ${attempts}`);
  return Object.fromEntries([...groups].map(([name, rows]) => [name, rows.length]));
}

async function assertSurvivesOutage(
  given: Given,
  declare: (partner: Partner) => ReturnType<Partner["receiver"]>,
) {
  const partner = new Partner();
  const outbox = given.outbox([declare(partner)]);
  partner.isDown = true;
  await given.fire(outbox, ...events(99));
  await using _ = await given.relay(outbox);
  await takeTime(2 * MINUTE);
  assert.ok(partner.calls < 280, `${partner.calls} calls`);
  assert.equal(openings(given).length, 1);
  partner.isDown = false;
  await takeTime(MINUTE);
  assert.deepEqual(await tally(given), { "succeeded 1": 99 });
  return partner;
}

export const partnerOutageCases: Cases = each(aboutTime, {
  "an outage uses no attempt, and work resumes within a minute": async (given) => {
    await assertSurvivesOutage(given, (partner) => partner.receiver());
  },

  "a batch receiver survives an outage": async (given) => {
    await assertSurvivesOutage(given, (partner) => partner.batchReceiver());
  },

  "the relay opens the circuit for deliveries that first failed eagerly": async (given) => {
    await assertSurvivesOutage(given, (partner) => partner.receiver({ eager: true }));
  },

  "an ordered receiver keeps its order through an outage": async (given) => {
    const { accepted } = await assertSurvivesOutage(given, (partner) => partner.receiver({ ordered: true }));
    assert.deepEqual(accepted.filter((n) => n % 20 === 1), [1, 21, 41, 61, 81]);
  },

  "timeouts are an outage too": async (given) => {
    await assertSurvivesOutage(
      given,
      (partner) =>
        receiver(Synced, "crm", ({ n }) => partner.isDown ? new Promise(() => {}) : partner.send(n), {
          ...BREAKER,
          timeout: { seconds: 5 },
        }),
    );
  },

  "a probe that hangs does not delay the recovery": async (given) => {
    let state = "down";
    const hung = Promise.withResolvers<void>();
    const outbox = given.outbox([receiver(Synced, "crm", async () => {
      if (state === "down") throw new PartnerError("503");
      if (state === "up") return;
      state = "up";
      await hung.promise;
    }, BREAKER)]);
    await given.fire(outbox, ...events(50));
    await using _ = await given.relay(outbox);
    await takeTime(5000);
    state = "hanging";
    await takeTime(MINUTE);
    const counts = await tally(given);
    hung.resolve();
    assert.equal(counts["succeeded 1"], 49);
  },

  "an open circuit holds only its own receiver and target": async (given) => {
    const partner = Object.assign(new Partner(), { isDown: true });
    const outbox = given.outbox([
      receiver(Synced, "crm", ({ n }, { target }) => target === "down" && partner.send(n), {
        ...BREAKER,
        targets: () => ["down", "up"],
      }),
      receiver(Synced, "mail", () => {}),
    ]);
    await given.fire(outbox, ...events(99));
    await using _ = await given.relay(outbox);
    await takeTime(10_000);
    assert.equal((await tally(given))["succeeded 1"], 198);
    assert.ok(partner.calls < 30, `${partner.calls} calls`);
    partner.isDown = false;
    await takeTime(MINUTE);
    assert.deepEqual(await tally(given), { "succeeded 1": 297 });
  },

  "bad events open no circuit, and use their attempts while others succeed": async (given) => {
    const partner = new Partner();
    const outbox = given.outbox([partner.receiver()]);
    await given.fire(outbox, ...events(850));
    await using _ = await given.relay(outbox);
    await takeTime(MINUTE);
    assert.deepEqual(await tally(given), { "succeeded 1": 842, "failed 1": 8 });
    for (const n of upTo(6)) {
      await given.fire(outbox, Synced({ n }));
      await takeTime(MINUTE);
    }
    assert.deepEqual(await tally(given), { "succeeded 1": 848, "dead 5": 8 });
    assert.deepEqual(openings(given), []);
  },

  "a bad event does not keep the rest of its batch waiting": async (given) => {
    const partner = new Partner();
    const outbox = given.outbox([partner.batchReceiver()]);
    await given.fire(outbox, ...events(10, 95));
    assert.deepEqual(await deliverPending(outbox), { failed: 10 });
    for (const _ of upTo(4)) {
      await takeTime(MINUTE);
      await deliverPending(given.outbox([partner.batchReceiver()]));
    }
    assert.equal(partner.accepted.length, 9);
  },

  "batches grow again after an outage": async (given) => {
    const partner = Object.assign(new Partner(), { isDown: true });
    const outbox = given.outbox([partner.batchReceiver()]);
    await given.fire(outbox, ...events(7));
    await deliverPending(outbox);
    Object.assign(partner, { isDown: false, calls: 0 });
    await takeTime(MINUTE);
    assert.deepEqual([await deliverPending(outbox), partner.calls], [{ succeeded: 7 }, 3]);
  },

  "a bad event in every batch opens no circuit": async (given) => {
    const outbox = given.outbox([new Partner().batchReceiver()]);
    await given.fire(outbox, ...upTo(8).flatMap(() => events(10, 90)));
    const { failed, succeeded } = await deliverPending(outbox);
    assert.deepEqual([failed! + succeeded!, openings(given)], [80, []]);
  },

  "a long backoff does not delay the recovery": async (given) => {
    await assertSurvivesOutage(given, (partner) => partner.receiver({ backoff: { base: { minutes: 5 } } }));
  },

  "a cancelled probe does not close the circuit": async (given) => {
    const fail = ({ n }: { n: number }) => Promise.reject(n % 2 ? new PartnerError("503") : new NoLongerNeeded("paid"));
    const outbox = given.outbox([receiver(Synced, "crm", fail, BREAKER)]);
    await given.fire(outbox, ...events(99));
    await using _ = await given.relay(outbox);
    await takeTime(10_000);
    assert.equal(openings(given).length, 1);
  },

  "operators see the open circuit and the handler's own error": async (given) => {
    const partner = Object.assign(new Partner(), { isDown: true });
    const causes: unknown[] = [];
    const outbox = given.outbox([partner.receiver({ onFailure: ({ cause }) => causes.push(cause) })]);
    await given.fire(outbox, ...events(1));
    await using _ = await given.relay(outbox);
    await takeTime(2 * MINUTE);
    assert.match(given.logs.problems()[0]!, /\(PartnerError\).* does not count/);
    assert.match(openings(given)[0]!, /receiver crm is open after repeated failures \(PartnerError\)/);
    assert.match((await given.row()).lastError!, /^PartnerError: 503/);
    assert.ok(causes.length >= 5 && causes.every((cause) => cause instanceof PartnerError));
    assert.match((await checkOutbox(outbox)).map(({ what }) => what).join("\n"), /"crm".*circuit breaker open/);
  },

  "a quiet receiver's circuit opens in each of several outages": async (given) => {
    const partner = new Partner();
    const outbox = given.outbox([partner.receiver()], { settings: { wake: "poll" } });
    await using _ = await given.relay(outbox);
    for (const outage of upTo(3)) {
      partner.isDown = true;
      await given.fire(outbox, ...events(2));
      await takeTime(MINUTE);
      const findings = (await checkOutbox(outbox)).map(({ what }) => what).join("\n");
      assert.match(findings, /circuit breaker open/, `outage ${outage}`);
      partner.isDown = false;
      await takeTime(MINUTE);
      assert.equal(partner.accepted.length, 2 * outage);
    }
  },

  "giveUpAfter ends the wait": async (given) => {
    const outbox = given.outbox([new Partner().receiver({ giveUpAfter: { minutes: 1 } })]);
    await given.fire(outbox, Synced({ n: 100 }));
    await using _ = await given.relay(outbox);
    await takeTime(2 * MINUTE);
    assert.deepEqual(await tally(given), { "dead 0": 1 });
    assert.match((await given.row()).lastError!, /giveUpAfter.*PartnerError: 503/);
  },

  "control errors and deadlocks keep their meaning": async (given) => {
    const deadlock = Object.assign(new Error("deadlock"), { code: "40P01" });
    const errors = [new PermanentFailure("gone"), new NoLongerNeeded("paid"), new RetryAfter({ hours: 1 }), deadlock];
    const outbox = given.outbox([receiver(Synced, "crm", ({ n }) => Promise.reject(errors[n - 1]), BREAKER)]);
    await given.fire(outbox, ...events(4));
    await deliverPending(outbox);
    assert.deepEqual(await given.outcomes(), ["crm dead 1", "crm cancelled 1", "crm failed 1", "crm failed 1"]);
  },

  "each deliverPending of a new process makes a few calls during an outage": async (given) => {
    const partner = Object.assign(new Partner(), { isDown: true });
    const cold = () => given.outbox([partner.receiver()]);
    await given.fire(cold(), ...events(99));
    for (const _ of upTo(60)) {
      const { failed } = await deliverPending(cold());
      assert.ok(failed! <= 10, `${failed} calls`);
      await takeTime(MINUTE);
    }
    partner.isDown = false;
    await deliverPending(cold());
    assert.deepEqual(await tally(given), { "succeeded 1": 99 });
  },

  "many bad events end dead in a new process, once it has seen twenty new ones succeed": async (given) => {
    const partner = new Partner();
    const cold = () => given.outbox([partner.receiver({ maxAttempts: 1 })]);
    await given.fire(cold(), ...upTo(20).flatMap((n) => [Synced({ n: 100 * n }), Synced({ n })]));
    assert.deepEqual(await deliverPending(cold()), { failed: 20, succeeded: 20 });
    await given.fire(cold(), ...events(30));
    await takeTime(MINUTE);
    assert.deepEqual(await deliverPending(cold()), { succeeded: 30, dead: 20 });
  },

  "bad events at the head of the queue do not stop deliverPending": async (given) => {
    const partner = new Partner();
    const cold = () => given.outbox([partner.receiver({ maxAttempts: 1 })]);
    await given.fire(cold(), ...upTo(20).flatMap((n) => [Synced({ n: 100 * n }), Synced({ n })]));
    await deliverPending(cold());
    await takeTime(MINUTE);
    await given.fire(cold(), ...events(30));
    assert.deepEqual([await deliverPending(cold()), openings(given)], [{ failed: 20, succeeded: 30 }, []]);
  },

  "a run of bad events ends dead in a relay once new events succeed again": async (given) => {
    const outbox = given.outbox([new Partner().receiver()]);
    await given.fire(outbox, ...upTo(40).map((n) => Synced({ n: 100 * n })));
    await using _ = await given.relay(outbox);
    for (const n of upTo(30)) {
      await given.fire(outbox, Synced({ n }));
      await takeTime(5000);
    }
    assert.deepEqual(await tally(given), { "dead 5": 40, "succeeded 1": 30 });
  },

  "retries thin out while half of the events are bad": async (given) => {
    const outbox = given.outbox([new Partner().receiver({ maxAttempts: 1 })]);
    await given.fire(outbox, ...upTo(5).flatMap((n) => [Synced({ n: 100 * n }), Synced({ n })]), Synced({ n: 6 }));
    await deliverPending(outbox);
    const passAt = (minutes: number) => deliverPending(outbox, { now: later({ minutes }) });
    assert.deepEqual([await passAt(100), await passAt(107), await passAt(108)], [{ failed: 5 }, {}, { failed: 5 }]);
  },

  "a relay also probes with the oldest delivery, in case the newest are bad": async (given) => {
    const partner = new Partner();
    const outbox = given.outbox([partner.receiver({ concurrency: 1 })]);
    const bad = (count: number) => upTo(count).map(() => Synced({ n: 100 }));
    await given.fire(outbox, ...bad(6), ...events(5), ...bad(100));
    await using _ = await given.relay(outbox);
    await takeTime(15_000);
    assert.deepEqual(partner.accepted, upTo(5));
  },

  "RetryAfter uses all but the last attempt in an outage, and keeps its delay": async (given) => {
    const outbox = given.outbox([receiver(Synced, "crm", () => new RetryAfter({ minutes: 10 }), BREAKER)]);
    await given.fire(outbox, ...events(5));
    const counts = [];
    for (const minutes of [0, 10, 20, 30, 40, 49, 50]) {
      counts.push((await deliverPending(outbox, { now: later({ minutes }) })).failed ?? 0);
    }
    assert.deepEqual([counts, await tally(given)], [[5, 5, 5, 5, 5, 0, 5], { "failed 4": 5 }]);
  },

  "a quiet receiver's RetryAfter stops at maxAttempts": async (given) => {
    const outbox = given.outbox([receiver(Synced, "crm", () => new RetryAfter({ seconds: 3 }), BREAKER)]);
    await given.fire(outbox, ...events(4));
    await using _ = await given.relay(outbox);
    await takeTime(20_000);
    assert.deepEqual(await tally(given), { "dead 5": 4 });
  },

  "deliverPending stops repeating slow failures, although some deliveries have succeeded": async (given) => {
    const hang = ({ n }: { n: number }) => n % 2 === 0 && new Promise(() => {});
    const outbox = given.outbox([receiver(Synced, "crm", hang, { ...BREAKER, maxAttempts: 1 })]);
    await given.fire(outbox, ...events(20));
    // Ten first tries, five repeats, and one that starts while the fifth is being recorded.
    assert.deepEqual(await deliverPending(outbox), { succeeded: 10, failed: 16 });
  },

  "a pass with a limit claims again only for the receiver whose circuit opened": async (given) => {
    const Polled = event("polled");
    const outbox = given.outbox([
      Object.assign(new Partner(), { isDown: true }).receiver(),
      receiver(Polled, "poll", () => new RetryAfter({ seconds: 0 })),
    ]);
    await given.fire(outbox, Polled({}), ...events(50));
    assert.deepEqual(await deliverPending(outbox, { limit: 100 }), { failed: 11 });
    assert.equal((await given.row("poll")).attempts, 1);
  },

  "a handler that polls with RetryAfter opens no circuit, and stops at maxAttempts": async (given) => {
    const outbox = given.outbox([receiver(Synced, "crm", ({ n }, { attempt }) => {
      if (n === 1 || attempt < 3) throw new RetryAfter({ seconds: 3 });
    }, BREAKER)]);
    await using _ = await given.relay(outbox);
    for (const n of upTo(20)) {
      await given.fire(outbox, Synced({ n }));
      await takeTime(1000);
    }
    assert.equal((await given.outcomes())[0], "crm dead 5");
    await takeTime(10_000);
    assert.deepEqual([await tally(given), openings(given)], [{ "dead 5": 1, "succeeded 3": 19 }, []]);
  },

  "a failed batch halves the next, so a flaky partner still gets large ones": async (given) => {
    const sizes: number[] = [];
    const outbox = given.outbox([receiver(Synced, "crm", (all) => {
      if (sizes.push(all.length) % 2 === 1) throw new PartnerError("503");
    }, { ...BREAKER, batch: { max: 10 } })]);
    await given.fire(outbox, ...events(30));
    await deliverPending(outbox);
    assert.deepEqual(sizes, [10, 5, 10, 5]);
  },

  "deliverPending returns although slow failures keep coming due": async (given) => {
    const outbox = given.outbox([receiver(Synced, "crm", () => new Promise(() => {}), BREAKER)]);
    await given.fire(outbox, ...events(3));
    assert.ok((await deliverPending(outbox)).failed! <= 6);
    assert.deepEqual(await tally(given), { "failed 0": 3 });
  },

  "drainOutbox counts every failure": async (given) => {
    const outbox = given.outbox([Object.assign(new Partner(), { isDown: true }).receiver()]);
    await given.fire(outbox, ...events(3));
    assert.deepEqual(await drainOutbox(outbox), { failed: 12, dead: 3 });
  },

  "the option is refused where it cannot work": () => {
    const declare = (options: object) => () => receiver(Synced, "crm", () => {}, options);
    assert.throws(declare({ circuitBreaker: true }), /add one such as giveUpAfter/);
    assert.throws(declare({ ...BREAKER, site: "task" }), /does not work with site "task"/);
    assert.throws(declare({ ...BREAKER, circuitBreaker: { failures: 3 } }), /circuitBreaker must be/);
    assert.throws(declare({ circuitBreaker: true, mode: "inline" }), /requires mode "durable"/);
    return Promise.resolve();
  },
});
