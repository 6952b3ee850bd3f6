// A prune skips the steps in which a search finds no work. No step may depend on another's work to be run.
import assert from "node:assert/strict";
import {
  deliverPending,
  erase,
  event,
  type Outbox,
  pause,
  PermanentFailure,
  pruneEvents,
  receiveMessage,
  receiver,
} from "../../../../mod.ts";
import { ERASURE_STEPS, EXPIRY_STEPS, firstRetainedId } from "../../../../src/operations/prune/cleanup_plan.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";
import { cleanupQueries, type CleanupStep, PROBED_ROWS } from "../../../../src/operations/prune/cleanup_queries.ts";
import { targetKey } from "../../../../src/storage/contract/keys.ts";
import { billing } from "../../consuming/given.ts";
import { message } from "../../consuming/samples.ts";
import { type Cases, type Given, later, upTo } from "../given.ts";
import { change, Changed, tracesOf } from "./erase_given.ts";
import type { Storage } from "../../../../src/storage/contract/storage.ts";
import { erasureQueries } from "../../../../src/operations/erase/queries.ts";
import { pauseQueries } from "../../../../src/storage/sql/queries/pauses.ts";

const RETENTION_MS = 90 * 86_400_000;
const NOTHING = { events: 0, deliveries: 0 };

function dies(): never {
  throw new PermanentFailure("no");
}

/** Searches all steps, with the default retention. */
export function stepsWithWork({ storage }: { readonly storage: Storage }, at?: Date): Promise<readonly CleanupStep[]> {
  const now = at && BigInt(at.getTime()) * 1000n;
  return backendOf(storage).queries(cleanupQueries).stepsWithWork({
    steps: [...ERASURE_STEPS, ...EXPIRY_STEPS, "cancelStranded"],
    retentionMs: RETENTION_MS,
    firstRetainedId: firstRetainedId(RETENTION_MS, now),
    now,
  });
}

/** Asserts that only this step has work, and prunes. */
async function pruneOnly(step: CleanupStep, given: Given, outbox: Outbox, now?: Date): Promise<unknown> {
  assert.deepEqual(await stepsWithWork(given, now), [step]);
  return await pruneEvents(outbox, now && { now });
}

async function deleteEvent({ database }: Given, id: string): Promise<void> {
  await database.query(`delete from ${database.table("events")} where id = '${id}'`);
}

function each<Variant>(variants: readonly Variant[], cases: (variant: Variant) => Cases): Cases {
  return Object.assign({}, ...variants.map(cases));
}

export const pruneStepCases: Cases = {
  "none has work among recent events": async (given) => {
    const outbox = given.outbox([
      receiver(Changed, "works", () => {}),
      receiver(Changed, "dies", dies, { ordered: true }),
    ]);
    await change(outbox, "zoe");
    await deliverPending(outbox);
    await change(outbox, "maxine");
    assert.deepEqual(await stepsWithWork(given), []);
  },

  ...each(
    [
      ["succeeded", { retention: "succeeded" }, 1],
      ["settled", { retention: "settled" }, 1],
      ["own", { retention: { hours: 1 } }, 1],
      ["ordinary", {}, 91],
    ] as const,
    ([rule, options, days]) => ({
      [`the rule ${rule} runs alone`]: async (given) => {
        const Placed = event<null>("placed", options);
        const outbox = given.outbox([receiver(Placed, "mail", () => {})]);
        await given.fire(outbox, Placed(null));
        await deliverPending(outbox);
        assert.deepEqual(await pruneOnly(rule, given, outbox, later({ hours: 24 * days })), {
          events: 1,
          deliveries: 1,
        });
      },
    }),
  ),

  ...each(["unfinished", "cascading", "unlisted"] as const, (state) => ({
    [`an erasure that is ${state} is finished alone`]: async (given) => {
      const outbox = given.outbox([receiver(Changed, "crm", () => {})]);
      const id = await change(outbox, "zoe");
      await given.storage.queries(erasureQueries).eraseEvents(
        [id],
        undefined,
        state === "cascading" ? state : "unfinished",
      );
      if (state === "unlisted") {
        await given.storage.queries(erasureQueries).finishEvents([id], { key: "a digest", actor: null });
      }
      assert.deepEqual(await pruneOnly(state, given, outbox), NOTHING);
      assert.deepEqual(await given.storage.queries(erasureQueries).erasedEvents("finished", null, 2), [id]);
    },
  })),

  ...each([undefined, new Date(0)], (now) => ({
    [`an erased event's late message is erased alone${now ? ", whatever the option now" : ""}`]: async (given) => {
      const outbox = given.outbox([receiver(Changed, "crm", () => {})]);
      const id = await change(outbox, "zoe");
      await erase(outbox, { eventIds: [id] });
      await receiveMessage(billing(given, dies), message({ id, key: "key-zoe" }));
      assert.notDeepEqual(await tracesOf(given, "zoe"), []);
      assert.deepEqual(await stepsWithWork(given), ["finished"]);
      await pruneEvents(outbox, now && { now });
      assert.deepEqual(await tracesOf(given, "zoe"), []);
    },
  })),

  ...each(["succeeded", "dead"], (status) => ({
    [`a deleted event's ${status} delivery is deleted alone`]: async (given) => {
      const outbox = given.outbox([receiver(Changed, "crm", status === "dead" ? dies : () => {})]);
      const id = await change(outbox, "zoe");
      await deliverPending(outbox);
      await deleteEvent(given, id);
      assert.deepEqual(await pruneOnly("pruneStranded", given, outbox, later({ hours: 24 * 91 })), {
        events: 0,
        deliveries: 1,
      });
    },
  })),

  ...each(["pending", "dead"], (status) => ({
    [`a deleted event's ${status} ordered delivery is cancelled alone`]: async (given) => {
      const outbox = given.outbox([receiver(Changed, "crm", dies, { ordered: true, onDead: "block" })]);
      const id = await change(outbox, "zoe");
      if (status === "dead") await deliverPending(outbox);
      await deleteEvent(given, id);
      await pruneOnly("cancelStranded", given, outbox);
      assert.equal((await given.row()).status, "cancelled");
    },
  })),

  "an idle target's limit record is deleted alone": async (given) => {
    const { limits } = backendOf(given.storage);
    await limits.compareAndSetAll([{ receiverKey: "idle", version: 0, holders: [], starts: [] }]);
    await pruneOnly("pruneTargets", given, given.outbox([]));
    assert.equal((await limits.read(["idle"]))[0]!.version, 0);
  },

  "a target's ended pause is deleted alone": async (given) => {
    await backendOf(given.storage).queries(pauseQueries).compareAndSet({
      scope: "receiver",
      name: targetKey("hooks", "a"),
      target: { receiverKey: "hooks", name: "a" },
      version: 0,
      receivers: [],
      reason: null,
      actor: null,
      sinceMs: 1,
      untilMs: 2,
      isResumed: false,
      earlier: [],
    });
    await pruneOnly("pruneTargets", given, given.outbox([]));
    assert.deepEqual((await backendOf(given.storage).queries(pauseQueries).read()).records, []);
  },

  "pauses are pruned whatever characters their reasons have": async (given) => {
    // The key only looks like the escape of a NUL, and must still match its delivery.
    const key = "hooks\\u0000";
    const outbox = given.outbox([receiver(Changed, key, () => {}, { targets: () => ["owed"] })]);
    await change(outbox, "zoe");
    const options = { reason: "a\0 \\\0 \ud83d", for: { hours: 1 } };
    await pause(outbox, { lane: "default" }, options);
    for (const target of ["owed", "idle"]) await pause(outbox, { receiver: key, target }, options);
    await pruneOnly("pruneTargets", given, outbox, later({ hours: 2 }));
    const { records } = await given.storage.queries(pauseQueries).read();
    assert.deepEqual(records.map(({ target, name }) => target?.name ?? name), ["default", "owed"]);
    for (const { reason } of records) assert.equal(reason, "a\0 \\\0 \ufffd");
  },

  "work behind the probed rows is found": async (given) => {
    const outbox = given.outbox([receiver(Changed, "crm", () => {}, { ordered: true })]);
    const ids = await given.fire(outbox, ...upTo(PROBED_ROWS + 1).map((step) => Changed({ user: "zoe", step })));
    await deleteEvent(given, ids.at(-1)!);
    await pruneEvents(outbox);
    assert.equal((await given.rows()).at(-1)!.status, "cancelled");
  },

  "work that one step creates for a later one is found": async (given) => {
    // The expired event is kept for its effect, until the erasure has reached that.
    const outbox = given.unheard({ events: [Changed] });
    const [cause, effect] = [await change(outbox, "zoe"), await change(outbox, "maxine")];
    const events = given.database.table("events");
    const longAgo = given.hasIntegerTimes ? "1000000" : "'2000-01-01'";
    await given.database.query(`update ${events} set recorded_at = ${longAgo} where id = '${cause}'`);
    await given.database.query(`update ${events} set causation_id = '${cause}' where id = '${effect}'`);
    await given.storage.queries(erasureQueries).eraseEvents([cause], undefined, "cascading");
    assert.deepEqual(await pruneOnly("cascading", given, outbox), { events: 1, deliveries: 0 });
  },

  "an aborted prune rejects although none has work": async (given) => {
    const signal = AbortSignal.abort(new Error("stopped"));
    for (const options of [{}, { limit: 1 }, { dryRun: true }]) {
      await assert.rejects(pruneEvents(given.outbox([]), { ...options, signal }), /stopped/);
    }
  },
};
