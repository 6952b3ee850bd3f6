import assert from "node:assert/strict";
import { it } from "node:test";
import { event, receiver, type ReceiverOptions } from "../../../../mod.ts";
import { Admission, type AdmissionOptions } from "../../../../src/delivery/admission/admission.ts";
import { Suspensions } from "../../../../src/delivery/breaker/suspensions.ts";
import { hasSlotFor, holdOf, nextToStart, planClaims, planTargets } from "../../../../src/delivery/admission/policy.ts";
import { Rotation } from "../../../../src/delivery/admission/receiver_state.ts";
import type { CallResult, TargetState } from "../../../../src/delivery/admission/target_shares.ts";
import { MAX_TARGETS } from "../../../../src/delivery/breaker/destination.ts";

const Happened = event<object>("admission.happened");
const fansOut = { targets: () => [] };
const names = (count: number) => Array.from({ length: count }, (_, i) => `n${i}`);

/** The admission policy of a relay with default settings. */
function given(declared: Record<string, ReceiverOptions>, options: Partial<AdmissionOptions> = {}) {
  const clock = { now: 0 };
  const now = () => clock.now;
  const suspensions = new Suspensions(now);
  const receivers = new Map(
    Object.entries(declared).map(([key, own]) => [key, receiver(Happened, key, () => {}, own)]),
  );
  const rotation = new Rotation();
  const admission = new Admission(
    {
      concurrency: 10,
      reservedSlots: 3,
      serial: false,
      claimsInDueOrder: false,
      isFair: true,
      receivers: [...receivers.keys()],
      suspensions,
      ...options,
    },
    {
      receivers,
      now,
      rotation,
      fairLanes: new Set(["fair"]),
      isPaused: (key) => key === "paused",
      hasPausedTarget: () => false,
      batchRoom: () => 0,
    },
  );
  const hold = (key: string, target?: string) => holdOf(admission, admission.stateOf(key), target);
  const plan = (size = 100) =>
    planClaims(admission, size).map(({ kind, receivers, limit }) => `${limit} ${kind} of ${receivers}`);
  /** Starts up to `most` deliveries, and returns the functions that end them. */
  const start = (key: string, name = "", most = Infinity) => {
    const state = admission.stateOf(key);
    const ends: ((result?: CallResult) => void)[] = [];
    while (ends.length < most && !hold(key, name)) {
      admission.onStarted(state, name, state.targets?.get(name));
      state.pool.acquire(state);
      const slot = state.targets?.acquire(state.targets.get(name));
      ends.push((result) => (state.pool.release(state), state.targets?.release(slot!, result)));
    }
    return ends;
  };
  const quotas = (key: string, targets: string[], limit = 100) => {
    admission.stateOf(key).targets!.discover(targets, () => rotation.next());
    return Object.fromEntries(planTargets(admission, admission.stateOf(key), targets, limit));
  };
  /** Runs one delivery of each target for the given time. */
  const run = (key: string, targets: string[], ms: number, result?: CallResult) => {
    for (const target of targets) {
      const [end] = start(key, target, 1);
      clock.now += ms;
      end!(result);
    }
  };
  return { admission, clock, suspensions, plan, hold, start, quotas, run };
}

it("names the rule that holds a delivery", () => {
  const { hold, start, suspensions } = given(
    { paused: {}, late: {}, mail: { lane: "mail" }, capped: { concurrency: 2 }, busy: {}, idle: {} },
    { fitsDeadline: (key) => key !== "late", reservedSlots: 1 },
  );
  suspensions.suspend("mail", 10);
  assert.deepEqual([start("capped").length, start("busy").length], [2, 7]);
  assert.deepEqual(
    ["paused", "late", "mail", "capped", "busy", "idle"].map((key) => hold(key)),
    ["paused", "deadline", "suspended", "concurrency", "reserved", undefined],
  );
  start("idle");
  assert.equal(hold("idle"), "slots");
});

it("does not blame a concurrency limit for a destination's refusals", () => {
  const { admission, hold, start } = given({ hooks: fansOut, bus: {} });
  for (const [key, target] of [["hooks", "acme"], ["bus", ""]] as const) {
    admission.stateOf(key).onRefused(target, 8);
    assert.equal(start(key, target).length, 2);
    assert.equal(hold(key, target), "suspended");
  }
  assert.equal(hold("hooks", "globex"), undefined);
});

/** Ten targets that fail slowly and ten that fail fast, each after two failed calls. */
function givenDownTargets(options: Partial<AdmissionOptions> = {}) {
  const policy = given({ hooks: fansOut }, options);
  const [hung, refusing] = [names(10), names(20).slice(10)];
  for (let round = 0; round < 2; round++) {
    policy.run("hooks", hung, 2_000, "failed");
    policy.run("hooks", refusing, 200, "unavailable");
  }
  const granted = (targets: string[]) => Object.keys(policy.quotas("hooks", targets)).length;
  return { ...policy, hung, refusing, granted, targets: policy.admission.stateOf("hooks").targets! };
}

it("caps each kind of down target, but only while a working one needs slots", () => {
  const { admission, clock, hung, refusing, granted } = givenDownTargets();
  assert.deepEqual([granted(hung), granted(refusing)], [8, 10]);
  admission.onTargetSkipped(admission.stateOf("hooks"), "working");
  assert.deepEqual([granted(hung), granted(refusing), granted([...hung, ...refusing])], [3, 3, 6]);
  clock.now += 5_000;
  admission.onTargetSkipped(admission.stateOf("hooks"), hung[0]!);
  assert.equal(granted(hung), 8);
});

it("names the cap on down targets, so that their wait is not taken for a stall", () => {
  const { targets, hung, start, hold } = givenDownTargets();
  targets.onPlanned(["working"], new Map());
  const ends = hung.flatMap((name) => start("hooks", name, 1));
  assert.deepEqual([ends.length, hold("hooks", hung[9]), hold("hooks", "working")], [3, "reserved", undefined]);
  ends[0]!();
  assert.equal(hold("hooks", hung[9]), undefined);
});

it("does not cap down targets without reserved slots", () => {
  const { targets, hung, granted } = givenDownTargets({ reservedSlots: 0 });
  targets.onPlanned(["working"], new Map());
  assert.equal(granted(hung), 10);
});

it("counts a target as down only after successive calls have failed for ten seconds", () => {
  const { targets, hung, start, run, clock } = givenDownTargets();
  for (const end of start("hooks", "overlapping", 3)) {
    clock.now += 10_000;
    end("unavailable");
  }
  run("hooks", Array(4).fill("brief"), 2_000, "failed");
  run("hooks", Array(30).fill("bad events"), 500, "failed");
  run("hooks", [hung[0]!], 10);
  run("hooks", [hung[0]!], 2_000, "failed");
  assert.deepEqual(
    ["overlapping", "brief", "bad events", ...hung].filter((name) => targets.peek(name).down),
    hung.slice(1),
  );
});

it("keeps an equal share for a backlogged receiver until a claim finds no rows", () => {
  const { admission, start, plan } = given({ a: {}, b: {} });
  admission.onSlotWaitTimeout(admission.stateOf("b"), undefined, 0);
  start("b", "", 1);
  assert.equal(start("a").length, 5);
  assert.deepEqual(plan(), ["4 oldest of b", "100 oldest of a"]);
  admission.onClaimed(new Set("ab"), []);
  assert.equal(start("a").length, 4);
});

it("gives turns to more backlogged receivers than slots", () => {
  const { admission, start } = given({ a: {}, b: {}, c: {}, d: {} }, { concurrency: 2, reservedSlots: 1 });
  for (const key of "abcd") admission.onSlotWaitTimeout(admission.stateOf(key), undefined, 0);
  const turns = names(8).map(() => {
    const key = planClaims(admission, 100)[0]!.receivers[0]!;
    start(key, "", 1)[0]!();
    return key;
  });
  assert.equal(turns.join(""), "abcdabcd");
});

it("gives each kind of claim its turn, starting with the one served longest ago", () => {
  const { plan, run } = given({
    a: {},
    b: {},
    paused: {},
    keyed: { ordered: true },
    hook: fansOut,
    limited: { globalConcurrency: 3 },
  });
  for (const key of ["a", "hook", "limited", "b", "keyed"]) run(key, [""], 1);
  assert.deepEqual(plan(), ["100 targets of hook", "3 oldest of limited", "100 oldest of a,b", "100 ordered of keyed"]);
});

it("claims a fair lane's busy receivers separately, and its idle ones together", () => {
  const fair = { lane: "fair" };
  const { admission, plan } = given({ a: fair, b: fair, c: fair, other: {} });
  admission.onClaimed(new Set(["a", "b", "c", "other"]), [{ receiverKey: "a" }, { receiverKey: "other" }]);
  assert.deepEqual(plan(), ["100 oldest of a", "100 oldest of b,c", "100 oldest of other"]);
});

it("keeps a target's turn until one of its rows starts, and puts a new target last", () => {
  const { quotas, run } = given({ hook: fansOut });
  const next = (...targets: string[]) => Object.keys(quotas("hook", targets, 1)).join();
  assert.deepEqual([next("a", "b"), next("b", "a")], ["a", "a"]);
  run("hook", ["a"], 1);
  assert.equal(next("new", "a", "b"), "b");
  run("hook", ["b"], 1);
  assert.equal(next("new", "a", "b"), "a");
});

it("claims for a fast target out of turn when new ones have to leave the last slot free", () => {
  const { quotas, run, start } = given({ hook: { ...fansOut, concurrency: 4 } });
  run("hook", ["fast"], 1);
  quotas("hook", names(20));
  run("hook", ["fast"], 1);
  for (const name of names(3)) start("hook", name, 1);
  assert.deepEqual(quotas("hook", ["n3", "fast"], 1), { fast: 1 });
});

it("keeps a new target's turn while a fast one is running", () => {
  const { quotas, run, start } = given({ hook: { ...fansOut, concurrency: 4 } });
  const fast = ["a", "b", "c", "d"];
  run("hook", fast, 1);
  quotas("hook", names(20));
  run("hook", names(3), 2_000);
  run("hook", fast, 1);
  for (const name of fast.slice(0, 3)) start("hook", name, 1);
  assert.deepEqual(quotas("hook", ["d", "n3"], 1), { n3: 1 });
});

it("claims nothing for a rate-limited receiver that cannot start it", () => {
  const { plan, start } = given({ a: { concurrency: 1, rateLimit: { max: 9, per: { hours: 1 } } }, b: {} });
  start("a");
  assert.deepEqual(plan(), ["100 oldest of b"]);
});

it("reserves a fifth of the slots for other targets", () => {
  const { start, quotas } = given({ hook: fansOut });
  assert.deepEqual(quotas("hook", ["hung"]), { hung: 8 });
  assert.equal(start("hook", "hung").length, 8);
  assert.deepEqual(quotas("hook", ["hung", "healthy"]), { healthy: 1 });
  assert.equal(given({ hook: fansOut }, { reservedSlots: 0 }).start("hook", "only").length, 10);
});

it("keeps twenty slow targets out of the reserve, and to half while a fast one waits", () => {
  const { admission, start, run, clock } = given({ hook: fansOut });
  const startSlow = () => names(20).flatMap((target) => start("hook", target, 1));
  run("hook", names(20), 2000);
  run("hook", ["fast"], 500);
  const slow = startSlow();
  assert.deepEqual([slow.length, start("hook", "fast").length], [8, 1]);
  assert.equal(hasSlotFor(admission, admission.stateOf("hook"), "n19"), false);
  clock.now += 999;
  assert.equal(hasSlotFor(admission, admission.stateOf("hook"), "fast"), false);
  admission.onTargetSkipped(admission.stateOf("hook"), "fast");
  clock.now += 1;
  for (const end of slow) end();
  assert.equal(startSlow().length, 5);
});

it("starts a broadcast's first idle target without ranking the rest, unless a less busy receiver waits", () => {
  const { admission, start } = given({ hook: fansOut, mail: {} });
  const seen = new Set<string>();
  const queueOf = (key: string, name: string) => {
    const state = admission.stateOf(key);
    state.queued++;
    return {
      state,
      firstRow: { target: name },
      get target() {
        seen.add(name);
        return state.targets?.get(name);
      },
    };
  };
  start("hook", "n0", 2);
  start("mail", "", 1);
  const broadcast = names(1000).map((name) => queueOf("hook", name));
  assert.equal(nextToStart(admission, broadcast, () => false), broadcast[1]);
  assert.deepEqual([...seen], ["n0", "n1"]);
  const mail = queueOf("mail", "");
  assert.equal(nextToStart(admission, [...broadcast, mail], () => false), mail);
});

it("keeps a slot when twenty new targets hang together", () => {
  const { start, quotas } = given({ hook: fansOut });
  quotas("hook", names(20));
  assert.equal(names(20).flatMap((target) => start("hook", target, 1)).length, 9);
  assert.deepEqual(quotas("hook", [...names(20), "healthy"]), { healthy: 1 });
});

it("keeps a slot while twenty new targets turn out to be slow", () => {
  const { start, quotas, run } = given({ hook: fansOut });
  quotas("hook", names(20));
  run("hook", names(15), 2000);
  assert.equal(names(20).reverse().flatMap((target) => start("hook", target, 1)).length, 9);
});

it("starts a healthy target after another receiver has taken its reserve", () => {
  const { start, clock } = given({ hook: fansOut, a: {}, b: {}, c: {}, d: {} });
  assert.deepEqual([start("hook", "hung").length, start("a").length], [6, 1]);
  clock.now += 1000;
  assert.deepEqual(["hung", "healthy", "other"].map((target) => start("hook", target).length), [0, 1, 0]);
});

it("keeps a receiver to its share when one new target after another hangs", () => {
  const hungSlots = (options: ReceiverOptions): number => {
    const { admission, start, clock } = given({ hook: options, mail: {}, idle: {} });
    admission.onSlotWaitTimeout(admission.stateOf("mail"), undefined, 0);
    start("mail", "", 1);
    for (const target of names(20)) {
      start("hook", target, 1);
      clock.now += 1000;
    }
    return admission.stateOf("hook").running;
  };
  assert.deepEqual([hungSlots({}), hungSlots(fansOut)], [5, 5]);
});

it("lends only one slot to a receiver whose share has shrunk", () => {
  const { admission, start, clock } = given({ hook: fansOut, mail: {} });
  start("hook", "hung", 5);
  admission.onSlotWaitTimeout(admission.stateOf("mail"), undefined, 0);
  start("mail", "", 1);
  const started = names(3).map((target) => {
    clock.now += 1000;
    return start("hook", target).length;
  });
  assert.deepEqual(started, [1, 0, 0]);
});

it("lends a slot when a healthy target gave one back, and another receiver took it", () => {
  const others = names(9);
  const { admission, start, clock } = given({ hook: fansOut, ...Object.fromEntries(others.map((key) => [key, {}])) });
  const [endHealthy] = start("hook", "healthy", 1);
  for (const key of others.slice(0, 5)) start(key, "", 1);
  assert.equal(start("hook", "hung", 1).length, 1);
  endHealthy!();
  start("n5", "", 1);
  clock.now += 1000;
  assert.equal(admission.stateOf("hook").available, 0);
  assert.equal(start("hook", "healthy").length, 1);
});

it("fills whole claims for fast targets", () => {
  const { run, quotas } = given({ hook: fansOut });
  run("hook", Array(100).fill("fast"), 0.1);
  assert.deepEqual(quotas("hook", ["fast"]), { fast: 100 });
  assert.deepEqual(Object.values(quotas("hook", names(500))), Array(100).fill(1));
});

it("probes a lane only with the receiver that suspended it", () => {
  const { suspensions, clock, start, hold } = given({ mail: {}, report: {} });
  suspensions.suspend("default", 500, "mail");
  assert.equal(hold("report"), "suspended");
  clock.now = 500;
  assert.deepEqual([start("report", "", 3).length, start("mail").length], [3, 1]);
});

it("stops claiming for a probe that never comes", () => {
  const { plan, suspensions, clock, run } = given({ mail: {}, report: {} });
  suspensions.suspend("default", 500, "mail");
  clock.now = 500;
  run("report", [""], 60_000);
  assert.deepEqual(plan(), ["1 oldest of mail", "100 oldest of report"]);
  run("report", [""], 1);
  assert.deepEqual(plan(), ["100 oldest of mail,report"]);
});

it("finds the slow target of a batch by running one target alone at a time", () => {
  const { admission, clock } = given({ hook: fansOut });
  const state = admission.stateOf("hook");
  const shares = state.targets!;
  const [slow, healthy] = [shares.get("slow"), shares.get("healthy")];
  const groups = () =>
    [slow, healthy].map((one) => shares.batchGroupOf(one) === one ? "alone" : shares.batchGroupOf(one));
  const startBatch = (first: TargetState, ...others: TargetState[]) => {
    const group = shares.batchGroupOf(first);
    state.pool.acquire(state);
    const slot = shares.acquire(first, undefined, group);
    for (const other of others) shares.acquire(other, slot, group);
    return () => (state.pool.release(state), shares.release(slot));
  };
  const [endFirst, endSecond] = [startBatch(slow, healthy), startBatch(slow, healthy)];
  clock.now += 2000;
  endFirst();
  const endTrial = startBatch(slow);
  assert.deepEqual(groups(), ["alone", "slow"]);
  startBatch(healthy)();
  clock.now += 2000;
  endSecond();
  endTrial();
  assert.deepEqual([...groups(), healthy.running], ["slow", "others", 0]);
});

it("keeps only one slot free for a backlogged receiver's idle target", () => {
  const { admission, start } = given({ hook: { ...fansOut, concurrency: 2 }, mail: {}, idle: {} });
  start("hook", "busy", 1);
  admission.slots.backlogged.add(admission.stateOf("hook"));
  assert.equal(start("mail").length, 7);
});

it("does not let a hung probe hold other targets", () => {
  const { suspensions, clock, start, hold } = given({ hook: fansOut });
  suspensions.suspend("default", 500, "hook");
  clock.now = 500;
  assert.equal(start("hook", "hung").length, 1);
  clock.now = 1500;
  assert.equal(hold("hook", "healthy"), undefined);
});

it("bounds the state of targets, and keeps that of running ones", () => {
  const { admission, suspensions, start, quotas } = given({ hook: fansOut });
  const state = admission.stateOf("hook");
  start("hook", "hung");
  quotas("hook", names(3 * MAX_TARGETS));
  for (const target of names(MAX_TARGETS + 5)) (state.targetSuspensions ??= suspensions.sibling()).suspend(target, 10);
  assert.ok(state.targets!.size <= MAX_TARGETS);
  assert.deepEqual([state.targetSuspensions!.suspended().length, state.targets!.peek("hung").running], [
    MAX_TARGETS,
    8,
  ]);
});
