/** One working target beside three times as many down ones as there are slots. */
import assert from "node:assert/strict";
import {
  event,
  pause,
  publish,
  type Receiver,
  receiver,
  type ReceiverOptions,
  resume,
  RetryAfter,
} from "../../../../mod.ts";
import { unavailable } from "../../../../src/brokers/shared/errors.ts";
import { takeTime } from "../../../support/wait_for.ts";
import { type Cases, type Given, upTo } from "../given.ts";
import { aboutTime, each } from "../timing.ts";

const Sent = event<{ to: string }>("sent", { key: () => "account" });
const OPTIONS = {
  targets: (payload: unknown) => [(payload as { to: string }).to],
  maxAttempts: 100,
  giveUpAfter: { days: 1 },
  backoff: { base: { seconds: 1 }, cap: { seconds: 1 } },
};
const EVENTS = 25;

type Declare = (call: (target: string) => Promise<void>) => Receiver;

const asReceiver = (options: ReceiverOptions = {}): Declare => (call) =>
  receiver(Sent, "crm", ({ to }) => call(to), { ...OPTIONS, ...options });

const inBatches = (options: ReceiverOptions): Declare => (call) =>
  receiver(Sent, "crm", async (all, ctx) => {
    await Promise.all(all.map(({ to }, index) => call(to).catch((error) => ctx.fail(index, error))));
  }, { ...OPTIONS, ...options, batch: { max: 10 } });

const asPublisher = (ordered: boolean): Declare => (call) => {
  const broker = { name: "hooks", sendsToTargets: true, send: ({ target }: { target?: string }) => call(target!) };
  return publish(broker, Sent, { ...OPTIONS, batch: 10, ordered });
};

interface Scenario {
  /** How long a call to a down target takes, and how it fails. */
  readonly failMs?: number;
  readonly error?: Error;
  /** How long a call to the working target takes. It gets events only slightly less often. */
  readonly workMs?: number;
  /** Whether another relay has already tried the down targets. */
  readonly restarts?: boolean;
}

const HUNG = { error: unavailable("hooks", "noReply", "no answer") };
const FAST = { failMs: 900, workMs: 400 };

async function assertKeepsUp(given: Given, declare: Declare, scenario: Scenario = {}) {
  const { failMs = 10_000, error = new Error("500"), workMs = 1_200, restarts } = scenario;
  const accepted: string[] = [];
  let isDown = true;
  const call = async (target: string) => {
    const fails = isDown && target !== "working";
    await takeTime(fails ? failMs : workMs);
    if (fails) throw error;
    accepted.push(target);
  };
  const open = () => given.outbox([declare(call)], { settings: { wake: "poll" } });
  const outbox = open();
  await given.fire(outbox, ...upTo(60).map((n) => Sent({ to: `down ${n % 30}` })));
  if (restarts) {
    await using _ = await given.relay(open());
    await takeTime(50_000);
  }
  await using _ = await given.relay(outbox, { concurrency: 10 });
  await takeTime(Math.max(12 * failMs, 40_000));
  for (const _ of upTo(EVENTS)) {
    await given.fire(outbox, Sent({ to: "working" }));
    await takeTime(1.5 * workMs);
  }
  await takeTime(3_000);
  assert.equal(accepted.length, EVENTS);

  isDown = false;
  await takeTime(45_000);
  assert.equal(accepted.length, EVENTS + 60);
}

interface Remedy {
  readonly timeoutMs?: number;
  readonly slots?: number;
  readonly pausesHungTargets?: boolean;
}

const HUNG_ENDPOINTS = 20;
/** More than the working endpoint gets turns for while the hung ones get two each. */
const BURST = 5;

/**
 * Runs two relays, one after the other, beside hung endpoints. Returns how many seconds each needed to start a burst
 * of webhooks to a slow endpoint that works.
 */
async function waitsAfterStart(given: Given, remedy: Remedy = {}): Promise<number[]> {
  const { timeoutMs = 15_000, slots = 10, pausesHungTargets } = remedy;
  let calls = 0;
  const send = async ({ target }: { target?: string }) => {
    if (target === "working") calls++;
    await takeTime(target === "working" ? 1_200 : timeoutMs);
    if (target !== "working") throw HUNG.error;
  };
  const broker = { name: "hooks", sendsToTargets: true, send };
  const open = () => given.outbox([publish(broker, Sent, { ...OPTIONS, batch: slots, ordered: false })]);
  const outbox = open();
  const hung = upTo(HUNG_ENDPOINTS).map((n) => `down ${n}`);
  await given.fire(outbox, ...hung.map((to) => Sent({ to })));
  for (const target of pausesHungTargets ? hung : []) await pause(outbox, { receiver: "publish.hooks", target });
  const waits: number[] = [];
  for (const _ of upTo(2)) {
    await using _relay = await given.relay(open());
    const expected = calls + BURST;
    await given.fire(outbox, ...upTo(BURST).map(() => Sent({ to: "working" })));
    let seconds = 0;
    for (; calls < expected; seconds++) await takeTime(1_000);
    waits.push(seconds);
  }
  return waits;
}

export const downTargetCases: Cases = each(aboutTime, {
  "a slow endpoint keeps up beside hung ones": (given) => assertKeepsUp(given, asPublisher(false), HUNG),

  "an ordered key keeps up beside hung endpoints": (given) => assertKeepsUp(given, asPublisher(true), HUNG),

  "an endpoint keeps up after a restart, when the hung ones have only retries": (given) =>
    assertKeepsUp(given, asPublisher(true), { ...HUNG, restarts: true }),

  "a slow endpoint waits for two calls to each hung one, and again after a restart": async (given) => {
    const waits = await waitsAfterStart(given);
    // Two calls of 15 seconds to each of 20 endpoints take 60 seconds in 10 slots.
    assert.ok(waits.every((seconds) => seconds >= 60 && seconds < 90), `waited ${waits} seconds`);
  },

  "a shorter timeout shortens the wait for two calls to each hung endpoint": async (given) => {
    const waits = await waitsAfterStart(given, { timeoutMs: 5_000 });
    assert.ok(waits.every((seconds) => seconds < 35), `waited ${waits} seconds`);
  },

  "twice as many slots as hung endpoints avoid the wait for two calls to each": async (given) => {
    assert.deepEqual(await waitsAfterStart(given, { slots: 2 * HUNG_ENDPOINTS }), [1, 1]);
  },

  "pausing the hung endpoints avoids the wait for two calls to each, also after a restart": async (given) => {
    assert.deepEqual(await waitsAfterStart(given, { pausesHungTargets: true }), [1, 1]);
  },

  "an endpoint keeps up beside ones that answer slowly with errors": (given) =>
    assertKeepsUp(given, asPublisher(false)),

  "a receiver's target keeps up beside ones that time out": (given) =>
    assertKeepsUp(given, asReceiver({ timeout: { seconds: 9 } })),

  "a batch receiver's target keeps up beside ones that time out": (given) =>
    assertKeepsUp(given, inBatches({ timeout: { seconds: 9 } })),

  "a target keeps up beside failing ones that each have their own batch": (given) =>
    assertKeepsUp(given, inBatches({ perTarget: { concurrency: 2 } })),

  "a target keeps up beside ones that ask for a pause": (given) => {
    const error = new RetryAfter({ milliseconds: 500 }, { counts: false, pauses: "target" });
    return assertKeepsUp(given, asReceiver(), { ...FAST, error });
  },

  "targets that have asked for pauses still share batches": async (given) => {
    const sizes: number[] = [];
    let isThrottled = true;
    const outbox = given.outbox([receiver(Sent, "crm", (all) => {
      if (isThrottled) throw new RetryAfter({ seconds: 2 }, { counts: false, pauses: "target" });
      sizes.push(all.length);
    }, { ...OPTIONS, batch: { max: 10 } })]);
    await using _ = await given.relay(outbox);
    // At different times, so that each target fails in a batch of its own.
    for (const n of upTo(5)) await Promise.all([given.fire(outbox, Sent({ to: `shop ${n}` })), takeTime(500)]);
    await takeTime(20_000);
    await pause(outbox, { receiver: "crm" });
    await takeTime(10_000);
    isThrottled = false;
    await resume(outbox, { receiver: "crm" });
    await takeTime(5_000);
    assert.deepEqual(sizes, [5]);
  },

  "a target keeps up beside open circuits": (given) => assertKeepsUp(given, asReceiver({ circuitBreaker: true }), FAST),

  "a batch receiver's target keeps up beside open circuits": (given) =>
    assertKeepsUp(given, inBatches({ circuitBreaker: true }), FAST),
});
