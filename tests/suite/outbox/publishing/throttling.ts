/** A publisher and an endpoint that refuses some of its requests. */
import assert from "node:assert/strict";
import {
  type Broker,
  deliverPending,
  event,
  publish,
  type PublishOptions,
  RetryAfter,
  retryNow,
} from "../../../../mod.ts";
import { unavailable } from "../../../../src/brokers/shared/errors.ts";
import { webhookBroker } from "../../../../src/brokers/webhook/mod.ts";
import { takeTime } from "../../../support/wait_for.ts";
import { type Cases, type Given, upTo } from "../given.ts";
import { aboutTime, each } from "../timing.ts";

const Paid = event<{ n: number; key?: string }>("invoice.paid", { key: ({ key }) => key ?? "account" });
const events = (count: number, after = 0) => upTo(count).map((n) => Paid({ n: after + n }));
const TO_ONE_TARGET = { targets: () => ["acme"] };

/** Refuses a request at once unless it `admits` it. Otherwise it answers after `tookMs`. */
class Endpoint {
  admits: (n: number) => boolean = () => false;
  refusal: ResponseInit = { status: 503 };
  tookMs = 20;
  running = 0;
  mostRunning = 0;
  refused = 0;
  readonly accepted: number[] = [];

  readonly broker = webhookBroker("http://127.0.0.1/hooks", {
    secret: `whsec_${btoa("k".repeat(32))}`,
    fetch: async (_url, init) => {
      const { n } = JSON.parse(new TextDecoder().decode(init!.body as Uint8Array)).data;
      await takeTime(5);
      if (!this.admits(n)) {
        this.refused++;
        return new Response(null, this.refusal);
      }
      this.mostRunning = Math.max(this.mostRunning, ++this.running);
      await takeTime(this.tookMs);
      this.running--;
      this.accepted.push(n);
      return new Response(null, { status: 204 });
    },
  });
}

function open(given: Given, broker: Broker, options: PublishOptions<{ n: number }> = {}) {
  const sendsToTargets = options.targets !== undefined;
  const publisher = publish({ ...broker, sendsToTargets }, Paid, { ordered: false, batch: 50, ...options });
  return given.outbox([publisher], { settings: { wake: "poll", backoff: { base: { seconds: 2 } } } });
}

/** Admits ten requests a second, and bursts of five. */
function tokenBucket() {
  let [tokens, filledAt] = [5, Date.now()];
  return () => {
    tokens = Math.min(5, tokens + (Date.now() - filledAt) / 100);
    filledAt = Date.now();
    if (tokens < 1) return false;
    tokens--;
    return true;
  };
}

/** Admits 20 requests in any ten seconds. Like HAProxy's limit, it counts the refused ones too. */
function slidingWindow() {
  let times: number[] = [];
  return () => {
    times = [...times.filter((time) => time > Date.now() - 10_000), Date.now()];
    return times.length <= 20;
  };
}

/** Admits 30 requests in the minute that begins with the first one, as Redis's INCR with EXPIRE does. */
function minuteWindow() {
  let [used, resetAt] = [0, 0];
  return () => {
    if (Date.now() >= resetAt) [used, resetAt] = [0, Date.now() + 60_000];
    return ++used <= 30;
  };
}

/** Returns how much of a backlog is accepted until just after the fourth minute has begun. */
async function acceptedInMinuteWindows(given: Given, options: PublishOptions): Promise<number> {
  const endpoint = Object.assign(new Endpoint(), { admits: minuteWindow() });
  const outbox = open(given, endpoint.broker, options);
  await given.fire(outbox, ...events(150));
  await using _ = await given.relay(outbox);
  await takeTime(190_000);
  return endpoint.accepted.length;
}

async function assertDrainsThroughSlidingWindow(given: Given, options: PublishOptions) {
  const endpoint = Object.assign(new Endpoint(), { admits: slidingWindow() });
  const outbox = open(given, endpoint.broker, options);
  await given.fire(outbox, ...upTo(150).map((n) => Paid({ n, key: `account ${n}` })));
  await using _ = await given.relay(outbox);
  await takeTime(360_000);
  assert.equal(endpoint.accepted.length, 150);
}

async function drainThroughRateLimit(given: Given, options: PublishOptions, seconds: number) {
  const endpoint = Object.assign(new Endpoint(), { admits: tokenBucket() });
  const outbox = open(given, endpoint.broker, options);
  await given.fire(outbox, ...events(60));
  await using _ = await given.relay(outbox);
  await takeTime(seconds * 1000);
  assert.deepEqual(new Set(await given.outcomes()), new Set(["publish.webhook succeeded 1"]));
  return endpoint;
}

async function assertNotFlooded(given: Given, options: PublishOptions, wrap = (broker: Broker) => broker) {
  const endpoint = new Endpoint();
  endpoint.refusal = { status: 429, headers: { "retry-after": "1" } };
  endpoint.admits = () => endpoint.running < 2;
  const outbox = open(given, wrap(endpoint.broker), options);
  await given.fire(outbox, ...events(250));
  await using _ = await given.relay(outbox);
  await takeTime(10_000);
  const { accepted, refused } = endpoint;
  assert.ok(accepted.length >= 20 && refused <= 50 + 2 * accepted.length, `${accepted.length} and ${refused} refused`);

  endpoint.admits = () => true;
  await takeTime(10_000);
  assert.equal(accepted.length, 250);
  assert.ok(endpoint.mostRunning >= 30, `${endpoint.mostRunning} at once after the limit was lifted`);
}

export const throttlingCases: Cases = each(aboutTime, {
  "a burst drains through a rate limit that sends no Retry-After": async (given) => {
    await drainThroughRateLimit(given, {}, 200);
  },

  "a target's burst drains through a rate limit": async (given) => {
    await drainThroughRateLimit(given, TO_ONE_TARGET, 200);
  },

  "an ordered key follows a rate limit, and keeps its order": async (given) => {
    assert.deepEqual((await drainThroughRateLimit(given, { ordered: true }, 10)).accepted, upTo(60));
  },

  "a burst drains through a limit that counts refused requests": (given) => assertDrainsThroughSlidingWindow(given, {}),

  "a target's ordered keys drain through a limit that counts refused requests": (given) =>
    assertDrainsThroughSlidingWindow(given, { ...TO_ONE_TARGET, ordered: true }),

  "a limit per minute that sends no Retry-After is used in full if a burst exhausts it": async (given) => {
    assert.equal(await acceptedInMinuteWindows(given, {}), 4 * 30);
  },

  "a rateLimit equal to the endpoint's limit per minute uses all of it": async (given) => {
    assert.equal(await acceptedInMinuteWindows(given, { rateLimit: { max: 30, per: { minutes: 1 } } }), 4 * 30);
  },

  "a publisher sends fewer at once while it is refused": (given) => assertNotFlooded(given, {}),

  "a target is sent fewer at once while it refuses": (given) => assertNotFlooded(given, TO_ONE_TARGET),

  "a broker that reports throttling is sent fewer at once": (given) =>
    assertNotFlooded(given, {}, (broker) => ({
      ...broker,
      send: (message, options) =>
        broker.send(message, options).catch(() => Promise.reject(unavailable("sqs", "throttled", "Throttling"))),
    })),

  "messages that are always refused do not hold up the others": async (given) => {
    const endpoint = Object.assign(new Endpoint(), { admits: (n: number) => n > 40 });
    const outbox = open(given, endpoint.broker);
    await given.fire(outbox, ...events(40));
    await using _ = await given.relay(outbox);
    await takeTime(5_000);
    await given.fire(outbox, ...events(10, 40));
    await takeTime(3_000);
    assert.deepEqual([endpoint.accepted.length, endpoint.refused], [10, 40]);
  },

  "the retries of messages that are always refused do not lengthen the wait": async (given) => {
    const endpoint = Object.assign(new Endpoint(), { admits: (n: number) => n > 40 });
    const outbox = open(given, endpoint.broker);
    await given.fire(outbox, ...events(40));
    await using _ = await given.relay(outbox);
    await takeTime(5_000);
    for (const n of upTo(8)) {
      await given.fire(outbox, Paid({ n: 40 + n }));
      await takeTime(15_000);
      assert.equal(endpoint.accepted.length, n);
    }
    assert.ok(endpoint.refused >= 120, `${endpoint.refused} refused`);
  },

  "a key that is always refused does not suspend every pass": async (given) => {
    const endpoint = Object.assign(new Endpoint(), { admits: (n: number) => n > 0 });
    const cold = () => open(given, endpoint.broker, { ordered: true });
    await given.fire(cold(), Paid({ n: 0, key: "refused" }), ...events(20));
    for (const _ of upTo(4)) {
      await deliverPending(cold());
      await takeTime(500);
    }
    assert.deepEqual([endpoint.accepted, endpoint.refused], [upTo(20), 2]);
  },

  "keys that are always refused do not take every probe of a relay": async (given) => {
    const endpoint = Object.assign(new Endpoint(), { admits: (n: number) => n > 0 });
    const outbox = open(given, endpoint.broker, { ordered: true });
    await given.fire(outbox, ...upTo(45).map((key) => Paid({ n: 0, key: `refused ${key}` })));
    await using _ = await given.relay(outbox);
    const backlogs: number[] = [];
    for (const n of upTo(200)) {
      await takeTime(2_000);
      backlogs.push(n - 1 - endpoint.accepted.length);
      // These keys sort last, so the scan of keys meets the refused ones first.
      await given.fire(outbox, Paid({ n, key: `working ${n}` }));
    }
    // The working keys fall behind during each run of refused probes, so a single moment would show only its phase.
    assert.equal(Math.min(...backlogs.slice(100)), 0, "The working keys should still catch up in the second half");
  },

  "retries that keep getting Retry-After take no more slots": async (given) => {
    const endpoint = Object.assign(new Endpoint(), { refusal: { status: 429, headers: { "retry-after": "1" } } });
    const outbox = open(given, endpoint.broker);
    await given.fire(outbox, ...events(20));
    await using _ = await given.relay(outbox);
    await takeTime(60_000);
    endpoint.admits = () => true;
    await takeTime(5_000);
    assert.ok(endpoint.mostRunning >= 18, `${endpoint.mostRunning} at once`);
  },

  "an endpoint that sends no Retry-After is not flooded either": async (given) => {
    const endpoint = new Endpoint();
    endpoint.admits = () => endpoint.running < 2;
    const outbox = open(given, endpoint.broker);
    await given.fire(outbox, ...events(250));
    await using _ = await given.relay(outbox);
    await takeTime(25_000);
    assert.ok(endpoint.accepted.length >= 100, `${endpoint.accepted.length} of 250 first tries accepted`);
  },

  "an endpoint that refuses everything is probed twice a minute, or when an operator asks": async (given) => {
    const endpoint = new Endpoint();
    const outbox = open(given, endpoint.broker);
    await given.fire(outbox, ...events(60));
    await using _ = await given.relay(outbox);
    await takeTime(400_000);
    endpoint.refused = 0;
    await takeTime(60_000);
    assert.equal(endpoint.refused, 2);

    while (endpoint.refused === 2) await takeTime(1_000);
    endpoint.admits = () => true;
    await retryNow(outbox);
    await takeTime(5_000);
    assert.equal(endpoint.accepted.length, 60);
  },

  "an ordered message that is always refused backs off, and onFailure gets a RetryAfter": async (given) => {
    const causes: unknown[] = [];
    const outbox = open(given, new Endpoint().broker, { ordered: true, onFailure: ({ cause }) => causes.push(cause) });
    await given.fire(outbox, ...events(1));
    await using _ = await given.relay(outbox);
    await takeTime(30_000);
    assert.deepEqual(causes.map((cause) => cause instanceof RetryAfter && cause.waitMs), Array(8).fill(30_000));
  },

  "Retry-After is obeyed in full, also by an ordered message": async (given) => {
    const endpoint = Object.assign(new Endpoint(), { refusal: { status: 429, headers: { "retry-after": "30" } } });
    const outbox = open(given, endpoint.broker, { ordered: true });
    await given.fire(outbox, ...events(2));
    await using _ = await given.relay(outbox);
    await takeTime(29_000);
    assert.equal(endpoint.refused, 1);
  },

  "a throttled target's backlog does not hide others from a relay with one slot": async (given) => {
    const endpoint = Object.assign(new Endpoint(), { admits: (n: number) => n > 50, tookMs: 5_000 });
    const outbox = open(given, endpoint.broker, { targets: ({ n }) => [n <= 300 ? "throttled" : "other"] });
    await given.fire(outbox, ...events(300));
    await using _ = await given.relay(outbox, { concurrency: 1 });
    await takeTime(6_000);
    await given.fire(outbox, ...events(1, 300));
    await takeTime(8_000);
    assert.ok(endpoint.accepted.includes(301), `accepted ${endpoint.accepted}`);
  },
});
