import { env } from "node:process";
import { createOutbox, event, type Outbox, receiver } from "../../mod.ts";
import { takeTime } from "../support/wait_for.ts";
import type { ClaimWindow } from "./database_state.ts";
import type { Expectations } from "./checker.ts";
import { CONTENDING, contendingReceivers } from "./contention.ts";
import { directSqlIn, Ledger, LONGEST_OUTAGE_MS, type Owed } from "./ledger.ts";
import type { Backend } from "../../src/storage/contract/backend.ts";

/** The event that a storm's relays deliver. */
export const Happened = event<{ n: number }>("proof.happened", { key: ({ n }) => `key-${Math.abs(n) % 5}` });

const LEASE_MS = 1_000;
const POLL_MS = 50;
const CAP_MS = 100;

export const expectations: Expectations = {
  transactional: ["stock", "flaky", "capped", ...CONTENDING],
  longestWaitMs: CAP_MS,
};
export const claimWindow: ClaimWindow = { leaseAndPollMs: LEASE_MS + POLL_MS };
/** A process frozen for this long has lost its leases. */
export const FROZEN_MS = LEASE_MS * 1.5;

/** Simulated clock skew. */
const aheadMs = Number(env.PROOF_AHEAD_MS ?? 0);
if (aheadMs !== 0) {
  const { Date: Real } = globalThis;
  globalThis.Date = class extends Real {
    constructor(...given: []) {
      super(...(given.length === 0 ? [Real.now() + aheadMs] : given) as []);
    }
    static override now(): number {
      return Real.now() + aheadMs;
    }
  } as DateConstructor;
}

/** The ledger in the database of a storage. */
export function ledgerOf(storage: Backend): Ledger {
  return new Ledger(directSqlIn(storage));
}

/** The receivers to which each event is owed. */
export function owedOn({ name }: Backend): Owed {
  return ["capped", "flaky", "mail", "rated", "stock", ...name === "MySQL" ? CONTENDING : []];
}

/** The application shared by a storm's relays and producer. Its receivers write to the ledger. */
export function outbox(storage: Backend): Outbox {
  const ledger = ledgerOf(storage);
  const stock = receiver(Happened, "stock", async ({ n }, ctx) => {
    await ledger.began(ctx);
    const { client } = await ctx.transaction();
    await ledger.worked(client, ctx);
    await takeTime(n % 7);
  });
  const mail = receiver(Happened, "mail", async ({ n }, ctx) => {
    await ledger.began(ctx);
    await takeTime(n % 5);
    await ledger.workedOutside(ctx);
  });
  const flaky = receiver(Happened, "flaky", async ({ n }, ctx) => {
    await ledger.began(ctx);
    const { client } = await ctx.transaction();
    await ledger.worked(client, ctx);
    if ((n + ctx.attempt) % 3 === 0) throw new Error("after its work");
  }, { maxAttempts: 50 });
  // With so few slots, a leak after a fault would leave deliveries owed.
  const capped = receiver(Happened, "capped", (payload, ctx) => flaky.handler(payload as never, ctx), {
    maxAttempts: 50,
    concurrency: 2,
    globalConcurrency: 3,
  });
  const rated = receiver(Happened, "rated", (payload, ctx) => mail.handler(payload as never, ctx), {
    rateLimit: { max: 5, per: { milliseconds: 100 } },
  });
  const isMysql = storage.name === "MySQL";
  const contending = isMysql ? contendingReceivers(Happened, ledger, directSqlIn(storage)) : [];
  return createOutbox({
    storage,
    receivers: [stock, mail, flaky, capped, rated, ...contending],
    settings: {
      lease: { milliseconds: LEASE_MS },
      poll: { milliseconds: POLL_MS },
      backoff: { base: { milliseconds: 20 }, cap: { milliseconds: CAP_MS } },
      // Each kill adds a lapse, which must not dead-letter a healthy delivery.
      maxLapses: 1_000,
      timeout: isMysql ? { milliseconds: LONGEST_OUTAGE_MS } : { seconds: 30 },
    },
  });
}
