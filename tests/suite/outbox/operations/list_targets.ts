import assert from "node:assert/strict";
import {
  cancelDeliveries,
  deliverPending,
  erase,
  listTargets,
  type ListTargetsOptions,
  NotYet,
  type Outbox,
  pause,
  PermanentFailure,
  type Receiver,
  resume,
  RetryAfter,
} from "../../../../mod.ts";
import { LOST_AFTER_MS, type RelayReport } from "../../../../src/operations/monitor/workers.ts";
import { type Cases, type Given, later } from "../given.ts";
import { onOrder, order } from "../samples.ts";
import { heartbeatQueries } from "../../../../src/storage/sql/queries/heartbeats.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";

/** A receiver whose targets are named after what their handler does. */
function hooks(targets: string[], key = "hooks"): Receiver {
  return onOrder(key, ({ orderId }, { target }) => {
    if (target === "failing") throw new Error(`order ${orderId} timed out`);
    if (target === "dead") throw new PermanentFailure(`order ${orderId} was refused`);
    if (target === "deferred") throw new RetryAfter({ minutes: 30 }, { counts: false, pauses: "target" });
    if (target === "scheduled") throw new NotYet(later({ hours: 1 }));
  }, { targets: () => targets, giveUpAfter: { hours: 9 } });
}

async function conditions(outbox: Outbox, options: ListTargetsOptions = {}): Promise<string[]> {
  const { targets } = await listTargets(outbox, options);
  return targets.map(({ receiverKey, target, condition }) => `${receiverKey} ${target} ${condition}`);
}

/** Stores the heartbeat of a relay that serves `hooks`. */
async function report(given: Given, fields: Partial<RelayReport>, at?: Date): Promise<void> {
  const relay = { kind: "relay", receivers: ["hooks"], suspended: [], heldTargets: [], isPartial: false, ...fields };
  await given.storage.queries(heartbeatQueries).write(
    "relay",
    JSON.stringify(relay),
    60_000,
    at && BigInt(at.getTime()) * 1000n,
  );
}

export const listTargetsCases: Cases = {
  "counts each target's deliveries as status does, worst first": async (given) => {
    const names = ["ok", "scheduled", "cancelled", "dead", "failing"];
    const outbox = given.outbox([hooks(names), onOrder("plain", () => {}, { lane: "idle" })]);
    await given.fire(outbox, order(1), order(2));
    await cancelDeliveries(outbox, { receivers: ["hooks"], target: "cancelled", reason: "left" });
    await deliverPending(outbox, { lane: "default" });
    const { owedSince } = (await given.rows()).find(({ target }) => target === "failing")!;
    const counts = { owed: 0, failing: 0, scheduled: 0, dead: 0, orphaned: 0, cancelled: 0 };
    const quiet = { receiverKey: "hooks", ...counts, oldestOwedSince: null, lastError: null, pause: null };
    const { targets, total } = await listTargets(outbox);
    assert.deepEqual(targets, [
      {
        ...quiet,
        target: "failing",
        condition: "failing",
        owed: 2,
        failing: 2,
        oldestOwedSince: new Date(Number(owedSince / 1000n)),
        lastError: "Error: order 2 timed out",
      },
      {
        ...quiet,
        target: "dead",
        condition: "undelivered",
        dead: 2,
        lastError: "PermanentFailure: order 2 was refused",
      },
      { ...quiet, target: "cancelled", condition: "healthy", cancelled: 2 },
      { ...quiet, target: "scheduled", condition: "healthy", scheduled: 2 },
    ]);
    assert.equal(total, 4);
    const { owed, scheduled, dead } = (await given.storage.queries(monitorQueries).health()).receivers.find((one) =>
      one.receiverKey === "hooks"
    )!;
    assert.deepEqual([owed, scheduled, dead], [2, 2, 2]);
  },

  "a target is behind a minute after its oldest delivery was due": async (given) => {
    const outbox = given.outbox([hooks(["late", "recent", "scheduled"])]);
    await given.fire(outbox, order());
    const table = given.database.table("deliveries");
    const fiveMinutes = given.hasIntegerTimes ? "300000000" : "interval '5 minutes'";
    await given.database.query(`update ${table} set due_at = owed_since where target = 'scheduled'`);
    await given.database.query(`update ${table} set owed_since = owed_since - ${fiveMinutes} where target <> 'recent'`);
    assert.deepEqual(await conditions(outbox), [
      "hooks late behind",
      "hooks recent healthy",
      "hooks scheduled healthy",
    ]);
  },

  "filters and limits, and counts all matches": async (given) => {
    const outbox = given.outbox([hooks(["dead", "failing"]), hooks(["failing"], "mail")]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    await pause(outbox, { receiver: "mail", target: "failing" });
    assert.deepEqual(await conditions(outbox, { receivers: ["hooks"], target: "failing" }), ["hooks failing failing"]);
    assert.deepEqual(await conditions(outbox, { target: "dead" }), ["hooks dead undelivered"]);
    assert.deepEqual(await conditions(outbox, { conditions: ["failing"] }), [
      "mail failing paused",
      "hooks failing failing",
    ]);
    for (const options of [{ receivers: [] }, { conditions: [] }]) {
      assert.deepEqual(await conditions(outbox, options), []);
    }
    const { targets, total } = await listTargets(outbox, { limit: 1 });
    assert.deepEqual([targets.length, total], [1, 3]);
  },

  "lists a paused target that has no deliveries, until it is resumed": async (given) => {
    const outbox = given.outbox([hooks(["acme"])]);
    await pause(outbox, { receiver: "hooks", target: "acme" }, { reason: "asked us to" });
    const [one] = (await listTargets(outbox)).targets;
    assert.deepEqual([one!.condition, one!.owed, one!.pause?.reason], ["paused", 0, "asked us to"]);
    await resume(outbox, { receiver: "hooks", target: "acme" });
    assert.deepEqual(await conditions(outbox), []);
  },

  "a receiver's pause applies to its targets without raising their rank": async (given) => {
    const outbox = given.outbox([hooks(["acme", "globex"]), hooks(["failing"], "mail")]);
    await pause(outbox, { receiver: "hooks" });
    await pause(outbox, { receiver: "hooks", target: "globex" });
    await given.fire(outbox, order());
    await deliverPending(outbox);
    assert.deepEqual(await conditions(outbox), ["hooks globex paused", "mail failing failing", "hooks acme paused"]);
    const { targets } = await listTargets(outbox, { receivers: ["hooks"] });
    assert.deepEqual(targets.map(({ pause }) => [pause!.name, pause!.target]), [["hooks", "globex"], [
      "hooks",
      undefined,
    ]]);
  },

  "says until when a target is suspended, by the latest suspension that covers it": async (given) => {
    const outbox = given.outbox([hooks(["deferred"])]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    const minutesLeft = async () => {
      const until = (await listTargets(outbox)).targets[0]!.suspendedUntil;
      return until && Math.round((+until - Date.now()) / 600_000) * 10;
    };
    const held = { receiverKey: "hooks", target: "deferred", hold: "suspended", remainingMs: 3_600_000 } as const;
    await report(given, { heldTargets: [held] });
    assert.equal(await minutesLeft(), 60);
    const suspensions = [{ receiverKey: "hooks", remainingMs: 7_200_000 }, { receiverKey: "mail", remainingMs: 9e6 }];
    await report(given, { heldTargets: [held], suspended: ["hooks"], suspensions });
    assert.equal(await minutesLeft(), 120);
    await report(given, { heldTargets: [{ ...held, remainingMs: null }] });
    assert.equal(await minutesLeft(), undefined);
  },

  "a deferred target is failing, and suspended while a live relay says so": async (given) => {
    const outbox = given.outbox([hooks(["deferred"])]);
    await given.fire(outbox, order());
    await deliverPending(outbox);
    const state = async () => [...await conditions(outbox), (await listTargets(outbox)).areSuspensionsPartial];
    const held = { receiverKey: "hooks", target: "deferred", hold: "suspended" } as const;
    assert.deepEqual(await state(), ["hooks deferred failing", true]);
    await report(given, { heldTargets: [held] }, later({ ms: -3 * LOST_AFTER_MS }));
    assert.deepEqual(await state(), ["hooks deferred failing", true]);
    await report(given, { heldTargets: [held] });
    assert.deepEqual(await state(), ["hooks deferred suspended", false]);
    await report(given, { suspended: ["hooks"] });
    assert.deepEqual(await state(), ["hooks deferred suspended", false]);
    await report(given, { heldTargets: [{ ...held, hold: "targetLimit" }], isPartial: true });
    assert.deepEqual(await state(), ["hooks deferred failing", true]);
    await report(given, { heldTargets: [{ ...held, target: "idle" }] });
    assert.deepEqual(await state(), ["hooks idle suspended", "hooks deferred failing", false]);
  },

  "omits erased targets": async (given) => {
    const outbox = given.outbox([hooks(["acme"])]);
    await erase(outbox, { eventIds: await given.fire(outbox, order()) });
    assert.deepEqual(await conditions(outbox), []);
  },

  "rejects invalid options": async (given) => {
    const outbox = given.outbox([]);
    await assert.rejects(listTargets(outbox, { conditions: ["dead" as never] }), /list of paused, .*got "dead"/);
    await assert.rejects(listTargets(outbox, { target: "" }), /target must be a non-empty string/);
    await assert.rejects(listTargets(outbox, { limit: -1 }), /limit/);
  },
};
