/** A transaction outlasts its lease and fails. Another worker claims between its rollback and the failure's write. */
import assert from "node:assert/strict";
import {
  deliverPending,
  type DeliveryContext,
  PermanentFailure,
  receiveMessage,
  type ReceiverOptions,
} from "../../../../mod.ts";
import { TAKEOVER_DELAY_MS } from "../../../../src/storage/connection/deadline.ts";
import type { Backend } from "../../../../src/storage/contract/backend.ts";
import { realTimers } from "../../../../src/util/clock.ts";
import { takeTime } from "../../../support/wait_for.ts";
import { billing, comeDue, inbox, lapse } from "../../consuming/given.ts";
import { message } from "../../consuming/samples.ts";
import type { Case, Cases, Given } from "../given.ts";
import { keyedOrder, onKeyedOrder, onOrder, order } from "../samples.ts";
import { onOrders } from "./batching.ts";

const LEASE_MS = 400;
const REQUEST = { worker: "rival", receivers: [{ key: "stock", leaseMs: 60_000, blocksOnDead: false }], limit: 10 };

/** Runs a claim until it returns or begins its delay. The result ends that delay, and gives the claimed rows. */
async function startClaim<Row>(claim: () => Promise<readonly Row[]>): Promise<() => Promise<readonly Row[]>> {
  const { setTimeout } = realTimers;
  const delayed = Promise.withResolvers<() => void>();
  realTimers.setTimeout =
    ((resume: () => void, ms: number) =>
      ms === TAKEOVER_DELAY_MS ? delayed.resolve(resume) : setTimeout(resume, ms)) as typeof setTimeout;
  const claiming = claim();
  await Promise.race([claiming, delayed.promise]).finally(() => realTimers.setTimeout = setTimeout);
  return () => {
    void delayed.promise.then((resume) => resume());
    return claiming;
  };
}

/** Fails a transaction after its lease, with a rival's claim placed right after the rollback. */
function keepsFailure(
  fail: (given: Given, client: unknown) => unknown,
  { isBatch, ...options }: Pick<ReceiverOptions, "ordered" | "eager" | "timeout"> & { isBatch?: boolean } = {},
): Case {
  return async (given) => {
    if (given.oneWriter) return;
    const { storage } = given;
    let finishClaim: (() => Promise<readonly unknown[]>) | undefined;
    let rollingBack: Promise<void> | undefined;
    const claim = async () =>
      options.ordered ? (await storage.claimOrdered({ ...REQUEST, window: 10 })).rows : await storage.claim(REQUEST);
    const settle: Backend["settle"] = async (settlements) => {
      await rollingBack;
      finishClaim ??= await startClaim(claim);
      return await storage.settle(settlements);
    };
    const acknowledge: Backend["acknowledge"] = async (fence, limits) => {
      const held = (await storage.acknowledge(fence, limits))!;
      return {
        tx: held.tx,
        finishAll: (settlements) => held.finishAll(settlements),
        abandon: () => rollingBack = held.abandon(),
        async finish(settlement) {
          if (settlement.kind === "succeeded") return await held.finish(settlement);
          rollingBack = held.abandon();
          return (await settle([{ fence, settlement }]))[0]!;
        },
      };
    };
    const acknowledgeAll: Backend["acknowledgeAll"] = async (fences, limits) => {
      const held = (await storage.acknowledgeAll(fences, limits))!;
      return {
        tx: held.tx,
        finish: (settlement) => held.finish(settlement),
        abandon: () => rollingBack = held.abandon(),
        finishAll(settlements) {
          rollingBack = held.abandon();
          return settle(settlements.map((settlement, index) => ({ fence: fences[index]!, settlement })));
        },
      };
    };
    // A renewal could happen to close the gap.
    const renew: Backend["renew"] = (renewals) => Promise.resolve(new Set(renewals.map(({ fence }) => fence.id)));
    let reports = 0;
    const handler = async (_: unknown, ctx: Pick<DeliveryContext, "transaction">) => {
      const { client } = await ctx.transaction();
      await given.note(client, "undone");
      await takeTime(LEASE_MS);
      await fail(given, client);
    };
    const policy = { lease: { milliseconds: LEASE_MS }, maxAttempts: 1, onFailure: () => void reports++, ...options };
    const stock = isBatch ? onOrders(handler, policy) : onKeyedOrder("stock", handler, policy);
    const outbox = given.outbox([stock], {
      storage: given.changed({ acknowledge, acknowledgeAll, settle, renew }),
    });
    const orders = isBatch ? [order(1), order(2)] : [keyedOrder()];
    await given.fire(outbox, ...orders);
    await deliverPending(outbox);
    assert.deepEqual(await finishClaim!(), []);
    const outcomes = (await given.rows()).map(({ status, attempts, lapses }) => [status, attempts, lapses]);
    assert.deepEqual([outcomes, reports, await given.notes()], [orders.map(() => ["dead", 1, 0]), orders.length, []]);
  };
}

/** A holder starts a handler or enqueues a task once its renewal succeeds, so it must then keep the row. */
function keepsRenewedRow({ ordered = false, parked = false }): Case {
  return async (given) => {
    if (given.oneWriter) return;
    const { storage } = given;
    await given.fire(given.outbox([onKeyedOrder("stock", () => {}, { ordered })]), keyedOrder());
    const claim = async (request: typeof REQUEST) =>
      ordered ? (await storage.claimOrdered({ ...request, window: 10 })).rows : await storage.claim(request);
    const { fence } = (await claim(withLease("slow", 1)))[0]!;
    await takeTime(5);
    const finishClaim = await startClaim(() => claim(REQUEST));
    assert.deepEqual(await storage.renew([{ fence, leaseMs: 60_000, parked }]), new Set([fence.id]));
    assert.deepEqual(await finishClaim(), []);
    const { claimedBy, lapses } = await given.row();
    assert.deepEqual([claimedBy, lapses], ["slow", 0]);
  };
}

function withLease(worker: string, leaseMs: number): typeof REQUEST {
  return { ...REQUEST, worker, receivers: [{ key: "stock", leaseMs, blocksOnDead: false }] };
}

const throwing = () => Promise.reject(new PermanentFailure("the file is damaged"));
const hanging = () => new Promise(() => {});
const timeout = { milliseconds: 2 * LEASE_MS };

export const takeoverCases: Cases = {
  "a thrown error is recorded": keepsFailure(throwing),
  "an eager attempt's error is recorded": keepsFailure(throwing, { eager: true }),
  "a failed statement is recorded": keepsFailure((given, client) => given.fail(client)),
  "a timeout is recorded": keepsFailure(hanging, { timeout }),
  "an ordered receiver's timeout is recorded": keepsFailure(hanging, { timeout, ordered: true }),
  "a batch's error is recorded": keepsFailure(throwing, { isBatch: true }),
  "a batch's timeout is recorded": keepsFailure(hanging, { timeout, isBatch: true }),

  "a failed commit is recorded": async (given) => {
    if (given.dialect !== "postgres") return;
    const table = given.database.table("checked_at_commit");
    await given.database.query(`create table ${table} (id int unique deferrable initially deferred)`);
    await keepsFailure((_, client) => given.database.execute(client, `insert into ${table} values (1), (1)`))(given);
    await given.database.query(`drop table ${table}`);
  },

  "a claim takes over only the rows that their holder has not settled": async (given) => {
    if (given.oneWriter) return;
    const { storage } = given;
    await given.fire(given.outbox([onOrder("stock", () => {})]), order(1), order(2));
    const [settled, left] = await storage.claim({
      ...REQUEST,
      worker: "slow",
      receivers: [{ key: "stock", leaseMs: 1 }],
    });
    await takeTime(5);
    const finishClaim = await startClaim(() => storage.claim(REQUEST));
    const settlement = { kind: "retryAt", delayMs: 60_000, error: "no" } as const;
    assert.deepEqual(await storage.settle([{ fence: settled!.fence, settlement }]), ["applied"]);
    const taken = await finishClaim();
    assert.deepEqual(taken.map(({ fence, lapses }) => [fence.id, lapses]), [[left!.fence.id, 1]]);
    assert.deepEqual(await storage.settle([{ fence: left!.fence, settlement }]), ["lost"]);
    assert.deepEqual(await storage.settle([{ fence: taken[0]!.fence, settlement }]), ["applied"]);
    assert.deepEqual((await given.rows()).map(({ lapses }) => lapses), [0, 1]);
  },

  "a holder that renews meanwhile keeps its row": keepsRenewedRow({}),
  "a holder that renews meanwhile keeps its ordering key": keepsRenewedRow({ ordered: true }),
  "a holder that parks its row meanwhile keeps it": keepsRenewedRow({ parked: true }),

  "a consumer that renews meanwhile keeps its message": async (given) => {
    if (given.oneWriter) return;
    await receiveMessage(billing(given, () => Promise.reject(new Error("first"))), message());
    await comeDue(given);
    const claim = (worker: string) =>
      given.storage.inbox.claim({ consumer: "billing", worker, limit: 1, leaseMs: 60_000, outside: false });
    const [held] = await claim("slow");
    await lapse(given);
    const finishClaim = await startClaim(() => claim("rival"));
    await given.storage.inbox.renew([held!.fence], 60_000);
    assert.deepEqual(await finishClaim(), []);
    await lapse(given);
    assert.deepEqual((await claim("rival")).map(({ lapses }) => lapses), [1]);
  },

  "a claim does not wait until its own lease lapses": async (given) => {
    if (given.oneWriter || given.dialect !== "postgres") return;
    await given.fire(given.outbox([onOrder("stock", () => {})]), order());
    await given.storage.claim(withLease("crashed", 1));
    await takeTime(5);
    await startClaim(() => given.storage.claim(withLease("rival", TAKEOVER_DELAY_MS)));
    assert.equal((await given.row()).claimedBy, "rival");
  },

  "a crashed worker's claim is waited for once": async (given) => {
    const { storage } = given;
    await given.fire(given.outbox([onOrder("stock", () => {})]), order(1), order(2));
    if (given.oneWriter) return;
    await storage.claim({ ...REQUEST, worker: "crashed", receivers: [{ key: "stock", leaseMs: 1 }] });
    await takeTime(5);
    await storage.claim({ ...REQUEST, limit: 1 });
    await startClaim(() => storage.claim(REQUEST));
    assert.deepEqual((await given.rows()).map(({ claimedBy }) => claimedBy), ["rival", "rival"]);
  },

  "a consumer's failure is recorded": async (given) => {
    if (given.oneWriter) return;
    await receiveMessage(billing(given, () => Promise.reject(new Error("first"))), message());
    await comeDue(given);
    const claim = (worker: string) =>
      given.storage.inbox.claim({ consumer: "billing", worker, limit: 1, leaseMs: 60_000, outside: false });
    const [held] = await claim("slow");
    await lapse(given);
    const finishClaim = await startClaim(() => claim("rival"));
    await given.storage.inbox.settle(held!.fence, {
      kind: "parked",
      counted: true,
      wait: { ms: 60_000 },
      error: "late",
    });
    assert.deepEqual(await finishClaim(), []);
    assert.deepEqual((await inbox(given)).map((row) => [row.attempts, row.lapses, row.last_error]), [[2, 0, "late"]]);
  },
};
