import assert from "node:assert/strict";
import {
  cancelDeliveries,
  deadDeliveries,
  deliverPending,
  erase,
  event,
  failedDeliveries,
  type Outbox,
  pause,
  receiver,
  type ReceiverOptions,
  replayDeliveries,
  replayEvents,
  requeueDead,
  resume,
  RetryAfter,
  retryNow,
  showEvent,
} from "../../../../mod.ts";
import { Preview } from "../../../../src/operations/shared/preview.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { clocked } from "../clocked.ts";
import { type Cases, type Given, upTo } from "../given.ts";
import { failing, onOrder, order } from "../samples.ts";
import { deliveryPageQueries } from "../../../../src/storage/sql/queries/delivery_pages.ts";
import { requeueQueries } from "../../../../src/operations/requeue/queries.ts";

const Keyed = event<{ n: number }>("accounts.changed", { key: () => "account-1" });

const CUSTOMERS: ReceiverOptions = { targets: () => ["acme", "bolt"] };
const QUICK_POLL = { settings: { poll: { milliseconds: 50 } } };

async function idsOf(given: Given): Promise<string[]> {
  return (await given.rows()).map(({ id }) => id);
}

/** `"target status"` of every delivery, sorted. */
async function byTarget(given: Given): Promise<string[]> {
  return (await given.rows()).map(({ target, status }) => `${target} ${status}`).sort();
}

async function untilStatus(given: Given, status: string, count: number): Promise<void> {
  const what = `${count} deliveries with status ${status}`;
  await waitFor(async () => (await given.rows()).filter((row) => row.status === status).length === count, { what });
}

async function fireAndDeliver(given: Given, outbox: Outbox, count = 1): Promise<string[]> {
  const eventIds = await given.fire(outbox, ...upTo(count).map(order));
  await deliverPending(outbox);
  return eventIds;
}

export const retryNowCases: Cases = {
  "makes failed and deferred deliveries due, and keeps their attempts and history": async (given) => {
    const deferral = new RetryAfter({ hours: 1 }, { counts: false, pauses: false });
    const { outbox, clock } = clocked(given, [
      failing("mail"),
      failing("quota", { giveUpAfter: { days: 1 } }, deferral),
      failing("gone", { maxAttempts: 1 }),
      onOrder("stock"),
    ]);
    const [eventId] = await fireAndDeliver(given, outbox);
    const before = await given.rows();
    clock.advance({ seconds: 1 });
    assert.deepEqual(await retryNow(outbox, { dryRun: true }), { retried: 2 });
    assert.deepEqual(await given.rows(), before);
    assert.deepEqual(await retryNow(outbox), { retried: 2 });
    const moved = before.map((row) => row.status === "failed" ? { ...row, availableAt: clock.now() } : row);
    assert.deepEqual(await given.rows(), moved);
    assert.deepEqual(await retryNow(outbox, { dryRun: true }), { retried: 0 });
    assert.deepEqual(await deliverPending(outbox), { failed: 2 });
    const mail = (await showEvent(outbox, eventId!))!.deliveries.find(({ receiverKey }) => receiverKey === "mail")!;
    assert.deepEqual([mail.attempts, mail.failures?.length], [2, 2]);
  },

  "selects by receiver, target, ids and fingerprint, and a limit takes the oldest": async (given) => {
    const outbox = given.outbox([failing("hooks", CUSTOMERS), failing("mail", {}, new TypeError("no template"))]);
    await fireAndDeliver(given, outbox, 2);
    const ids = await idsOf(given);
    const { fingerprint } = (await failedDeliveries(outbox, { receivers: ["mail"] }))[0]!;
    const expected = [
      [{ receivers: ["hooks"] }, 4],
      [{ receivers: ["hooks", "mail", "mail"] }, 6],
      [{ target: "acme" }, 2],
      [{ target: "acme", receivers: ["mail"] }, 0],
      [{ fingerprint }, 2],
      [{ deliveryIds: [...ids.slice(0, 3), ids[0]!, "99999999"] }, 3],
      [{ deliveryIds: ids, receivers: ["mail"] }, 2],
      [{ deliveryIds: [] }, 0],
      [{ receivers: [] }, 0],
      [{ limit: 0 }, 0],
    ] as const;
    for (const [filter, retried] of expected) {
      assert.deepEqual(await retryNow(outbox, { ...filter, dryRun: true }), { retried }, JSON.stringify(filter));
    }
    assert.deepEqual((await failedDeliveries(outbox, { target: "bolt" })).map(({ count }) => count), [2]);
    assert.deepEqual(await retryNow(outbox, { deliveryIds: ids.toReversed(), limit: 3 }), { retried: 3 });
    await deliverPending(outbox);
    assert.deepEqual((await given.rows()).map(({ attempts }) => attempts), [2, 2, 2, 1, 1, 1]);
  },

  "reads every page of several receivers": async (given) => {
    const outbox = given.outbox(["a", "b", "c"].map((key) => onOrder(key, () => {}, { due: { hours: 1 } })));
    await given.fire(outbox, ...upTo(180).map(order));
    assert.deepEqual(await retryNow(outbox, { includeScheduled: true }), { retried: 540 });
  },

  "runs scheduled deliveries early only when asked to": async (given) => {
    const dueAt: Date[] = [];
    const reminder = onOrder("reminder", (_, ctx) => void dueAt.push(ctx.dueAt), { due: { days: 3 } });
    const { outbox, clock } = clocked(given, [reminder]);
    await given.fire(outbox, order());
    assert.deepEqual(await retryNow(outbox, { deliveryIds: await idsOf(given) }), { retried: 0 });
    assert.deepEqual(await retryNow(outbox, { includeScheduled: true }), { retried: 1 });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual(dueAt, [new Date(Number(clock.now() / 1000n))]);
  },

  "skips a row that is claimed, parked, cancelled, due or rescheduled after it was read": async (given) => {
    const { storage } = given;
    const { outbox, clock } = clocked(given, [onOrder("mail", () => {}, { due: { hours: 1 } })]);
    await given.fire(outbox, ...upTo(5).map(order));
    const read = () =>
      storage.queries(deliveryPageQueries).retryable({ includeScheduled: true, limit: 10 }, clock.now());
    const [running, parked, cancelled, rescheduled, waiting] = await read();
    const claims = await storage.claimOnly({
      worker: "w",
      receivers: [{ key: "mail", leaseMs: 60_000 }],
      ordered: [],
      only: { deliveryIds: [running!.id, parked!.id, rescheduled!.id] },
      now: clock.now(),
    });
    const fenceOf = (id: string) => claims.find(({ fence }) => fence.id === id)!.fence;
    await storage.renew([{ fence: fenceOf(parked!.id), leaseMs: 600_000, parked: true }], clock.now());
    const settlement = { kind: "retryAt", delayMs: 1_000, error: "Error: again" } as const;
    await storage.settle([{ fence: fenceOf(rescheduled!.id), settlement }], clock.now());
    await cancelDeliveries(outbox, { deliveryIds: [cancelled!.id], reason: "not needed" });
    assert.deepEqual((await read()).map(({ id }) => id), [rescheduled!.id, waiting!.id]);

    const before = await given.rows();
    assert.equal(
      await storage.queries(requeueQueries).retry([running!, before[1]!, cancelled!, rescheduled!], clock.now()),
      0,
    );
    clock.advance({ hours: 2 });
    assert.equal(await storage.queries(requeueQueries).retry([waiting!], clock.now()), 0);
    assert.deepEqual(await given.rows(), before);
  },

  "does not wait for a locked row": async (given) => {
    if (given.oneWriter) return;
    const outbox = given.outbox([failing("mail")]);
    await fireAndDeliver(given, outbox, 2);
    const deliveryIds = (await idsOf(given)).slice(0, 1);
    const [locked, done] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const cancelling = outbox.transaction(async (tx) => {
      await cancelDeliveries(tx, { deliveryIds, reason: "not needed" });
      locked.resolve();
      await done.promise;
    });
    await Promise.race([locked.promise, cancelling]);
    const result = await retryNow(outbox).finally(done.resolve);
    await cancelling;
    assert.deepEqual(result, { retried: 1 });
  },

  "keeps to its rate, and does not repeat a delivery that fails again meanwhile": async (given) => {
    const { outbox, clock } = clocked(given, [failing("mail")]);
    await fireAndDeliver(given, outbox, 5);
    const totals: number[] = [];
    const retrying = retryNow(outbox, { rate: 2, onProgress: ({ done }) => totals.push(done) });
    for (const batch of [1, 2]) {
      await waitFor(() => totals.length === batch, { what: `batch ${batch}` });
      assert.deepEqual(await deliverPending(outbox), { failed: 2 });
      clock.advance({ seconds: 1 });
    }
    assert.deepEqual([await retrying, totals], [{ retried: 5 }, [2, 4, 5]]);
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
  },

  "a confirmed retry skips deliveries that failed after the preview": async (given) => {
    const { outbox, clock } = clocked(given, [failing("mail")]);
    await fireAndDeliver(given, outbox, 2);
    const { result, preview } = await Preview.take(outbox, (options) => retryNow(outbox, options));
    assert.deepEqual(result, { retried: 2 });
    clock.advance({ seconds: 1 });
    await retryNow(outbox, { limit: 1 });
    await fireAndDeliver(given, outbox);
    assert.deepEqual(await retryNow(outbox, preview.options), { retried: 1 });
    await deliverPending(outbox);
    assert.deepEqual(await given.outcomes(), ["mail failed 2", "mail failed 2", "mail failed 1"]);
    assert.deepEqual(await retryNow(outbox, preview.options), { retried: 0 });
  },

  "a paused target stays paused": async (given) => {
    const outbox = given.outbox([failing("hooks", CUSTOMERS)]);
    await fireAndDeliver(given, outbox);
    await pause(outbox, { receiver: "hooks", target: "acme" });
    assert.deepEqual(await retryNow(outbox), { retried: 2 });
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
    await resume(outbox, { receiver: "hooks", target: "acme" });
    assert.deepEqual(await deliverPending(outbox), { failed: 1 });
  },

  "a running relay delivers plain, batched, ordered and fan-out retries, in order": async (given) => {
    let isBroken = true;
    const seen: Record<string, number[]> = {};
    const handle = (name: string, numbers: number[]): void => {
      if (isBroken) throw new Error("no luck");
      (seen[name] ??= []).push(...numbers);
    };
    const kinds = { plain: {}, hooks: CUSTOMERS, ordered: { ordered: true }, both: { ordered: true, ...CUSTOMERS } };
    const outbox = given.outbox([
      ...Object.entries<ReceiverOptions>(kinds).map(([key, options]) =>
        receiver(Keyed, key, ({ n }, { target }) => handle(key + target, [n]), options)
      ),
      receiver(Keyed, "batched", () => handle("batched", []), { batch: { linger: { milliseconds: 20 } } }),
    ], QUICK_POLL);
    await using _relay = await given.relay(outbox);
    await given.fire(outbox, Keyed({ n: 1 }), Keyed({ n: 2 }));
    await untilStatus(given, "failed", 11);
    isBroken = false;
    assert.deepEqual(await retryNow(outbox), { retried: 11 });
    await untilStatus(given, "succeeded", 14);
    assert.deepEqual([seen.ordered, seen.bothacme, seen.bothbolt], [[1, 2], [1, 2], [1, 2]]);
  },

  "ends a relay's suspension of the retried target only, not of a cancelled one": async (given) => {
    await endsSuspension(given, "target");
    assert.deepEqual((await byTarget(given)).slice(2), [
      "bolt failed",
      "bolt pending",
      "cole cancelled",
      "cole pending",
    ]);
  },

  "ends a relay's suspension of a lane": (given) => endsSuspension(given, true),

  "rejects invalid options": async (given) => {
    const outbox = given.outbox([failing("mail")]);
    await assert.rejects(retryNow(outbox, { receivers: ["mial"] }), RangeError);
    await assert.rejects(retryNow(outbox, { rate: 0 }), RangeError);
    for (const options of [{ target: "" }, { includeScheduled: "yes" }, { deliveryIds: [1] }, { receiver: "mail" }]) {
      await assert.rejects(retryNow(outbox, options as never), TypeError);
    }
    await assert.rejects(retryNow(outbox, { signal: AbortSignal.abort(new Error("stop")) }), /stop/);
  },

  "replaying events to one target leaves the other targets and receivers unchanged": async (given) => {
    const outbox = given.outbox([onOrder("hooks", () => {}, CUSTOMERS), onOrder("mail")]);
    const eventIds = await fireAndDeliver(given, outbox);
    assert.deepEqual(await replayEvents(outbox, eventIds, { target: "nobody" }), { reopened: 0, added: 0 });
    assert.deepEqual(await replayEvents(outbox, eventIds, { target: "acme" }), { reopened: 1, added: 0 });
    assert.deepEqual(await byTarget(given), [" succeeded", "acme pending", "bolt succeeded"]);
  },

  "replayDeliveries restores one target's cancelled deliveries": async (given) => {
    let targets = ["acme", "bolt"];
    const outbox = given.outbox([onOrder("hooks", () => {}, { targets: () => targets })]);
    await fireAndDeliver(given, outbox);
    await given.fire(outbox, order(2), order(3));
    await cancelDeliveries(outbox, { receivers: ["hooks"], reason: "a mistake" });
    targets = ["cole"];
    const selection = { receivers: ["hooks"], target: "acme", status: "cancelled" } as const;
    assert.deepEqual(await replayDeliveries(outbox, { ...selection, dryRun: true }), { reopened: 2 });
    assert.deepEqual(await replayDeliveries(outbox, { ...selection, limit: 1 }), { reopened: 1 });
    const acme = (await given.rows()).filter(({ target }) => target === "acme");
    assert.deepEqual(acme.map(({ status }) => status), ["succeeded", "pending", "cancelled"]);
    assert.deepEqual(await replayDeliveries(outbox, selection), { reopened: 1 });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 2 });
    assert.deepEqual((await byTarget(given)).slice(3), ["bolt cancelled", "bolt cancelled", "bolt succeeded"]);
  },

  "an erased event is neither retried, requeued nor replayed": async (given) => {
    const outbox = given.outbox([
      onOrder("hooks", () => {}, CUSTOMERS),
      failing("mail"),
      failing("sms", { maxAttempts: 1 }),
    ]);
    const eventIds = await fireAndDeliver(given, outbox);
    const deliveryIds = await idsOf(given);
    await erase(outbox, { eventIds });
    for (const dryRun of [true, false]) {
      assert.deepEqual(await retryNow(outbox, { dryRun }), { retried: 0 });
      assert.deepEqual(await requeueDead(outbox, { dryRun }), { requeued: 0 });
      assert.deepEqual(await replayDeliveries(outbox, { deliveryIds, dryRun }), { reopened: 0 });
      assert.deepEqual(await replayEvents(outbox, eventIds, { dryRun }), { reopened: 0, added: 0 });
    }
  },

  "replayDeliveries does not spend its limit on erased events": async (given) => {
    const outbox = given.outbox([onOrder("mail")]);
    const [erased] = await given.fire(outbox, order(1), order(2));
    await cancelDeliveries(outbox, { receivers: ["mail"], reason: "a mistake" });
    await erase(outbox, { eventIds: [erased!] });
    assert.deepEqual(await replayDeliveries(outbox, { status: "cancelled", limit: 1 }), { reopened: 1 });
  },

  "replayDeliveries requires a selection": async (given) => {
    const outbox = given.outbox([onOrder("mail")]);
    for (const options of [undefined, {}, { receivers: ["mail"], target: "acme" }]) {
      await assert.rejects(replayDeliveries(outbox, options as never), /give deliveryIds or a status/);
    }
    await assert.rejects(replayDeliveries(outbox, { status: "failed" as never }), /status must be/);
    assert.deepEqual(await replayDeliveries(outbox, { deliveryIds: [] }), { reopened: 0 });
  },

  "a confirmed replay of deliveries skips those that were settled after the preview": async (given) => {
    const { outbox, clock } = clocked(given, [onOrder("mail")]);
    await fireAndDeliver(given, outbox, 2);
    const selection = { status: "succeeded" } as const;
    const { preview } = await Preview.take(outbox, (options) => replayDeliveries(outbox, { ...selection, ...options }));
    clock.advance({ seconds: 1 });
    await replayDeliveries(outbox, { ...selection, limit: 1 });
    await fireAndDeliver(given, outbox);
    assert.deepEqual(await replayDeliveries(outbox, { ...selection, ...preview.options }), { reopened: 1 });
    assert.deepEqual(await given.outcomes(), ["mail succeeded 1", "mail pending 0", "mail succeeded 1"]);
  },

  "requeue, cancel and replay take ids of several receivers": async (given) => {
    const outbox = given.outbox([
      failing("hooks", { ...CUSTOMERS, maxAttempts: 1 }),
      failing("mail", { maxAttempts: 1 }),
    ]);
    await fireAndDeliver(given, outbox);
    assert.deepEqual((await deadDeliveries(outbox, { target: "bolt" })).map(({ count }) => count), [1]);
    const deliveryIds = (await given.rows()).filter(({ target }) => target !== "bolt").map(({ id }) => id);
    assert.deepEqual(await requeueDead(outbox, { deliveryIds }), { requeued: 2 });
    assert.deepEqual(await replayDeliveries(outbox, { deliveryIds }), { reopened: 0 });
    assert.deepEqual(await cancelDeliveries(outbox, { deliveryIds, reason: "a test" }), { cancelled: 2 });
    assert.deepEqual(await replayDeliveries(outbox, { deliveryIds }), { reopened: 2 });
    assert.deepEqual(await byTarget(given), [" pending", "acme pending", "bolt dead"]);
  },
};

/** Defers every target for an hour, fires behind the suspension, and retries `acme` through another outbox. */
async function endsSuspension(given: Given, pauses: true | "target"): Promise<void> {
  let isThrottled = true;
  const targets = pauses === "target" ? ["cole", "acme", "bolt"] : ["acme"];
  const hooks = onOrder("hooks", () => {
    if (isThrottled) throw new RetryAfter({ hours: 1 }, { counts: false, pauses });
  }, { targets: () => targets, giveUpAfter: { days: 1 } });
  const outbox = given.outbox([hooks], QUICK_POLL);
  await using _relay = await given.relay(outbox);
  await given.fire(outbox, order(1));
  await untilStatus(given, "failed", targets.length);
  await cancelDeliveries(outbox, { receivers: ["hooks"], target: "cole", reason: "not needed" });
  await given.fire(outbox, order(2));
  isThrottled = false;
  assert.deepEqual(await retryNow(given.outbox([hooks]), { target: "acme" }), { retried: 1 });
  await untilStatus(given, "succeeded", 2);
}
