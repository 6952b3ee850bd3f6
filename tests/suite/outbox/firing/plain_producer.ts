import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import {
  attributed,
  backfill,
  cancelDeliveries,
  checkOutbox,
  type CreateOutboxOptions,
  deliverPending,
  erase,
  event,
  fire,
  joinTransaction,
  type Outbox,
  PermanentFailure,
  pruneEvents,
  receiver,
  replayDeliveries,
  replayEvents,
  requeueDead,
  settled,
  suppressed,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { runOnce } from "../../../../src/relay/run_once.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { type Cases, type Given, later, upTo } from "../given.ts";
import { onOrder, order, OrderPlaced, StockReserved } from "../samples.ts";

interface Step {
  readonly account: string;
  readonly step: number;
}

export const Opened = event<Step>("accounts.opened", { key: ({ account }) => account });
export const Changed = event<Step>("accounts.changed", { key: ({ account }) => account });

/** An outbox that lists no receivers. */
export function producerOf(given: Given, options: Partial<CreateOutboxOptions> = {}): Outbox {
  return given.outbox([], { events: [OrderPlaced, StockReserved, Opened, Changed], ...options });
}

/** `"receiver target status"` of every delivery, in the order of their ids. */
export async function deliveries(given: Given): Promise<string[]> {
  return (await given.rows()).map((row) => [row.receiverKey, row.target, row.status].filter(Boolean).join(" "));
}

export const plainProducerCases: Cases = {
  "a pass routes a plain producer's event to each receiver and target, and delivers it": async (given) => {
    const heard: string[] = [];
    const worker = given.outbox([
      onOrder("mail", ({ orderId }) => void heard.push(`mail ${orderId}`)),
      onOrder("hooks", (_, ctx) => void heard.push(ctx.target), { targets: ({ orderId }) => [`a${orderId}`, "b"] }),
    ]);
    await given.fire(producerOf(given), order(7));
    assert.deepEqual(await deliveries(given), ["owed.route orders.placed pending"]);
    assert.deepEqual(await deliverPending(worker), { succeeded: 4 });
    assert.deepEqual(heard.sort(), ["a7", "b", "mail 7"]);
    assert.deepEqual(await deliverPending(worker), {});
  },

  "a running relay routes a plain producer's events, whatever lane it serves": async (given) => {
    const heard: number[] = [];
    const worker = given.outbox([
      onOrder("slow", ({ orderId }) => void heard.push(orderId), { lane: "slow" }),
      onOrder("eager", () => {}, { eager: true }),
    ]);
    await using _relay = await given.relay(worker, { lane: "slow" });
    const producer = producerOf(given);
    for (const orderId of [1, 2]) {
      await given.fire(producer, order(orderId));
      await waitFor(() => heard.includes(orderId), { what: "the delivery" });
    }
    const eager = await given.storage.findDeliveries({ receiverKey: "eager" });
    assert.deepEqual(eager.map(({ status }) => status), ["pending", "pending"]);
  },

  "a single run routes a plain producer's events, and counts none that it does not know as due": async (given) => {
    await given.fire(producerOf(given), order(), StockReserved({ orderId: 1 }));
    const options = { deadlineMs: 600_000, concurrency: 1, signal: undefined };
    const { counts, more, nextDueInSeconds } = await runOnce(given.outbox([onOrder("mail")]), options);
    assert.deepEqual([counts.succeeded, more, nextDueInSeconds], [2, false, null]);
  },

  "a plain producer's event keeps its attribution, trace, dedupe key and time": async (given) => {
    let seen: unknown;
    const worker = given.outbox([
      onOrder("mail", (_, { actor, trace, occurredAt }) => void (seen = [actor, trace, occurredAt])),
    ]);
    const producer = producerOf(given, { traceContext: () => ({ traceparent: "00-1" }) });
    const options = { dedupeKey: "once", onDuplicate: "ignore", occurredAt: new Date("2020-01-01") } as const;
    for (const _ of upTo(2)) {
      await attributed({ actor: "user:1" }, () => producer.transaction((tx) => fire(tx, order(), options)));
    }
    assert.deepEqual(await deliverPending(worker), { succeeded: 2 });
    assert.deepEqual(seen, ["user:1", { traceparent: "00-1" }, options.occurredAt]);
  },

  "a routed event's delay counts from when it was fired, not from when it occurred or was routed": async (given) => {
    const worker = given.outbox([onOrder("reminder", () => {}, { due: { hours: 2 } })]);
    await producerOf(given).transaction((tx) => fire(tx, order(), { occurredAt: new Date("2020-01-01") }));
    const { owedSince } = await given.row();
    assert.deepEqual(await deliverPending(worker), { succeeded: 1 });
    const [{ recorded_at }] = await given.database.query(
      `select recorded_at from ${given.database.table("events")}`,
    ) as [Record<string, unknown>];
    const firedAt = given.hasIntegerTimes ? BigInt(recorded_at as string) : owedSince;
    assert.equal((await given.row("reminder")).dueAt, firedAt + 7_200_000_000n);
  },

  "a plain producer's suppressed event is not routed": async (given) => {
    await suppressed({ reason: "import" }, () => given.fire(producerOf(given), order()));
    assert.deepEqual(await given.rows(), []);
  },

  "routing keeps each key's order across event names, batches and relays": async (given) => {
    const heard: Record<string, number[]> = { a: [], b: [] };
    const ledger = receiver([Opened, Changed], "ledger", ({ account, step }) => void heard[account]!.push(step), {
      ordered: true,
    });
    const steps = upTo(120);
    await given.fire(
      producerOf(given),
      ...steps.map((step) => (step % 3 ? Changed : Opened)({ account: step % 10 ? "a" : "b", step })),
    );
    const workers = [given.outbox([ledger]), given.outbox([ledger])];
    await Promise.all(workers.map((worker) => deliverPending(worker, { concurrency: 4, batchSize: 30 })));
    await deliverPending(workers[0]!);
    assert.deepEqual(heard, { a: steps.filter((step) => step % 10), b: steps.filter((step) => step % 10 === 0) });
  },

  "routing derives the key of an event whose producer does not declare one yet": async (given) => {
    const heard: number[] = [];
    const ledger = receiver(Changed, "ledger", ({ step }, ctx) => {
      if (step === 1 && ctx.attempt === 1) throw new Error("no luck");
      heard.push(step);
    }, { ordered: true });
    const Keyless = event<Step>("accounts.changed");
    const producer = producerOf(given, { events: [Keyless] });
    await given.fire(producer, ...upTo(3).map((step) => Keyless({ account: step < 3 ? "a" : "b", step })));
    await drainOutbox(given.outbox([ledger]));
    assert.deepEqual(heard, [3, 1, 2]);
  },

  "an event is not routed while another relay holds an earlier one of its key": async (given) => {
    const heard: number[] = [];
    const ledger = receiver(Changed, "ledger", ({ step }) => void heard.push(step), { ordered: true });
    await given.fire(producerOf(given), ...upTo(3).map((step) => Changed({ account: "a", step })));
    // Another relay claims the first event just after this one has chosen all three.
    let isStolen = false;
    const storage = given.changed({
      async claimOnly(request, within) {
        if (!isStolen) await given.steal("owed.route");
        isStolen = true;
        return await given.storage.claimOnly(request, within);
      },
    });
    const worker = given.outbox([ledger], { storage });
    assert.deepEqual(await deliverPending(worker), {});
    await deliverPending(worker, { now: later({ hours: 2 }) });
    assert.deepEqual(heard, [1, 2, 3]);
  },

  "an event that fails to be routed holds up only its own key, however many wait behind it": async (given) => {
    const heard: string[] = [];
    let isBroken = true;
    const worker = given.outbox([
      receiver(Changed, "hooks", ({ account, step }) => void heard.push(account + step), {
        ordered: true,
        targets: ({ account, step }) => {
          if (isBroken && account === "a" && step === 1) throw new Error("no luck");
          return step <= 2 ? ["partner"] : [];
        },
      }),
    ]);
    const producer = producerOf(given);
    await given.fire(producer, ...upTo(110).map((step) => Changed({ account: "a", step })));
    await given.fire(producer, Changed({ account: "b", step: 1 }));
    assert.deepEqual(await deliverPending(worker), { failed: 1, succeeded: 2 });
    isBroken = false;
    await drainOutbox(worker);
    assert.deepEqual(heard, ["b1", "a1", "a2"]);
  },

  "an event that died unrouted blocks its key if a receiver asks for that, until it is requeued": async (given) => {
    const heard: number[] = [];
    let isBroken = true;
    const worker = given.outbox([
      receiver(Changed, "ledger", ({ step }) => void heard.push(step), { ordered: true, onDead: "block" }),
      receiver(Changed, "audit", ({ step }) => {
        if (isBroken && step === 1) throw new PermanentFailure("no luck");
      }, { mode: "inline" }),
    ]);
    await given.fire(producerOf(given), Changed({ account: "a", step: 1 }), Changed({ account: "a", step: 2 }));
    assert.deepEqual(await deliverPending(worker), { dead: 1 });
    isBroken = false;
    assert.deepEqual(await requeueDead(worker, { receivers: ["owed.route"] }), { requeued: 1 });
    await deliverPending(worker);
    assert.deepEqual(heard, [1, 2]);
  },

  "a retention that the application has set deletes an event that died unrouted": async (given) => {
    const targets = () => Promise.reject(new PermanentFailure("no luck"));
    const worker = given.outbox([receiver(Changed, "hooks", () => {}, { targets })]);
    await given.fire(producerOf(given), Changed({ account: "a", step: 1 }));
    assert.deepEqual(await deliverPending(worker), { dead: 1 });
    await given.quiet();
    const now = later({ hours: 24 * 91 });
    assert.equal((await pruneEvents(worker, { now })).events, 0);
    assert.equal((await pruneEvents(worker, { now, olderThan: { days: 90 } })).events, 1);
  },

  "inline receivers commit with the routing, and on-commit ones follow it": async (given) => {
    const heard: string[] = [];
    let attempts = 0;
    const worker = given.outbox([
      onOrder("inline", async (_, ctx) => {
        await given.note((await ctx.transaction()).client, "inline");
        if (++attempts === 1) throw new Error("no luck");
      }, { mode: "inline" }),
      onOrder("cache", ({ orderId }) => void heard.push(`cache ${orderId}`), { mode: "on-commit" }),
    ]);
    await given.fire(producerOf(given), order());
    assert.deepEqual(await drainOutbox(worker), { failed: 1, succeeded: 1 });
    assert.deepEqual([await given.notes(), heard], [["inline"], ["cache 1"]]);
  },

  "a drain in a transaction routes the events of a plain producer": async (given) => {
    await given.fire(producerOf(given), order());
    const worker = given.outbox([onOrder("mail")]);
    assert.deepEqual(await worker.transaction((tx) => drainOutbox(tx)), { succeeded: 2 });
  },

  "an event that a relay does not declare is left untouched for one that does, and holds up no key": async (given) => {
    await given.fire(producerOf(given), Opened({ account: "a", step: 1 }), Changed({ account: "a", step: 2 }));
    const [before] = await given.rows();
    assert.deepEqual(await drainOutbox(given.outbox([receiver(Changed, "changes", () => {})])), { succeeded: 2 });
    assert.deepEqual(await drainOutbox(producerOf(given)), {});
    assert.deepEqual((await given.rows())[0], before);
    assert.deepEqual(await deliverPending(given.outbox([receiver(Opened, "welcome", () => {})])), { succeeded: 2 });
  },

  "a newer version of an event waits for the release that declares it": async (given) => {
    const Newer = event<{ orderId: number }>("orders.placed", { version: 2, upgrade: (old) => old as never });
    await given.fire(given.outbox([], { events: [Newer] }), Newer({ orderId: 1 }));
    assert.deepEqual(await deliverPending(given.outbox([onOrder("mail")])), {});
    const newer = given.outbox([receiver(Newer, "mail", () => {})]);
    assert.deepEqual(await deliverPending(newer, { now: later({ minutes: 1 }) }), { succeeded: 2 });
  },

  "a declared event without a receiver is done, unless another worker has listed one": async (given) => {
    const stock = given.outbox([receiver(StockReserved, "stock", () => {})]);
    await deliverPending(stock);
    await given.quiet();
    await given.fire(producerOf(given), StockReserved({ orderId: 1 }), Opened({ account: "a", step: 1 }));
    await deliverPending(given.outbox([onOrder("mail")], { events: [StockReserved, Opened] }));
    const expected = ["owed.route stock.reserved pending", "owed.route accounts.opened succeeded"];
    assert.deepEqual(await deliveries(given), expected);
  },

  "a receiver that only a firing application lists does not hold an event back": async (given) => {
    await given.fire(given.outbox([onOrder("mail"), receiver(Opened, "gone", () => {})], { app: "web" }), order());
    await given.quiet();
    await given.fire(producerOf(given), Opened({ account: "a", step: 1 }));
    await deliverPending(given.outbox([onOrder("mail")], { events: [Opened] }));
    assert.equal((await deliveries(given)).at(-1), "owed.route accounts.opened succeeded");
  },

  "a replay or backfill leaves an unrouted event to the router": async (given) => {
    let calls = 0;
    const worker = given.outbox([onOrder("mail", () => void calls++)], { settings: { keepSettled: false } });
    const ids = await given.fire(producerOf(given), order());
    assert.deepEqual(await replayEvents(worker, ids), { reopened: 0, added: 0 });
    assert.equal((await backfill(worker, "mail", { allowRepeats: true })).added, 0);
    await deliverPending(worker);
    assert.equal(calls, 1);
  },

  "a cancellation of an event before it is routed stops the deliveries that it names, and no others": async (given) => {
    const worker = given.outbox([
      receiver(Changed, "reminder", () => {}),
      receiver(Changed, "hooks", () => {}, { targets: () => ["x", "y"] }),
    ]);
    const producer = producerOf(given);
    await given.fire(producer, ...["a", "b", "c", "d"].map((account) => Changed({ account, step: 1 })));
    const reason = "paid";
    const reminder = { key: "a", receivers: ["reminder"], reason };
    assert.deepEqual(await cancelDeliveries(producer, { ...reminder, dryRun: true }), { cancelled: 1 });
    assert.deepEqual(await producer.transaction((tx) => cancelDeliveries(tx, reminder)), { cancelled: 1 });
    assert.deepEqual(await cancelDeliveries(producer, reminder), { cancelled: 0 });
    assert.deepEqual(await cancelDeliveries(worker, { key: "b", receivers: ["hooks"], reason }), { cancelled: 1 });
    assert.deepEqual(await cancelDeliveries(producer, { key: "c", reason }), { cancelled: 1 });
    assert.deepEqual(await cancelDeliveries(producer, { key: "d", target: "y", reason }), { cancelled: 1 });
    await deliverPending(worker);
    const keys = new Map((await given.events()).map(({ id, key }) => [id, key]));
    const outcomes = (await given.rows()).filter(({ receiverKey }) => !receiverKey.startsWith("owed."))
      .map((row) => `${keys.get(row.eventId)} ${row.target || row.receiverKey} ${row.lastError ?? row.status}`);
    assert.deepEqual(outcomes, [
      ...["a reminder paid", "a x succeeded", "a y succeeded"],
      ...["b reminder succeeded", "b x paid", "b y paid"],
      ...["d reminder succeeded", "d x succeeded", "d y paid"],
    ]);
  },

  "a cancellation stops an event whose routing a relay has claimed, and spares a later one": async (given) => {
    const heard: number[] = [];
    const producer = producerOf(given);
    await given.fire(producer, Changed({ account: "a", step: 1 }));
    let cancelling: Promise<unknown> | undefined;
    const worker = given.outbox([receiver(Changed, "reminder", ({ step }) => void heard.push(step))], {
      async aroundDelivery(_, next) {
        await (cancelling ??= cancelDeliveries(producer, { key: "a", reason: "paid" }));
        await next();
      },
    });
    await deliverPending(worker);
    await given.fire(producer, Changed({ account: "a", step: 2 }));
    await deliverPending(worker);
    assert.deepEqual(heard, [2]);
  },

  "a cancellation finds the deliveries of an event that is routed during it": async (given) => {
    const worker = given.outbox([receiver(Changed, "reminder", () => {}, { due: { days: 1 } })]);
    const storage = given.changed({
      async transaction(work) {
        await deliverPending(worker);
        return await given.storage.transaction(work);
      },
    });
    await given.fire(producerOf(given), Changed({ account: "a", step: 1 }));
    await cancelDeliveries(producerOf(given, { storage }), { key: "a", receivers: ["reminder"], reason: "paid" });
    assert.equal((await given.row("reminder")).status, "cancelled");
  },

  "routing waits for an open transaction that has cancelled its event": async (given) => {
    if (given.oneWriter || given.database.second === undefined) return;
    const worker = given.outbox([receiver(Changed, "reminder", () => assert.fail("delivered"))], {
      storage: given.database.second,
    });
    const producer = producerOf(given);
    await given.fire(producer, Changed({ account: "a", step: 1 }));
    const outside = AsyncLocalStorage.snapshot();
    const { passing } = await producer.transaction(async (tx) => {
      await cancelDeliveries(tx, { key: "a", receivers: ["reminder"], reason: "paid" });
      let hasEnded = false;
      const passing = outside(() => deliverPending(worker)).finally(() => hasEnded = true);
      // On MySQL the claim skips the event. On Postgres, the routing transaction waits for its lock.
      const isClaimed = async (): Promise<boolean> => (await given.row("owed.route")).status === "claimed";
      await waitFor(async () => hasEnded || await outside(isClaimed), { what: "the pass to reach the event" });
      return { passing };
    });
    await passing;
    await deliverPending(worker);
    assert.equal((await given.row("reminder")).status, "cancelled");
  },

  "a cancellation fails if its snapshot hides the deliveries of an event that was routed since": async (given) => {
    if (given.oneWriter || given.database.second === undefined) return;
    const { begin, execute, table, second } = given.database;
    const worker = given.outbox([receiver(Changed, "reminder", () => {}, { due: { days: 1 } })], {
      storage: second,
      // The router's success is the evidence, so it must be kept even then.
      settings: { keepSettled: false },
    });
    const producer = producerOf(given);
    await given.fire(producer, Changed({ account: "a", step: 1 }));
    const cancelling = begin(async (client) => {
      // It is the default on MySQL.
      if (given.dialect === "postgres") await execute(client, "set transaction isolation level repeatable read");
      await execute(client, `select count(*) from ${table("events")}`);
      await deliverPending(worker);
      await cancelDeliveries(joinTransaction(producer, client), { key: "a", receivers: ["reminder"], reason: "paid" });
    });
    await assert.rejects(cancelling, /could not serialize|took its snapshot/);
  },

  "an inline receiver cancels the deliveries of an earlier event of its batch": async (given) => {
    const worker = given.outbox([
      receiver(Opened, "reminder", () => assert.fail("delivered")),
      receiver(Changed, "stop", async ({ account }, ctx) => {
        await cancelDeliveries(await ctx.transaction(), { key: account, receivers: ["reminder"], reason: "paid" });
      }, { mode: "inline" }),
    ]);
    await given.fire(producerOf(given), Opened({ account: "a", step: 1 }), Changed({ account: "a", step: 2 }));
    assert.deepEqual(await deliverPending(worker), { succeeded: 2 });
    assert.equal((await given.row("reminder")).status, "cancelled");
  },

  "a replay undoes the cancellation of an unrouted event, and routes no event twice": async (given) => {
    const heard: string[] = [];
    const worker = given.outbox([
      receiver(Changed, "ledger", () => void heard.push("ledger")),
      receiver(Changed, "audit", () => void heard.push("audit"), { mode: "inline" }),
    ]);
    await given.fire(producerOf(given), Changed({ account: "a", step: 1 }));
    await cancelDeliveries(worker, { key: "a", reason: "by mistake" });
    const undo = { status: "cancelled", receivers: ["owed.route"], limit: 1 } as const;
    assert.deepEqual(await replayDeliveries(worker, undo), { reopened: 1 });
    const byKey = { key: "a", receivers: ["ledger"], reason: "paid", dryRun: true };
    assert.deepEqual(await cancelDeliveries(worker, byKey), { cancelled: 1 });
    await deliverPending(worker);
    assert.deepEqual(await replayDeliveries(worker, { status: "succeeded" }), { reopened: 1 });
    await deliverPending(worker);
    assert.deepEqual(heard, ["audit", "ledger", "ledger"]);
  },

  "an inline receiver does not cancel the events that were fired after its own": async (given) => {
    const heard: number[] = [];
    const worker = given.outbox([
      receiver(Opened, "reminder", ({ step }) => void heard.push(step), { due: { hours: 1 } }),
      receiver(Changed, "stop", async ({ account }, ctx) => {
        await cancelDeliveries(await ctx.transaction(), { key: account, reason: "paid" });
      }, { mode: "inline" }),
    ]);
    const steps = upTo(4).map((step) => (step === 2 ? Changed : Opened)({ account: "a", step }));
    await given.fire(producerOf(given), ...steps);
    // The third is in the receiver's batch, and the fourth is not.
    await deliverPending(worker, { batchSize: 3 });
    await deliverPending(worker, { now: later({ hours: 2 }) });
    assert.deepEqual(heard.sort(), [3, 4]);
  },

  "an event that is erased before it is routed gets no deliveries": async (given) => {
    const worker = given.outbox([receiver(Changed, "ledger", () => assert.fail("delivered"))]);
    await given.fire(producerOf(given), Changed({ account: "a", step: 1 }));
    await erase(worker, { key: "a" });
    await deliverPending(worker);
    assert.deepEqual(await given.outcomes(), ["owed.route cancelled 0"]);
  },

  "an unrouted event expires with its retention, unless some relay has declared it": async (given) => {
    const Brief = event("brief.noted", { retention: { hours: 1 } });
    const Passing = event("passing.noted", { retention: "settled" });
    const producer = producerOf(given, { events: [OrderPlaced, StockReserved, Brief, Passing] });
    await deliverPending(given.outbox([onOrder("mail")]));
    await given.fire(producer, order(), StockReserved({ orderId: 1 }), Brief(null), Passing(null));
    await given.quiet();
    const leftAfter = async (hours: number): Promise<string[]> => {
      const now = later({ hours });
      assert.deepEqual(await pruneEvents(producer, { now, dryRun: true }), await pruneEvents(producer, { now }));
      return (await given.events()).map(({ name }) => name);
    };
    assert.equal((await leftAfter(0)).length, 4);
    assert.deepEqual(await leftAfter(2), ["orders.placed", "stock.reserved", "passing.noted"]);
    assert.deepEqual(await leftAfter(24 * 91), ["orders.placed"]);
    assert.deepEqual(await deliveries(given), ["owed.route orders.placed pending"]);
  },

  "a plain producer prolongs the relay's retention only if it sets one": async (given) => {
    const worker = given.outbox([onOrder("mail"), receiver(Changed, "ledger", () => {})], {
      app: "worker",
      settings: { retention: { days: 7 } },
    });
    await given.fire(producerOf(given, { app: "web", events: [OrderPlaced] }), order());
    const billing = producerOf(given, { app: "billing", events: [Changed], settings: { retention: { days: 30 } } });
    await given.fire(billing, Changed({ account: "a", step: 1 }));
    await deliverPending(worker);
    await given.quiet();
    await pruneEvents(worker, { now: later({ hours: 24 * 8 }) });
    assert.deepEqual((await given.events()).map(({ name }) => name), ["accounts.changed"]);
  },

  "an event waits for a receiver that only its application's new web process lists so far": async (given) => {
    const shop = { app: "shop", settings: { retention: { days: 7 } } };
    const ran: number[] = [];
    const receivers = [onOrder("mail"), receiver(Changed, "ledger", ({ step }) => void ran.push(step))];
    const oldWorker = given.outbox([onOrder("mail")], shop);
    await deliverPending(oldWorker);
    await given.fire(given.outbox(receivers, shop), order());
    const billing = producerOf(given, { ...shop, app: "billing", events: [Changed] });
    await given.fire(billing, Changed({ account: "a", step: 1 }));
    await given.quiet();

    await pruneEvents(oldWorker, { now: later({ hours: 24 * 8 }) });
    await deliverPending(given.outbox([onOrder("audit")], { ...shop, app: "audit", events: [Changed] }));
    const findings = await checkOutbox(oldWorker, { now: later({ minutes: 5 }) });
    assert.match(
      findings.find(({ id }) => id === "W017")!.hint!,
      /^Application "shop" has listed a receiver .* not pruned/,
    );
    await deliverPending(given.outbox(receivers, shop));
    assert.deepEqual(ran, [1]);
  },

  "waiting for a receiver's delivery includes the wait for its routing": async (given) => {
    const worker = given.outbox([onOrder("mail")]);
    const producer = producerOf(given);
    const [id] = await given.fire(producer, order());
    const waiting = settled(producer, id!, { receivers: ["mail"] });
    await deliverPending(worker);
    const expected = [{ receiverKey: "mail", target: "", status: "succeeded" }];
    assert.deepEqual([await waiting, await settled(worker, id!)], [expected, expected]);
  },

  "check names the events that no relay routes, and reports none as missed": async (given) => {
    const worker = given.outbox([onOrder("mail")]);
    await deliverPending(worker);
    await given.fire(producerOf(given), order(), StockReserved({ orderId: 1 }));
    await given.quiet();
    const found = async (): Promise<string[]> =>
      (await checkOutbox(worker, { now: later({ minutes: 5 }) })).map(({ id, what }) => `${id} ${what}`).sort();
    const known = 'W017 1 event named "orders.placed" has waited up to 5 minutes to be routed';
    const unknown =
      'W017 1 event named "stock.reserved" has waited up to 5 minutes to be routed, and no relay declares it';
    assert.deepEqual((await found()).filter((one) => /^[WR]/.test(one)), [known, unknown]);
    await deliverPending(worker);
    assert.deepEqual((await found()).filter((one) => /^[WR]/.test(one)), [unknown]);
  },
};
