/**
 * The goal of `circuitBreaker`: no healthy delivery dies in an outage, and while the partner is up, none arrives over a
 * minute, or one pass, later than without the option. `OWED_SEED` chooses other traffic.
 */
import assert from "node:assert/strict";
import { env } from "node:process";
import { describe, it, type TestOptions } from "node:test";
import { Random } from "../../../proof/random.ts";
import { type Message, PASS_SECONDS, type Scenario, type Setup, SHAPES, simulate, WORKERS } from "./simulation.ts";

const seed = Number(env.OWED_SEED ?? 1);
const random = new Random(seed);
const OUTAGE = [30, 450] as const;

function burst(count: number, kind: Message["kind"], second = 1): Message[] {
  return Array.from({ length: count }, () => ({ second, kind }));
}

/** Messages at random times before `end`. All are healthy, but for a share of another kind. */
function stream(count: number, end: number, share = 0, other: Message["kind"] = "bad"): Message[] {
  return Array.from({ length: count }, () => ({
    second: 2 + random.below(end - 2),
    kind: random.next() < share ? other : "healthy",
  }));
}

const SCENARIOS: Record<string, Scenario & { readonly isClean?: true }> = {
  "a clean outage": {
    traffic: [...stream(20, 450), ...burst(150, "healthy", 40)],
    outage: OUTAGE,
    seconds: 600,
    isClean: true,
  },
  "healthy events behind 200 bad ones": {
    traffic: [...burst(200, "bad"), ...burst(5, "healthy"), ...stream(10, 100)],
    seconds: 240,
  },
  "healthy events between two runs of bad ones": {
    traffic: [...burst(50, "bad"), ...burst(10, "healthy"), ...burst(3, "bad")],
    seconds: 180,
  },
  "a third of the events are bad": { traffic: stream(90, 180, 1 / 3), seconds: 300 },
  "the partner fails half of its calls": { traffic: stream(100, 120), flakiness: 0.5, maxAttempts: 20, seconds: 1200 },
  "an outage after a run of bad events": {
    traffic: [...burst(50, "bad"), ...stream(20, 300)],
    outage: OUTAGE,
    seconds: 600,
  },
  "an outage, and the handler returns early for a tenth": {
    traffic: stream(80, 450, 0.1, "opted out"),
    outage: OUTAGE,
    seconds: 600,
  },
  "an outage, and the handler throws RetryAfter": {
    // Fewer than five failing deliveries would look like polls, which `maxAttempts` must still end.
    traffic: [...burst(5, "healthy", OUTAGE[0]), ...stream(40, 450)],
    outage: OUTAGE,
    throwsRetryAfter: true,
    seconds: 600,
  },
};

async function compare(scenario: typeof SCENARIOS[string], worker: Setup["worker"], shape: Setup["shape"]) {
  const without = await simulate(scenario, { worker, shape, seed, circuitBreaker: false });
  const withBreaker = await simulate(scenario, { worker, shape, seed, circuitBreaker: true });
  const passOf = (second: number) => Math.floor(second / PASS_SECONDS);
  function assertInTime(what: string, actual: number | undefined, expected: number) {
    assert.ok(actual !== undefined, `${what} never arrived`);
    const isInTime = worker === "a relay" ? actual <= expected + 60 : passOf(actual) <= passOf(expected) + 1;
    assert.ok(isInTime, `${what} arrived at ${actual} s instead of ${expected} s`);
  }
  for (const [n, { kind }] of scenario.traffic.entries()) {
    // What is lost without the option is due when the outage ends.
    const expected = without.arrivals.get(n) ?? scenario.outage?.[1] ?? Infinity;
    if (kind === "healthy") assertInTime(`message ${n}`, withBreaker.arrivals.get(n), expected);
    if (!shape.endsWith("targets")) continue;
    assertInTime(`the healthy target's message ${n}`, withBreaker.otherArrivals.get(n), without.otherArrivals.get(n)!);
  }
  if (!scenario.isClean) return;
  const callsPerMinute = withBreaker.callsInOutage / ((OUTAGE[1] - OUTAGE[0]) / 60);
  // A relay probes each second once every delivery has been tried, which a few batches achieve.
  const limit = worker !== "a relay" ? 20 : shape.startsWith("batches") ? 70 : 25;
  assert.ok(callsPerMinute <= limit, `${callsPerMinute} calls per minute`);
}

/** Registers the combinations. The sample has each scenario in one kind of pass, and two in a relay, which is slow. */
export function comparisons(part: "a sample" | "the rest", options: TestOptions = {}): void {
  for (const [index, [name, scenario]] of Object.entries(SCENARIOS).entries()) {
    describe(`circuitBreaker, seed ${seed}: ${name}`, () => {
      for (const [w, worker] of WORKERS.entries()) {
        for (const [s, shape] of SHAPES.entries()) {
          const hasWorker = worker === "a relay" ? /200 bad|returns early/.test(name) : w === 1 + index % 3;
          // The last shape combines two others, so the sample leaves it out.
          const isSampled = hasWorker && s === (index + w) % (SHAPES.length - 1);
          if (isSampled === (part === "a sample")) {
            it(`${worker}, ${shape}`, options, () => compare(scenario, worker, shape));
          }
        }
      }
    });
  }
}
