import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { LeaseRenewer } from "../../../../src/delivery/attempt/lease_renewer.ts";
import { LeaseLost } from "../../../../src/errors.ts";
import type { Renewal } from "../../../../src/storage/contract/backend.ts";
import { describeDuration } from "../../../../src/util/duration.ts";
import { WriteOutage } from "../../../../src/util/write_outage.ts";
import { attemptOf, coreOf } from "../given.ts";
import { recordLogs } from "../../../suite/outbox/logs.ts";
import { turn } from "../../../support/wait_for.ts";
import { VirtualTime } from "../../../support/virtual_time.ts";

/** A stub database that can lose chosen leases or fail on demand. */
class Database {
  readonly renewals: { at: number; ids: string[]; leaseMs: number[]; parked?: string[] }[] = [];
  readonly taken = new Set<string>();
  readonly locked = new Set<string>();
  down = false;
  #held: Promise<void> | undefined;
  readonly #time: VirtualTime;

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  /** Delays responses until the returned function is called. */
  hold(): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#held = promise;
    return resolve;
  }

  renew = async (renewals: readonly Renewal[], onBusy: (id: string) => void): Promise<Set<string>> => {
    const ids = renewals.map(({ fence }) => fence.id);
    const parked = renewals.filter(({ parked }) => parked).map(({ fence }) => fence.id);
    const renewal = { at: this.#time.now, ids, leaseMs: renewals.map(({ leaseMs }) => leaseMs) };
    this.renewals.push(this.#held === undefined ? renewal : { ...renewal, parked });
    await this.#held;
    if (this.down) throw new Error("connection refused");
    for (const id of ids) if (this.locked.has(id)) onBusy(id);
    return new Set(ids.filter((id) => !this.taken.has(id) && !this.locked.has(id)));
  };
}

function given(time: VirtualTime, leaseSeconds = 60) {
  const database = new Database(time);
  const core = coreOf({}, { lease: { seconds: leaseSeconds } });
  const outage = new WriteOutage(new AbortController().signal);
  return { database, core, outage, leases: new LeaseRenewer(database.renew, outage) };
}

describe("leases", () => {
  it("are renewed every third of their length, all in one statement", async () => {
    using time = new VirtualTime();
    const { database, core, leases } = given(time);
    leases.add([attemptOf(core, 1).attempt, attemptOf(core, 2).attempt], time.origin);
    await time.pass(61_000);
    assert.deepEqual(database.renewals.map(({ at }) => at), [20_000, 40_000, 60_000]);
    assert.deepEqual(database.renewals[0], { at: 20_000, ids: ["1", "2"], leaseMs: [60_000, 60_000] });
    leases.close();
    assert.equal(time.timers, 0);
  });

  it("stay alive when one claim is held twice, as by a consumer's retry loop and its handler", async () => {
    using time = new VirtualTime();
    const { core, leases } = given(time);
    const attempts = [attemptOf(core, 1).attempt, attemptOf(core, 1).attempt];
    leases.add(attempts, time.origin);
    await time.pass(21_000);
    assert.deepEqual(
      attempts.map(({ interruption, renewedAt }) => [interruption, renewedAt]),
      Array(2).fill([undefined, time.origin + 20_000]),
    );
    leases.close();
  });

  it("for a task queue are parked together, after any renewal in flight", async () => {
    using time = new VirtualTime();
    const { database, core, leases } = given(time);
    const attempts = [1, 2, 3].map((id) => attemptOf(core, id).attempt);
    const [first, second, other] = attempts;
    leases.add(attempts, time.origin);
    const answer = database.hold();
    await time.pass(20_000);
    const parked = Promise.all([leases.park(first!, first!.leaseMs), leases.park(second!, second!.leaseMs)]);
    await turn();
    assert.equal(database.renewals.length, 1, "Beside that one their rows would be locked");
    answer();
    assert.deepEqual(await parked, [true, true]);
    assert.deepEqual(database.renewals.map((one) => one.parked), [[], ["1", "2"]]);
    database.taken.add("3");
    assert.equal(await leases.park(other!, other!.leaseMs), false);
    database.down = true;
    await assert.rejects(leases.park(first!, first!.leaseMs), /lease could not be renewed/);
    leases.close();
  });

  it("are not renewed once their receiver is done", async () => {
    using time = new VirtualTime();
    const { database, core, leases } = given(time);
    const { attempt } = attemptOf(core, 1);
    leases.add([attempt], time.origin);
    leases.delete(attempt);
    await time.pass(120_000);
    assert.deepEqual(database.renewals, []);
    assert.equal(time.timers, 0);
  });

  it("that were taken over abort only their own attempt", async () => {
    using time = new VirtualTime();
    const { database, core, leases } = given(time);
    const [stays, goes] = [attemptOf(core, 1), attemptOf(core, 2)];
    leases.add([stays.attempt, goes.attempt], time.origin);
    database.taken.add("2");
    await time.pass(20_000);
    assert.equal(stays.interruptions.length, 0);
    assert.equal(goes.interruptions[0]?.kind, "lost");
    assert.ok(goes.interruptions[0]?.reason instanceof LeaseLost);
    await time.pass(20_000);
    assert.deepEqual(database.renewals.at(-1)?.ids, ["1"]);
    leases.close();
  });

  it("of a reclaimed row go to the later claim and abort the earlier attempt", async () => {
    using time = new VirtualTime();
    const { core, leases } = given(time);
    const earlier = attemptOf(core, 1);
    const fence = { ...earlier.attempt.delivery.fence, claimedAt: 2_000_000n };
    const later = attemptOf(core, 1, { fence });
    leases.add([earlier.attempt], time.origin);
    leases.add([later.attempt], time.origin);
    await time.pass(20_000);
    assert.equal(earlier.interruptions[0]?.kind, "lost");
    assert.equal(later.interruptions.length, 0);
    leases.close();
  });

  it("of a row that its own transaction has locked are kept by that lock", async () => {
    using time = new VirtualTime();
    const { database, core, leases } = given(time);
    const { attempt, interruptions } = attemptOf(core, 1);
    attempt.transaction = {} as never;
    database.taken.add("1");
    leases.add([attempt], time.origin);
    await time.pass(60_000);
    assert.equal(interruptions.length, 0);
    assert.equal(database.renewals.length, 3);
    leases.close();
  });

  it("of a row that someone else has locked are retried until they expire", async () => {
    using time = new VirtualTime();
    const { database, core, leases } = given(time);
    const [brief, long] = [attemptOf(core, 1), attemptOf(core, 2)];
    leases.add([brief.attempt, long.attempt], time.origin);
    database.locked.add("1").add("2");
    await time.pass(20_000);
    database.locked.delete("1");
    await time.pass(100);
    assert.equal(brief.attempt.renewedAt, time.origin + 20_100);
    await time.pass(39_800);
    assert.deepEqual(long.interruptions, []);
    assert.deepEqual(database.renewals.at(-1)?.ids, ["2"]);
    await time.pass(100);
    assert.deepEqual([brief.attempt.interruption?.kind, long.attempt.interruption?.kind], [undefined, "lost"]);
    leases.close();
  });

  it("that have expired survive a brief lock, and their receiver waits for the renewal", async () => {
    using time = new VirtualTime();
    const { database, core, leases } = given(time);
    const { attempt, interruptions } = attemptOf(core, 1);
    leases.add([attempt], time.origin);
    time.block(70_000);
    database.locked.add("1");
    const renewedAt = leases.ensureLive(attempt)!.then(() => attempt.renewedAt);
    await time.pass(500);
    database.locked.clear();
    await time.pass(100);
    assert.equal(await renewedAt, time.origin + 70_600);
    assert.deepEqual(interruptions, []);
    leases.close();
  });

  it("that await the write of their outcome are retried while their row is locked, and are never lost", async () => {
    using time = new VirtualTime();
    const { database, core, leases } = given(time);
    const [brief, long] = [attemptOf(core, 1), attemptOf(core, 2)];
    leases.add([brief.attempt, long.attempt], time.origin);
    for (const { attempt } of [brief, long]) attempt.end({ kind: "succeeded" });
    database.locked.add("1").add("2");
    await time.pass(20_000);
    assert.equal(brief.attempt.renewedAt, time.origin);
    database.locked.delete("1");
    await time.pass(100);
    assert.equal(brief.attempt.renewedAt, time.origin + 20_100);
    await time.pass(60_000);
    database.locked.clear();
    await time.pass(100);
    assert.equal(long.attempt.renewedAt, time.origin + 80_200);
    leases.close();
  });

  /** Fails the renewals of two claims for `ms`, and returns once a renewal has found the first row locked. */
  async function lockedAfterOutage(time: VirtualTime, ms: number) {
    const { database, core, outage, leases } = given(time);
    const [locked, other] = [attemptOf(core, 1).attempt, attemptOf(core, 2).attempt];
    leases.add([locked, other], time.origin);
    database.down = true;
    await time.pass(ms);
    assert.ok(outage.over);
    database.down = false;
    database.locked.add("1");
    await time.pass(100);
    return { database, outage, leases, locked, other };
  }

  it("that lapsed in an outage prolong it until their locked row is renewed", async () => {
    using time = new VirtualTime();
    const { database, outage, leases, locked } = await lockedAfterOutage(time, 70_000);
    assert.ok(outage.over);
    database.locked.clear();
    await time.pass(100);
    assert.deepEqual([outage.over, locked.renewedAt], [undefined, time.origin + 70_200]);
    leases.close();
  });

  it("that lapsed in an outage prolong it by a second if their row stays locked", async () => {
    using time = new VirtualTime();
    const { outage, leases, locked } = await lockedAfterOutage(time, 70_000);
    await time.pass(900);
    assert.ok(outage.over);
    await time.pass(100);
    assert.deepEqual([outage.over, locked.interruption?.kind], [undefined, "lost"]);
    leases.close();
  });

  it("that lapsed in an outage stop prolonging it once their outcome is recorded", async () => {
    using time = new VirtualTime();
    const { outage, leases, locked, other } = await lockedAfterOutage(time, 70_000);
    other.end({ kind: "succeeded" });
    leases.delete(locked);
    await time.pass(100);
    assert.equal(outage.over, undefined);
    leases.close();
  });

  it("that outlasted an outage do not prolong it, even if their row is locked", async () => {
    using time = new VirtualTime();
    const { outage, leases } = await lockedAfterOutage(time, 30_000);
    assert.equal(outage.over, undefined);
    leases.close();
  });

  it("stop waiting to be parked when their attempt ends", async () => {
    using time = new VirtualTime();
    const { database, core, leases } = given(time);
    const { attempt } = attemptOf(core, 1);
    leases.add([attempt], time.origin);
    database.locked.add("1");
    let isWaiting = true;
    void leases.park(attempt, attempt.leaseMs).then(() => isWaiting = false);
    await time.pass(500);
    assert.equal(isWaiting, true);
    attempt.end({ kind: "notEnqueued" });
    await time.pass(100);
    assert.equal(isWaiting, false);
    leases.close();
  });

  it("are retried soon after a failed renewal", async () => {
    using time = new VirtualTime();
    const { database, core, leases } = given(time);
    const { attempt, interruptions } = attemptOf(core, 1);
    leases.add([attempt], time.origin);
    database.down = true;
    await time.pass(20_350);
    assert.deepEqual(database.renewals.map(({ at }) => at), [20_000, 20_100, 20_200, 20_300]);
    database.down = false;
    await time.pass(50);
    await time.pass(19_999);
    assert.equal(database.renewals.length, 5);
    await time.pass(1);
    assert.equal(database.renewals.length, 6, "then every third again");
    assert.equal(interruptions.length, 0);
    leases.close();
  });

  it("are not reported lost if the delivery finished during renewal", async () => {
    using time = new VirtualTime();
    let answer = (_ids: Set<string>) => {};
    const core = coreOf({});
    const leases = new LeaseRenewer(() => new Promise((resolve) => answer = resolve));
    const { attempt, interruptions } = attemptOf(core, 1);
    leases.add([attempt], time.origin);
    await time.pass(20_000);
    leases.delete(attempt);
    answer(new Set());
    await turn();
    assert.equal(interruptions.length, 0);
    leases.close();
  });

  it("are renewed earliest deadline first", async () => {
    using time = new VirtualTime();
    const database = new Database(time);
    const long = coreOf({}, { lease: { seconds: 600 } });
    const short = coreOf({}, { lease: { seconds: 30 } });
    const leases = new LeaseRenewer(database.renew);
    leases.add([attemptOf(long, 1).attempt], time.origin);
    leases.add([attemptOf(short, 2).attempt], time.origin);
    await time.pass(10_000);
    assert.deepEqual(database.renewals.map(({ at }) => at), [10_000]);
    leases.close();
  });

  it("are verified before a receiver starts if the event loop was blocked", async () => {
    using time = new VirtualTime();
    const { database, core, leases } = given(time);
    const { attempt, interruptions } = attemptOf(core, 1);
    leases.add([attempt], time.origin);
    await leases.ensureLive(attempt);
    assert.equal(database.renewals.length, 0, "a lease that is young enough costs no question");
    time.block(50_000);
    database.taken.add("1");
    await leases.ensureLive(attempt);
    assert.equal(database.renewals.length, 1);
    assert.equal(interruptions[0]?.kind, "lost");
    leases.close();
  });

  it("warn of a blocked event loop, but not after a claim that only waited", async () => {
    const logs = await recordLogs();
    const warnings = () => logs.lines("warning").filter((line) => line.includes("event loop was blocked"));
    using time = new VirtualTime();
    const { core, leases } = given(time);
    await time.pass(120_000);
    leases.add([attemptOf(core, 1).attempt], time.origin);
    await time.pass(1);
    assert.deepEqual(warnings(), []);
    time.block(60_000);
    await time.pass(1);
    assert.equal(warnings().length, 1);
    const { late, duration } = logs.propertiesOf("event loop was blocked");
    assert.equal(duration, describeDuration(late as number));
    leases.close();
  });

  it("count from when the claim was sent", async () => {
    using time = new VirtualTime();
    const { database, core, leases } = given(time);
    time.block(15_000);
    leases.add([attemptOf(core, 1).attempt], time.origin);
    await time.pass(5000);
    assert.deepEqual(database.renewals.map(({ at }) => at), [20_000]);
    leases.close();
  });
});
