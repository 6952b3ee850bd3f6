/** Calls that compete for a message of the inbox. */
import assert from "node:assert/strict";
import type { InboxSettlement, KeptMessage } from "../../../src/storage/contract/inbox.ts";
import type { Fence } from "../../../src/storage/contract/settlement.ts";
import type { Given } from "../../suite/storage/given.ts";
import { type Contender, type Race, twice } from "./interleave.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";

const MESSAGE: KeptMessage = {
  consumer: "billing",
  messageId: "1",
  topic: "order.placed",
  version: 1,
  key: "a",
  body: new TextEncoder().encode("{}"),
  headers: {},
};
const CLAIM = { consumer: "billing", worker: "worker-a", leaseMs: 60_000, limit: 10, outside: false };
const LAPSED_MS = 120_000;
const TIMEOUT_MS = 60_000;

function park(given: Given): Promise<boolean> {
  return given.storage.inbox.park(MESSAGE, { attempts: 1, maxAttempts: 5, wait: { ms: 0 }, error: null }, given.now);
}

async function claimed(given: Given, outside = false): Promise<Fence> {
  await park(given);
  return (await given.storage.inbox.claim({ ...CLAIM, outside }, given.now))[0]!.fence;
}

const claims = (given: Given): Contender => ({
  run: async ({ inbox }) => (await inbox.claim({ ...CLAIM, worker: "worker-b" }, given.later(LAPSED_MS))).length > 0,
});

const settles = (given: Given, fence: Fence, settlement: InboxSettlement = { kind: "processed" }): Contender => ({
  waits: true,
  run: ({ inbox }) => inbox.settle(fence, settlement, given.now),
});

async function reconciliation(given: Given, settlement: InboxSettlement): ReturnType<Race> {
  const fence = await claimed(given, true);
  const reconciles: Contender = {
    waits: true,
    run: async (storage) => await storage.queries(messageQueries).reconcile([fence.id], given.later(LAPSED_MS)) > 0,
  };
  return { contenders: [reconciles, settles(given, fence, settlement)] };
}

export const messageRaces: Readonly<Record<string, Race>> = {
  "two copies of a message": (given) =>
    Promise.resolve(twice({
      waits: true,
      run: (by) => by.transaction((tx) => by.inbox.begin(tx, MESSAGE, TIMEOUT_MS, given.now)),
    })),

  "two claims of a message": async (given) => {
    await park(given);
    return twice(claims(given));
  },

  "a message's claim and a late settlement": async (given) => ({
    contenders: [claims(given), settles(given, await claimed(given))],
  }),

  "a message's claim and a late transaction": async (given) => {
    const fence = await claimed(given);
    const processes: Contender = {
      waits: true,
      run: (by) =>
        by.transaction(async (tx) => {
          if (!await by.inbox.open(tx, fence, TIMEOUT_MS)) return false;
          assert.ok(await by.inbox.settle(fence, { kind: "processed" }, given.now, tx), "It keeps its claim");
          return true;
        }),
    };
    return { contenders: [claims(given), processes] };
  },

  "a message's claim and a late renewal": async (given) => {
    const fence = await claimed(given);
    const renews: Contender = {
      run: async ({ inbox }) => (await inbox.renew([fence], 3_600_000, given.later(LAPSED_MS))).size > 0,
    };
    // A renewal cannot tell a claim's lock from its own transaction's, so both may report success.
    const check = async ([isClaimed]: readonly boolean[]) => {
      const [row] = await given.database.query(`select leased_until from ${given.database.table("inbox")}`);
      assert.equal(BigInt(row!.leased_until as number), given.later(LAPSED_MS + (isClaimed ? 60_000 : 3_600_000)));
    };
    return { contenders: [claims(given), renews], check };
  },

  "a reconciliation and a late settlement": (given) => reconciliation(given, { kind: "processed" }),

  "a reconciliation and a late failure": (given) =>
    reconciliation(given, { kind: "parked", counted: true, wait: { ms: 3_600_000 }, error: "no luck" }),

  "a replay and a discard of a dead message": async (given) => {
    await given.storage.inbox.deadLetter(
      MESSAGE,
      { attempts: 1, maxAttempts: 5, reason: "permanent", error: "" },
      given.now,
    );
    const ids = (await given.storage.queries(messageQueries).dead({ limit: 1 })).map(({ id }) => id);
    const calls = (method: "replay" | "discard"): Contender => ({
      waits: true,
      run: async (storage) => await storage.queries(messageQueries)[method](ids, given.now) > 0,
    });
    return { contenders: [calls("replay"), calls("discard")] };
  },

  "the first two ranks of a key": (given) => ranks(given),

  "two later ranks of a key": async (given) => {
    await given.storage.transaction((tx) => given.storage.inbox.rank(tx, MESSAGE, 0n, given.now));
    return await ranks(given);
  },
};

/** The lower rank is accepted only before the higher one. */
const ranks: Race = (given) => {
  const accepted: bigint[] = [];
  const offers = (rank: bigint): Contender => ({
    waits: true,
    run: (by) =>
      by.transaction(async (tx) => await by.inbox.rank(tx, MESSAGE, rank, given.now) && accepted.push(rank) > 0),
  });
  const check = async () => {
    assert.equal(accepted.at(-1), 2n);
    assert.deepEqual(await given.database.query(`select r.rank from ${given.database.table("ranks")} r`), [{
      rank: 2,
    }]);
  };
  return Promise.resolve({ contenders: [offers(1n), offers(2n)], check });
};
