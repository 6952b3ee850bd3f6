import assert from "node:assert/strict";
import { checkOutbox, PermanentFailure, receiveMessage, reconcileMessages, retryParked } from "../../../mod.ts";
import { waitFor } from "../../support/wait_for.ts";
import { again, billing, type Cases, comeDue, dead, inbox, lapse, noting, rejection, states } from "./given.ts";
import { message } from "./samples.ts";
import { Preview } from "../../../src/operations/shared/preview.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";
import { inboxQueries } from "../../../src/operations/messages/inbox_queries.ts";

const outside = { site: "outside" } as const;

export const outsideCases: Cases = {
  "claims the message before the work and marks it processed afterwards": async (given) => {
    let during: string[] = [];
    let refusal = "";
    const mailing = billing(given, async (_, ctx) => {
      during = (await inbox(given)).map(({ status, has_body }) => `${status} ${has_body}`);
      refusal = (await rejection(async () => await Promise.resolve(ctx.client))).message;
    }, outside);
    const sent = message();
    assert.equal(await receiveMessage(mailing, sent), "processed");
    assert.deepEqual(during, ["claimed true"]);
    assert.match(refusal, /^Cannot use ctx.client in consumer "billing": its site is "outside"/);
    assert.deepEqual((await inbox(given)).map(({ status, attempts, has_body }) => [status, attempts, has_body]), [[
      "processed",
      1,
      false,
    ]]);
    assert.equal(await receiveMessage(mailing, sent), "duplicate");
  },

  "treats a redelivery during processing as a duplicate without waiting": async (given) => {
    let inner = "";
    const sent = message();
    const mailing = billing(given, async () => {
      inner = await receiveMessage(billing(given, () => {}, outside), sent);
    }, outside);
    assert.equal(await receiveMessage(mailing, sent), "processed");
    assert.equal(inner, "duplicate");
  },

  "a crash leaves a listed gap that is retried only when reconciled": async (
    given,
  ) => {
    const outbox = given.outbox([]);
    const runs: string[] = [];
    let dies = true;
    const mailing = billing(given, async (order, ctx) => {
      runs.push(`order ${order.order_id} attempt ${ctx.attempt}`);
      // Simulates a crash by losing the settlement.
      if (dies) await given.database.query(`update ${given.database.table("inbox")} set claimed_by = 'nobody'`);
    }, outside);
    const sent = message();
    assert.equal(await receiveMessage(mailing, sent), "duplicate");
    assert.deepEqual(
      await given.storage.queries(messageQueries).gaps({ limit: 10 }),
      [],
      "Not before its claim has lapsed",
    );
    await lapse(given);
    assert.equal(await receiveMessage(mailing, sent), "duplicate", "The broker's copy does not try it again");
    assert.deepEqual(await retryParked(mailing), [], "Nor does the consumer, unasked");
    const { hint } = (await checkOutbox(outbox)).find(({ id }) => id === "W012")!;
    assert.match(hint, /`owed messages reconcile \S+ --consumer billing --dry-run`.* repeats/);
    const listed = await reconcileMessages(outbox, { dryRun: true });
    assert.equal(listed.reconciled, 1);
    assert.deepEqual(listed.gaps.map(({ consumer, topic, key }) => [consumer, topic, key]), [[
      "billing",
      "order.placed",
      "order-88",
    ]]);
    assert.deepEqual(
      (await given.storage.queries(inboxQueries).count({})).map(({ gap, parked }) => [gap, parked]),
      [[1, 0]],
    );
    assert.equal((await reconcileMessages(outbox, { consumers: ["search"] })).reconciled, 0);
    dies = false;
    assert.equal((await reconcileMessages(outbox, { consumers: ["billing"] })).reconciled, 1);
    assert.deepEqual(await retryParked(mailing), ["processed"]);
    assert.deepEqual(runs, ["order 88 attempt 1", "order 88 attempt 1"]);
    assert.deepEqual((await reconcileMessages(outbox, { dryRun: true })).gaps, []);
  },

  "a confirmed reconcile retries and lists only the previewed gaps": async (given) => {
    const outbox = given.outbox([]);
    const mailing = billing(given, async () => {
      await given.database.query(`update ${given.database.table("inbox")} set claimed_by = 'nobody'`);
    }, outside);
    await receiveMessage(mailing, message());
    await lapse(given);
    const { result, preview } = await Preview.take(outbox, (dryRun) => reconcileMessages(outbox, dryRun));
    await receiveMessage(mailing, message());
    await lapse(given);
    assert.deepEqual(await reconcileMessages(outbox, preview.options), result);
    assert.deepEqual(
      (await given.storage.queries(inboxQueries).count({})).map(({ gap, parked }) => [gap, parked]),
      [[1, 1]],
    );
  },

  "a crash during a retry also leaves a gap": async (given) => {
    const mailing = billing(given, () => {
      throw new Error("no luck");
    }, outside);
    await receiveMessage(mailing, message());
    await comeDue(given);
    const claim = { consumer: "billing", worker: "victim", leaseMs: 60_000, limit: 1, outside: true };
    assert.equal((await given.storage.inbox.claim(claim)).length, 1);
    await lapse(given);
    assert.equal((await given.storage.queries(messageQueries).gaps({ limit: 10 })).length, 1);
    assert.deepEqual(await retryParked(mailing), []);
  },

  "parks and dead-letters failures as usual": async (given) => {
    let error = new Error("no luck");
    const mailing = billing(given, () => {
      throw error;
    }, outside);
    assert.equal(await receiveMessage(mailing, message()), "parked");
    assert.deepEqual((await inbox(given)).map(({ status, attempts, has_body }) => [status, attempts, has_body]), [[
      "parked",
      1,
      true,
    ]]);
    error = new PermanentFailure("gone");
    assert.deepEqual(await again(given, mailing), ["dead"]);
    assert.deepEqual(await dead(given), ["permanent 2"]);
  },

  "a message outranks others only once it has been handled": async (given) => {
    let fails = true;
    const seen: number[] = [];
    const mailing = billing(given, ({ order_id }) => {
      if (fails && order_id === 3) throw new Error("no luck");
      seen.push(order_id);
    }, { ...outside, rank: ({ payload }) => payload.order_id });
    const receive = (order_id: number) => receiveMessage(mailing, message({ payload: { order_id } }));
    assert.deepEqual([await receive(3), await receive(1)], ["parked", "processed"]);
    fails = false;
    assert.deepEqual([await again(given, mailing), await receive(2), seen], [["processed"], "stale", [1, 3]]);
  },

  "skips a message that ranks below a handled one": async (given) => {
    const mailing = billing(given, () => {}, { ...outside, rank: ({ payload }) => payload.order_id });
    assert.equal(await receiveMessage(mailing, message({ payload: { order_id: 2 } })), "processed");
    assert.equal(await receiveMessage(mailing, message({ payload: { order_id: 1 } })), "stale");
    assert.deepEqual(await states(given), ["processed 1", "stale 0"]);
  },

  "an interruption releases the message without using an attempt": async (given) => {
    const stop = new AbortController();
    const mailing = billing(given, async (_, ctx) => {
      stop.abort();
      await new Promise((_, reject) => ctx.signal.addEventListener("abort", () => reject(ctx.signal.reason)));
    }, outside);
    assert.equal(await receiveMessage(mailing, message(), { signal: stop.signal }), "parked");
    assert.deepEqual(await states(given), ["parked 0"]);
    assert.deepEqual(await again(given, billing(given, () => {}, outside)), ["processed"]);
  },

  "renews the claim during long work": async (given) => {
    const mailing = billing(given, async () => {
      const column = given.hasIntegerTimes ? "leased_until / 1000" : "extract(epoch from leased_until) * 1000";
      const leasedUntil = async () => {
        const [row] = await given.database.query(`select ${column} as ms from ${given.database.table("inbox")}`);
        return Number(row!.ms);
      };
      const first = await leasedUntil();
      await waitFor(async () => await leasedUntil() > first, { what: "the claim to be renewed" });
    }, { ...outside, lease: { milliseconds: 600 } });
    assert.equal(await receiveMessage(mailing, message()), "processed");
  },

  "a handler that loses its claim is signalled and records nothing": async (given) => {
    let reason: unknown;
    const mailing = billing(given, async (_, ctx) => {
      // A renewal can restore the lease between these steps.
      await waitFor(async () => {
        await lapse(given);
        const [gap] = await given.storage.queries(messageQueries).gaps({ limit: 1 });
        if (gap) await given.storage.queries(messageQueries).reconcile([gap.id]);
        return (await states(given))[0] === "parked 0";
      }, { what: "the claim to be taken" });
      await waitFor(() => ctx.signal.aborted, { what: "the signal" });
      reason = ctx.signal.reason;
    }, { ...outside, lease: { milliseconds: 300 } });
    assert.equal(await receiveMessage(mailing, message()), "duplicate");
    await waitFor(() => reason, { what: "the handler to hear of it" });
    assert.match((reason as Error).message, /no longer holds the message/);
    assert.deepEqual(await states(given), ["parked 0"], "The next worker may take it");
  },

  "transactional work never leaves a gap": async (given) => {
    await receiveMessage(billing(given, noting(given)), message());
    assert.deepEqual(await given.storage.queries(messageQueries).gaps({ limit: 10 }), []);
  },
};
