/** Calls that compete for a delivery or an event. */
import assert from "node:assert/strict";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import type { ClaimedDelivery, NewEvent } from "../../../src/storage/contract/records.ts";
import type { Fired, Given } from "../../suite/storage/given.ts";
import { fireKeys, heads } from "../../suite/storage/ordered_given.ts";
import { aDelivery, anEvent, dead, orphaned, retryIn, succeeded } from "../../suite/storage/samples.ts";
import { type Contender, type Race, twice } from "./interleave.ts";
import { cancellationQueries } from "../../../src/storage/sql/queries/cancellation.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";
import { requeueQueries } from "../../../src/operations/requeue/queries.ts";
import { orphanQueries } from "../../../src/delivery/orphan_queries.ts";
import { pruneQueries } from "../../../src/operations/prune/queries.ts";
import { blockedKeyQueries } from "../../../src/operations/requeue/blocked_key_queries.ts";
import { erasureQueries } from "../../../src/operations/erase/queries.ts";
import { strandedQueries } from "../../../src/operations/prune/stranded_queries.ts";

/** After every lease and retention of these races. */
const LATER_MS = 3_600_000;

const claims = (given: Given): Contender => ({
  run: async (by) => (await given.claim({ by, worker: "worker-b", now: given.later(LATER_MS) })).length > 0,
});

const takes = (given: Given, { fence }: ClaimedDelivery): Contender => ({
  waits: true,
  run: async (by) => await by.take({ fence, worker: "worker-b", leaseMs: 60_000, now: given.now }) !== null,
});

const settles = (given: Given, { fence }: ClaimedDelivery): Contender => ({
  run: async (by) => (await by.settle([{ fence, settlement: succeeded }], given.now))[0] === "applied",
});

const cancels = (given: Given, id: string): Contender => ({
  run: async (by) => (await by.queries(cancellationQueries).cancel([id], "no", given.now)).length > 0,
});

const acknowledges = ({ fence }: ClaimedDelivery): Contender => ({
  waits: true,
  async run(by) {
    const opened = await by.acknowledge(fence, { timeoutMs: 60_000, success: succeeded });
    if (opened !== null) assert.equal(await opened.finish(succeeded), "applied", "An open transaction keeps its claim");
    return opened !== null;
  },
});

const reopens = (given: Given, event: NewEvent, receiverKey = "stock.reserve"): Contender => ({
  waits: true,
  async run(by) {
    const deliveries = [aDelivery(event, { receiverKey })];
    const { reopened, added } = await by.queries(replayQueries).reopen([{ eventId: event.id, deliveries }], given.now);
    return reopened + added > 0;
  },
});

const requeues = (given: Given, id: string): Contender => ({
  waits: true,
  run: async (by) => await by.queries(requeueQueries).requeue([id], given.now) > 0,
});

const reopensOrphan = (given: Given, id: string): Contender => ({
  waits: true,
  run: async (by) => await backendOf(by).queries(orphanQueries).reopen([id], given.now) > 0,
});

const prunes = (given: Given): Contender => ({
  async run(by) {
    const request = { rule: "ordinary", retentionMs: 1, maxRows: 10, maxEvents: 10, blockingReceivers: [] } as const;
    return (await by.queries(pruneQueries).prune(request, given.later(LATER_MS))).events > 0;
  },
});

async function orphanId(given: Given): Promise<string> {
  await given.fire();
  const claimed = await given.claimOne();
  await given.settled(claimed, orphaned);
  return claimed.fence.id;
}

async function deadDelivery(given: Given, fields: Fired = {}): Promise<{ event: NewEvent; id: string }> {
  const event = await given.fire(fields);
  const claimed = await given.claimOne();
  await given.settled(claimed, dead());
  return { event, id: claimed.fence.id };
}

export const deliveryRaces: Readonly<Record<string, Race>> = {
  "two claims of a delivery": async (given) => {
    await given.fire();
    return twice(claims(given));
  },

  "a claim and a cancel": async (given) => {
    await given.fire();
    const { id } = await given.row();
    return {
      contenders: [claims(given), cancels(given, id)],
      async check([isClaimed, isCancelled]) {
        assert.ok(isCancelled);
        const row = await given.row();
        assert.equal(row.status, isClaimed ? "claimed" : "cancelled");
        // The claim that follows a lapse must be told of the cancellation.
        const again = await given.claim({ now: given.later(100 * LATER_MS) });
        assert.deepEqual(again.map(({ cancelReason }) => cancelReason), isClaimed ? ["no"] : []);
      },
    };
  },

  "a success and a cancel": async (given) => {
    const held = await given.held();
    return {
      contenders: [settles(given, held), cancels(given, held.fence.id)],
      async check([hasSucceeded]) {
        assert.equal((await given.row()).status, hasSucceeded ? "succeeded" : "claimed");
      },
    };
  },

  "a claim and a late settlement": async (given) => ({
    contenders: [claims(given), settles(given, await given.held())],
  }),

  "a claim and a late renewal": async (given) => {
    const renewals = [{ fence: (await given.held()).fence, leaseMs: 60_000 }];
    const renews: Contender = { run: async (by) => (await by.renew(renewals, given.later(LATER_MS))).size > 0 };
    return { contenders: [claims(given), renews] };
  },

  "a claim and a late receiver's transaction": async (given) => ({
    contenders: [claims(given), acknowledges(await given.held({ leaseMs: 1 }))],
  }),

  "a takeover and a receiver's transaction": async (given) => {
    const held = await given.held();
    return { contenders: [takes(given, held), acknowledges(held)] };
  },

  "two takeovers": async (given) => twice(takes(given, await given.held())),

  "a takeover and a release of unknown claims": async (given) => ({
    contenders: [takes(given, await given.held()), { run: async (by) => await by.releaseUnknown("worker-a", []) > 0 }],
  }),

  "an ordered claim and that of a requeued earlier row": async (given) => {
    const [first] = await fireKeys(given, "a", "a");
    await given.settled((await heads(given))[0]!, dead());
    const claimsHead: Contender = { run: async (by) => (await heads(given, { by })).length > 0 };
    const requeuesFirst: Contender = {
      run: async (by) => await requeues(given, first!).run(by) && await claimsHead.run(by),
    };
    return { contenders: [claimsHead, requeuesFirst] };
  },

  "two backfills of an order key": async (given) => {
    await given.fire();
    return twice({ run: async (by) => await by.assignOrderKeys(["stock.reserve"]) > 0 });
  },

  "a retry and an early claim": async (given) => {
    await given.settled(await given.held(), retryIn(60_000));
    const row = await given.row();
    const retries: Contender = { run: async (by) => await by.queries(requeueQueries).retry([row], given.now) > 0 };
    const claimsEarly: Contender = {
      run: async (by) => (await given.claim({ by, ignoreBackoff: true }))[0]?.availableAt === row.availableAt,
    };
    return { contenders: [retries, claimsEarly] };
  },

  "two requeues": async (given) => twice(requeues(given, (await deadDelivery(given)).id)),

  "two replays that add a delivery": async (given) => twice(reopens(given, await given.fire(), "mail")),

  "two unblockings": async (given) => {
    await deadDelivery(given, { key: "a", orderKey: "a" });
    return twice({
      waits: true,
      run: async (by) => await by.queries(blockedKeyQueries).unblock("stock.reserve", "a", given.now) > 0,
    });
  },

  "a prune and a replay": async (given) => ({
    contenders: [prunes(given), reopens(given, (await deadDelivery(given)).event)],
  }),

  "two reopenings of an orphan": async (given) => twice(reopensOrphan(given, await orphanId(given))),

  "a prune and the reopening of an orphan": async (given) => ({
    contenders: [prunes(given), reopensOrphan(given, await orphanId(given))],
  }),

  "a dismissal and the reopening of an orphan": async (given) => {
    const id = await orphanId(given);
    const dismisses: Contender = {
      run: async (by) => await backendOf(by).queries(requeueQueries).dismiss([id], "removed", given.now) > 0,
    };
    return { contenders: [dismisses, reopensOrphan(given, id)] };
  },

  "a prune and a requeue": async (given) => ({
    contenders: [prunes(given), requeues(given, (await deadDelivery(given)).id)],
  }),

  "a prune and a duplicate fire": async (given) => {
    await deadDelivery(given, { dedupeKey: "a" });
    const fires: Contender = {
      waits: true,
      run: (by) =>
        by.transaction(async (tx) => {
          const event = anEvent({ dedupeKey: "a" });
          const existing = (await by.append(tx, [event], [], given.now)).duplicates.get(event.id);
          assert.deepEqual((await by.findEvents({}, tx)).map(({ id }) => id), [existing ?? event.id]);
          return existing === undefined;
        }),
    };
    const check = async () => assert.equal(await given.count("dedupe_keys"), await given.count("events"));
    return { contenders: [prunes(given), fires], check };
  },

  "two fires of a dedupe key": (given) =>
    Promise.resolve(twice({
      waits: true,
      run: (by) =>
        by.transaction(async (tx) =>
          (await by.append(tx, [anEvent({ dedupeKey: "a" })], [], given.now)).duplicates.size === 0
        ),
    })),

  "two fires of a serialized key that exists": async (given) => {
    await given.storage.transaction((tx) => given.storage.serialize(tx, ["a"]));
    return twice({
      waits: true,
      run: (by) =>
        by.transaction(async (tx) => {
          await by.serialize(tx, ["a"]);
          if ((await by.findEvents({}, tx)).length > 0) return false;
          await by.append(tx, [anEvent()], [], given.now);
          return true;
        }),
    });
  },

  "a claim and an erasure": async (given) => {
    const { id } = await given.fire();
    const erases: Contender = { run: async (by) => await by.queries(erasureQueries).eraseEvents([id], given.now) > 0 };
    return { contenders: [claims(given), erases] };
  },

  "a claim and the cancel of a row without an event": async (given) => {
    await fireKeys(given, "a");
    await given.database.query(`delete from ${given.database.table("events")}`);
    const cancelsStranded: Contender = {
      run: async (by) => (await by.queries(strandedQueries).cancel(null, given.now)).deliveries > 0,
    };
    return { contenders: [claims(given), cancelsStranded] };
  },
};
