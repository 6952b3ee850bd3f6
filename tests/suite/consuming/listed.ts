import assert from "node:assert/strict";
import {
  checkOutbox,
  consumer,
  type ConsumerOptions,
  deliverPending,
  event,
  fire,
  handle,
  NotYet,
  receiveMessage,
  receiver,
  RetryAfter,
  runRelay,
} from "../../../mod.ts";
import { outboxStatus } from "../../../src/operations/monitor/status.ts";
import { runOnce } from "../../../src/relay/run_once.ts";
import { StoppedClock } from "../../support/manual_time.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { clocked } from "../outbox/clocked.ts";
import { later } from "../outbox/given.ts";
import { aboutTime } from "../outbox/timing.ts";
import {
  age,
  billing,
  type Cases,
  comeDue,
  type Given,
  type Handler,
  rejection,
  states,
  upTo,
  withInbox,
} from "./given.ts";
import { message, OrderPlaced } from "./samples.ts";
import { Source } from "./source.ts";
import { quick, start } from "./worker.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

const Invoiced = event<null>("invoices.raised");

const failingOnce = (then: Handler = () => {}): Handler => (order, ctx) => {
  if (ctx.attempt === 1) throw new Error("no luck");
  return then(order, ctx);
};

/** A consumer for `createOutbox` to list. */
function declared(work: Handler, options: Partial<ConsumerOptions> = {}) {
  const retry = { backoff: { base: { hours: 100 }, cap: { hours: 100 } } };
  return consumer("billing", { handlers: { "order.placed": handle(OrderPlaced, work) }, retry, ...options });
}

/** Parks messages of `billing` that have failed once, and makes them due. */
async function parkDue(given: Given, count: number): Promise<void> {
  const failing = billing(given, failingOnce());
  for (const n of upTo(count)) await receiveMessage(failing, message({ key: `order-${n}` }));
  await comeDue(given);
}

const processed = (given: Given, count: number) =>
  waitFor(async () => (await states(given)).filter((state) => state === "processed 2").length === count, {
    what: "the parked messages to be processed",
  });

export const listedCases: Cases = {
  "a relay retries the parked messages of the consumers that its outbox lists": async (given) => {
    const mailed = Promise.withResolvers<void>();
    const listed = declared(failingOnce((_, ctx) => fire(ctx, Invoiced(null))));
    const receivers = [receiver(Invoiced, "mail", () => mailed.resolve())];
    const outbox = given.outbox(receivers, { consumers: [listed], settings: quick });
    await using _relay = await given.relay(outbox);
    assert.equal(await receiveMessage(listed, message()), "parked");
    await comeDue(given);
    await mailed.promise;
    assert.deepEqual(await states(given), ["processed 2"]);
    await waitFor(async () => (await given.storage.queries(monitorQueries).seenConsumers()).length === 1, {
      what: "the announcement",
    });
  },

  "a relay retries those of a consumer that is made with its outbox while it runs": async (given) => {
    const outbox = given.outbox([], { settings: quick });
    await parkDue(given, 2);
    await using _relay = await given.relay(outbox);
    billing(given, () => {}, { outbox });
    await processed(given, 2);
    assert.deepEqual(given.logs.problems("relay"), []);
  },

  "a relay that makes one pass retries them too": async (given) => {
    await parkDue(given, 2);
    await runRelay(given.outbox([], { consumers: [declared(() => {})] }), { passes: 1 });
    assert.deepEqual(await states(given), ["processed 2", "processed 2"]);
  },

  "a relay leaves a consumer's retries to its worker in the same process, until that stops": aboutTime(
    async (given) => {
      const listed = declared(() => {});
      await using _relay = await given.relay(given.outbox([], { consumers: [listed], settings: quick }));
      const worker = await start(listed, new Source());
      await parkDue(given, 5);
      await processed(given, 5);
      assert.equal((await worker.stop()).processed, 5);
      await parkDue(given, 1);
      await processed(given, 6);
    },
  ),

  "only a relay or a pass of the default lane retries messages": aboutTime(async (given) => {
    await parkDue(given, 1);
    const slow = receiver(Invoiced, "mail", () => {}, { lane: "slow" });
    const outbox = given.outbox([slow], { consumers: [declared(() => {})] });
    await deliverPending(outbox, { lane: "slow" });
    await using _relay = await given.relay(outbox, { lane: "slow" });
    await takeTime(30_000);
    assert.deepEqual(await states(given), ["parked 1"]);
  }),

  "a stopping relay interrupts a handler after its grace period, and uses no attempt": async (given) => {
    await parkDue(given, 1);
    const started = Promise.withResolvers<AbortSignal>();
    const listed = declared((_, { signal }) => (started.resolve(signal), new Promise(() => {})));
    // On a running clock, the relay would wait only five seconds for the release to be recorded.
    const { outbox, clock } = clocked(given, [], { consumers: [listed] });
    const grace = { milliseconds: 10 };
    const relay = await given.relay(outbox, { grace });
    const signal = await started.promise;
    const stopped = relay.stop();
    await waitFor(() => signal.aborted || clock.advance(grace), { what: "the interruption" });
    await stopped;
    assert.deepEqual(await states(given), ["parked 1"]);
    assert.deepEqual(
      await given.database.query(`select id from ${given.database.table("inbox")} where leased_until is not null`),
      [],
    );
  },

  "deliverPending retries every due message, and delivers what their handlers fire": async (given) => {
    await parkDue(given, 25);
    const listed = declared((_, ctx) => fire(ctx, Invoiced(null)));
    const outbox = given.outbox([receiver(Invoiced, "mail", () => {})], { consumers: [listed] });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 25 });
    assert.deepEqual(await states(given), Array(25).fill("processed 2"));
  },

  "deliverPending keeps to its limit and its signal": async (given) => {
    await parkDue(given, 4);
    const stop = new AbortController();
    let calls = 0;
    const outbox = given.outbox([], { consumers: [declared(() => void (++calls === 2 && stop.abort()))] });
    await deliverPending(outbox, { limit: 1 });
    await deliverPending(outbox, { signal: stop.signal });
    assert.deepEqual(await states(given), ["processed 2", "processed 2", "parked 1", "parked 1"]);
  },

  "deliverPending makes one attempt at the time that a test gives it": async (given) => {
    const listed = declared(() => assert.fail("no luck"));
    const outbox = given.outbox([], { consumers: [listed] });
    await receiveMessage(listed, message());
    await deliverPending(outbox, { now: later({ hours: 101 }) });
    assert.deepEqual(await states(given), ["parked 2"]);
  },

  "deliverPending prunes the inbox": async (given) => {
    const listed = declared(() => {});
    const outbox = given.outbox([], { consumers: [listed] });
    await receiveMessage(billing(given, () => {}), message());
    await age(given, 91);
    await deliverPending(outbox);
    assert.deepEqual(await states(given), []);
  },

  "a scheduled pass says when the next parked message is due": async (given) => {
    const listed = declared(failingOnce());
    const outbox = given.outbox([], { consumers: [listed] });
    const pass = () => runOnce(outbox, { deadlineMs: 600_000, concurrency: 1, signal: undefined });
    assert.equal((await pass()).nextDueInSeconds, null);
    await receiveMessage(listed, message());
    assert.ok((await pass()).nextDueInSeconds! > 0);
  },

  "a resend runs its parked message, and is a duplicate once that has succeeded": async (given) => {
    const attempts: number[] = [];
    const one = billing(given, (_, { attempt }) => {
      if (attempts.push(attempt) < 3) throw new Error("no luck");
    });
    const sent = message();
    const outcomes = [];
    for (const _ of upTo(4)) outcomes.push(await receiveMessage(one, sent));
    assert.deepEqual([outcomes, attempts], [["parked", "parked", "processed", "duplicate"], [1, 2, 3]]);
  },

  "a resend does not run a message that another worker has claimed": async (given) => {
    const sent = message();
    const one = billing(given, failingOnce());
    await receiveMessage(one, sent);
    await comeDue(given);
    await given.storage.inbox.claim({
      consumer: "billing",
      worker: "other",
      leaseMs: 600_000,
      limit: 1,
      outside: false,
    });
    assert.deepEqual([await receiveMessage(one, sent), await states(given)], ["duplicate", ["parked 1"]]);
  },

  "without a relay, each receiveMessage runs a few due retries after its own message": aboutTime(async (given) => {
    await parkDue(given, 7);
    const attempts: number[] = [];
    const one = billing(given, (_, { attempt }) => void attempts.push(attempt));
    assert.equal(await receiveMessage(one, message()), "processed");
    assert.deepEqual(attempts, [1, 2, 2, 2, 2, 2]);
    await receiveMessage(one, message());
    assert.deepEqual(attempts.slice(6), [1, 2, 2]);
  }),

  "receiveMessage does not retry its own message when the database's clock rounds up": async (given) => {
    using _clock = new StoppedClock();
    const storage = withInbox(given, { dueForMs: () => Promise.resolve(0.9) });
    const one = billing(given, () => Promise.reject(new RetryAfter({ seconds: 0 })), { storage });
    assert.equal(await receiveMessage(one, message()), "parked");
    assert.deepEqual(await states(given), ["parked 1"]);
  },

  "without a relay, receiveMessage prunes the inbox": async (given) => {
    await receiveMessage(billing(given, () => {}), message());
    await age(given, 91);
    await receiveMessage(billing(given, () => {}), message());
    assert.deepEqual(await states(given), ["processed 1"]);
  },

  "receiveMessage leaves a listed consumer's retries to the relays for a minute": aboutTime(async (given) => {
    const backoff = { base: { seconds: 1 }, cap: { seconds: 1 } };
    const listed = declared(failingOnce(), { retry: { backoff } });
    given.outbox([], { consumers: [listed] });
    const ignored = message({ topic: "order.shipped" });
    await receiveMessage(listed, message());
    await takeTime(30_000);
    await receiveMessage(listed, ignored);
    assert.deepEqual(await states(given), ["parked 1"]);
    await takeTime(60_000);
    await receiveMessage(listed, ignored);
    assert.deepEqual(await states(given), ["processed 2"]);
  }),

  "the status counts parked and dead messages, and the check warns of overdue ones": async (given) => {
    const outbox = given.outbox([]);
    assert.deepEqual((await outboxStatus(outbox)).consumers, []);
    await receiveMessage(billing(given, failingOnce(), { retry: { maxAttempts: 1 } }), message());
    await parkDue(given, 2);
    assert.deepEqual((await outboxStatus(outbox)).consumers, [
      { consumer: "billing", parked: 2, waiting: 0, claimed: 0, dead: 1, gap: 0, blocking: [] },
    ]);
    const warnings = (await checkOutbox(outbox)).filter(({ id, level }) => id === "W012" && level === "warning");
    assert.match(
      warnings.map(({ what }) => what).join(),
      /^consumer "billing" has parked messages whose retry has been due/,
    );
  },

  "a consumer without a database, or with several, says what to do": async (given) => {
    const listed = declared(() => {});
    assert.match(
      (await rejection(receiveMessage(listed, message()))).message,
      /no open outbox lists consumer "billing"/,
    );
    const [first] = upTo(2).map(() => given.outbox([], { consumers: [listed] }));
    assert.match((await rejection(receiveMessage(listed, message()))).message, /2 open outboxes .* the option outbox/);
    const other = receiveMessage(listed, message(), { outbox: given.outbox([]) });
    assert.match((await rejection(other)).message, /the given outbox does not list consumer "billing"/);
    assert.equal(await receiveMessage(listed, message(), { outbox: first! }), "processed");
  },

  "receiveMessage announces a listed consumer's topics, so that an older release parks them": async (given) => {
    const listed = declared(() => {});
    given.outbox([], { consumers: [listed] });
    await receiveMessage(listed, message());
    const older = billing(given, () => {}, { handlers: { other: handle(OrderPlaced, () => {}) } });
    assert.equal(await receiveMessage(older, message()), "parked");
  },

  "a pass at a set time runs a message that keeps postponing itself once": async (given) => {
    const runs: string[] = [];
    const listed = declared((_, { key }) => {
      runs.push(key!);
      throw new NotYet(new Date(Date.now() + 600_000));
    });
    const outbox = given.outbox([], { consumers: [listed] });
    const keys = upTo(12).map((n) => `order-${n}`);
    for (const key of keys) await receiveMessage(listed, message({ key }));
    for (const _ of upTo(2)) await deliverPending(outbox, { now: later({ hours: 1 }) });
    assert.deepEqual(runs.toSorted(), [...keys, ...keys, ...keys].sort());
  },

  "a scheduler is told to return within a minute for a key whose turn was not passed on": async (given) => {
    const listed = declared(() => assert.fail("no luck"), { ordered: true });
    const outbox = given.outbox([], { consumers: [listed] });
    for (const _ of upTo(2)) await receiveMessage(listed, message());
    await deliverPending(outbox);
    await given.database.query(`delete from ${given.database.table("inbox")} where attempts = 1`);
    assert.equal(
      (await runOnce(outbox, { deadlineMs: 600_000, concurrency: 1, signal: undefined })).nextDueInSeconds,
      60,
    );
  },

  "check reports an overdue message whose worker has died": async (given) => {
    await parkDue(given, 1);
    await given.storage.inbox.claim({ consumer: "billing", worker: "gone", leaseMs: 1000, limit: 1, outside: false });
    const findings = await checkOutbox(given.outbox([]), { now: later({ hours: 1 }) });
    assert.deepEqual(findings.filter(({ id }) => id === "W012").map(({ level }) => level), ["warning"]);
  },

  "a relay retries other keys while one key's retries wait for each other": async (given) => {
    const began = Promise.withResolvers<void>();
    const otherRan = Promise.withResolvers<void>();
    const work: Handler = (_, { key }) => key === "hot" ? (began.resolve(), otherRan.promise) : otherRan.resolve();
    const failing = billing(given, failingOnce(), { site: "outside" });
    for (const _ of upTo(2)) await receiveMessage(failing, message({ key: "hot" }));
    await comeDue(given);
    const outbox = given.outbox([], { consumers: [declared(work, { site: "outside" })], settings: quick });
    await using _relay = await given.relay(outbox, { concurrency: 4 });
    await began.promise;
    await receiveMessage(failing, message({ key: "cold" }));
    await comeDue(given);
    await processed(given, 3);
  },

  "a consumer uses the outbox that is still open": async (given) => {
    const listed = declared(() => {});
    const storage = given.changed({ close: () => Promise.resolve(), transaction: () => assert.fail("It is closed") });
    const closed = given.outbox([], { consumers: [listed], storage });
    const open = given.outbox([], { consumers: [listed] });
    await closed.close();
    assert.deepEqual([await receiveMessage(listed, message()), listed.storage === open.storage], ["processed", true]);
  },

  "createOutbox refuses a list of consumers that it cannot use": (given) => {
    const refused: [unknown, RegExp][] = [
      [declared(() => {}), /consumers must be a list/],
      [[{ name: "billing" }], /must be what consumer\(\) returned/],
      [[declared(() => {}), declared(() => {})], /two of its consumers are named "billing"/],
      [[billing(given, () => {})], /consumer "billing" has its own storage; remove that option/],
    ];
    for (const [consumers, error] of refused) assert.throws(() => given.outbox([], { consumers } as never), error);
    return Promise.resolve();
  },
};
